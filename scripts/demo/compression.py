"""The demo's last part: a StorageCompressionConfiguration shrinks etcd's file."""

from scripts.demo.cluster import Cluster, output_of
from scripts.demo.story import expect, mebibytes, say, show_object, step
from tests.cluster.objects import condition
from tests.controlplane.static_pod import StaticPod

_KIND = "storagecompressionconfigurations"
# The default keeps five minutes of history, and so waits that long.
_ENABLE = ("enable", "configmaps", "--yes", "--history=1s")


def compress(cluster: Cluster) -> None:
    """Tell how the stored ConfigMaps get smaller, unnoticed by their readers. Raises DemoFailed."""
    step("A StorageCompressionConfiguration shrinks the file")
    file_before, value_before = cluster.file_size(), _stored_bytes(cluster)
    if cluster.has_gateway:
        say(f"$ etcdmaint gateway {' '.join(_ENABLE)}")
        with cluster.etcdmaint("gateway", *_ENABLE) as enable:
            output_of(enable)
    else:
        _compress_in_api_server(cluster)
    say("The command has created this object, and the operator has applied it:")
    fields = ("resources", "gateway" if cluster.has_gateway else "migration")
    show_object(cluster.get(_KIND), "clusterRef", *fields)
    say("The stored ConfigMaps are rewritten, and etcd is compacted and defragmented again.")
    file_after, value_after = cluster.file_size(), _stored_bytes(cluster)
    expect(2 * value_after < value_before, f"a ConfigMap still takes {value_after} bytes")
    expect(2 * file_after < file_before, f"the file still has {file_after} bytes")
    say(
        f"One ConfigMap in etcd: {value_before:,} -> {value_after:,} bytes. "
        f"The file: {mebibytes(file_before)} -> {mebibytes(file_after)}."
    )
    expect(cluster.objects_are_intact(), "a ConfigMap has changed")
    say(f"Kubernetes returns all {len(cluster.objects)} ConfigMaps as they were written.")


def _compress_in_api_server(cluster: Cluster) -> None:
    with StaticPod(cluster.plane, cluster.folder / "etc") as pod:
        manifest = f"--manifest={pod.manifest}"
        say(f"$ etcdmaint compression {' '.join(_ENABLE)}")
        with cluster.etcdmaint("compression", *_ENABLE, manifest) as enable:
            cluster.wait(
                lambda: (
                    enable.poll() is not None
                    or condition(cluster.get(_KIND), "Converged").get("reason") == "NotLoaded"
                ),
                "asking for a restart of kube-apiserver",
            )
            if enable.poll() is None:
                say("$ etcdmaint compression install --yes")
                say("A stand-in for the kubelet restarts kube-apiserver from its new manifest.")
                with cluster.etcdmaint("compression", "install", "--yes", manifest) as install:
                    output_of(install)
            output_of(enable)


def _stored_bytes(cluster: Cluster) -> int:
    """Return the size of one ConfigMap as etcd itself has it."""
    key = f"/registry/configmaps/default/{next(iter(cluster.objects))}"
    return len(cluster.etcd.leader().gateway.get_value(key.encode()) or b"")
