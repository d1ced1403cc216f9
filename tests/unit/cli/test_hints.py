"""No hint names a flag that the same command refuses. The API server is a fake, and no etcd is dialled."""

import re
from functools import cache
from unittest.mock import AsyncMock

import pytest

from etcdmaint import errors
from etcdmaint.cli.defrag.outcome import adapt_certificate_advice
from etcdmaint.cli.defrag.refusals import NEXT_STEPS, next_step
from etcdmaint.cli.exits import advice_for, message_with_advice
from etcdmaint.cli.source_flag_advice import another_user_advice, remember_source_flags
from etcdmaint.diagnosis.facts import DiagnosisFacts
from etcdmaint.diagnosis.findings.members import unreachable_member_findings
from etcdmaint.diagnosis.summary import MemberReport
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.reachability import SERVER_NAME_ADVICE, UnreachableReason
from tests.controlplane.certificates import CertificateAuthority
from tests.unit.kube.hosting import Hosting

CA = CertificateAuthority()
CLIENT = CA.issue("root")
WAYS = ("--endpoints", "--connection", "--statefulset", "--profile")
VALUES = {
    "--endpoints": "https://etcd.invalid:2379",
    "--connection": "apps/etcd",
    "--statefulset": "etcd",
    "--profile": "kubeadm",
    "--user": "root:x",
    "--client-secret": "root",
    **dict.fromkeys(("--cacert", "--cert", "--key", "--etcd-address-map"), "absent"),
}
REFUSALS = re.compile(
    r"cannot be given beside|requires --|No such option|is not written|this command needs"
)
CREATED = {"creationTimestamp": "2026-01-01T00:00:00Z", "resourceVersion": "1", "generation": 1}
ERRORS = [
    each("it failed")
    for each in vars(errors).values()
    if isinstance(each, type) and issubclass(each, errors.EtcdError)
]
ERRORS += [
    errors.MemberUnreachable("it failed", unreachable_reason=each) for each in UnreachableReason
]


@pytest.fixture
def hosting(tmp_path, monkeypatch):
    with Hosting(tmp_path) as started:
        monkeypatch.setenv("KUBECONFIG", str(started.kubeconfig))
        auth = {"credentialsSecretRef": {"name": "root"}, "allowPlaintextPassword": True}
        spec = {"endpoints": ["http://etcd.invalid:2379"], "auth": auth}
        started.add("etcdconnections", "etcd", spec=spec, metadata=CREATED)
        pair = {"tls.crt": CLIENT.certificate, "tls.key": CLIENT.key, "ca.crt": CA.certificate}
        started.secret("root", {"password": b"outdated", **pair})
        started.statefulset()
        yield started
    remember_source_flags()


@pytest.fixture
def run(etcdmaint, hosting, tmp_path, monkeypatch):
    """Runs a command whose connection fails, and returns all that it says."""
    pki = tmp_path / "etc/kubernetes/pki/etcd"
    pki.mkdir(parents=True)
    (pki / "ca.crt").write_bytes(CA.certificate)
    (pki / "healthcheck-client.crt").write_bytes(CLIENT.certificate)
    (pki / "healthcheck-client.key").write_bytes(CLIENT.key)

    def run(command, way, *flags, error=errors.TLSFailed("it failed")):  # noqa: B008  # never changed
        monkeypatch.setattr(ClusterClient, "connect", AsyncMock(side_effect=error))
        beside = {"--profile": [f"--root={tmp_path}"], "--endpoints": [f"--cacert={pki}/ca.crt"]}
        words = (f"{way}={VALUES[way]}", *beside.get(way, ()), *flags)
        return " ".join(etcdmaint(*command.split(), *words).everything.split())

    return run


@pytest.fixture
def refused(run):
    """Returns the flags of a text that the command refuses, by trying each."""

    @cache
    def is_refused(flag, command, *given):
        return bool(REFUSALS.search(run(command, *given, f"{flag}={VALUES[flag]}")))

    def refused(text, command, *given):
        named = VALUES.keys() & re.findall(r"--[a-z-]+", re.sub("`etcdctl [^`]*`", "", text))
        return {flag for flag in named if is_refused(flag, command, *given)}

    return refused


@pytest.mark.parametrize("way", WAYS)
def test_no_advice_for_any_failure_names_a_refused_flag(refused, way):
    remember_source_flags(way)
    hints = [
        another_user_advice(),
        adapt_certificate_advice(SERVER_NAME_ADVICE, "")[1],
        *map(message_with_advice, ERRORS),
    ]
    hints += [advice_for(error.reason) for error in ERRORS]
    hints += [why.advice_for_source_flag(way) for why in UnreachableReason]
    # Only an EtcdConnection can be paused, and that advice replaces --connection.
    hints += map(next_step, NEXT_STEPS.keys() - {"Paused"})
    assert [hint for hint in hints if refused(hint, "status", way)] == []


