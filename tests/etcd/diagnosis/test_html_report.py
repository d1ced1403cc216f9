"""`diagnose --report`: the page of a real cluster and of its snapshot, as a browser shows it."""

import pytest

from tests import browser
from tests.controlplane.etcd import EtcdCluster
from tests.etcd.commandline import endpoints
from tests.etcd.planting import plant
from tests.unit.compression import objects

pytestmark = pytest.mark.etcd

QUOTA = 16 << 20
MARKUP = "\"'><img src=x onerror=alert(1)>{{7*7}}"
SHARES = {("configmaps", "shop"): 60, ("configmaps", MARKUP): 20, ("secrets", "shop"): 20}
MEASURE = """page => {
  const all = (selector, at = page) => [...at.querySelectorAll(selector)];
  const box = element => element.getBoundingClientRect();
  const area = element => box(element).width * box(element).height;
  return {
    text: page.body.innerText,
    active: all("script, img, link, iframe, [src], [href], [onerror]").length,
    overflow: page.documentElement.scrollWidth - page.documentElement.clientWidth,
    tiles: Object.fromEntries(all(".namespace").map(
      tile => [tile.title.split(": ")[0], 100 * area(tile) / area(all("#treemap")[0])])),
    bars: all(".bar").map(bar => Object.fromEntries(
      all("div", bar).map(part => [part.className, box(part).width / box(bar).width]))),
  };
}"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """4 MB of live data and 2 MB of history, in three members."""
    with EtcdCluster(tmp_path_factory.mktemp("report"), size=3, quota_backend_bytes=QUOTA) as found:
        value = objects.protobuf(size=40_000, more=objects.managed(MARKUP))
        entries = [
            (f"/registry/{resource}/{namespace}/o{n}".encode(), value)
            for (resource, namespace), count in SHARES.items()
            for n in range(count)
        ]
        plant(found, entries + entries[:50])
        yield found


@pytest.fixture
def snapshot(cluster, tmp_path):
    cluster.etcdctl("snapshot", "save", str(tmp_path / "db"), member=cluster.members[0])
    return tmp_path / "db"


@pytest.mark.parametrize("live", [True, False])
@pytest.mark.platform
def test_the_picture_has_the_proportions_of_the_data(cluster, snapshot, diagnose, tmp_path, live):
    page = tmp_path / "report.html"
    source = (
        [endpoints(cluster)] if live else [f"--file={snapshot}", f"--quota-backend-bytes={QUOTA}"]
    )
    diagnosis = diagnose(*source, f"--report={page}").document
    seen = browser.evaluate(page, MEASURE)
    assert seen["tiles"] == pytest.approx({" in ".join(at): n for at, n in SHARES.items()}, abs=0.5)
    assert len(seen["bars"]) == (3 if live else 1)
    for bar in seen["bars"]:
        assert bar["quota"] == 1
        assert bar["live"] * QUOTA == pytest.approx(4e6, rel=0.1)
    assert seen["bars"][0]["history"] * QUOTA == pytest.approx(2e6, rel=0.1)
    for text in (
        MARKUP,
        *diagnosis["unknown"],
        *(each["summary"] for each in diagnosis["findings"]),
    ):
        assert text.replace("`", "") in seen["text"]
    assert (seen["active"], seen["overflow"]) == (0, 0)
    assert browser.evaluate(page, MEASURE, width=320)["overflow"] == 0
    for absent in ("some words", "url(", "@import"):
        assert absent not in page.read_text("utf-8")


def test_the_page_of_a_damaged_file_claims_no_free_pages(snapshot, diagnose):
    snapshot.write_bytes(snapshot.read_bytes()[:3_000_000])
    page = diagnose(f"--file={snapshot}", "--report=-", code=10).screen
    assert page.startswith("<!doctype html>")
    for text in (
        "diagnosis: DAMAGED",
        "Free pages not known",
        "quota not known",
        "may be incomplete",
    ):
        assert text in page


def test_a_report_replaces_only_another_page(snapshot, diagnose, tmp_path):
    before = snapshot.read_bytes()
    for name, code, told in (
        ("db", 2, "is no HTML page"),
        ("missing/a.html", 2, "cannot be written"),
        ("a.html", 0, "wrote"),
        ("a.html", 0, "wrote"),
    ):
        assert (
            told in diagnose(f"--file={snapshot}", f"--report={tmp_path / name}", code=code).errors
        )
    assert snapshot.read_bytes() == before


def test_there_is_a_page_when_members_are_down(etcd_cluster_factory, diagnose):
    cluster = etcd_cluster_factory(size=3)
    cluster.followers()[0].kill()
    assert diagnose(endpoints(cluster), "--report=-").screen.count("not measured") == 1
    for member in cluster.members:
        member.kill()
    page = diagnose(endpoints(cluster), "--report=-", "--dial-timeout=1s", code=1).screen
    assert "diagnosis: UNKNOWN" in page
