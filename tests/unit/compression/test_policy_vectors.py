"""Every vector of the policy file, with the results that the library of Kubernetes 1.38 gave."""

from etcdmaint.api.vocabulary import CompressionStage as Stage
from etcdmaint.compression.policy import parse_with_problems

from .vectors import for_each


def judged(case):
    oldest = case["min_compatibility_version"]
    return parse_with_problems(
        case["config"].encode(), stage=Stage.ALPHA, min_compatibility_version=oldest
    )


@for_each("policy", verdict="valid")
def test_a_file_that_api_servers_load_has_their_rules(case):
    policy, problems = judged(case)
    assert (problems, policy.draft) == ((), False)
    assert any("Secret" in each for each in policy.warnings) is case["warns_about_secrets"]
    for row in case["lookups"]:
        rule = policy.rule_for(row["group"], row["resource"])
        assert (rule.min_size if rule.compresses else None) == row["min_size"], row
    for row in case.get("decisions", ()):
        rule = policy.rule_for(row["group"], row["resource"])
        plaintext = (b"\0" if row["leading_zero"] else b"k") * row["length"]
        ours = {
            "framed": rule.frames(plaintext),
            "stale_if_framed": rule.stale(True, plaintext),
            "stale_if_bare": rule.stale(False, plaintext),
        }
        assert all(row[name] is ours[name] for name in ours if name in row), row


@for_each("policy", verdict="invalid")
def test_a_file_that_api_servers_refuse_is_invalid_or_a_draft(case):
    policy, problems = judged(case)
    assert policy.draft if case["kind"] == "draft" else problems
