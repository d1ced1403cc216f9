"""Tables fit the width of a terminal, and lose no figure."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdmaint.cli import console
from etcdmaint.cli.commands.top import WriterRow, WritersReport
from etcdmaint.cli.layout import lay_out, shorten, width_of

NAMES = st.text("ab/-\u754c", min_size=1, max_size=90)


@given(st.lists(st.tuples(NAMES, NAMES, st.integers(0, 999)), max_size=4), st.integers(30, 120))
def test_every_table_fits_and_has_its_figures_whole(
    rows: list[tuple[str, str, int]], width: int
) -> None:
    cells = [(name, other, f"{size}.9Ki", "some words " * 20) for name, other, size in rows]
    titles = ("NAME", "OTHER", "SAVED BYTES", "WHY")
    lines = lay_out(
        titles, cells, number_columns={"SAVED BYTES"}, sentence_column="WHY", width=width
    )
    table = [
        line.text
        for line in lines
        if "words" not in line.text and not line.text.endswith((":", ","))
    ]
    assert max(map(width_of, table)) <= width
    assert {row[2] for row in cells} <= set(" ".join(line.text for line in lines).split())


@pytest.mark.parametrize(
    "names",
    [
        [
            "ip-10-0-1-11.eu-central-1.compute.internal",
            "ip-10-0-1-12.eu-central-1.compute.internal",
        ],
        ["production-control-plane-1", "production-control-plane-2"],
        ["validatingadmissionpolicies.k8s.io", "validatingwebhooks.k8s.io", "pods", "pods"],
    ],
)
def test_shortened_names_still_differ(names: list[str]) -> None:
    short = shorten(names, 18)
    assert short is not None
    assert len(set(short.values())) == len(set(names))
    assert max(map(len, short.values())) == 18


def test_names_that_differ_only_far_from_both_ends_are_not_shortened() -> None:
    assert shorten([f"{'a' * 30}{n}{'b' * 30}" for n in (1, 2)], 18) is None


def test_reasons_go_below_a_narrow_table_once_each() -> None:
    why = "BelowThreshold: 1Mi reclaimable"
    rows = [("etcd-0", "Skipped", why), ("etcd-1", "Skipped", why)]
    lines = lay_out(("MEMBER", "OUTCOME", "WHY"), rows, sentence_column="WHY", width=47)
    assert [line.text for line in lines] == [
        "MEMBER   OUTCOME",
        "etcd-0   Skipped",
        "etcd-1   Skipped",
        "",
        f"etcd-0, etcd-1: {why}",
    ]


def test_a_table_of_too_many_figures_is_split_and_each_part_names_the_rows() -> None:
    row = ("etcd-0", "1234567.9Ki", "2234567.9Ki", "3234567.9Ki")
    lines = lay_out(("MEMBER", "A", "B", "C"), [row], number_columns="ABC", width=35)
    assert [line.text.split() for line in lines] == [
        ["MEMBER", "A", "B"],
        list(row[:3]),
        [],
        ["MEMBER", "C"],
        [row[0], row[3]],
    ]


@pytest.mark.parametrize(
    ("objects", "width", "titles"),
    [
        (40, 80, "WRITES/S BYTES/S RESOURCE NAMESPACE WRITER"),
        (1, 80, "WRITES/S BYTES/S RESOURCE NAME WRITER"),
        (40, 200, "WRITES/S BYTES/S OBJECTS RESOURCE NAMESPACE NAME WRITER"),
    ],
)
def test_top_keeps_a_resource_and_its_writer_on_one_line(
    capsys, monkeypatch, objects, width, titles
):
    names = "kube-node-lease", "ip-10-0-1-11.eu-central-1", "kube-controller-manager"
    row = WriterRow(3.0, 150_000, objects, "leases.coordination.k8s.io", *names)
    monkeypatch.setattr(console, "terminal_width", lambda _: width)
    WritersReport("member a", 10, 1, 3.0, 150_000, [row]).print_for_people(wide=False)
    first, line, *rest = capsys.readouterr().out.splitlines()
    assert first.split() == titles.split()
    assert ("leases.c" in line, line.endswith("-manager"), len(line) <= width) == (True,) * 3
    assert ("There is no room for OBJECTS, NAME" in " ".join(rest)) is (width == 80)
