"""When a downgrade is verified, and everything for which it is not."""

import pytest

from etcdmaint import keyspace as module
from etcdmaint.api.vocabulary import CompressionStage as Stage
from etcdmaint.compression.policy import Policy
from etcdmaint.etcd.types import KeyValue
from etcdmaint.keyspace import OTHERS_ROW_NAME, Keyspace
from etcdmaint.rollout.verification import (
    ApiServerFacts,
    DowngradeFinding,
    downgrade_findings,
    why_servers_may_still_compress,
)
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.statistics import StorageStatistics
from tests.unit.compression import objects
from tests.unit.compression.objects import entry

GOOD = [
    entry(b"/registry/configmaps/a/1", objects.protobuf()),
    entry(b"/registry/configmaps/a/2", objects.protobuf()),
    entry(b"/registry/masterleases/1.2.3.4", objects.protobuf()),
    entry(b"/registry/strange/thing", b"x"),
]
LISTED = {"configmaps": 2}


def counted_with(*more: KeyValue) -> StorageStatistics:
    counted = StorageStatistics(ObjectReader(Keyspace()))
    counted.add([*GOOD, *more])
    return counted


def faults(findings: tuple[DowngradeFinding, ...]) -> dict[str, tuple[str, ...]]:
    return {finding.resource: finding.faults for finding in findings if finding.faults}


def test_what_was_seen_and_counted_alike_is_verified() -> None:
    """By reading, never by counters; the API server's own stores are not listed."""
    findings = downgrade_findings(counted_with(), LISTED)
    assert faults(findings) == {}
    assert {finding.resource for finding in findings} == {
        "configmaps",
        "apiServerIPInfo",
        "/registry/strange/",
    }


@pytest.mark.parametrize(
    ("value", "fault"),
    [
        (objects.DEFLATED, "1 is a frame"),
        (objects.STORED, "1 is a frame"),
        (objects.DAMAGED_CHECKSUM, "1 cannot be read"),
        (objects.NEWER, "1 is a frame of a newer release"),
        (objects.MALFORMED, "1 cannot be read"),
        (b"", "1 cannot be read"),
        (b"k8s:enc:aesgcm:v1:k:x", "1 is encrypted and was not looked into"),
    ],
)
def test_one_value_that_is_no_plain_object_is_enough(value: bytes, fault: str) -> None:
    """Frames; anything undecryptable, unsupported or malformed."""
    found = downgrade_findings(
        counted_with(entry(b"/registry/configmaps/a/3", value)), {"configmaps": 3}
    )
    assert faults(found) == {"configmaps": (fault,)}


@pytest.mark.parametrize("listed", [0, 1, 3])
def test_unequal_counts_are_not_verified(listed: int) -> None:
    """The scanned count is the created count, in either direction."""
    assert faults(downgrade_findings(counted_with(), {"configmaps": listed})) == {
        "configmaps": (f"the API server lists {listed}",)
    }


def test_a_resource_that_is_not_served_is_not_verified() -> None:
    assert (
        "serves no such resource" in faults(downgrade_findings(counted_with(), {}))["configmaps"][0]
    )


def test_a_resource_that_cannot_be_listed_is_not_verified() -> None:
    """One value that it cannot read breaks a whole list."""
    found = downgrade_findings(counted_with(), {"configmaps": "500"})
    assert faults(found) == {"configmaps": ("the API server cannot list them (500)",)}


def test_an_empty_scan_proves_nothing() -> None:
    """Empty never passes, neither as a whole nor for a resource that was asked for."""
    assert faults(downgrade_findings(StorageStatistics(ObjectReader(Keyspace())), {})) == {
        "all": ("nothing was found at all",)
    }
    found = downgrade_findings(counted_with(), LISTED, ["configmaps", "pods"])
    assert faults(found) == {"pods": ("nothing is stored: an empty scan proves nothing",)}


def test_a_frame_under_a_key_of_nobody_is_told() -> None:
    found = downgrade_findings(
        counted_with(entry(b"/registry/strange/other", objects.DEFLATED)), LISTED
    )
    assert faults(found) == {"/registry/strange/": ("1 is a frame",)}


