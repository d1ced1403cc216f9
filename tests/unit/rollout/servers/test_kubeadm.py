"""Whether kubeadm-config keeps the compression flags."""

import re

import pytest

from etcdmaint.kube.resources import CONFIG_MAPS
from etcdmaint.rollout.servers.kubeadm import downgrade_warnings
from tests.unit.kube.api_servers.fakes import GATEWAY, entry
from tests.unit.kube.fakes import FakeApi
from tests.unit.rollout.kubeadm import SETTINGS, condition

NO_VERSION = SETTINGS.replace("min-compatibility-version", "v")


def beside(name, value):
    return SETTINGS.replace("  extraVolumes", f"{entry(name, value)}  extraVolumes")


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
