"""What a real kube-apiserver leaves in an object when it is written, as `storage purge` reads it."""

import pytest

from tests.controlplane.processes import wait_until
from tests.etcd.commandline import endpoints

pytestmark = pytest.mark.cluster

LATELY = 10
CONTAINERS = {"containers": [{"name": "main", "image": "none"}]}
JOB = {"spec": {"template": {"spec": CONTAINERS | {"restartPolicy": "Never"}}}}


def test_an_age_leaves_out_old_objects_that_were_written_since(control_plane, namespace, etcdmaint):
    api = control_plane.api
    leases = f"/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases"
    jobs = f"/apis/batch/v1/namespaces/{namespace}/jobs"

    def create(url, name, **more):
        return api.request("POST", url, {"metadata": {"name": name}} | more)

    def renew(name):
        lease = api.request("GET", f"{leases}/{name}")
        lease["spec"]["renewTime"] = "2020-01-01T00:00:00.000000Z"
        return api.request("PUT", f"{leases}/{name}", lease)

    def selected(resource):
        flags = (endpoints(control_plane.etcd), f"--kubeconfig={control_plane.kubeconfig()}")
        words = (resource, "-n", namespace, f"--older-than={LATELY}s", "--dry-run", "-o", "name")
        names = etcdmaint("storage", "purge", *words, *flags).out.split()
        return {each.removeprefix(f"{namespace}/") for each in names}

    for name in ("renewed", "leaked"):
        create(leases, name, spec={"holderIdentity": "runner"})
        create(leases, f"bare-{name}")
    job = create(jobs, "started", **JOB)
    create(jobs, "idle", **JOB)
    wait_until(lambda: len(selected("jobs")) == 2, "the objects are old", 60, pause=1)
    assert len(selected("leases")) == 4

    assert "managedFields" in renew("renewed")["metadata"]
    assert "managedFields" not in renew("bare-renewed")["metadata"]
    assert selected("leases") == {"leaked", "bare-leaked"}

    api.request("PUT", f"{jobs}/started/status", job | {"status": {"active": 1}})
    assert selected("jobs") == {"idle"}
