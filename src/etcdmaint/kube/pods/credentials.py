"""Finds the CA, a client certificate and root's password among what a Pod mounts. They stay in memory.

Of an `EtcdPod`, `settings` has etcd's flags, `variables` the environment, and `variable_sources` the Secret or
ConfigMap key that a variable comes from. `key_mounted_at` returns the key that is mounted at a path.
"""

from __future__ import annotations

import posixpath
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TypeVar

from cryptography import x509
from cryptography.x509.oid import ExtendedKeyUsageOID

from etcdmaint.errors import CredentialsUnavailable, InvalidInput
from etcdmaint.etcd.transport.access import Login, Tls
from etcdmaint.kube.client import Forbidden
from etcdmaint.kube.pods.pod import EtcdPod
from etcdmaint.kube.pods.reader import KeyRef, NamespaceReader
from etcdmaint.kube.resources import SECRETS

_PASSWORD = "ETCD_ROOT_PASSWORD"  # noqa: S105  # a variable's name
_FOR_CLIENTS = {ExtendedKeyUsageOID.CLIENT_AUTH, ExtendedKeyUsageOID.ANY_EXTENDED_KEY_USAGE}
_NAME_PAIR = "Name a Secret with a client certificate in --client-secret"
_GIVE_PAIR = f"{_NAME_PAIR}, or give --cert and --key"
# OpenSSL expands only such wildcards, and takes others by the letter. gRPC expands more.
_WILDCARD = re.compile(r"\*(\.(?!-)[a-z\d-]+(?<!-)){2,}")
_VERIFIABLE = re.compile(r"(\*\.)?[^.*]{1,63}(\.[^.*]{1,63})*")
_ADDRESS = re.compile(r"[\d.]+\d|.*:.*")
_Extension = TypeVar("_Extension", bound=x509.ExtensionType)


@dataclass(frozen=True, slots=True)
class Credential:
    """A value, and the object, flag or variable that it comes from."""

    source: KeyRef | str
    value: bytes = field(repr=False)


@dataclass(slots=True)
class PodCredentials:
    """Collects the credentials for an etcd in a Pod: those from flags, completed from what the Pod mounts.

    `client_cert_and_key` is the client certificate and its key.
    The methods raise CredentialsUnavailable and KubeError.
    """

    ca: Credential | None = None
    client_cert_and_key: tuple[Credential, Credential] | None = None
    password: Credential | None = None
    user: str = "root"

    async def find_login(self, reader: NamespaceReader, pod: EtcdPod) -> Login | None:
        """Return the login, or None without a password. Unless one is set, read root's from the Pod."""
        if self.password is None:
            ref = await pod.key_mounted_at(reader, pod.variables.get(f"{_PASSWORD}_FILE", ""))
            # In this order: the file that ETCD_ROOT_PASSWORD_FILE names, the key that ETCD_ROOT_PASSWORD comes
            # from, and that variable's literal value.
            if ref := ref or pod.variable_sources.get(_PASSWORD):
                if ref.optional and ref.key not in await reader.data(ref.resource, ref.name):
                    return None
                self.password = Credential(ref, (await reader.value(ref)).rstrip(b"\r\n"))
            elif text := pod.variables.get(_PASSWORD):
                self.password = Credential(f"the Pod's variable {_PASSWORD}", text.encode())
            else:
                return None
        return Login(self.user, self.password.value.decode(errors="replace"))

    async def find_tls(
        self, reader: NamespaceReader, pod: EtcdPod, client_secret: str | None
    ) -> Tls:
        """Fill in the CA, and a client certificate if etcd asks for one. Return the validated TLS settings.

        `client_secret` names a Secret to take the client certificate from.
        """
        if pod.is_on("auto-tls") and not pod.settings.get("cert-file"):
            raise CredentialsUnavailable(
                "etcd runs with --auto-tls. Each member signs its own certificate, which no CA can verify. "
                "Give etcd certificates of a CA, or use etcdctl with --insecure-skip-tls-verify"
            )
        if client_secret:
            self.client_cert_and_key = await _named_pair(reader, client_secret)
        elif not self.client_cert_and_key and (
            pod.is_on("client-cert-auth") or pod.settings.get("trusted-ca-file")
        ):
            self.client_cert_and_key = await _mounted_pair(reader, pod)
        self.ca = self.ca or await _find_ca(reader, pod, client_secret)
        # `validate` names the faulty field. `parts` leads from that name to the credential, for its source.
        parts = dict(
            zip(
                ("ca", "certificate", "key"),
                (self.ca, *(self.client_cert_and_key or ())),
                strict=False,
            )
        )
        certificate, key = (
            (each.value for each in self.client_cert_and_key)
            if self.client_cert_and_key
            else (None, None)
        )
        tls = Tls(self.ca.value, certificate, key)
        try:
            tls.validate()
        except InvalidInput as error:
            raise CredentialsUnavailable(f"{parts[error.field].source}: {error.fault}") from None
        return tls


async def server_certificate_names(reader: NamespaceReader, pod: EtcdPod) -> list[str]:
    """Return the names in the server's certificate; none if it cannot be read."""
    chain = await _server_chain(reader, pod)
    names = _extension(chain[0], x509.SubjectAlternativeName) if chain else None
    if names is None:
        return []
    hosts = (each.lower() for each in names.get_values_for_type(x509.DNSName))
    addresses = map(str, names.get_values_for_type(x509.IPAddress))
    # Only gRPC accepts an address that is entered as a DNS name. A final dot marks such an entry.
    return [*(f"{each}." if _ADDRESS.fullmatch(each) else each for each in hosts), *addresses]


