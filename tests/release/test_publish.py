"""The workflows, and the make targets that they call, against a real registry. GitHub itself is not asked."""

import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
import yaml

from scripts.distribution import image, publish, release
from scripts.distribution.registry import Registry, RegistryError
from tests import server_logs
from tests.controlplane import build
from tests.release import gh, registry
from tests.release.builds import make, output, small_build

WORKFLOWS = {
    path.stem: yaml.safe_load(path.read_text())
    for path in (image.ROOT / ".github/workflows").iterdir()
}
VERSION = image.version()
PROJECT = "https://forge.example/Some-Owner/etcdmaint"


def rendered(user, chart, *flags):
    """The image and pull policy of each container."""
    text = output(user, "helm", "template", "x", chart, "--set=connect.profile=kubeadm", *flags)
    return set(re.findall(r'image: "?([^\s"]+)"?\n +imagePullPolicy: (\w+)', text))


def subjects(path):
    return {
        name: f"sha256:{digest}" for digest, name in map(str.split, path.read_text().splitlines())
    }


def is_cache(step):
    return step.get("uses", "").startswith("actions/cache@")


def steps_of(job):
    """Its own steps, or those of the workflow that it calls."""
    if "uses" not in job:
        return job["steps"]
    called = WORKFLOWS[Path(job["uses"]).stem]
    return [step for each in called["jobs"].values() for step in each["steps"]]


