"""Which objects `etcdmaint storage purge` takes, and what it makes of an API server's answers."""

import asyncio
import json
from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest

from etcdmaint.api.names import Resource
from etcdmaint.cli.purge.result import PurgeReport
from etcdmaint.errors import InvalidInput, KubeError
from etcdmaint.keyspace import Keyspace, Location
from etcdmaint.kube.client import Conflict, Forbidden, NotFound, Rejected, Unavailable
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.objects.labels import parse_selector
from etcdmaint.purge.deletion.api_deleter import ApiDeleter
from etcdmaint.purge.outline import deletion_metadata_of
from etcdmaint.purge.safety.dependents import Dependents
from etcdmaint.purge.selection import PurgeFilter, PurgeMatch, Selection, is_written_on_deletion
from etcdmaint.storage.object_reader import ObjectReader
from tests.unit.clock import START, FakeClock
from tests.unit.compression.objects import DAMAGED_CHECKSUM, entry

CONFIG_MAPS = Resource("", "v1", "configmaps", "ConfigMap")


@pytest.mark.parametrize(
    ("text", "labels", "taken"),
    [
        ("a=b", {"a": "b"}, True),
        ("a == b", {"a": "b"}, True),
        ("a!=b", {"a": "b"}, False),
        ("a != b", {}, True),
        ("a in (b, c),d", {"a": "c", "d": ""}, True),
        ("a in (b)", {}, False),
        ("a notin (b,c)", {"a": "c"}, False),
        ("a notin (b,c)", {}, True),
        ("a<10", {"a": "9"}, True),
        ("a < 10", {"a": "10"}, False),
        ("a>9", {"a": "10"}, True),
        ("a<10", {"a": "v9"}, False),
        ("a<10", {}, False),
        ("a=", {"a": ""}, True),
        ("a", {"a": ""}, True),
        ("! a", {"a": ""}, False),
        ("example.com/a=b, !c", {"example.com/a": "b"}, True),
        ("example.com/a=b,!c", {"example.com/a": "b", "c": ""}, False),
    ],
)
def test_a_selector_means_what_it_means_to_kubectl(
    text: str, labels: dict[str, str], taken: bool
) -> None:
    assert all(condition(labels) for condition in parse_selector(text)) is taken


@pytest.mark.parametrize(
    "text",
    ["", "a=b,", "a in (b", "a notin ()", "a!=b c=d", "a!=b;c", "!a=b", "!a>5", "a!=b!=c", "!!a",
     "a<NEWEST", "a<v3", "a<", "a<=5"],
)  # fmt: skip
def test_what_is_no_selector_is_refused(text: str) -> None:
    """`a!=b c=d` would be true of nearly every object."""
    with pytest.raises(InvalidInput, match="none of a=b"):
        parse_selector(text)


@pytest.mark.parametrize(
    ("namespace", "name", "namespaced", "taken"),
    [
        ("shop", "a", True, True),
        ("", "a", False, True),
        ("", "a", True, False),
        ("shop", "a", False, False),
        ("shop", ".", True, False),
        ("shop", "..", True, False),
        ("..", "a", True, False),
    ],
)
def test_a_key_that_the_api_server_has_not_written_is_left_alone(
    namespace: str, name: str, namespaced: bool, taken: bool
) -> None:
    """The path of `..` is that of the namespace."""
    at = Location("", "configmaps", namespace, name)
    assert Selection(namespaced=namespaced).selects(at, None) is taken


def test_age_is_by_the_api_servers_clock_and_a_writer_may_be_the_owner() -> None:
    """`diagnose` names the owner where an object does not tell who wrote it."""
    at = Location("example.com", "reports", "shop", "a")
    value = (
        b'{"metadata":{"creationTimestamp":"2026-01-01T00:00:00Z",'
        b'"ownerReferences":[{"kind":"Scan","name":"s"}]}}'
    )
    outline = deletion_metadata_of(at, value)
    assert Selection(writer="Scan/s").selects(at, outline)
    assert not Selection(writer="Scan").selects(at, outline)
    assert Selection(older_than=60.0, now=START + timedelta(seconds=61)).selects(at, outline)
    assert not Selection(older_than=60.0, now=START + timedelta(seconds=59)).selects(at, outline)


