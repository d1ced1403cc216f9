"""Leads other programs to the cluster that was diagnosed. Their default may be another. Pure."""

from __future__ import annotations

import re
import shlex

from etcdmaint.diagnosis.findings import Facts
from etcdmaint.diagnosis.summary import MemberReport

_CERTIFICATES = ("--cacert=CA", "--cert=CERT", "--key=KEY")


def etcdctl(facts: Facts, *words: str, at: MemberReport | None = None) -> str:
    """An etcdctl command for a voter that answers. Capitals stand for what is not known."""
    differ = {each for found in facts.differences for each in found.member_ids}
    sound = (each for each in facts.voters if not (each.error or each.member_id in differ))
    member = at or next(sound, None)
    url = member.endpoint if member and member.endpoint and not facts.file else "URL"
    tls = _given(facts, "--cacert", "--cert", "--key")
    if url.startswith("https:") and not (
        tls or any(_variable(facts, each) for each in _CERTIFICATES)
    ):
        tls = list(_CERTIFICATES)
    url = "URL" if facts.statefulset else url
    flags = [f"--endpoints={url}", *tls, *_given(facts, "--user")]
    # etcdctl refuses a flag whose variable is set.
    unset = [word for each in flags if (name := _variable(facts, each)) for word in ("-u", name)]
    return shlex.join([*(["env", *unset] if unset else []), "etcdctl", *words, *flags])


def _variable(facts: Facts, flag: str) -> str:
    name = f"ETCDCTL_{flag[2:].partition('=')[0].upper()}"
    return name if name in facts.etcdctl_variables else ""


def api_flags(facts: Facts, context: str = "--context") -> str:
    """The flags that chose the Kubernetes API; "" if none did. A blank leads. Helm has another `context`."""
    own = [f"--kubeconfig={facts.host_kubeconfig}"] * bool(facts.host_kubeconfig)
    flags = (re.sub("^--context", context, each) for each in (*own, *facts.api_flags))
    return "".join(f" {shlex.quote(each)}" for each in flags)


def _given(facts: Facts, *names: str) -> list[str]:
    return [each for each in shlex.split(facts.flags) if each.partition("=")[0] in names]
