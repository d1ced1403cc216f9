"""The commands that set a quota, on hosts as users have them, and the page that shows them."""

import json
import shlex
import subprocess
from pathlib import Path

import pytest
import yaml

from etcdmaint.host.clusters import main_cluster
from etcdmaint.host.configuration import HostConfiguration
from etcdmaint.host.installers import INSTALLER_BY_PROFILE
from etcdmaint.host.member_file import host_profile_of
from etcdmaint.host.profiles import INSTALLERS
from etcdmaint.host.root import HostRoot

SIZE = 4 << 30
DIRECTORY = "var/lib/rancher/k3s/server/db/etcd"
CONFIG = "etc/rancher/k3s/config.yaml"
UNIT = "etc/systemd/system/k3s.service"
# As the installation script writes it.
EXEC = "[Service]\nExecStart=/usr/local/bin/k3s \\\n    server \\\n\t'{}' \\\n\t'{}' \\\n\n"
AGENT = "[Service]\nExecStart=/usr/local/bin/k3s \\\n    agent \\\n\t'--server' \\\n"
OPENRC = '#!/sbin/openrc-run\ncommand="/usr/local/bin/k3s"\ncommand_args="server \\\n\t{}"\n'
VARIABLE = "K3S_CONFIG_FILE='/opt/k3s.yaml'"
LARGE = f"quota-backend-bytes={2 * SIZE}"


def host_with(root, files, profile="k3s"):
    for name, content in ({f"{DIRECTORY}/config": {"data-dir": f"/{DIRECTORY}"}} | files).items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        if "systemd" in name and name.endswith((".service", ".conf")) and content[:1] != "[":
            (root / name).write_text(f"[Service]\n{content}")
            continue
        (root / name).write_text(content if isinstance(content, str) else yaml.safe_dump(content))
    return HostConfiguration(INSTALLERS[profile], HostRoot(root))


def installer(root, files):
    return main_cluster(host_with(root, files)).installer


def etcd_arguments(root):
    """What k3s would give etcd, by the rules of its pkg/configfilearg."""
    given = []
    for file in (root / CONFIG, *sorted((root / f"{CONFIG}.d").iterdir())):
        if file.exists() and file.suffix.lower() in (".yaml", ".yml"):
            for key, value in yaml.safe_load(file.read_text()).items():
                values = value if isinstance(value, list) else [value]
                given = given + values if key.endswith("+") else values
    return dict(each.lstrip("-").split("=") for each in given)


@pytest.mark.parametrize(
    ("files", "kept"),
    [
        ({}, {}),
        ({CONFIG: "etcd-arg: a=1"}, {"a": "1"}),
        ({CONFIG: {"etcd-arg": ["a=1", "quota-backend-bytes=5"]}}, {"a": "1"}),
        ({f"{CONFIG}.d/50-rancher.yaml": '{"etcd-arg": ["--b=2"]}'}, {"b": "2"}),
        ({CONFIG: "etcd-arg: [a=1]", f"{CONFIG}.d/tuning.yml": "etcd-arg+: b=2"}, {"a": "1", "b": "2"}),
        ({UNIT: EXEC.format("--etcd-arg", "a=1") + "# quota-backend-bytes=5\n"}, {}),
        ({f"{CONFIG}.d/zzz.yaml": "etcd-arg: [a=1, quota-backend-bytes=5]"}, {"a": "1"}),
        ({f"{CONFIG}.d/zzz-last.YAML": "etcd-arg: a=1", f"{CONFIG}.d/zzzz.txt": "etcd-arg: b=2"}, {"a": "1"}),
        ({CONFIG: f"etcd-arg: [a=1] # at most {LARGE}"}, {"a": "1"}),
        ({CONFIG: f"etcd-arg: [{LARGE}]", f"{CONFIG}.d/50-rancher.yaml": '{"etcd-arg": ["b=2"]}'}, {"b": "2"}),
        ({UNIT: "ExecStartPre=vault --config /etc/a.yaml\nExecStart=/bin/sh -c '/bin/k3s server'"}, {}),
        ({UNIT: EXEC.format("--etcd-arg", LARGE), f"{UNIT}.d/a.conf": "ExecStart=\nExecStart=k3s server"}, {}),
        ({UNIT: EXEC.format("--kubelet-arg=--config=/opt/kubelet.yaml", "--debug")}, {}),
    ],
)  # fmt: skip
def test_the_printed_command_sets_the_quota_and_keeps_other_arguments(tmp_path, files, kept):
    for size in (SIZE, 3 * SIZE):
        command = installer(tmp_path, files).set_quota_command(size)
        subprocess.run(["sh", "-c", command.replace("/etc/", f"{tmp_path}/etc/")], check=True)
        assert etcd_arguments(tmp_path) == kept | {"quota-backend-bytes": str(size)}
        assert installer(tmp_path, {}).pending_quota == size
    assert len(list(tmp_path.rglob("*etcdmaint*"))) == 1