@pytest.mark.parametrize("way", WAYS[1:])
@pytest.mark.parametrize("command", ["status", "diagnose", "defrag --dry-run", "rescue --yes"])
def test_each_command_gives_the_advice_of_its_way(run, refused, command, way):
    for error in (
        errors.AuthenticationFailed("it failed"),
        errors.PermissionDenied("it failed"),
        errors.TLSFailed("it failed"),
        errors.MemberUnreachable("it failed", unreachable_reason=UnreachableReason.REFUSED),
    ):
        said = run(command, way, error=error)
        assert "it failed" in said
        assert not refused(said, command, way), said


@pytest.mark.parametrize("way", WAYS[1:])
def test_the_plan_for_a_silent_member_follows_the_way(refused, way):
    unknown = dict.fromkeys(("endpoint", "quota", "defragmenting"))
    for why in UnreachableReason:
        member = MemberReport(
            name="m", member_id=1, role=None, error="silent", unreachable=why, alarms=(), **unknown
        )
        (finding,) = unreachable_member_findings(
            DiagnosisFacts(members=(member,), **{way[2:]: VALUES[way]})
        )
        assert not refused(" ".join(step.text for step in finding.steps), "diagnose", way)


def test_an_outdated_password_is_looked_for_in_the_secret(run):
    said = run("diagnose", "--connection", error=errors.AuthenticationFailed("it failed"))
    assert "Check the Secret in the EtcdConnection's spec.auth" in said


def test_another_etcd_can_be_rescued_without_the_annotation_that_a_full_etcd_cannot_store(run):
    def refuse(target, **_):
        raise errors.UnknownCluster(target.access.memory.known_cluster.acceptance_advice(8))

    said = run("rescue --yes", "--connection", error=refuse)
    assert f"accept-cluster-id={8:016x}`, or use --profile or --endpoints instead of" in said


def test_a_viewer_gets_the_refusal_with_the_user_and_is_not_sent_to_the_chart(run, hosting):
    hosting.denied.add("secrets")
    said = run("diagnose", "--connection")
    assert said.endswith('Secret apps/root may not be read: User "x" cannot get resource "secrets"')


def test_connect_does_not_ask_for_the_user_that_it_refuses(run, refused):
    said = run("connect -o yaml", "--profile", error=errors.AuthenticationRequired("it failed"))
    assert "make the EtcdConnection yourself" in said
    assert not refused(said, "connect -o yaml", "--profile")


def test_a_client_certificate_is_asked_for_in_the_way_that_it_was_given(run, hosting, tmp_path):
    error = errors.TLSFailed("it failed", unreachable_reason=UnreachableReason.CLIENT_CERTIFICATE)
    pki = tmp_path / "etc/kubernetes/pki/etcd"
    files = [f"--cert={pki}/healthcheck-client.crt", f"--key={pki}/healthcheck-client.key"]
    said = run("status", "--statefulset", *files, f"--cacert={pki}/ca.crt", error=error)
    assert "Give a client certificate with --cert and --key" in said
    hosting.secret("root", {"tls.crt": b"rubbish", "tls.key": b"rubbish"})
    said = run("status", "--statefulset", "--client-secret=root")
    assert said.endswith("Name a Secret with a client certificate in --client-secret")


def test_the_files_of_a_profile_are_not_called_by_the_flags_that_it_refuses(run, refused, tmp_path):
    plain = run("status", "--profile", "--endpoints=http://etcd.invalid")
    (tmp_path / "etc/kubernetes/pki/etcd/ca.crt").write_text("rubbish")
    damaged = run("status", "--profile")
    assert ("write https://" in plain, "ca.crt" in damaged) == (True, True)
    assert not refused(plain + damaged, "status", "--profile")


@pytest.mark.parametrize(
    ("command", "flags"),
    [
        ("defrag", "--statefulset, --profile, --connection or --endpoints"),
        ("protect --keep=2m", "--profile or --endpoints"),
        ("storage purge jobs --in-etcd", "--statefulset, --profile, --connection or --endpoints"),
    ],
)
def test_a_command_without_an_etcd_offers_only_its_own_ways(etcdmaint, command, flags):
    assert f"by {flags}: this command" in etcdmaint(*command.split()).err
