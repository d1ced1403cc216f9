"""Which fields the Job owns beside `connect` and other tools. Server-side apply is a fake."""

import pytest

from etcdmaint.api.names import CHART_MANAGER
from etcdmaint.chart.fields import field_managers
from etcdmaint.chart.last_applied import RECORD_ANNOTATION
from etcdmaint.chart.writes import KINDS
from etcdmaint.kube.resources import FIELD_MANAGER
from tests.unit.chart.fake_cluster import CONNECTION, Cluster
from tests.unit.chart.history import HOST, ON, Connection, Policy, connect, job, patch, protected

VOLUME, PORT = {"volumeSize": "10Gi"}, {"metricsPort": 2381}
SERVER_NAME = {"tls.serverName": "host"}


@pytest.mark.parametrize(("values", "owner"), [({}, FIELD_MANAGER), (VOLUME, CHART_MANAGER)])
def test_a_setting_stays_with_connect_unless_the_values_name_it(values, owner):
    connection = Connection(connect(HOST | VOLUME))
    for _ in range(2):
        job("", values)(connection)
        assert connection.owners == {"endpoints": {CHART_MANAGER}, "volumeSize": {owner}}


@pytest.mark.parametrize(
    ("path", "value", "held_by"),
    [
        ("tls.serverName", "host", {"git", CHART_MANAGER}),
        ("tls.serverName", "mine", {"git"}),
        ("metricsPort", 2381, {"git"}),
    ],
)
def test_the_job_shares_only_the_access_to_etcd_that_the_host_confirms(path, value, held_by):
    """That field must stay when the other owner gives it up."""
    connection = Connection(protected(), patch({path: value}, "git"))
    connection.found = HOST | SERVER_NAME | PORT
    job()(connection)
    assert (connection.fields[path], connection.owners[path]) == (value, held_by)


def test_the_job_does_not_own_a_default_of_the_crd():
    connection = Connection(protected())
    connection.fields["maxTurn"], connection.owners["maxTurn"] = "9m", set()
    connection.write = lambda _: None  # The fake would not set the default again.
    assert job()(connection).fields_to_apply == HOST | ON


async def test_after_off_a_field_does_not_go_back_if_another_owner_has_just_taken_it():
    policy = Policy(protected(), patch({"suspend": False}, "git"), job("off"))
    cluster = Cluster(policy)
    apply = cluster.apply

    async def apply_and_patch(resource, *arguments, dry_run=False, **options):
        applied = await apply(resource, *arguments, dry_run=dry_run, **options)
        if resource.kind == Policy.kind and not dry_run:
            patch({"suspend": True})(policy)
            cluster.add(policy)
        return applied

    cluster.apply = apply_and_patch
    await cluster.run(mode="protect")
    assert field_managers(await cluster.get(KINDS[Policy.kind], "ns", "main"), "suspend") == {
        "person"
    }


async def turn_off(connection):
    """Run a Job that ends after its first step, before it has read the host."""
    cluster = Cluster(connection)
    await cluster.turn_off()
    assert cluster.applied[CONNECTION].keys().isdisjoint(ON)
    patch(dict.fromkeys(ON))(connection)
    _, _, body = cluster.writes[-1]
    connection.record = body["metadata"]["annotations"][RECORD_ANNOTATION]


@pytest.mark.parametrize("between", ["nothing", "another off", "a Job without the host"])
async def test_after_off_as_the_first_job_the_host_and_the_flags_are_no_changes(between):
    """Otherwise they would bring back fields that a person has removed."""
    connection = Connection(connect(HOST | ON))
    await turn_off(connection)
    if between == "another off":
        patch(ON)(connection)
        await turn_off(connection)
    elif between == "a Job without the host":
        connection.found = None
        job("off")(connection)
    connection.found = HOST | SERVER_NAME
    assert job("off", flags=PORT)(connection).resulting_fields == HOST
    connection.found = HOST | {"tls.serverName": "renamed"}
    assert job("off", flags=PORT)(connection).resulting_fields == connection.found


async def test_off_after_an_earlier_job_hides_no_change_of_the_host_or_the_flags():
    connection = Connection(protected())
    await turn_off(connection)
    connection.found = HOST | SERVER_NAME
    assert job("off", flags=PORT)(connection).resulting_fields == HOST | SERVER_NAME | PORT