@pytest.mark.parametrize(
    "files",
    [
        {f"{CONFIG}.d/Quota.YAML": f"etcd-arg: [{LARGE}]"},
        {f"{CONFIG}.d/.quota.yml": f"etcd-arg:\r\n  - '--{LARGE}'\r\n"},
        {CONFIG: f"etcd-arg+: {LARGE}\netcd-arg+: a=1\n# etcd-arg: {LARGE}0"},
        {UNIT: EXEC.format("--config", "/opt/k3s.conf"), "opt/k3s.conf": f"etcd-arg: {LARGE}"},
        {UNIT: EXEC.format("--etcd-arg", LARGE)},
    ],
)
def test_a_quota_that_waits_for_a_restart_is_found_wherever_the_server_reads_it(tmp_path, files):
    assert installer(tmp_path, files).pending_quota == 2 * SIZE


@pytest.mark.parametrize(
    ("files", "restart"),
    [
        (
            {"etc/systemd/system/k3s-edge.service": EXEC.format("a", "b")},
            "systemctl restart --no-block k3s-edge",
        ),
        (
            {f"etc/systemd/system/k3s-{each}.service": EXEC.format("a", "b") for each in "ab"},
            "systemctl restart --no-block k3s",
        ),
        ({"etc/systemd/system/k3s-agent.service": AGENT}, "systemctl restart --no-block k3s"),
        (
            {UNIT: EXEC.format("a", "b"), "etc/init.d/k3s": OPENRC.format("")},
            "systemctl restart --no-block k3s",
        ),
        ({"etc/init.d/k3s": OPENRC.format("")}, "rc-service k3s restart"),
        (
            {"etc/init.d/k3s-a b": OPENRC.format(f"'--etcd-arg={LARGE}'")},
            "rc-service 'k3s-a b' restart",
        ),
    ],
)
def test_the_service_that_the_host_has_is_restarted(tmp_path, files, restart):
    assert installer(tmp_path, files).restart == restart


@pytest.mark.parametrize("file", [UNIT, f"{UNIT}.d/override.conf"])
def test_a_quota_on_the_command_line_is_changed_there(tmp_path, file):
    files = {UNIT: EXEC.format("a", "b"), file: EXEC.format("--etcd-arg", "quota-backend-bytes=5")}
    found = installer(tmp_path, files)
    assert not found.set_quota_command(SIZE)
    assert f"to {SIZE} in /{file}," in found.describe_setting_quota(SIZE)
    assert found.restart.startswith("systemctl daemon-reload && ")


@pytest.mark.parametrize(
    "files",
    [
        {UNIT: EXEC.format("--config", "/opt/k3s.yaml")},
        {UNIT: "ExecStart=/opt/start.sh --config /opt/k3s.yaml"},
        {UNIT: 'ExecStart=/opt/start.sh --config="/opt/k3s.yaml"'},
        {UNIT: "ExecStart=/opt/start.sh -c /opt/k3s.yaml"},
        {UNIT: 'Environment="A=--debug --config /opt/k3s.yaml"\nExecStart=/opt/start.sh $A'},
        {UNIT: "ExecStartPre=/bin/sh -c '/usr/bin/true'\nExecStart=k3s server -c /opt/k3s.yaml"},
        {
            UNIT: EXEC.format("-c", "/opt/a.yaml") + f"EnvironmentFile=-/{UNIT}.env",
            f"{UNIT}.env": VARIABLE,
        },
        {
            UNIT: "EnvironmentFile=-/etc/sysconfig/%N\n" + EXEC.format("a", "b"),
            "etc/sysconfig/k3s": VARIABLE,
        },
        {
            UNIT: EXEC.format("a", "b"),
            f"{UNIT}.d/a.conf": "Environment=K3S_CONFIG_FILE=/opt/k3s.yaml",
        },
    ],
)
def test_the_file_goes_beside_the_configuration_that_the_service_names(tmp_path, files):
    assert installer(tmp_path, files).set_quota.startswith("mkdir -p /opt/k3s.yaml.d &&")


