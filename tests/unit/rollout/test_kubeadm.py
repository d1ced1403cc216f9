"""Whether kubeadm-config keeps the compression flags."""

import re
from pathlib import Path

import pytest

from etcdmaint.kube.resources import CONFIG_MAPS
from etcdmaint.rollout.fleet import Fleet, FleetServer, LoadedPolicy
from etcdmaint.rollout.kubeadm import downgrade_warnings, survives_upgrade
from tests.unit.kube.fakes import FakeApi
from tests.unit.kube.test_api_servers import GATEWAY, entry, put_pod
from tests.unit.rollout.test_migration import policy

GUIDE = (Path(__file__).parents[3] / "docs" / "how-to" / "compress.md").read_text()
SETTINGS = re.search(r"```yaml\n(.*?)```", GUIDE, re.DOTALL)[1]
NO_VERSION = SETTINGS.replace("min-compatibility-version", "v")


def beside(name, value):
    return SETTINGS.replace("  extraVolumes", f"{entry(name, value)}  extraVolumes")


async def condition(configuration, release="v1.38.0", loaded="sha256:a", min_size=1024):
    api = FakeApi()
    flags = re.findall(r"name: (\S+)\n +value: '?([^'\n]+)", SETTINGS) if loaded else ()
    put_pod(api, "a", *(f"--{name}={value}" for name, value in flags))
    if configuration is not None:
        metadata = {"name": "kubeadm-config", "namespace": "kube-system"}
        api.put(
            CONFIG_MAPS, {"metadata": metadata, "data": {"ClusterConfiguration": configuration}}
        )
    fleet = Fleet((FleetServer("a:6443", {"gitVersion": release}, LoadedPolicy(loaded)),))
    return await survives_upgrade(api, fleet, policy(min_size))


@pytest.mark.parametrize(
    ("configuration", "status", "told"),
    [
        (SETTINGS, True, "has the compression flags"),
        ("{}", False, "lacks --storage-compression-config and --min-compatibility-version."),
        (NO_VERSION, False, "lacks --min-compatibility-version."),
        (SETTINGS.partition("  extraVolumes")[0], False, "lacks a volume for /etc/kubernetes/"),
        (beside("etcd-servers", GATEWAY), False, f"sets --etcd-servers={GATEWAY}"),
        (beside("min-compatibility-version", "1.37"), False, "more than once"),
        (SETTINGS.replace("1.38", "1.37"), False, "sets --min-compatibility-version=1.37"),
        (SETTINGS.replace(".yaml", ".yml"), False, "sets --storage-compression-config="),
        ("apiServer: [", None, "cannot be read"),
    ],
)
async def test_what_the_next_upgrade_would_drop_is_named(configuration, status, told):
    found = await condition(configuration)
    assert (found.status, told in found.message) == (status, True), found


@pytest.mark.parametrize(
    ("configuration", "flags"),
    [
        (SETTINGS, ["--storage-compression-config", "--min-compatibility-version"]),
        (SETTINGS.replace("storage-compression-config", "v"), ["--min-compatibility-version"]),
        (SETTINGS.replace("1.38", "1.37"), ["--storage-compression-config"]),
        ("{}", []),
    ],
)
async def test_each_flag_with_which_1_37_does_not_start_is_warned_of(configuration, flags):
    api, metadata = FakeApi(), {"name": "kubeadm-config", "namespace": "kube-system"}
    api.put(CONFIG_MAPS, {"metadata": metadata, "data": {"ClusterConfiguration": configuration}})
    assert re.findall(r"--[a-z-]+", " ".join(await downgrade_warnings(api))) == flags


async def test_a_later_release_needs_no_version_flag():
    assert (await condition(NO_VERSION, release="v1.39.1")).status


async def test_nothing_is_said_without_kubeadm_or_without_compression():
    assert await condition(None) is None
    assert await condition("{}", loaded="") is None
    assert await condition("{}", min_size=None) is None


@pytest.mark.parametrize(
    ("configuration", "reason"),
    [
        (SETTINGS, "StillInKubeadmConfig"),
        (f"apiServer:\n  extraArgs:\n{entry('etcd-servers', GATEWAY)}", "FlagsDiffer"),
        ("{}", None),
    ],
)
async def test_after_the_way_back_kubeadm_must_not_keep_a_file_or_a_gateway(configuration, reason):
    found = await condition(configuration, loaded="", min_size=None)
    assert (found and found.reason) == reason
