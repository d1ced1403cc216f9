"""What `connect` measures with only the files that the chart mounts, and what it keeps of that.

The host is a folder with an installer's files and a /proc. etcd and the API server are fakes.
"""

import json
import os
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest
import yaml

from etcdmaint.chart.connect import hosts, measure
from etcdmaint.cli import app, start
from etcdmaint.cli.reporter import TERMINAL
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.defrag.copy_room import why_copy_does_not_fit
from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.errors import RPCTimeout
from etcdmaint.etcd.endpoint import AddressMap, Endpoint
from etcdmaint.etcd.host import Host, HostCapacity
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.types import Member
from etcdmaint.health.room.fill_model import FillingWrites, NextFill
from etcdmaint.health.room.next_fill import overloads
from etcdmaint.host import addresses, volume
from etcdmaint.host.known_places import read_host_profile
from etcdmaint.kube.client import Forbidden
from etcdmaint.kube.resources import SECRETS
from etcdmaint.kube.targets.credentials import read_secret
from etcdmaint.kube.targets.host_record import (
    ANNOTATION,
    MemberRecord,
    VolumeRecord,
    format_record,
    parse_record,
    recorded_hosts,
)
from tests.cluster.chart import CHART
from tests.etcd.hosts import MANIFESTS, static_pod
from tests.etcd.proc import ADDRESS, write_proc
from tests.unit.health.observations import observation, status
from tests.unit.kube.fakes import FakeApi

MIB, GIB = 1 << 20, 1 << 30
PROFILES = yaml.safe_load((CHART / "files/profiles.yaml").read_text())
URL = f"https://{ADDRESS}:2379"
OWN = Member(1, "cp1", (f"https://{ADDRESS}:2380",), (URL,))
OTHER = Member(2, "cp2", ("https://192.0.2.12:2380",), ("https://192.0.2.12:2379",))
# 6 GiB are available, etcd has half of its heap's goal, and the kubelet keeps 100 MiB.
MEMORY = 6 * GIB + 200 * MIB - 100 * MIB
# 40 GiB are free, and etcd has its file and two segments.
VOLUME = 40 * GIB + GIB + 128_000_000
_CLIENT = "/etc/kubernetes/pki/apiserver-etcd-client"
API_SERVER = [
    "kube-apiserver",
    f"--etcd-servers={URL}",
    f"--etcd-certfile={_CLIENT}.crt",
    f"--etcd-keyfile={_CLIENT}.key",
]
NOW = datetime(2026, 1, 1, tzinfo=UTC)


