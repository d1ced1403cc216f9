"""Debian's docker-registry on loopback, and a token service such as those of public registries."""

import base64
import contextlib
import json
import shutil
import socket
import ssl
import threading
import time
from collections.abc import Iterator, Sequence
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, utils

from tests.controlplane import cache
from tests.controlplane.certificates import CertificateAuthority, KeyPair
from tests.controlplane.debian import Package
from tests.controlplane.ports import Ports
from tests.controlplane.processes import Server

USER, PASSWORD = "publisher", "open-sesame"
_BCRYPT = "$2b$04$5Y5x5ZWZUTCcW/PA2T5CVuTRYHt2WjO0716d9y8quQ0sogQkmAkvK"
LOGIN = base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()


def program() -> Path:
    """Unpacked, not installed: the package would start a service on every address. Raises NoPackage."""
    if installed := shutil.which("docker-registry"):
        return Path(installed)
    path = cache.cache_dir() / "bin" / "docker-registry" / "docker-registry"
    with cache.exclusive(path.parent, print):
        if not path.exists():
            Package("docker-registry").extract(path)
    return path


def server(folder: Path, port: int, auth: dict[str, Any], prefix: Sequence[str] = ()) -> Server:
    """A registry that is not started yet. `prefix` is the command that it is run with."""
    config = {
        "version": "0.1",
        "storage": {"filesystem": {"rootdirectory": str(folder / "data")}},
        "http": {"addr": f"127.0.0.1:{port}"},
    } | ({"auth": auth} if auth else {})
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "config.yaml").write_text(json.dumps(config))
    command = [*prefix, program(), "serve", folder / "config.yaml"]
    return Server("docker-registry", command, folder / "registry.log")


def with_password(folder: Path) -> dict[str, Any]:
    """The `auth` of a registry that asks for the password at each request."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "htpasswd").write_text(f"{USER}:{_BCRYPT}\n")
    return {"htpasswd": {"realm": "test", "path": str(folder / "htpasswd")}}


@contextlib.contextmanager
def with_tokens(folder: Path) -> Iterator[str]:
    """Run a registry from which everyone pulls, and to which USER pushes. Yields its host."""
    authority = CertificateAuthority()
    signer = authority.issue("tokens")

    class Tokens(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            login = self.headers["Authorization"]
            scopes = parse_qs(urlsplit(self.path).query).get("scope", ())
            actions = ["pull", "push"] if login else ["pull"]
            access = [
                {"type": "repository", "name": scope.split(":")[1], "actions": actions}
                for scope in scopes
            ]
            known = login in (None, f"Basic {LOGIN}")
            self.send_response(200 if known else 401)
            self.end_headers()
            self.wfile.write(
                json.dumps({"token": _token(signer, access)} if known else {}).encode()
            )

        def log_message(self, *_: Any) -> None:
            pass

    with Ports() as ports, ThreadingHTTPServer(("127.0.0.1", ports.take()), Tokens) as tokens:
        threading.Thread(target=tokens.serve_forever, args=(0.05,), daemon=True).start()
        auth = {
            "realm": f"http://localhost:{tokens.server_port}/token",
            "service": "test",
            "issuer": "test",
            "rootcertbundle": str(authority.write(folder)),
        }
        port = ports.take()
        try:
            with server(folder, port, {"token": auth}) as registry:
                registry.wait_until(lambda: _listens(port), "listening")
                yield f"localhost:{port}"
        finally:
            tokens.shutdown()


def _listens(port: int) -> bool:
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


def _token(signer: KeyPair, access: list[dict[str, Any]]) -> str:
    def encode(content: bytes) -> str:
        return base64.urlsafe_b64encode(content).decode().rstrip("=")

    certificate = base64.b64encode(ssl.PEM_cert_to_DER_cert(signer.certificate.decode())).decode()
    header = {"typ": "JWT", "alg": "ES256", "x5c": [certificate]}
    claims = {"iss": "test", "aud": "test", "exp": int(time.time()) + 3600, "access": access}
    text = ".".join(encode(json.dumps(part).encode()) for part in (header, claims))
    key = serialization.load_pem_private_key(signer.key, None)
    numbers = utils.decode_dss_signature(key.sign(text.encode(), ec.ECDSA(hashes.SHA256())))
    return f"{text}.{encode(b''.join(number.to_bytes(32) for number in numbers))}"
