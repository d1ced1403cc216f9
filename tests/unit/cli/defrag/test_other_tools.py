"""The flags of a CronJob with etcdctl or etcd-defrag work, or their refusal says what to use."""

import pytest

from etcdmaint.cli.commands.defrag import defrag


@pytest.mark.parametrize("before_the_command", [False, True])
@pytest.mark.parametrize(
    ("flag", "instead"),
    [
        ("--etcd-storage-quota-bytes=8589934592", "--quota-backend-bytes"),
        ("--defrag-rule=dbQuotaUsage > 0.8", "--quota-usage-above=80%"),
        ("--compaction=false", "etcdmaint compact"),
        ("--continue-on-error", "--accept-down"),
        ("--wait-between-defrags=20s", "Leave it out"),
        ("--exclude-localhost", "Leave it out"),
        ("--skip-healthcheck-cluster-endpoints", "--member"),
        ("--auto-disalarm", "disarms NOSPACE"),
        ("--disalarm-threshold=0.8", "90%"),
        ("--keepalive-time=2s", "Leave it out"),
        ("--discovery-srv=etcd.invalid", "--endpoints"),
        ("-wjson", "--output"),
    ],
)
def test_a_refusal_names_the_counterpart(etcdmaint, flag, instead, before_the_command):
    said = etcdmaint(*((flag, "defrag") if before_the_command else ("defrag", flag)))
    assert said.code == 2
    assert instead in " ".join(said.everything.split())


@pytest.mark.parametrize(
    ("words", "meant"),
    [
        ("", None),
        ("--move-leader", "always"),
        ("--move-leader --dry-run", "always"),
        ("--move-leader never", "never"),
    ],
)
def test_move_leader_needs_no_value(words, meant):
    given = defrag.make_context("defrag", words.split()).params
    assert (given["move_leader"], given["dry_run"]) == (meant, "--dry-run" in words)
