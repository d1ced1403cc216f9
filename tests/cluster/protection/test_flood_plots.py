"""Plays the plots of tests/floods.py on real servers. Each takes minutes, so all belong to `make soak`."""

import time
from contextlib import ExitStack

import pytest

from etcdmaint.api.custom_resources.brake import Brake
from tests import floods
from tests.cluster.flooding import PATHS, REPORTS, Scene, body_of, repeating
from tests.cluster.operators import bind, until
from tests.etcd.protecting import is_full

pytestmark = [pytest.mark.cluster, pytest.mark.soak, pytest.mark.timeout(3600)]

LEASE = {"lease_duration": 137.0, "renew_deadline": 107.0, "retry_period": 26.0}
# After so long without a stored object, every writer has ended or is held.
QUIET_SECONDS = 45


def player(scene, writer, outcome):
    """Return what sends the next request of a writer."""
    client, requests, stored = scene.client(writer.user), floods.requests(writer), None
    outcome.stored[writer] = 0
    json_body = client.headers.get("Content-Type", "application/json")

    def send():
        nonlocal stored
        request = None if writer.stops_at_brake and outcome.scopes else next_of(stored)
        while request and request[0] == "delete":
            client.send("DELETE", f"{PATHS[writer.resource].format(request[1])}/{request[2]}")
            request = next_of(None)
        if request is None:
            return
        verb, namespace, name, size = request
        path, query = PATHS[writer.resource].format(namespace), f"?fieldManager={writer.manager}"
        body = body_of(
            writer.resource, namespace, size, name="Not Valid" if verb == "fail" else name
        )
        client.headers["Content-Type"] = json_body
        if verb in ("update", "dry apply"):
            client.headers["Content-Type"] = "application/apply-patch+yaml"
            kind = {"secrets": "Secret", "configmaps": "ConfigMap"}[writer.resource]
            dry = "&dryRun=All" if verb == "dry apply" and stored else ""
            client.send(
                "PATCH", f"{path}/{name}{query}{dry}", body | {"apiVersion": "v1", "kind": kind}
            )
            stored = True
            return
        status = client.send("POST", path + query + "&dryRun=All" * (verb == "dry run"), body)
        stored = verb == "create" and status == 201
        outcome.stored[writer] += stored
        outcome.denied[writer] += status == 403

    def next_of(answer):
        try:
            return requests.send(answer)
        except StopIteration:
            return None

    return send


def watch(scene, outcome, seconds, done):
    """Note the brakes, the Events and NOSPACE for at most so many seconds."""
    since, end, stored = {}, time.monotonic() + seconds, {}
    while True:
        now, brakes = time.monotonic(), [Brake.from_object(each) for each in scene.brakes()]
        outcome.scopes |= {each.scope for each in brakes}
        outcome.full |= is_full(scene.etcd)
        told = outcome.told_at or any(
            "`etcdmaint brake " in e for e in scene.events("LiveDataGrows")
        )
        outcome.told_at = outcome.told_at or (scene.in_use() if told else None)
        total = sum(n for w, n in outcome.stored.items() if w != floods.BYSTANDER)
        is_quiet = now - stored.setdefault(total, now) > QUIET_SECONDS
        over = now >= end or is_quiet or outcome.full or done()
        named = set() if over else {each.scope.user for each in brakes} - {""}
        for user in since.keys() - named:
            outcome.named.setdefault(user, []).append(now - since[user])
        since = {user: since.get(user, now) for user in named}
        if over:
            return
        time.sleep(1)


@pytest.mark.parametrize("seed", range(20))
def test_a_brake_stops_the_flood_and_nobody_else(tmp_path, seed):
    """A lapse and a dead leader are played only on the virtual clock."""
    plot, outcome = floods.drawn(seed, upsets=("", "restart")), floods.Outcome()
    listed = f"--set=brake.resources={{{','.join(floods.LISTED)}}}"
    with Scene(tmp_path, floods.QUOTA, listed) as scene, ExitStack() as writing:
        rules = [{"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}]
        for team in {name for each in plot.writers for name in each.namespaces} & {*floods.TEAMS}:
            scene.plane.api.create_namespace(team)
            for user in ("scanner", "shop"):
                bind(scene.plane, user, rules, user, team)
        scene.protect()
        scene.fill_quickly(plot.base)
        with scene.operator(**LEASE):
            scene.wait_protected()
            # On a busy machine the writers lag. Only those that never end are given no more time.
            seconds = plot.seconds * (1 if plot.kind in ("generations", "steady") else 4)
            end = time.monotonic() + seconds
            for writer in plot.writers:
                writing.enter_context(repeating(player(scene, writer, outcome), writer.rate))
            watch(scene, outcome, seconds, lambda: plot.upset and scene.in_use() >= plot.upset_at)
        if plot.upset:
            with scene.operator(**LEASE):
                watch(scene, outcome, end - time.monotonic(), lambda: False)
        print(plot, outcome, scene.in_use(), scene.etcd.members[0].status().db_size / floods.QUOTA)
    assert floods.faults(plot, outcome) == [], plot


def test_an_early_compaction_does_not_spend_the_room_of_a_flood_on_copies(tmp_path):
    """The history of the small object lies between the large ones, and a compaction copies its neighbors."""
    with Scene(tmp_path, 96 << 20) as scene:
        scene.protect()
        path = f"{PATHS['configmaps'].format('shop')}/lease"
        scene.shop.create("configmaps", "shop", name="lease")
        scene.fill_quickly(0.4)

        def renew():
            scene.shop.send("PUT", path, body_of("configmaps", "shop", 10, name="lease"))

        with scene.operator(**LEASE):
            scene.wait_protected()
            with (
                repeating(renew, 5),
                # Slow enough that some history is older than the 75 s that are kept.
                repeating(lambda: scene.scanner.create(REPORTS, size=50_000), 7),
            ):
                until(lambda: scene.in_use() > 0.65, "the flood is under way")
                until(lambda: scene.in_use() > 0.86 or is_full(scene.etcd), "etcd is nearly full")
            assert scene.events("EarlyCompaction")
        assert scene.etcd.members[0].status().db_size < 0.96 * scene.quota
