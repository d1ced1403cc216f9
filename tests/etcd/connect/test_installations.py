"""Real etcd with each installation's listeners and files, through connect, diagnose, defrag and rescue."""

import json
from collections.abc import Callable
from dataclasses import dataclass, field

import pytest
import yaml

from etcdmaint.api.custom_resources.connection import EtcdConnectionSpec
from etcdmaint.api.schema import parse
from tests.etcd import installations
from tests.etcd.full_members import fill_with_history
from tests.etcd.hosts import NODES, QUOTA, Host

pytestmark = pytest.mark.etcd


@dataclass
class Row:
    """`recorded`: what connect adds to the spec. `unknown`: the fields that it asks for, beside volumeSize."""

    install: Callable
    version: str
    size: int = 1
    ports: tuple = (2379,)
    prefix: str = "/registry"
    recorded: dict = field(default_factory=dict)
    unknown: tuple = ()
    probe: bool = True


DEADLINE = {"renewDeadline": "10s"}
TABLE = [
    Row(installations.kubeadm, "3.7"),
    Row(
        installations.kubeadm_external,
        "3.5",
        ports=(12379,),
        prefix="/prod",
        unknown=("maxTurn",),
        probe=False,
    ),
    Row(installations.minikube, "3.6"),
    Row(
        installations.k3s,
        "3.5",
        size=3,
        recorded={"quotaBackendBytes": str(QUOTA), "controlPlane": DEADLINE | {"enforce": True}},
        unknown=("metricsPort",),
        probe=False,
    ),
    Row(installations.rke2, "3.5", size=2, recorded={"metricsPort": 2381}),
    *(Row(installations.k0s, each, size=2, ports=(), probe=False) for each in ("3.6", "3.7")),
    Row(
        installations.talos,
        "3.7",
        recorded={"metricsPort": 2383},
        unknown=("maxTurn",),
        probe=False,
    ),
    Row(installations.kubespray, "3.5", ports=(2379, 2383)),
    Row(
        installations.kops,
        "3.5",
        ports=(4001, 4002),
        recorded={"maxTurn": "1m11s", "controlPlane": DEADLINE},
    ),
]


@pytest.mark.parametrize("row", TABLE, ids=lambda row: row.install.__name__)
def test_an_installation_is_connected_diagnosed_defragmented_and_rescued(
    row, etcdmaint, diagnose, tmp_path, monkeypatch
):
    profile = row.install.__name__.partition("_")[0]
    with Host(tmp_path, monkeypatch, version=row.version, size=row.size) as host:
        row.install(host)
        etcd, *events = host.clusters
        flags = [f"--profile={profile}", f"--root={host.root}"]

        said = etcdmaint("connect", flags[1], "--protect", "-o", "yaml")
        assert f"using what {profile} has installed" in said.err
        if row.ports:
            check_connections(row, said)
            assert ("also defragment" in said.err) == (profile in ("k3s", "rke2"))
            assert ("can make k3s exit" in said.err) == (profile == "k3s")
        else:
            assert (said.code, said.out) == (1, "")
            assert "open a tunnel" in said.err
            assert "open a tunnel" in etcdmaint("defrag", "--all", *flags).everything
            flags.append(host.tunnels())

        said = etcdmaint("defrag", "--all", "--max-turn=5m", *flags)
        assert said.code == 0, said.everything
        assert [member.defrag_count() for member in etcd.members] == [1] * row.size
        told = " ".join(said.everything.split())
        assert ("after 1m11s" in told) == row.probe
        assert ("/metrics of" in told) == ("metricsPort" in row.unknown)

        fill_with_history(etcd, f"{row.prefix}/configmaps/a/b".encode())
        checks = {check["name"]: check for check in diagnose(*flags).document["checks"]}
        assert checks["Alarms"]["result"] == "failed"
        assert "of 8Mi" in checks["Space"]["message"]
        members = json.loads(etcdmaint("status", *flags, "-o", "json").out)["members"]
        assert [member["quota"] for member in members] == [QUOTA] * row.size

        said = etcdmaint("rescue", "--yes", *flags)
        assert said.code == 0, said.everything
        assert "quota is not known" not in said.everything
        etcd.leader().gateway.put(b"writable", b"again")

        for second in events:
            assert second.members[0].defrag_count() == 0
            assert etcdmaint("defrag", "--all", "--events-etcd", *flags).code == 0
            assert second.members[0].defrag_count() == 1


def check_connections(row, said):
    assert said.code == 0, said.err
    items = yaml.safe_load(said.out)["items"]
    specs = {o["metadata"]["name"]: o["spec"] for o in items if o["kind"] == "EtcdConnection"}
    assert list(specs) == ["kube-etcd", "kube-etcd-events"][: len(row.ports)]
    assert [o["spec"]["clusterRef"]["name"] for o in items if "Policy" in o["kind"]] == list(specs)
    for spec, port in zip(specs.values(), row.ports, strict=True):
        parse(EtcdConnectionSpec, spec)
        assert spec["endpoints"] == [f"https://{node}:{port}" for node in NODES[: row.size]]
        assert spec["kubernetesStorage"] == {"prefix": row.prefix}
    assert ("cannot read etcd's quota" in said.err) == ("quotaBackendBytes" in row.recorded)
    fields = ("metricsPort", "quotaBackendBytes", "maxTurn", "controlPlane", "volumeSize")
    assert {
        name: value for name, value in specs["kube-etcd"].items() if name in fields
    } == row.recorded
    assert [name for name in fields if f"set spec.{name}" in said.err] == [
        *row.unknown,
        "volumeSize",
    ]