def name_to_verify(host: str, certified: Sequence[str]) -> str:
    """Return a name that both gRPC and Python's ssl find in the certificate, if possible the host.

    `certified` is the result of `server_certificate_names`. Any label matches a wildcard, so `*.db.svc` gives
    `etcd.db.svc`.
    """
    names = list(filter(_VERIFIABLE.fullmatch, certified)) or certified
    wildcards = set(filter(_WILDCARD.fullmatch, names))
    if not names or host in names or re.sub(r"^[a-z\d-]+", "*", host) in wildcards:
        return host
    # Prefer a name without a wildcard, then a wildcard that OpenSSL expands, then the longest name.
    best = min(names, key=lambda name: ("*" in name, name not in wildcards, -len(name)))
    return best.replace("*", "etcd") if best in wildcards else best.removesuffix(".")


async def _find_ca(reader: NamespaceReader, pod: EtcdPod, client_secret: str | None) -> Credential:
    """Return the first of the Pod's CAs that has issued the server's certificate.

    --trusted-ca-file is the CA of the clients, so another one may have signed the server. If the server's
    certificate cannot be read, the first CA is taken.
    """
    next_to_certificate = posixpath.join(
        posixpath.dirname(pod.settings.get("cert-file", "")), "ca.crt"
    )
    paths = (
        pod.settings.get("trusted-ca-file", ""),
        pod.variables.get("ETCDCTL_CACERT", ""),
        next_to_certificate,
    )
    refs = [await pod.key_mounted_at(reader, path) for path in paths]
    refs += [KeyRef(SECRETS, client_secret, "ca.crt")] if client_secret else []
    issuers = {each.issuer for each in await _server_chain(reader, pod)}
    fault = f"Pod {pod.name} names no Secret or ConfigMap with the CA that signs etcd's certificate"
    for ref in filter(None, refs):
        try:
            value = (await reader.data(ref.resource, ref.name)).get(ref.key)
        except Forbidden as error:
            fault = str(error)
            continue
        # Accept a CA that has issued a certificate of the server's chain, or any if that chain is unknown.
        if value and (
            not issuers or issuers & {each.subject for each in _parse_certificates(value)}
        ):
            return Credential(ref, value)
    raise CredentialsUnavailable(f"{fault}. Give the CA with --cacert")


async def _mounted_pair(reader: NamespaceReader, pod: EtcdPod) -> tuple[Credential, Credential]:
    """Return a client certificate and key that the Pod mounts: etcdctl's, or else the server's own."""
    fault = f"Pod {pod.name} mounts none from a Secret"
    for paths in (
        [pod.variables.get(each, "") for each in ("ETCDCTL_CERT", "ETCDCTL_KEY")],
        [pod.settings.get(each, "") for each in ("cert-file", "key-file")],
    ):
        certificate, key = [await pod.key_mounted_at(reader, path) for path in paths]
        if certificate and key:
            if not (why := _why_no_client_certificate(pem := await reader.value(certificate))):
                return Credential(certificate, pem), Credential(key, await reader.value(key))
            fault = f"{certificate} {why}"
    raise CredentialsUnavailable(f"etcd asks for a client certificate, and {fault}. {_GIVE_PAIR}")


async def _named_pair(reader: NamespaceReader, name: str) -> tuple[Credential, Credential]:
    """Return a Secret's only client certificate and key, or else its tls.crt and tls.key."""
    data = await reader.data(SECRETS, name)
    names = ["tls.crt", "tls.key"]
    certificates = [key for key, value in data.items() if not _why_no_client_certificate(value)]
    keys = [key for key, value in data.items() if b"PRIVATE KEY-----" in value]
    if len(certificates) == len(keys) == 1:
        names = certificates + keys
    refs = [KeyRef(SECRETS, name, each) for each in names]
    certificate, key = [Credential(ref, await reader.value(ref)) for ref in refs]
    if why := _why_no_client_certificate(certificate.value):
        raise CredentialsUnavailable(f"{certificate.source} {why}. {_NAME_PAIR}")
    return certificate, key


def _why_no_client_certificate(pem: bytes) -> str:
    """Return why this PEM cannot serve as a client certificate, or "" if it can."""
    if not (chain := _parse_certificates(pem)):
        return "holds no PEM certificate"
    if (constraints := _extension(chain[0], x509.BasicConstraints)) and constraints.ca:
        return "is a CA, whose key is not used"
    usages = _extension(chain[0], x509.ExtendedKeyUsage)
    return "is not issued for clients" if usages and _FOR_CLIENTS.isdisjoint(usages) else ""


async def _server_chain(reader: NamespaceReader, pod: EtcdPod) -> list[x509.Certificate]:
    """Return the certificates in etcd's --cert-file, or [] if they cannot be read."""
    with suppress(Forbidden, CredentialsUnavailable):
        if ref := await pod.key_mounted_at(reader, pod.settings.get("cert-file", "")):
            return _parse_certificates(await reader.value(ref))
    return []


def _parse_certificates(pem: bytes) -> list[x509.Certificate]:
    try:
        return x509.load_pem_x509_certificates(pem)
    except (ValueError, x509.InvalidVersion):
        return []


def _extension(certificate: x509.Certificate, kind: type[_Extension]) -> _Extension | None:
    try:
        return certificate.extensions.get_extension_for_class(kind).value
    except (x509.ExtensionNotFound, x509.DuplicateExtension, ValueError):
        return None