class Pod:
    """A Pod of the chart's Job. `free` is that of a volume of 100 GiB, which is not the kubelet's."""

    def __init__(self, folder, monkeypatch):
        self.folder, self.root, self._monkeypatch = folder, folder / "host", monkeypatch
        self.members, self.free, self.kubelets_blocks = [OTHER, OWN], 40 * GIB, 7
        self.status = AsyncMock(return_value=SimpleNamespace(db_size=GIB))
        self.measure_host = None
        write_proc(folder / "proc")
        (folder / "volume/member").mkdir(parents=True)
        (folder / "mountinfo").write_text("")
        (folder / "termination-log").touch()
        monkeypatch.setattr(measure, "PROC", folder / "proc")
        monkeypatch.setattr(volume, "_MOUNT", folder / "volume")
        monkeypatch.setattr(volume, "_MOUNTS", folder / "mountinfo")
        monkeypatch.setattr(volume, "_OF_KUBELET", (folder / "termination-log",))
        monkeypatch.setattr(os, "statvfs", self._statvfs)
        monkeypatch.setenv(volume.REPORT_VARIABLE, str(folder / "report"))

    def _statvfs(self, path):
        Path(path).stat()
        is_etcds = Path(path).name in ("volume", "config")
        blocks = 100 * GIB // 4096 if is_etcds else self.kubelets_blocks
        return SimpleNamespace(f_frsize=4096, f_blocks=blocks, f_bavail=self.free // 4096)

    def write(self, name, content):
        file = self.root / name.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(content if isinstance(content, str) else yaml.safe_dump(content))

    def install(self, name, *flags, data=None, mounts=None, limit=None):
        """Write the files that the profile mounts, with the installer's default folders."""
        self.profile = PROFILES[name].get("flag", name)
        self.mounted = PROFILES[name].get("dataDir")
        data = data or ("/var/lib/minikube/etcd" if name == "minikube" else "/var/lib/etcd")
        for file in (each.replace("NODE", "HOST") for each in PROFILES[name]["files"]):
            content = ""
            if file.endswith("etcd/config"):
                content = {"data-dir": os.path.dirname(file), "snapshot-count": 10000}
                content |= dict(each[2:].split("=") for each in flags)
            elif file.endswith("etcd.env"):
                content = f"ETCD_DATA_DIR={data}\nETCD_SNAPSHOT_COUNT=10000\n"
            elif "kube-apiserver." in file:
                content = static_pod("kube-apiserver", API_SERVER)
            elif file.endswith("pod-manifests/etcd.yaml"):
                config = "--config-file=/var/lib/rancher/rke2/server/db/etcd/config"
                content = etcd_pod([config], {}, limit)
            elif file.endswith("etcd.yaml"):
                usual = ["--data-dir=/data", "--snapshot-count=10000"]
                words = [*usual, f"--advertise-client-urls={URL}", *flags]
                content = etcd_pod(words, {"/data": data, **(mounts or {})}, limit)
            self.write(file, content)
        return self

    async def survey(self):
        if self.mounted:
            self._monkeypatch.setenv(volume.FOLDER_VARIABLE, self.mounted)
            volume.write_report()
        cluster = SimpleNamespace(
            members=self.members,
            client=lambda _: SimpleNamespace(status=self.status),
            metrics=AsyncMock(return_value=SimpleNamespace(heap_goal_bytes=400 * MIB)),
        )
        target = Target(seeds=(Endpoint.parse(URL),), measure_host=self.measure_host)
        options = ConnectionOptions(target, host_profile=read_host_profile(self.profile, self.root))
        return await hosts.survey_this_host(options, cluster)

    async def record(self):
        measured = (await self.survey()).measurement
        return measured and measured.record


def etcd_pod(flags, mounts, limit):
    named = {f"v{index}": each for index, each in enumerate(mounts.items())}
    pod = static_pod(
        "etcd",
        ["etcd", *flags],
        volumeMounts=[{"name": name, "mountPath": inside} for name, (inside, _) in named.items()],
        resources={"limits": {"memory": limit}} if limit else {},
    )
    pod["spec"]["volumes"] = [{"name": n, "hostPath": {"path": p}} for n, (_, p) in named.items()]
    return pod


@pytest.fixture
def pod(tmp_path, monkeypatch):
    return Pod(tmp_path, monkeypatch)


@pytest.mark.parametrize("name", PROFILES)
async def test_each_profile_measures_all_but_what_the_notes_ask_for(pod, name):
    record = await pod.install(name).record()
    unmeasured = PROFILES[name].get("unmeasured", ())
    if "memorySize" in unmeasured:
        assert record is None
        return
    assert (record.memory, record.memory_with_api_server) == (MEMORY, MEMORY)
    assert (record.volume and record.volume.bytes) == (None if unmeasured else VOLUME)
    assert record.snapshot_count == (None if name in ("talos", "kops") else 10000)


@pytest.mark.parametrize("name", ["kubeadm", "rke2"])
async def test_a_static_pods_limit_bounds_the_member_but_not_the_api_server(pod, name):
    record = await pod.install(name, limit="1Gi").record()
    assert (record.memory, record.memory_with_api_server) == (GIB, MEMORY)


async def test_a_host_without_an_api_server_shares_its_memory_with_none(pod):
    pod.install("kubeadm")
    (pod.root / MANIFESTS[1:] / "kube-apiserver.yaml").unlink()
    assert (await pod.record()).memory_with_api_server is None


@pytest.mark.parametrize(
    ("name", "total", "docker", "is_limited"),
    [
        ("kubespray", 4095, True, True),
        ("kubespray", 4096, True, False),
        ("kubespray", 4095, False, False),
        ("kubeadm", 4095, True, False),
    ],
)
async def test_kubespray_limits_its_container_on_a_small_host(pod, name, total, docker, is_limited):
    write_proc(pod.folder / "proc", total=total * MIB, available=GIB, docker=docker)
    record = await pod.install(name).record()
    assert record.memory == (512 * MIB if is_limited else GIB + 100 * MIB)


async def test_a_command_on_the_host_records_the_limit_of_the_members_process(pod):
    pod.measure_host = lambda _: Host(memory=HostCapacity(GIB, "Measured"))
    assert (await pod.install("kubespray").record()).memory == GIB


@pytest.mark.parametrize(
    ("name", "flags", "more"),
    [
        ("kubeadm", (), {"data": "/mnt/etcd"}),
        ("kubespray", (), {"data": "/mnt/etcd"}),
        ("kubeadm", ("--data-dir=/data/below",), {}),
        ("kubeadm", ("--data-dir=relative",), {}),
        ("kubeadm", ("--wal-dir=/wal",), {"mounts": {"/wal": "/mnt/wal"}}),
        ("kubeadm", (), {"mounts": {"/data/member/wal": "/mnt/wal"}}),
        ("k3s", ("--wal-dir=/mnt/wal",), {}),
        ("k3s", ("--data-dir=/mnt/etcd",), {}),
    ],
)
async def test_a_folder_that_does_not_have_all_of_the_data_is_not_measured(pod, name, flags, more):
    record = await pod.install(name, *flags, **more).record()
    assert (record.memory, record.volume) == (MEMORY, None)


@pytest.mark.parametrize(
    ("name", "flags", "mounts", "max_wals", "is_separate"),
    [
        ("kubeadm", (), {}, None, False),
        ("kubeadm", ("--max-wals=0", "--wal-dir=/data/member/wal"), {}, 0, False),
        ("kubeadm", ("--wal-dir=/wal",), {"/wal": "/mnt/wal"}, None, True),
        ("kubeadm", (), {"/data/member/wal": "/mnt/wal"}, None, True),
        ("k3s", ("--max-wals=128", "--wal-dir=/mnt/wal"), {}, 128, True),
    ],
)
async def test_the_record_says_where_the_log_is_and_how_much_of_it_is_kept(
    pod, name, flags, mounts, max_wals, is_separate
):
    record = await pod.install(name, *flags, mounts=mounts).record()
    host = (await read(text_of(record.model_dump(mode="json", by_alias=True, exclude_none=True))))[
        255
    ]
    assert (host.max_wals, host.log_volume is not None) == (max_wals, is_separate)


async def test_another_folder_is_measured_once_it_is_mounted(pod):
    pod.install("kubeadm", data="/mnt/etcd").mounted = "/mnt/etcd"
    assert (await pod.record()).volume.bytes == VOLUME


@pytest.mark.parametrize("fault", ["made by the mount", "a link", "a further mount"])
async def test_a_mounted_folder_whose_data_is_elsewhere_is_not_measured(pod, fault):
    member = pod.folder / "volume/member"
    if fault == "made by the mount":
        member.rmdir()
    elif fault == "a link":
        (member / "wal").symlink_to(pod.folder)
    else:
        (pod.folder / "mountinfo").write_text(f"36 35 98:0 / {member}/wal ro - ext4 /dev/sdb rw\n")
    assert (await pod.install("talos").record()).volume is None


async def test_a_folder_that_is_closed_to_the_init_container_is_measured(pod, monkeypatch):
    real = Path.stat

    def stat(path, **keywords):
        if "member" in path.parts:
            raise PermissionError
        return real(path, **keywords)

    monkeypatch.setattr(Path, "stat", stat)
    assert (await pod.install("talos").record()).volume.bytes == VOLUME


def test_the_init_container_reports_and_goes_on_also_if_that_fails(pod, monkeypatch):
    monkeypatch.setattr(app, "main", command := Mock())
    monkeypatch.setattr(start.signal, "signal", lambda *_: None)
    monkeypatch.setattr(start, "gc", Mock())
    monkeypatch.setenv("ETCDMAINT_VOLUME_FOLDER", "/var/lib/etcd")
    for report in ("missing/report", "report"):
        monkeypatch.setenv("ETCDMAINT_VOLUME_REPORT", str(pod.folder / report))
        start.main()
    assert command.call_count == 2
    assert volume.reported_volume(Path("/var/lib/etcd")).free == 40 * GIB


@pytest.mark.parametrize(
    ("name", "free", "kept"),
    [
        ("kubeadm", 40, 15),
        ("kubeadm", 12, 10),
        ("kubeadm", 9, 0),
        ("k3s", 40, 5),
        ("minikube", 40, 0),
    ],
)
async def test_the_kubelets_eviction_threshold_is_recorded(pod, name, free, kept):
    pod.free, pod.kubelets_blocks = free * GIB, 100 * GIB // 4096
    size = (await pod.install(name).record()).host.volume
    assert (size.bytes, size.kubelet_reserve_bytes) == (VOLUME + (free - 40) * GIB, kept * GIB)


async def test_a_disk_near_that_threshold_has_room_for_a_copy_but_not_for_a_long_log(pod):
    """The kubelet lets images pile up until 85 % of the disk is used, and then deletes them down to 80 %."""
    pod.free, pod.kubelets_blocks = 16 * GIB, 100 * GIB // 4096
    host = (await pod.install("kubeadm").record()).host
    target = Target(seeds=(), hosts={1: Host(volume=host.volume)}, memory_size=64 * GIB)
    full = MemberSizes(2 * GIB, GIB, 2 * GIB)
    for urgent in (False, True):
        assert not why_copy_does_not_fit(target, status(1, alike=True), None, full, urgent=urgent)
    seen = observation(statuses={1: status(1, alike=True, version="3.7.3")})
    lacking = partial(overloads, target, seen, 2 * GIB, NextFill.after_rescue(2 * GIB, GIB))
    assert lacking(FillingWrites(1000)) == []
    overload, *_ = lacking(FillingWrites(250_000))
    assert overload.why.endswith("less than the 15Gi that the kubelet wants free")


@pytest.mark.parametrize(
    ("name", "members"),
    [
        pytest.param("talos", [OTHER], id="no member has an address of this host"),
        pytest.param(
            "talos", [Member(2, "", OTHER.peer_urls, (URL,))], id="a shared client address"
        ),
        pytest.param("talos", [Member(2, "", (), ("https://127.0.0.1:2379",))], id="a tunnel"),
        pytest.param("talos", [OWN, Member(3, "", OWN.peer_urls, ())], id="two are on this host"),
        pytest.param(
            "kubeadm", [Member(3, "", OWN.peer_urls, OTHER.client_urls)], id="not its files"
        ),
    ],
)
async def test_only_this_hosts_member_is_measured(pod, name, members):
    pod.members = members
    assert await pod.install(name).record() is None


@pytest.mark.parametrize(
    ("host", "is_own"),
    [
        (ADDRESS, True),
        ("2001:db8::11", True),
        ("192.0.2.255", False),
        ("2001:db8::12", False),
        ("::1", False),
    ],
)
def test_the_hosts_addresses_are_read_from_proc(pod, host, is_own):
    assert addresses.is_on_this_host(Endpoint(host), AddressMap(), pod.folder / "proc") is is_own


async def test_a_failed_measurement_is_only_a_warning(pod, capsys):
    pod.status.side_effect = RPCTimeout("no answer")
    assert await pod.install("kubeadm").record() is None
    assert "warning: this host is not measured: no answer" in capsys.readouterr().err


def record(memory=8 * GIB, disk=20 * GIB, heap=GIB, hours=0, folder="/data"):
    at = NOW + timedelta(hours=hours)
    measured = VolumeRecord(bytes=disk, at=at, data_dir=folder) if disk else None
    return MemberRecord(at=at, memory=memory, heap=heap, volume=measured)


def key(member):
    return f"{member.id:016x}"


def found(member=OWN, new=None, folder="/data", members=(OWN, OTHER)):
    measured = measure.HostMeasurement(member, new or record(), folder) if member else None
    return {"kube-etcd": hosts.HostSurvey(frozenset(map(key, members)), measured)}


def api_with(annotation=None):
    api = FakeApi()
    annotations = {ANNOTATION: annotation} if annotation else {}
    metadata = {"name": "kube-etcd-ca", "namespace": "kube-system", "annotations": annotations}
    api.put(SECRETS, {"metadata": metadata})
    return api


def stored(api):
    (secret,) = api.objects.values()
    return parse_record(secret["metadata"]["annotations"].get(ANNOTATION))


async def test_two_hosts_that_write_at_once_are_both_recorded():
    api, other = api_with(), api_with(format_record({"kube-etcd": {key(OTHER): record()}}))

    def write_in_between():
        api.disturb = lambda: None
        api.put(SECRETS, *other.objects.values())

    api.disturb = write_in_between
    await hosts.record_hosts(api, TERMINAL, found())
    assert stored(api)["kube-etcd"].keys() == {key(OWN), key(OTHER)}


async def test_only_a_member_that_is_gone_loses_its_record():
    both = {key(OWN): record(), key(OTHER): record()}
    api = api_with(format_record({"kube-etcd": both, "kube-etcd-events": both}))
    await hosts.record_hosts(api, TERMINAL, found(None, members=[OWN]))
    assert stored(api) == {"kube-etcd": {key(OWN): record()}, "kube-etcd-events": both}


@pytest.mark.parametrize(
    ("new", "folder", "memory", "disk"),
    [
        pytest.param(record(4 * GIB, 18 * GIB, 3 * GIB, 6), "/data", 8, 20, id="a burst"),
        pytest.param(record(4 * GIB, 18 * GIB, GIB, 6), "/data", 4, 18, id="other programs"),
        pytest.param(record(4 * GIB, 18 * GIB, 3 * GIB, 25), "/data", 4, 18, id="for good"),
        pytest.param(record(4 * GIB, 9 * GIB, 3 * GIB, 6), "/data", 4, 9, id="more than a burst"),
        pytest.param(record(9 * GIB, 30 * GIB, 3 * GIB, 6), "/data", 9, 30, id="enlarged"),
        pytest.param(record(7 * GIB, None), "/data", 7, 20, id="the volume is not measured"),
        pytest.param(record(7 * GIB, None), "/mnt", 7, None, id="the data has moved"),
    ],
)
async def test_a_new_measurement_replaces_the_old_one_unless(new, folder, memory, disk):
    api = api_with(format_record({"kube-etcd": {key(OWN): record()}}))
    await hosts.record_hosts(api, TERMINAL, found(new=new, folder=folder))
    kept = stored(api)["kube-etcd"][key(OWN)]
    assert (kept.memory, kept.volume and kept.volume.bytes) == (memory * GIB, disk and disk * GIB)


async def test_a_refused_write_leaves_the_old_record_in_force(capsys):
    old = {"kube-etcd": {key(OTHER): record()}}
    api = api_with(format_record(old))
    api.merge = AsyncMock(side_effect=Forbidden("no"))
    assert await hosts.record_hosts(api, TERMINAL, found()) == old
    assert "are not recorded" in capsys.readouterr().err


async def test_turned_off_it_measures_nothing_and_discards_the_record(pod, monkeypatch):
    monkeypatch.setenv("ETCDMAINT_MEASURE", "off")
    api = api_with(format_record({"kube-etcd-events": {key(OTHER): record()}}))
    assert (
        await hosts.record_hosts(api, TERMINAL, {"kube-etcd": await pod.install("k3s").survey()})
        == {}
    )
    assert [change["metadata"] for _, _, change in api.writes] == [
        {"annotations": {ANNOTATION: None}}
    ]


VERSION_1 = {
    "at": "2026-01-01T00:00:00Z",
    "memory": 1,
    "memoryWithApiServer": 2,
    "heap": 3,
    "snapshotCount": 4,
    "volume": {"bytes": 5, "at": "2026-01-01T00:00:00Z", "dataDir": "/var/lib/etcd"},
}


def text_of(member=VERSION_1, member_id="00000000000000ff", version=1):
    return json.dumps({"v": version, "connections": {"kube-etcd": {member_id: member}}})


async def read(text, connection="kube-etcd", authority="kube-etcd-ca", namespace="kube-system"):
    api = api_with(text)
    api.put(SECRETS, {"metadata": {"name": "own", "namespace": namespace}})
    return await recorded_hosts(
        api,
        namespace,
        connection,
        await read_secret(api, namespace, authority, advice_if_denied=""),
    )


@pytest.mark.parametrize("authority", ["kube-etcd-ca", "own"])
async def test_version_1_is_read_also_beside_a_users_own_secret(authority):
    memory, disk = HostCapacity(1, "Measured", NOW, heap_goal=3), HostCapacity(5, "Measured", NOW)
    host = Host(memory=memory, volume=disk, snapshot_count=4, memory_with_api_server=2)
    assert await read(text_of(VERSION_1 | {"later": 1}), authority=authority) == {255: host}


@pytest.mark.parametrize(
    ("namespace", "name"), [("tenant", "kube-etcd"), ("kube-system", "kube-etcd-events")]
)
async def test_another_connection_does_not_get_the_record(namespace, name):
    assert await read(text_of(), name, "own", namespace) == {}


@pytest.mark.parametrize(
    "text",
    [
        text_of()[:-9],
        "[]",
        "[" * 5000,
        text_of(version=2),
        text_of(member_id="cp1"),
        text_of(VERSION_1 | {"memory": -1}),
        text_of(VERSION_1 | {"memory": "1Gi"}),
        text_of(VERSION_1 | {"at": "2026-01-01T00:00:00"}),
        text_of(VERSION_1 | {"at": "0001-01-01T00:00:00+01:00"}),
    ],
    ids=range(9),
)
async def test_a_damaged_or_newer_record_is_no_measurement_and_is_replaced(text):
    assert await read(text) == {}
    api = api_with(text)
    await hosts.record_hosts(api, TERMINAL, found())
    assert stored(api) == {"kube-etcd": {key(OWN): record()}}