def test_what_cannot_be_read_is_counted_only_if_a_condition_needs_it() -> None:
    values = (b'{"metadata":{}}', b"k8s:enc:aesgcm:v1:k:xxxx", DAMAGED_CHECKSUM)
    entries = [entry(b"/registry/configmaps/shop/a", value) for value in values]
    for selection, counts in ((Selection(), (3, 0, 0)), (Selection(writer="w"), (0, 1, 1))):
        chosen = PurgeFilter(selection, ObjectReader(Keyspace()))
        assert (len(list(chosen.matches(entries))), chosen.encrypted, chosen.damaged) == counts


@pytest.mark.parametrize(
    ("resource", "metadata", "written"),
    [
        ("pods", {}, True),
        ("configmaps", {}, False),
        ("configmaps", {"finalizers": ["a"]}, True),
        ("configmaps", {"finalizers": ["a"], "deletionTimestamp": "t"}, False),
    ],
)
def test_pods_and_objects_with_finalizers_are_written_once_to_be_deleted(
    resource: str, metadata: dict[str, Any], written: bool
) -> None:
    assert is_written_on_deletion(Location("", resource, "shop", "a"), metadata) is written


class Answering:
    """A fake API server that answers each deletion with what `answer` makes of the name and the attempt."""

    def __init__(self, answer: Callable[[str, int], dict[str, Any] | KubeError]) -> None:
        self.asked: list[str] = []
        self._answer = answer

    async def delete(self, ref: ObjectRef, **options: str) -> dict[str, Any]:
        # With another propagation, the API server adds a finalizer, and so writes the object.
        assert options == {"resource_version": "7", "propagation": "Background"}
        self.asked.append(ref.name)
        answer = self._answer(ref.name, self.asked.count(ref.name))
        if isinstance(answer, KubeError):
            raise answer
        return answer


GONE = {"kind": "Status", "metadata": {}}


def delete(
    answer: Callable[[str, int], dict[str, Any] | KubeError], names: list[str]
) -> tuple[PurgeReport, Answering]:
    api, result = Answering(answer), PurgeReport("configmaps", dry_run=False, matched=len(names))
    deleter = ApiDeleter(api, CONFIG_MAPS, FakeClock(), 100, result)  # type: ignore[arg-type]  # all that it asks
    asyncio.run(deleter.delete([(Location("", "configmaps", "shop", name), 7) for name in names]))
    return result, api


def test_each_answer_is_told() -> None:
    going = {"deletionTimestamp": "2026-01-01T00:00:00Z"}
    answers: dict[str, dict[str, Any] | KubeError] = {
        "status": GONE,
        "returned": {"kind": "ServiceAccount", "metadata": {"name": "returned"}},
        "at-once": {"kind": "Pod", "metadata": {**going, "deletionGracePeriodSeconds": 0}},
        "gone": NotFound("x", status=404),
        "graceful": {"kind": "Pod", "metadata": {**going, "deletionGracePeriodSeconds": 30}},
        "finalizers": {"kind": "X", "metadata": {**going, "finalizers": ["a"]}},
        "changed": Conflict("x", status=409),
    }
    result, _ = delete(lambda name, _: answers[name], list(answers))
    assert (result.deleted, result.waiting, result.changed) == (4, 2, 1)
    assert not result.failed
    assert result.finalizers == {"a": 1}


def test_one_object_that_cannot_be_deleted_does_not_keep_the_others() -> None:
    """An API server answers 500 for a value that it cannot decode, each time."""
    fault = Unavailable("delete /x: cannot decode", status=500)
    names = [f"c-{number}" for number in range(200)]
    result, api = delete(lambda name, _: fault if name == "c-5" else GONE, names)
    assert (result.deleted, result.failed) == (199, {"cannot decode": 1})
    assert api.asked.count("c-5") == 3


