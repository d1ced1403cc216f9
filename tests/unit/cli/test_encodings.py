"""Each kind of file that users bring, as editors save it: it is read right, or refused with the cause."""

import base64
import json
import socket
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.unit.cli.decoding import CONFIG, KEY
from tests.unit.kube.targets.objects import AUTHORITY, PAIR

SECRET = (
    b'{"apiVersion":"v1","kind":"Secret","metadata":{"name":"db"},"data":{"a":"%b"}}' % KEY.encode()
)
RESPONSE = {
    "header": {"cluster_id": 1},
    "kvs": [
        {
            "key": base64.b64encode(b"/registry/secrets/a/db").decode(),
            "value": base64.b64encode(SECRET).decode(),
        }
    ],
}
FIELDS = f"""\
"ClusterID" : 1
"Key" : "/registry/secrets/a/db"
"Value" : {json.dumps(SECRET.decode())}
"Count" : 1
"""
POLICY = (Path(__file__).parents[3] / "examples/storagecompressionconfiguration.yaml").read_text()
SCAN = '{"by": "namespace", "member": "a", "groups": []}\n'
KUBECONFIG = """\
current-context: a
contexts: [{name: a, context: {cluster: a, user: a}}]
clusters: [{name: a, cluster: {server: "https://ADDRESS", %s}}]
users: [{name: a, user: {%s}}]
"""
POD = """\
metadata: {name: kube-apiserver}
spec:
  containers:
    - name: kube-apiserver
      command: [kube-apiserver]
"""
HELPERS = {
    "ca": AUTHORITY.certificate.decode(),
    "cert": PAIR.certificate.decode(),
    "key": PAIR.key.decode(),
    "kube": KUBECONFIG % ("", "token: a"),
    "kube-token": KUBECONFIG % ("", "tokenFile: given"),
    "kube-ca": KUBECONFIG % ("certificate-authority: given", ""),
    "kube-key": KUBECONFIG % ("", "client-certificate: cert, client-key: given"),
}
STATUS = "status --endpoints=https://ADDRESS"
THROUGH_KUBERNETES = "status --connection=a/b --kubeconfig="
GATEWAY = "gateway run --endpoints=ADDRESS --listen=https://ADDRESS --listen-address=ADDRESS --cert-file=cert"
K3S = "status --profile=k3s --root=."


class Kind(NamedTuple):
    """`result` is printed only if `text` was read. `also` has the other encodings that its parser reads."""

    text: str
    command: str
    result: str
    also: tuple[str, ...] = ()
    path: str = "given"


YAML = ("utf-16",)
PEM = HOST_FILE = ("latin-1",)
KINDS = {
    "encryption": Kind(CONFIG, "storage validate given", "a valid EncryptionConfiguration", YAML),
    "--encryption-config": Kind(
        CONFIG, "storage decode ca --encryption-config=given", "opaque", YAML
    ),
    "policy": Kind(POLICY, "storage validate given", "a valid StorageCompression", YAML),
    "kubeconfig": Kind(
        KUBECONFIG % ("", f"token: {KEY}"), f"{THROUGH_KUBERNETES}given", "ADDRESS", YAML
    ),
    "manifest": Kind(
        POD,
        "compression install --endpoints=ADDRESS --kubeconfig=kube --manifest=given",
        "has no --advertise-address",
        YAML,
    ),
    "token": Kind(f"{KEY}\n", f"{THROUGH_KUBERNETES}kube-token", "ADDRESS"),
    "address map": Kind(
        "a:1 b:2\na:1 c:3\n",
        f"{STATUS} --cacert=ca --etcd-address-map=given",
        "line 2: a:1 is already",
    ),
    "--cacert": Kind(HELPERS["ca"], f"{STATUS} --cacert=given", "ADDRESS", PEM),
    "--key": Kind(HELPERS["key"], f"{STATUS} --cacert=ca --cert=cert --key=given", "ADDRESS", PEM),
    "certificate-authority": Kind(HELPERS["ca"], f"{THROUGH_KUBERNETES}kube-ca", "ADDRESS", PEM),
    "client-key": Kind(HELPERS["key"], f"{THROUGH_KUBERNETES}kube-key", "ADDRESS", PEM),
    "--key-file": Kind(
        HELPERS["key"], f"{GATEWAY} --trusted-ca-file=ca --key-file=given", "in use", PEM
    ),
    "--since": Kind(
        SCAN,
        "storage scan --endpoints=ADDRESS --since=given",
        "--by namespace",
        ("utf-16", "utf-16-le", "utf-16-be"),
    ),
    "--hex": Kind(f"{SECRET.hex()}\n", "storage decode --hex given", "name: db"),
    "etcdctl -w json": Kind(json.dumps(RESPONSE, indent=1), "storage decode given", "name: db"),
    "etcdctl -w fields": Kind(FIELDS, "storage decode given", "name: db"),
    "config.yaml": Kind(
        f"token: {KEY}\ndata-dir: /mine\n", K3S, "mine/server", YAML, "etc/rancher/k3s/config.yaml"
    ),
    "unit": Kind(
        f"[Service]\nExecStart=/bin/k3s server --token {KEY} --data-dir /mine\n",
        K3S,
        "mine/server",
        HOST_FILE,
        path="etc/systemd/system/k3s.service",
    ),
    "etcd.env": Kind(
        "ETCD_TRUSTED_CA_FILE=/mine.pem\nETCD_LISTEN_CLIENT_URLS=https://ADDRESS\n",
        "status --profile=kubespray --root=.",
        "ADDRESS",
        HOST_FILE,
        path="etc/etcd.env",
    ),
}
FORMS = {
    "utf-8": str.encode,
    "mark": lambda text: text.encode("utf-8-sig"),
    "crlf": lambda text: text.replace("\n", "\r\n").encode(),
    "utf-16": lambda text: text.encode("utf-16"),
    "utf-16-le": lambda text: text.encode("utf-16-le"),
    "utf-16-be": lambda text: text.encode("utf-16-be"),
    "latin-1": lambda text: f"{text}# café\n".encode("latin-1"),
    "binary": lambda text: b"\x89PNG\r\n\x1a\n\0\xff" + KEY.encode(),
}
ORDINARY = ("utf-8", "mark", "crlf")


@pytest.fixture
def address():
    """An address that refuses connections, and on which nothing else can listen."""
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{taken.getsockname()[1]}"


@pytest.fixture
def run(etcdmaint, address, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name, text in HELPERS.items():
        Path(name).write_text(text.replace("ADDRESS", address))

    def with_file(kind, form):
        path = Path(kind.path)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(FORMS[form](kind.text.replace("ADDRESS", address)))
        said = etcdmaint(*kind.command.replace("ADDRESS", address).split())
        return said.code, said.everything.replace(address, "ADDRESS")

    return with_file


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize("name", KINDS)
def test_a_file_is_read_right_or_refused_with_the_cause(run, name, form):
    kind = KINDS[name]
    code, printed = run(kind, form)
    assert KEY not in printed.replace("\0", "")
    assert HELPERS["key"].splitlines()[1] not in printed.replace("\0", "")
    if form in ORDINARY or form in kind.also:
        assert kind.result in printed
        assert code == run(kind, "utf-8")[0]
    elif form == "binary" and name.startswith("etcdctl"):
        # Any bytes may be a value in etcd.
        assert "opaque" in printed
    else:
        assert code != 0
        assert kind.path in printed
        assert "is not UTF-8 text" in printed
        assert kind.result not in printed
