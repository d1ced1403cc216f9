"""Clients of the three API servers, and what they see during a scene.

Each API server has one watch, and gets ten requests a second, whether or not it answers: six creates, three
gets and a list.
"""

import contextlib
import itertools
import json
import os
import random
import statistics
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from .plane import CONTROLLERS, UNANSWERED, eventually

HEAD = (
    *("Load", "Requests", "Failed", "Others over 1 s", "Watch lag s", "Exits"),
    *("Patient exits", "Caches listed", "Notes"),
)
_RATE = 30
_SCENES = itertools.count()


@dataclass(frozen=True)
class Answer:
    created: str | None
    began: float
    ended: float
    failed: bool


class Traffic:
    """It measures one scene."""

    def __init__(self, plane):
        self._plane, self._namespace = plane, f"scene-{next(_SCENES)}"
        self._path = f"/api/v1/namespaces/{self._namespace}/configmaps"
        self._answers, self._loads = [], []
        self._seen = {host: {} for host in plane.hosts}
        self._were_away, self._over = set(), threading.Event()

    def measure(self, scene):
        """Return the cells below HEAD, for the time from 2 s before the scene until 5 s after it."""
        plane = self._plane
        plane.wait_until_calm()
        plane.apis[plane.first].create_namespace(self._namespace)
        lists, earlier = {host: plane.lists(host) for host in plane.hosts}, len(plane.exits)
        for host in plane.hosts:
            threading.Thread(target=self._watch, args=(host,), daemon=True).start()
        notes = self._send_during(scene)
        # A controller that has lost its Lease needs a moment to end.
        plane.wait_until_calm()
        self._over.set()
        exits = Counter(plane.exits[earlier:])
        stayed = [host for host in plane.hosts if host not in self._were_away]
        listed = sum(eventually(lambda h=h: plane.lists(h), "metrics") - lists[h] for h in stayed)
        good = [each for each in self._answers if not each.failed]
        lag = max(
            self._seen[host].get(each.created, time.monotonic()) - each.ended
            for each in good
            for host in stayed
            if each.created
        )
        stored = f"/registry/configmaps/{self._namespace}/"
        plane.etcdctl("del", "--prefix", stored, "--command-timeout=60s")
        if others := exits.keys() - {*CONTROLLERS, "patient"}:
            notes += f"; {', '.join(sorted(others))} exited"
        cells = (
            f"{statistics.mean(self._loads):.0f}",
            len(self._answers),
            len(self._answers) - len(good),
            sum(each.ended - each.began > 1 for each in good),
            f"{lag:.1f}",
            sum(exits[name] for name in CONTROLLERS),
            exits["patient"],
            listed,
            notes,
        )
        return [str(cell) for cell in cells]

    def _send_during(self, scene):
        def padded():
            time.sleep(2)
            notes = scene()
            time.sleep(5)
            return notes or ""

        began = time.monotonic()
        with ThreadPoolExecutor(1000) as pool:
            playing, sent = pool.submit(padded), []
            for number, host in enumerate(itertools.cycle(self._plane.hosts)):
                if playing.done():
                    break
                self._were_away |= self._plane.away
                if host not in self._plane.away:
                    sent.append(pool.submit(self._request, host, number))
                self._loads.append(os.getloadavg()[0])
                time.sleep(max(0, began + (number + random.random()) / _RATE - time.monotonic()))
        for each in sent:
            each.result()
        return playing.result()

    def _request(self, host, number):
        name = f"object-{number}" if number % 10 < 6 else None
        if name:
            request = ("POST", self._path, {"metadata": {"name": name}})
        elif number % 10 < 9:
            request = ("GET", "/api/v1/namespaces/default")
        else:
            request = ("GET", "/api/v1/namespaces/kube-public/configmaps")
        began, failed = time.monotonic(), False
        try:
            self._plane.apis[host].request(*request)
        except UNANSWERED:
            failed = True
        self._answers.append(Answer(name, began, time.monotonic(), failed))

    def _watch(self, host):
        """A watch that ends begins again with a list, as an informer's does."""
        while not self._over.is_set():
            connection, headers = self._plane.apis[host].connection()
            with (
                contextlib.closing(connection),
                contextlib.suppress(*UNANSWERED, KeyError, ValueError),
            ):
                connection.request("GET", f"{self._path}?watch=true", headers=headers)
                for line in connection.getresponse():
                    if self._over.is_set():
                        return
                    name = json.loads(line)["object"]["metadata"]["name"]
                    self._seen[host].setdefault(name, time.monotonic())
            time.sleep(0.5)