USUAL = "/var/lib/rancher/k3s"
WITH_VARIABLES = f"EnvironmentFile=-/{UNIT}.env\n"


@pytest.mark.parametrize(
    ("files", "directory"),
    [
        ({UNIT: EXEC.format("--data-dir", "/ssd")}, "/ssd"),
        ({UNIT: EXEC.format("--data-dir=/ssd", "--debug")}, "/ssd"),
        ({UNIT: EXEC.format("-d", "/my ssd").replace("\n", "\r\n")}, "/my ssd"),
        ({UNIT: EXEC.format("--data-dir=/old", "-d=/ssd"), CONFIG: "data-dir: /older"}, "/ssd"),
        (
            {
                UNIT: EXEC.format("-d", "/old"),
                f"{UNIT}.d/a.conf": "ExecStart=\nExecStart=k3s server -d /ssd",
            },
            "/ssd",
        ),
        ({"etc/systemd/system/k3s-edge.service": EXEC.format("--data-dir", "/ssd")}, "/ssd"),
        ({UNIT: "ExecStart=/bin/sh -c 'exec /bin/k3s server --data-dir /ssd'"}, "/ssd"),
        (
            {
                "etc/init.d/k3s": OPENRC.format(
                    "'--data-dir' \\\n\t'/ssd' \\\n\n >>/var/log/k3s.log"
                )
                + "[ -d /run ]"
            },
            "/ssd",
        ),
        (
            {
                UNIT: WITH_VARIABLES + "ExecStart=k3s server $MORE",
                f"{UNIT}.env": "MORE='--debug -d /ssd'\nK3S_DATA_DIR=/old",
                "old/server/token": "x",
            },
            "/ssd",
        ),
        (
            {
                UNIT: "Environment=DATA=/old K3S_DATA_DIR=/old\nExecStart=k3s server -d ${DATA}",
                f"{UNIT}.d/a.conf": "Environment=DATA=/ssd\nExecStart=\nExecStart=k3s server -d=${DATA}",
                "old/server/token": "x",
            },
            "/ssd",
        ),
        (
            {
                UNIT: "Environment=K3S_DATA_DIR=/old\nExecStart=k3s server",
                f"{UNIT}.d/a.conf": "Environment=K3S_DATA_DIR=/ssd\nExecStart=\nExecStart=k3s server",
                "old/server/token": "x",
                "ssd/server/token": "x",
            },
            "/ssd",
        ),
        ({UNIT: EXEC.format("--etcd-arg", "--data-dir=/etcd")}, USUAL),
        ({UNIT: EXEC.format("--config", "/opt/unseen.yaml"), CONFIG: "data-dir: /ssd"}, "/ssd"),
        ({UNIT: EXEC.format("--config", "/etc/${N}.yaml"), CONFIG: "data-dir: /ssd"}, "/ssd"),
        ({UNIT: EXEC.format("--config", "/a.yaml"), "a.yaml.d/b.yaml": "data-dir: /ssd"}, "/ssd"),
        (
            {
                UNIT: EXEC.format("--config", "/opt/a.yaml"),
                "opt/a.yaml": "data-dir: /ssd",
                CONFIG: "data-dir: /old",
            },
            "/ssd",
        ),
        (
            {UNIT: WITH_VARIABLES, f"{UNIT}.env": "K3S_DATA_DIR='/ssd'", "ssd/server/token": "x"},
            "/ssd",
        ),
        (
            {
                UNIT: "Environment=K3S_DATA_DIR=/old",
                CONFIG: "data-dir: /ssd",
                "old/server/token": "x",
            },
            "/ssd",
        ),
        ({UNIT: "Environment=K3S_DATA_DIR=/never-used"}, USUAL),
        (
            {UNIT: EXEC.format("--etcd-arg=--data-dir=/etcd", "--debug") + "# --data-dir /old"},
            USUAL,
        ),
        ({UNIT: "ExecStartPre=/usr/bin/test -d /run\n" + EXEC.format("a", "b")}, USUAL),
        ({UNIT: "ExecStart=k3s server --data-dir /mnt/${UNSET}"}, USUAL),
        ({UNIT: "ExecStart=k3s server --data-dir"}, USUAL),
        ({UNIT: "ExecStart=k3s server --token 'open"}, USUAL),
    ],
)
def test_the_data_directory_is_the_one_that_the_server_is_started_with(tmp_path, files, directory):
    found = main_cluster(host_with(tmp_path, files))
    assert found.data_dir == tmp_path / directory[1:] / "server/db/etcd"


