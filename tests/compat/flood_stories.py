"""Keeps what a release's operator says of a flood's source in `status.flood`."""

import itertools

from tests.cluster.flooding import REPORTS, Scene, repeating
from tests.controlplane.processes import wait_until


def of_objects(scratch):
    """A connection while one client creates objects in one namespace."""
    return _flooded(scratch / "objects", lambda scene: scene.scanner.create(REPORTS, size=16_000))


def of_keys(scratch):
    """A connection while a client of etcd creates keys that are no objects."""
    numbers = itertools.count()

    def put(scene):
        scene.etcd.members[0].gateway.put(b"/queue/jobs/%d" % next(numbers), b"x" * 16_000)

    return _flooded(scratch / "plain-keys", put)


def _flooded(folder, create):
    folder.mkdir()
    with Scene(folder, 32 << 20) as scene:

        def reported():
            found = scene.connection()
            return "flood" in found["status"] and found

        scene.protect()
        scene.fill_quickly(0.45)
        with scene.operator():
            scene.wait_protected()
            with repeating(lambda: create(scene), 12):
                return wait_until(reported, "the flood is reported", 180, pause=0.5)
