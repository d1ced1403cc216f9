"""The faults. Each begins before its `yield`, and is repaired after it."""

import contextlib
import math
import time

from etcdmaint.chart.connect.objects import NAME, NAMESPACE
from tests.cluster import objects
from tests.controlplane.kubeapi import ApiError
from tests.life.faults.checker import Ban
from tests.life.real import CONNECTION, answer_to, insist

_LEASE_OVER = 27
"""Seconds after which the other replica may have taken the operator's Lease."""


def lose_call(play, member):
    play.stage.relays[member.name].reset()
    yield


def cut_network(play, member):
    with play.stage.relays[member.name].cut():
        yield


def delay_network(play, member):
    with play.stage.relays[member.name].delayed():
        yield


def kill_member(play, member):
    member.server.kill()
    with _ban(play, "voter down"):
        yield
    member.start(180)


def stop_member(play, member):
    member.server.stop(30)
    yield from kill_member(play, member)


def freeze_member(play, member):
    member.pause()
    with _ban(play, "voter down"):
        yield
    member.resume()


def change_leader(play, member):
    etcd = play.stage.etcd

    def move():
        leader = etcd.leader()
        target = etcd.members[etcd.members.index(member) - (member is leader)]
        leader.gateway.post("/v3/maintenance/transfer-leadership", {"targetID": target.id})
        return True

    insist(move, "leadership moves")
    yield


def kill_operator(play, _):
    process = play.stage.replica_at_work().process
    process.kill()
    yield
    process.start(180)


def lose_operator(play, member):
    for _ in kill_operator(play, member):
        yield
        time.sleep(_LEASE_OVER)


def stop_operator(play, _):
    process = play.stage.replica_at_work().process
    process.signal_stop()
    yield
    process.wait_exit(180)
    process.kill()
    process.start(180)


def freeze_operator(play, _):
    replica = play.stage.replica_at_work()
    replica.pause()
    yield
    time.sleep(_LEASE_OVER)
    replica.resume()


def kill_api(play, _):
    server = play.stage.plane.server
    server.kill()
    yield

    def ready():
        # It exits if etcd stays full while it starts. The kubelet would start it again.
        if not server.running:
            server.kill()
            server.start()
        return play.stage.plane.api.ready()

    insist(ready, "the API server is back")


def freeze_api(play, _):
    play.stage.plane.pause()
    yield
    play.stage.plane.resume()


def pause(play, _):
    _annotate(play, CONNECTION, "etcdmaint.io/paused", "true")
    with _ban(play, "not stopped", play.name):
        yield
    _annotate(play, CONNECTION, "etcdmaint.io/paused", None)


def edit_run(play, _):
    """Each edit makes the operator's copy of the object stale."""
    for number in range(30):
        _annotate(play, play.path, "example.org/edit", str(number))
        time.sleep(0.2)
    yield


def delete_run(play, _):
    _request(play, "DELETE", play.path)
    play.evidence.bans.append(Ban("not stopped", time.time(), math.inf, play.name))
    yield


def edit_connection(play, member):
    spec = _request(play, "GET", CONNECTION)["spec"]
    _request(play, "PATCH", CONNECTION, {"spec": {"endpoints": member.advertised}})
    yield
    _request(play, "PATCH", CONNECTION, {"spec": spec})


def delete_connection(play, _):
    plane, spec = play.stage.plane, _request(play, "GET", CONNECTION)["spec"]

    def gone():
        try:
            return plane.api.request("DELETE", CONNECTION)
        except ApiError as error:
            return error.status == 404

    def back():
        answer_to(lambda: objects.create(plane, NAMESPACE, "EtcdConnection", NAME, spec))
        return plane.api.request("GET", CONNECTION)

    insist(gone, "the connection is deleted")
    with _ban(play, "not stopped", play.name):
        yield
    insist(back, "the connection is back")


@contextlib.contextmanager
def _ban(play, rule, run=None):
    began = time.time()
    yield
    play.evidence.bans.append(Ban(rule, began, time.time(), run))


def _request(play, *request):
    return insist(lambda: play.stage.plane.api.request(*request), str(request))


def _annotate(play, path, name, value):
    _request(play, "PATCH", path, {"metadata": {"annotations": {name: value}}})