SERVER = "ExecStart=/usr/local/bin/k3s server"
OLD, SSD = "Environment=K3S_DATA_DIR=/old\n", "Environment=K3S_DATA_DIR=/ssd\n"
DROP_IN, VENDORS = f"{UNIT}.d/a.conf", "usr/lib/systemd/system/k3s.service.d"
# The unit after its EnvironmentFile, that file, other files, and the data directory.
STARTS = {
    "an unused variable": (SERVER, "OLD=--debug --data-dir /old", {}, USUAL),
    "a variable within another": (SERVER, "OLD=a K3S_DATA_DIR=/old", {}, USUAL),
    "an unused word": (f"Environment=A=b -d /old\n{SERVER}", "", {}, USUAL),
    "Environment is reset": (f"{OLD}Environment=\n{SERVER}", "", {}, USUAL),
    "by a drop-in": (OLD + SERVER, "", {DROP_IN: "Environment= \n"}, USUAL),
    "EnvironmentFile is reset": (f"EnvironmentFile=\n{SERVER}", "K3S_DATA_DIR=/old", {}, USUAL),
    "ExecStart is reset": (f"{SERVER} -d /old", "", {DROP_IN: "ExecStart=\n"}, USUAL),
    "unset": (f"UnsetEnvironment=K3S_DATA_DIR\n{SERVER}", "K3S_DATA_DIR=/old", {}, USUAL),
    "another value is unset": (f"UnsetEnvironment=K3S_DATA_DIR=/old\n{SSD}{SERVER}", "", {}, "/ssd"),
    "a file overrides": (SERVER, "K3S_DATA_DIR = /ssd \r\n", {DROP_IN: OLD}, "/ssd"),
    "export is no assignment": (SERVER, "export K3S_DATA_DIR=/old", {}, USUAL),
    "an apostrophe": (SERVER, "A=it's\nK3S_DATA_DIR=/ssd\n#K3S_DATA_DIR=/old", {}, "/ssd"),
    "lines within quotes": (SERVER, 'A="\nK3S_DATA_DIR=/old\n"', {}, USUAL),
    "words": (f"{SERVER} $A", "A=--debug \\\n --data-dir /ssd", {}, "/ssd"),
    "words with quotes": (f"{SERVER} $A", """A="-d '/my ssd'" """, {}, "/my ssd"),
    "a later flag": (f"{SERVER} $A -d /ssd", "A=-d /old", {}, "/ssd"),
    "no words": (f"{SSD}{SERVER} $A", "A=", {}, "/ssd"),
    "unseen words": (f"{OLD}{SERVER} $A", "", {}, USUAL),
    "braces give one word": (SERVER + " ${A}", "A=--debug -d /old", {}, USUAL),
    "braces within a word": (SERVER + " -d=/${A}", "A=my ssd", {}, "/my ssd"),
    "no braces within a word": (f"{SERVER} -d=$A", "A=/old", {}, USUAL),
    "two dollars": (SERVER + " -d $${A}", "A=/old", {}, USUAL),
    "a colon": ("ExecStart=:/bin/k3s server $A", "A=-d /old", {}, USUAL),
    "a wildcard": (f"EnvironmentFile=/e/*.env\n{SERVER} $A", "A=-d /old", {"e/a.env": "A=-d /ssd"}, "/ssd"),
    "a comment between lines": (f"{SERVER} \\\n# -d /old \\\n -d /ssd", "", {}, "/ssd"),
    "another section": (SERVER, "", {DROP_IN: f"[Unit]\n{OLD}"}, USUAL),
    "a vendor's drop-in": (SERVER, "", {DROP_IN: OLD, f"{VENDORS}/b.conf": SSD}, "/ssd"),
    "a hidden drop-in": (SERVER, "", {DROP_IN: "Nice=1", f"{VENDORS}/a.conf": OLD}, USUAL),
    "a shell's next command": ("ExecStart=/bin/sh -c '/bin/k3s server; test -d /old'", "", {}, USUAL),
    "a command within": ("ExecStart=/bin/sh -c 'k3s server -t $(base64 -d /old)'", "", {}, USUAL),
    "after one": ("ExecStart=/bin/sh -c 'k3s server -i $(a $(b) | c) -d /ssd -t $(d)'", "", {}, "/ssd"),
    "a shell's variable": ("ExecStart=/bin/sh -c 'test -d /old&&k3s server $A'", "A=-d /ssd", {}, "/ssd"),
}  # fmt: skip


