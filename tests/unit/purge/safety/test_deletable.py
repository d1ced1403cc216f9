"""Which resources may be deleted in etcd."""

from etcdmaint.keyspace import BUILT_IN_RESOURCES
from etcdmaint.purge.safety.deletable import skipped_in_etcd


def allowed(**how):
    return {
        plural for plural, kind in BUILT_IN_RESOURCES.items() if not skipped_in_etcd(*kind, **how)
    }


def test_of_kubernetes_own_resources_only_five_may_be_deleted():
    plain = {"events", "configmaps", "secrets"}
    assert allowed(finished=False, is_defined=True) == plain
    assert allowed(finished=True, is_defined=True) == plain | {"pods", "jobs"}


def test_a_custom_resource_needs_its_definition():
    reports = "example.com", "reports"
    assert not skipped_in_etcd(*reports, finished=False, is_defined=True)
    assert "aggregated API" in skipped_in_etcd(*reports, finished=True, is_defined=False)


def test_the_reason_names_what_is_skipped():
    how = {"finished": False, "is_defined": True}
    assert "addresses" in skipped_in_etcd("", "services", **how)
    assert "objects" in skipped_in_etcd("apiextensions.k8s.io", "customresourcedefinitions", **how)