def test_actionlint_accepts_the_workflows():
    command = [build.program("actionlint"), *(image.ROOT / ".github/workflows").iterdir()]
    done = subprocess.run(command, cwd=image.ROOT, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (0, "")


def test_the_workflows_pin_their_actions_hold_no_logic_and_only_the_jobs_that_publish_may_write():
    writers = []
    for workflow in WORKFLOWS.values():
        for name, job in workflow["jobs"].items():
            if "write" in job.get("permissions", workflow["permissions"]).values():
                writers.append(name)
            for step in job.get("steps", ()):
                keeps_logs = step.get("with", {}).get("path") == server_logs.FOLDER
                if is_cache(step):
                    assert step.get("if") in (None, "github.ref_type != 'tag'")
                else:
                    assert step.get("if") == ("failure() || cancelled()" if keeps_logs else None)
                if "uses" in step:
                    assert re.fullmatch(r"[\w/-]+@[0-9a-f]{40}", step["uses"])
                else:
                    assert re.fullmatch(
                        r"make [^;&|$\n]+|sudo env [^;&|\n]+ (\.ci/\w+|make [\w-]+)", step["run"]
                    )
    assert sorted(writers) == ["attest", "deploy", "publish"]
    assert all("run" not in step for step in WORKFLOWS["site"]["jobs"]["deploy"]["steps"])


def test_each_job_that_runs_tests_on_servers_uploads_the_logs_of_those_that_fail():
    testing = re.compile(r"(\.ci/\w+| test| test-kind| soak)$")
    jobs = [job.get("steps", ()) for each in WORKFLOWS.values() for job in each["jobs"].values()]
    last = [steps[-1] for steps in jobs if any(testing.search(s.get("run", "")) for s in steps)]
    assert {step["with"]["path"] for step in last} == {server_logs.FOLDER}


def test_a_release_needs_both_scripts_and_restores_no_cache():
    jobs = WORKFLOWS["release"]["jobs"]
    assert jobs["publish"]["needs"] == "build"
    before = [step for name in jobs["build"]["needs"] for step in steps_of(jobs[name])]
    scripts = {step["run"].split()[-1] for step in before if "run" in step}
    assert scripts >= {".ci/run", ".ci/platforms"}
    assert not any({"if", "continue-on-error"} & job.keys() for job in jobs.values())
    caches = [step for job in jobs.values() for step in steps_of(job) if is_cache(step)]
    assert {step.get("if") for step in caches} == {"github.ref_type != 'tag'"}


def test_the_attestation_follows_publishing_and_its_job_runs_none_of_our_code():
    jobs = WORKFLOWS["release"]["jobs"]
    assert jobs["attest"]["needs"] == "publish"
    assert [name for name, job in jobs.items() if "attest" in job.get("needs", ())] == []
    assert [name for name, job in jobs.items() if "id-token" in job["permissions"]] == ["attest"]
    download, attest = (step["with"] for step in jobs["attest"]["steps"])
    upload = jobs["publish"]["steps"][-1]["with"]
    assert upload["name"] == download["name"]
    assert Path(upload["path"]).name == Path(attest["subject-checksums"]).name


@pytest.mark.parametrize(("name", "script"), [("ci", ".ci/run"), ("platforms", ".ci/platforms")])
def test_each_script_runs_for_main_and_each_night_with_a_late_operator(name, script):
    workflow = WORKFLOWS[name]
    events = workflow[True]  # YAML reads `on` so.
    assert events["push"] == {"branches": ["main"]}
    assert events["schedule"][0]["cron"].endswith(" * * *")
    assert "== 'schedule' && '0.3'" in workflow["env"]["ETCDMAINT_LAG"]
    steps = (step for job in workflow["jobs"].values() for step in job["steps"])
    (command,) = (step["run"] for step in steps if step.get("run", "").endswith(script))
    assert '"ETCDMAINT_LAG=$ETCDMAINT_LAG"' in command, "sudo drops the environment"


def test_each_nightly_run_has_its_own_commit_interval():
    workflow = WORKFLOWS["ci"]
    intervals = re.findall(r"== '(.+?)' && '(\w+)'", workflow["env"]["ETCDMAINT_COMMIT_EVERY"])
    nights = [each["cron"] for each in workflow[True]["schedule"]]
    assert intervals == list(zip(nights, ["1ms", "400ms"], strict=True))
    (command,) = (step["run"] for step in workflow["jobs"]["test"]["steps"] if "run" in step)
    assert '"ETCDMAINT_COMMIT_EVERY=$ETCDMAINT_COMMIT_EVERY"' in command


@pytest.mark.node
@pytest.mark.timeout(1200)
def test_the_commands_of_the_release_workflow_publish_everything(tmp_path, user, tools, host):
    """On the commit, in a clone. The second architecture and gh are stand-ins."""
    if not image.can_bundle():
        pytest.skip("the bundle needs micromamba or conda")
    clone, workflow = tmp_path / "clone", WORKFLOWS["release"]
    subprocess.run(["git", "clone", "--quiet", "--shared", image.ROOT, clone], check=True)
    gh.install(tools)
    github = {
        "repository_owner": "Some-Owner",
        "server_url": "https://forge.example",
        "repository": "Some-Owner/etcdmaint",
        "ref_name": f"v{VERSION}",
        "actor": registry.USER,
        "token": registry.PASSWORD,
    }

    def run(job, environment):
        for step in filter(lambda step: "run" in step, workflow["jobs"][job]["steps"]):
            variables = json.dumps(workflow["env"] | step.get("env", {})).replace("ghcr.io", host)
            variables = re.sub(
                r"\$\{\{ github\.(\w+) }}", lambda match: github[match[1]], variables
            )
            # With the tests' virtual environment, instead of a new one.
            command = f"{step['run']} --old-file=install BIN={Path(sys.executable).parent}"
            done = subprocess.run(
                ["sh", "-c", command],
                cwd=clone,
                env=environment | json.loads(variables),
                capture_output=True,
                text=True,
                check=False,
            )
            assert done.returncode == 0, done.stderr
            assert registry.PASSWORD not in done.stdout + done.stderr
        return done.stdout

    run("build", dict(os.environ))
    (clone / "build").mkdir()
    own = publish.Build.read((clone / "dist").rename(clone / "build/build-own"))
    (other,) = {"amd64", "arm64"} - {image.architecture()}
    small_build(clone / "build/build-other", other, own.commit)
    said = run("publish", user)

    name = f"{host}/some-owner/etcdmaint:{VERSION}"
    for architecture in ("amd64", "arm64"):
        config = output(user, "crane", "config", f"--platform=linux/{architecture}", name)
        assert json.loads(config)["architecture"] == architecture
        assert json.loads(config)["config"]["Labels"]["org.opencontainers.image.source"] == PROJECT
    chart = f"oci://{host}/some-owner/charts/etcdmaint"
    assert rendered(user, chart, "--plain-http", f"--version={VERSION}") == {(name, "IfNotPresent")}

    folder, prefix = clone / "dist/published", f"etcdmaint-{VERSION}"
    files = {"SHA256SUMS", "etcdmaint.yaml", f"{prefix}.tgz", f"{prefix}-py3-none-any.whl"}
    for form in ("linux-{}.tar.gz", "image-{}.tar", "image-{}.cdx.json"):
        files |= {f"{prefix}-{form.format(architecture)}" for architecture in ("amd64", "arm64")}
    home = Path(user["HOME"])
    create = [registry.PASSWORD, "release", "create", f"v{VERSION}", f"--repo={PROJECT}"]
    assert gh.calls(home)[-1][:5] == create
    assert gh.files(home).keys() == files
    sources = dict(re.findall(r"(?m)^- (\w+): https://\S+/(\S+)$", gh.read(home)["body"]))
    assert sources.keys() == {"glibc", "libgcc", "libstdcxx"}
    assert re.fullmatch(r"glibc-2\.28-\S+\.src\.rpm", sources["glibc"])
    assert f"gh release upload v{VERSION} {sources['glibc']}" in said
    subprocess.run(["sha256sum", "--check", "--quiet", "SHA256SUMS"], cwd=folder, check=True)
    listed = clone / workflow["jobs"]["publish"]["steps"][-1]["with"]["path"]
    in_registry = {f"{host}/some-owner/{each}" for each in ("etcdmaint", "charts/etcdmaint")}
    assert subjects(listed).keys() == files | in_registry
    platforms = yaml.safe_load((folder / "etcdmaint.yaml").read_text())["spec"]["platforms"]
    assert [each["selector"]["matchLabels"]["arch"] for each in platforms] == ["amd64", "arm64"]
    for each in platforms:
        bundle = folder / each["uri"].removeprefix(f"{PROJECT}/releases/download/v{VERSION}/")
        assert release.checksum(bundle) == each["sha256"]
        with tarfile.open(bundle) as members:
            # krew unpacks no links.
            assert all(member.isfile() or member.isdir() for member in members)
            assert each["files"][0]["from"].replace("*", each["bin"]) in members.getnames()


@pytest.mark.platform
def test_publishing_needs_a_login_can_be_repeated_and_replaces_no_version(
    tmp_path, user, tools, host
):
    first = small_build(tmp_path / "first", "amd64")
    command = ("publish", f"REGISTRY={host}/again", f"PROJECT={PROJECT}", f"FILES={tmp_path}/out")
    refused = make(user, *command, f"BUILDS={first}")
    assert f"`docker login {host}`" in refused.stderr
    login = ("auth", "login", host, "-u", registry.USER, "-p", registry.PASSWORD)
    output(user, "crane", *login)
    assert make(user, *command, f"BUILDS={first}").returncode == 0
    names = [f"{host}/again/{each}:{VERSION}" for each in ("etcdmaint", "charts/etcdmaint")]
    digests = [output(user, "crane", "digest", name).strip() for name in names]
    files = {path.name: f"sha256:{release.checksum(path)}" for path in (tmp_path / "out").iterdir()}
    in_registry = dict(zip((name.rpartition(":")[0] for name in names), digests, strict=True))
    assert subjects(tmp_path / "out.sha256") == in_registry | files
    # Helm would write this zone's time into the manifest, also within the same second.
    again = make(user | {"TZ": "Asia/Tokyo"}, *command, f"BUILDS={first}")
    assert f"@{digests[0]}, for amd64" in again.stdout, again.stderr
    assert again.returncode == 0

    changed = make(user, *command, f"BUILDS={small_build(tmp_path / 'second', 'amd64', 'other')}")
    assert f"exists with other content ({digests[0]})" in changed.stderr

    shutil.copytree(image.ROOT / "deploy/chart", tmp_path / "deploy/chart")
    with (tmp_path / "deploy/chart/etcdmaint/values.yaml").open("a") as values:
        values.write("# Only the chart has changed.\n")
    release.build_chart(tmp_path, first)
    (first / "SHA256SUMS").unlink()
    release.write_checksums(first)
    assert "exists with another chart" in make(user, *command, f"BUILDS={first}").stderr
    assert [output(user, "crane", "digest", name).strip() for name in names] == digests
    gh.install(tools)
    assert "run `make publish` first" in make(user, "publish-files", *command[1:]).stderr


def test_a_registry_that_fails_is_not_taken_to_lack_the_version(tmp_path, capsys):
    class Failing(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200 if self.path == "/v2/" else 400)
            self.end_headers()

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Failing) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            with pytest.raises(RegistryError, match="400 Bad Request"):
                Registry(f"127.0.0.1:{server.server_port}").has_chart(tmp_path, VERSION)
            # After the push, such a failure costs only the attestation.
            (tmp_path / "out.sha256").write_text("of an earlier run")
            publish.write_subjects(
                Registry(f"127.0.0.1:{server.server_port}"), "", tmp_path / "out"
            )
            assert "nothing can be attested" in capsys.readouterr().err
            assert not (tmp_path / "out.sha256").exists()
        finally:
            server.shutdown()