@pytest.mark.parametrize("name", STARTS)
def test_only_what_systemd_gives_the_server_counts(tmp_path, name):
    """By systemd.service(5), systemd.exec(5) and systemd.unit(5)."""
    unit, variables, others, directory = STARTS[name]
    files = {UNIT: WITH_VARIABLES + unit, f"{UNIT}.env": variables} | others
    files |= {"old/server/token": "x", "ssd/server/token": "x"}
    assert str(host_with(tmp_path, files).data_dir) == directory


@pytest.mark.parametrize(
    "unit",
    [
        "ExecStart=/opt/start.sh -c /etc/other.yaml",
        'Environment="A=--config /etc/other.yaml"\nExecStart=/opt/start.sh',
        "ExecStart=/bin/secrets -c /etc/other.yaml run -- k3s server",
        f"{SERVER} --config /{CONFIG} --config /etc/other.yaml",
    ],
)
def test_a_file_that_the_server_may_not_read_does_not_hide_its_data_directory(tmp_path, unit):
    """Of several --config, pkg/configfilearg takes the first."""
    files = {UNIT: unit, CONFIG: "data-dir: /ssd", "etc/other.yaml": "debug: true"}
    assert str(host_with(tmp_path, files).data_dir) == "/ssd"


@pytest.mark.parametrize(
    ("arguments", "variables", "directory"),
    [
        ("", "OLD='server -d /old'", USUAL),
        ("$MORE", "export MORE='-d /ssd'", "/ssd"),
        ("-d /ssd", 'command_args="server -d /old"', "/ssd"),
    ],
)
def test_only_what_openrc_gives_the_server_counts(tmp_path, arguments, variables, directory):
    files = {"etc/init.d/k3s": OPENRC.format(arguments), "etc/conf.d/k3s": variables}
    assert str(host_with(tmp_path, files).data_dir) == directory


@pytest.mark.parametrize("is_used", [True, False])
def test_a_variable_sets_the_quota_and_the_configuration_only_if_it_is_used(tmp_path, is_used):
    unit = WITH_VARIABLES + SERVER + " $MORE" * is_used
    files = {UNIT: unit, f"{UNIT}.env": f"MORE=--config /opt/a.yaml --etcd-arg {LARGE}"}
    found = installer(tmp_path, files)
    assert found.pending_quota == 2 * SIZE * is_used
    assert (f"in /{UNIT}.env," in found.describe_setting_quota(SIZE)) is is_used
    assert host_with(tmp_path, files).service.config == "/opt/a.yaml" * is_used


QUOTA = f"--etcd-arg={LARGE}"


