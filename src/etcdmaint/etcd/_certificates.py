"""Reads when a client certificate expires."""

from __future__ import annotations

from datetime import datetime

from etcdmaint.etcd.access import Tls


def certificate_expiry(tls: Tls | None) -> datetime | None:
    """Return when the client certificate, or the first of its chain, expires; None without a readable one."""
    if tls is None or not tls.certificate:
        return None
    # Loaded only where there is a certificate: it costs 8 MiB.
    from cryptography import x509

    try:
        chain = x509.load_pem_x509_certificates(tls.certificate)
    except ValueError:  # OpenSSL, which presents it, is less strict
        return None
    return min(each.not_valid_after_utc for each in chain)