@pytest.mark.parametrize(
    "answer",
    [
        "DENIED: permission_denied: write_package",
        "response status code 403: denied: permission_denied: write_package",
    ],
)
def test_a_workflow_that_is_locked_out_of_its_package_is_told_the_remedy(answer):
    """The answers of ghcr.io, in the words of crane and of helm. Nothing is pushed here."""
    assert "Manage Actions access" in str(Registry.parse("ghcr.io/a").refusal(f"Error: {answer}"))
    assert "Manage Actions access" not in str(Registry.parse("a.example").refusal(answer))


@pytest.fixture
def attach(tmp_path, tools, monkeypatch):
    """`make publish-files` for two files, with a stand-in for gh whose home is tmp_path."""
    gh.install(tools)
    monkeypatch.setenv("PATH", str(tools))
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / "out").mkdir()
    (tmp_path / "out/etcdmaint.yaml").write_text("whole")
    release.write_checksums(tmp_path / "out")
    flags = ["--registry=a.example", f"--project={PROJECT}", f"--files={tmp_path}/out"]
    return lambda: publish.main(["attach", *flags])


@pytest.mark.parametrize("before", ["nothing", "made on the page", "interrupted"])
def test_a_release_is_completed_and_a_second_run_changes_nothing(tmp_path, attach, before):
    if before == "made on the page":
        gh.write(tmp_path, body="A person's words.")
    elif before == "interrupted":
        gh.write(tmp_path, draft=True, immutable=True)
        shutil.copy(tmp_path / "out/SHA256SUMS", tmp_path / "release/files")
        (tmp_path / "release/files/etcdmaint.yaml").touch()
    assert attach() == 0
    assert gh.files(tmp_path).keys() == {"SHA256SUMS", "etcdmaint.yaml"}
    assert gh.files(tmp_path)["etcdmaint.yaml"].read_text() == "whole"
    state = gh.read(tmp_path)
    assert not state["draft"]
    assert "helm install" in state["body"]
    assert "connect.mode=observe" in state["body"]
    assert state["body"].startswith("A person's words.") == (before == "made on the page")

    (tmp_path / "calls").unlink()
    assert attach() == 0
    assert {call[2] for call in gh.calls(tmp_path)} == {"view", "download"}


