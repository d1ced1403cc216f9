"""What a real kube-apiserver leaves in an object when it is written, as `storage purge` reads it."""

import time

import pytest

from tests.controlplane.processes import wait_until
from tests.etcd.commandline import endpoints

pytestmark = pytest.mark.cluster

LATELY = 10
CONTAINERS = {"containers": [{"name": "main", "image": "none"}]}
JOB = {"spec": {"template": {"spec": CONTAINERS | {"restartPolicy": "Never"}}}}


def test_old_objects_that_were_written_lately_are_counted(control_plane, namespace, etcdmaint):
    api = control_plane.api
    leases = f"/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases"
    jobs = f"/apis/batch/v1/namespaces/{namespace}/jobs"

    def create(url, name, **more):
        return api.request("POST", url, {"metadata": {"name": name}} | more)

    def renew(name, second, **metadata):
        lease = api.request("GET", f"{leases}/{name}")
        lease["metadata"] |= metadata
        lease["spec"] = {"renewTime": f"2020-01-01T00:00:0{second}.000000Z"}
        return api.request("PUT", f"{leases}/{name}", lease)

    def dry_run(resource):
        flags = (endpoints(control_plane.etcd), f"--kubeconfig={control_plane.kubeconfig()}")
        words = (resource, "-n", namespace, f"--older-than={LATELY}s", "--dry-run")
        return " ".join(etcdmaint("storage", "purge", *words, *flags).out.split())

    for name in ("bare-leaked", "bare-renewed"):
        create(leases, name)
        assert "managedFields" not in renew(name, 1, managedFields=[{}])["metadata"]
    for name in ("renewed", "leaked"):
        create(leases, name)
        renew(name, 1)
    job = create(jobs, "started", **JOB)
    create(jobs, "idle", **JOB)
    # The server's times are whole seconds.
    are_old_at = time.time() + LATELY + 2
    wait_until(lambda: time.time() > are_old_at, "the objects are old", 60)
    assert "ritten in the last" not in dry_run("jobs")

    assert "managedFields" not in renew("bare-renewed", 2)["metadata"]
    assert "May have been written in the last 10s: 1 without managedFields" in dry_run("leases")

    renew("renewed", 2)
    renew("bare-renewed", 3)
    said = dry_run("leases")
    assert "4 leases.coordination.k8s.io would be deleted" in said
    assert "Written in the last 10s: 2. 2 of them were created earlier" in said
    assert "May have been" not in said
    assert "To narrow" not in said

    api.request("PUT", f"{jobs}/started/status", job | {"status": {"active": 1}})
    assert (
        f"1 of them was created earlier, and may be in use, such as {namespace}/started"
        in dry_run("jobs")
    )