@pytest.mark.parametrize(
    ("command", "variables"),
    [
        (f"{SERVER} \\\n {QUOTA} \\", ""),
        (f"{SERVER} $A", f"A={QUOTA} --token=it's"),
        (f"ExecStart=/opt/start-k3s {QUOTA}", ""),
        ("ExecStart=/opt/start-k3s", f"A={QUOTA}"),
        (f"ExecStart=/bin/sh -c 'k3s server 2>&1 {QUOTA}'", ""),
        ("ExecStart=/bin/sh -c 'k3s server $${A:-}'", f"A={QUOTA}"),
        (f"ExecStart=/bin/sh -c 'k3s server -i $$(hostname -I | cut -f1) {QUOTA}'", ""),
        (f"ExecStart=/bin/sh -c 'k3s server -i `hostname -I | cut -f1` {QUOTA}'", ""),
        ("${A:-}", f"A={QUOTA}"),
        ("$A", f'A="{QUOTA}"\nA="$A --debug"'),
        ("$A", f'B="{QUOTA}"\nA="--debug $B"'),
    ],
)
def test_no_drop_in_is_advised_that_the_service_may_override(tmp_path, command, variables):
    files = {UNIT: WITH_VARIABLES + command, f"{UNIT}.env": variables}
    if command.startswith("$"):
        files = {"etc/init.d/k3s": OPENRC.format(command), "etc/conf.d/k3s": variables}
    found = installer(tmp_path, files)
    assert (found.pending_quota, found.set_quota) == (2 * SIZE, "")


def test_rke2s_unit_can_name_its_data_directory_too(tmp_path):
    files = {"usr/lib/systemd/system/rke2-server.service": "ExecStart=rke2 server --data-dir /ssd"}
    assert str(host_with(tmp_path, files, "rke2").data_dir) == "/ssd"


def test_no_etcd_is_run_on_a_file_that_forces_a_new_cluster(tmp_path):
    assert installer(tmp_path, {}).server.etcd_config == f"/{DIRECTORY}/config"
    after_reset = {f"{DIRECTORY}/config": {"force-new-cluster": True}}
    assert not installer(tmp_path, after_reset).server.etcd_config


def test_a_configuration_without_a_quota_has_the_default(tmp_path):
    cluster = main_cluster(host_with(tmp_path, {}))
    assert (cluster.quota, cluster.data_dir) == (2 << 30, tmp_path / DIRECTORY)


def test_an_external_etcd_has_no_file_here_and_is_not_the_installers(tmp_path):
    files = {f"{DIRECTORY}/config": "", CONFIG: {"datastore-endpoint": "https://192.0.2.1:2379"}}
    cluster = main_cluster(host_with(tmp_path, files))
    assert (cluster.data_dir, cluster.installer) == (None, None)


def test_only_the_members_own_file_leads_to_its_installer(tmp_path):
    own, copy = f"{DIRECTORY}/member/snap/db", "backup/member/snap/db"
    names = ("server-ca.crt", "client.crt", "client.key")
    certificates = (f"var/lib/rancher/k3s/server/tls/etcd/{each}" for each in names)
    host_with(tmp_path, dict.fromkeys((own, copy, *certificates), "x"))
    assert host_profile_of(tmp_path / own, tmp_path).profile == "k3s"
    assert host_profile_of(tmp_path / copy, tmp_path) is None


def test_the_patch_for_talos_has_only_the_quota_and_as_a_string():
    patch = json.loads(shlex.split(INSTALLER_BY_PROFILE["talos"].set_quota_command(SIZE))[-1])
    assert patch == {"cluster": {"etcd": {"extraArgs": {"quota-backend-bytes": str(SIZE)}}}}


@pytest.mark.parametrize("row", INSTALLER_BY_PROFILE.values(), ids=INSTALLER_BY_PROFILE)
def test_the_manual_has_each_row_of_the_table(row):
    page = (Path(__file__).parents[3] / "docs/how-to/raise-the-quota.md").read_text()
    section = page.partition(f"\n### {row.name}\n")[2].partition("\n##")[0]
    assert row.describe_setting_quota(SIZE).lower() in " ".join(
        section.replace("`", "").lower().split()
    )
    commands = [line[2:] for line in section.splitlines() if line.startswith(("# ", "$ "))]
    assert commands == [each for each in (row.set_quota_command(SIZE), row.restart) if each]