def test_a_release_that_cannot_be_completed_keeps_its_files(tmp_path, attach, capsys):
    gh.write(tmp_path, immutable=True)
    assert attach() == 1
    assert "Release another version" in capsys.readouterr().err

    gh.write(tmp_path)
    (tmp_path / "release/files/etcdmaint.yaml").write_text("other")
    assert attach() == 1
    assert "has etcdmaint.yaml with other content" in capsys.readouterr().err
    assert [path.read_text() for path in gh.files(tmp_path).values()] == ["other"]


@pytest.mark.parametrize("owner", ["etcdmaint", "other"])
def test_a_published_chart_pulls_its_own_image_and_no_other_unheld_one(tmp_path, user, owner):
    """Nothing is pushed or pulled here."""
    release.build_chart(image.ROOT, tmp_path)
    chart = tmp_path / "published.tgz"
    account = Registry.parse(f"ghcr.io/{owner}")
    publish.write_chart(tmp_path / f"etcdmaint-{VERSION}.tgz", chart, account, PROJECT)
    assert rendered(user, chart) == {(f"ghcr.io/{owner}/etcdmaint:{VERSION}", "IfNotPresent")}
    unheld = "--set=image.registry=docker.io,image.repository=etcdmaint/etcdmaint"
    assert {policy for _, policy in rendered(user, chart, unheld)} == {"Never"}


def test_builds_that_do_not_belong_together_are_refused(tmp_path):
    first = small_build(tmp_path / "first", "amd64", "one")
    second = small_build(tmp_path / "second", "arm64", "two")
    for folders, cause in (
        ([first, second], "different commits: one, two"),
        ([first, first], "the same architecture"),
        ([tmp_path], "run `make release` first"),
    ):
        with pytest.raises(publish.CannotPublish, match=cause):
            publish.read_builds(folders)
    next(first.glob("*.whl")).write_text("changed")
    with pytest.raises(
        publish.CannotPublish, match="whl is missing, or does not have its checksum"
    ):
        publish.read_builds([first])


@pytest.mark.parametrize(
    ("flags", "cause"),
    [
        ([], "set PROJECT"),
        ([f"--project={PROJECT}", "--tag=v99"], f"the tag is v99, but the version is {VERSION}"),
        ([f"--project={PROJECT}"], "REGISTRY must be HOST"),
    ],
)
def test_wrong_settings_are_named(capsys, flags, cause):
    assert publish.main(["push", *flags]) == 1
    assert cause in capsys.readouterr().err


@pytest.mark.parametrize(
    ("text", "name"),
    [
        ("localhost:5000", "localhost:5000/etcdmaint:1"),
        ("ghcr.io/Some-Owner/", "ghcr.io/some-owner/etcdmaint:1"),
        ("harbor:8443/a/b_c", "harbor:8443/a/b_c/etcdmaint:1"),
        ("[::1]:5000", "[::1]:5000/etcdmaint:1"),
    ],
)
def test_a_registry_gives_the_images_name(text, name):
    assert Registry.parse(text).image("1") == name


@pytest.mark.parametrize(
    "text", ["team", "https://a.example", "a.example/b:1", "u:secret@a.example"]
)
def test_a_name_that_would_mean_another_registry_is_refused_and_not_repeated(text):
    with pytest.raises(RegistryError, match="must be HOST") as refusal:
        Registry.parse(text)
    assert "secret" not in str(refusal.value)