def test_what_is_encrypted_under_a_key_of_nobody_is_no_proof() -> None:
    """A resource of a later release, say, which `*.*` encrypts: a frame may be inside."""
    value = b"k8s:enc:aesgcm:v1:k:x"
    found = downgrade_findings(counted_with(entry(b"/registry/strange/other", value)), LISTED)
    assert faults(found) == {"/registry/strange/": ("1 is encrypted and was not looked into",)}


def test_what_is_beyond_the_bound_of_a_count_is_no_proof(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "_MAX_ROWS", 3)
    found = downgrade_findings(counted_with(entry(b"/registry/a.b/c/d/e", objects.JSON)), LISTED)
    assert faults(found) == {OTHERS_ROW_NAME: ("these are of more resources than are told apart",)}


def policy(algorithm: str) -> Policy:
    text = (
        "{apiVersion: apiserver.config.k8s.io/v1alpha1, kind: StorageCompressionConfiguration, "
        f"resources: [{{resources: [events], algorithm: {algorithm}}}]}}"
    )
    return Policy.load(text.encode(), stage=Stage.ALPHA, min_compatibility_version="1.38")


OFF, ON = policy("None"), policy("Deflate")
URL = "https://10.0.0.1:6443"
WRITER = ApiServerFacts(URL, "v1.38.0", ON.hash)
FLEET = {
    "a release without the KEP": ([ApiServerFacts(URL, "v1.37.2", "")], 1, [], [], ""),
    "… that does not even give metrics": ([ApiServerFacts(URL, "v1.37.2", None)], 1, [], [], ""),
    "a release with it and no file": ([ApiServerFacts(URL, "v1.38.0", "")], 1, [], [], ""),
    "a policy of None only": ([ApiServerFacts(URL, "v1.39.1+k3s1", OFF.hash)], 1, [OFF], [], ""),
    "it compresses something": ([WRITER], 1, [ON], [], "still compresses something"),
    "it compresses this": ([WRITER], 1, [ON], [("", "events")], "still compresses events"),
    "it compresses another": ([WRITER], 1, [ON], [("", "pods")], ""),
    "a file that nobody knows": ([WRITER], 1, [OFF], [], "give the file with --policy"),
    "it gives no metrics": ([ApiServerFacts(URL, "v1.38.0", None)], 1, [], [], "does not report its policy"),
    "no release": ([ApiServerFacts(URL, "", "")], 1, [], [], "release of https://10.0.0.1:6443 is not known"),
    "one of three asked": ([ApiServerFacts(URL, "v1.37.2", "")], 3, [], [], "there are 3 API servers"),
    "the same one twice": ([ApiServerFacts(URL, "v1.37.2", "")] * 2, 2, [], [], "there are 2 API servers"),
    "one process at two addresses": (
        [ApiServerFacts(URL, "v1.37.2", "", "5"), ApiServerFacts("https://vip", "v1.37.2", "", "5")],
        2, [], [], "there are 2 API servers and 1 was asked",
    ),
    "two processes": (
        [ApiServerFacts(URL, "v1.37.2", "", "5"), ApiServerFacts("https://other", "v1.37.2", "", "6")],
        2, [], [], "",
    ),
    "two of three": (
        [ApiServerFacts(URL, "v1.37.2", ""), ApiServerFacts("https://other", "v1.37.2", "")],
        3, [], [], "there are 3 API servers and 2 were asked",
    ),
    "nobody knows how many": ([ApiServerFacts(URL, "v1.37.2", "")], None, [], [], "is not known"),
}  # fmt: skip


@pytest.mark.parametrize(
    ("servers", "known", "policies", "resources", "fault"), FLEET.values(), ids=FLEET
)
def test_nobody_may_be_writing_frames(
    servers: list[ApiServerFacts],
    known: int | None,
    policies: list[Policy],
    resources: list[tuple[str, str]],
    fault: str,
) -> None:
    """Refused while an API server selects the resource, or is not known."""
    found = why_servers_may_still_compress(servers, known, policies, resources)
    assert bool(found) is bool(fault)
    assert fault in " ".join(found)
