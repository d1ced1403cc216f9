"""What `etcdmaint connect` writes."""

from pathlib import Path

import yaml

from etcdmaint import __version__
from etcdmaint.api.custom_resources.defrag_policy import EtcdDefragPolicySpec
from etcdmaint.api.schema import parse
from etcdmaint.cli.connect.objects import POLICY

EXAMPLES = Path(__file__).parents[4] / "examples"


def test_the_policy_has_the_settings_of_the_example() -> None:
    example = yaml.safe_load((EXAMPLES / "etcddefragpolicy.yaml").read_text())["spec"]
    example["clusterRef"]["name"] = "kube-etcd"
    assert example == POLICY
    assert parse(EtcdDefragPolicySpec, POLICY).schedule is not None


def test_every_example_of_a_rule_takes_whoever_the_usual_alert_is_about() -> None:
    rules = {}
    for path in sorted(EXAMPLES.glob("*.yaml")):
        for document in yaml.safe_load_all(path.read_text()):
            if document["kind"] in ("EtcdDefrag", "EtcdDefragPolicy"):
                rules[path.name] = document["spec"].get("rule", {})
    assert len(rules) >= 5
    assert {
        name: rule
        for name, rule in rules.items()
        if not rule.get("all") and rule.get("fragmentationAbove") != "45%"
    } == {}


def test_the_example_jobs_name_the_image_of_this_release() -> None:
    for name in ("connect-job.yaml", "defrag-cronjob.yaml"):
        assert f"/etcdmaint:{__version__}\n" in (EXAMPLES / name).read_text(), name