def test_a_deletion_that_a_full_etcd_refuses_is_not_repeated() -> None:
    full = Unavailable("delete /x: etcdserver: mvcc: database space exceeded", status=500)
    result, api = delete(lambda *_: full, ["a"])
    assert (result.failed.total(), api.asked) == (1, ["a"])


def test_an_api_server_that_restarts_is_waited_for() -> None:
    away = Unavailable("the Kubernetes API did not answer")
    names = [f"c-{number}" for number in range(5)]
    result, _ = delete(lambda _, attempt: away if attempt < 5 else GONE, names)
    assert result.deleted == 5
    with pytest.raises(ExceptionGroup, match="unhandled errors"):
        delete(lambda *_: away, names)


def test_refusals_end_a_purge_only_if_there_are_many_and_nothing_was_deleted() -> None:
    names, denied = [str(number) for number in range(50)], Forbidden("x: no", status=403)
    assert delete(lambda *_: denied, names[:5])[0].failed == {"no": 5}
    assert delete(lambda name, _: GONE if name == "0" else denied, names)[0].failed == {"no": 49}
    with pytest.raises(ExceptionGroup, match="unhandled errors"):
        delete(lambda *_: denied, names)


def test_each_finalizer_needs_room_for_one_write() -> None:
    at, stored = Location("", "pods", "shop", "a"), entry(b"k", bytes(100_000))
    values = (json.dumps({"metadata": {"finalizers": [*names]}}) for names in ("", "a", "abc"))
    assert [PurgeMatch(at, stored, v.encode()).written_bytes // 100_000 for v in values] == [
        1,
        1,
        3,
    ]


def test_reasons_are_counted_and_not_remembered_for_each_object() -> None:
    def denied(name: str, _: int) -> KubeError:
        return Rejected(f'delete /x: configmaps "{name}" is forbidden', status=422)

    result, _ = delete(denied, [f"c-{number}" for number in range(100)])
    assert result.failed == {'configmaps "…" is forbidden': 100}
    result, _ = delete(lambda name, _: Rejected(f"x: {name}"), [f"c-{n}" for n in range(100)])
    assert len(result.failed) == 21


def test_a_failed_conversion_webhook_is_not_called_corruption() -> None:
    cause = "conversion webhook for example.com/v1, Kind=Order failed: no answer"
    fault = Unavailable(f"delete /x: StorageError: corrupt object, Code: 7: {cause}", status=500)
    assert delete(lambda *_: fault, ["a"])[0].failed == {f"the {cause}": 1}


def test_the_dependents_that_are_written_are_found_through_any_number_of_owners() -> None:
    def stored(path: str, *owners: str, **metadata: object):
        references = [
            {"kind": kind, "name": name, "uid": name}
            for kind, name in (owner.split("/") for owner in owners)
        ]
        metadata |= {"uid": path.rpartition("/")[2], "ownerReferences": references}
        return entry(f"/registry/{path}".encode(), json.dumps({"metadata": metadata}).encode())

    found = Dependents("CronJob", "", ObjectReader(Keyspace()))
    found.add_entries(
        [
            stored("jobs/shop/job", "CronJob/nightly"),
            stored("pods/shop/pod", "Job/job"),
            stored("pods/shop/going", "Job/job", deletionTimestamp="t"),
            stored("pods/shop/foreign", "Job/other"),
            stored("pods/shop/of-another-kind", "Backup/nightly"),
            stored("pods/bank/namesake", "CronJob/nightly"),
            stored("configmaps/shop/plain", "Pod/pod"),
            stored("configmaps/shop/held", "Pod/pod", finalizers=["a"]),
            stored("configmaps/shop/shared", "Job/job", "ConfigMap/shared"),
            entry(b"/registry/pods/shop/sealed", b"k8s:enc:aesgcm:v1:k:xxxx"),
            entry(b"/registry/secrets/shop/sealed", b"k8s:enc:aesgcm:v1:k:xxxx"),
        ]
    )
    written = found.rewritten_dependents_of(Location("batch", "cronjobs", "shop", "nightly"))
    assert sorted(each.uid for each in written) == ["held", "pod", "shared"]
    assert (found.unreadable_count, len(found.unreadable_pod_sizes)) == (2, 1)
