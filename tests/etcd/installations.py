"""Each function installs etcd on a `Host` as an installer does.

kubeadm is the real program. The others are imitated after these sources:

- minikube: the constant GuestKubernetesCertsDir
- k3s: pkg/etcd/etcd.go
- RKE2: pkg/executor/staticpod/staticpod.go
- k0s: pkg/component/controller/etcd.go
- Talos: internal/app/machined/pkg/system/services/etcd.go
- kubespray: roles/etcd/templates
- kOps: pkg/model/components/etcdmanager
"""

import yaml

from .hosts import MANIFESTS, NODE, QUOTA, static_pod


def member(port=2379):
    return {
        "listen-client-urls": f"https://127.0.0.1:{port},https://{NODE}:{port}",
        "advertise-client-urls": f"https://{NODE}:{port}",
        "quota-backend-bytes": QUOTA,
    }


def extra(name, value):
    return {"extraArgs": [{"name": name, "value": str(value)}]}


def kubeadm(host, **configuration):
    local = {"local": extra("quota-backend-bytes", QUOTA)}
    host.kubeadm("certs all", "etcd local", "control-plane all", etcd=local, **configuration)
    pod = yaml.safe_load(host.path(f"{MANIFESTS}/etcd.yaml").read_text())
    host.start(dict(word[2:].split("=", 1) for word in pod["spec"]["containers"][0]["command"][1:]))


def minikube(host):
    kubeadm(host, certificatesDir="/var/lib/minikube/certs")


def _external(host, port, folder, names, api_server):
    host.certificates(folder, *names)
    files = zip(
        ("caFile", "certFile", "keyFile"), (f"{folder}/{name}" for name in names), strict=True
    )
    etcd = {"external": {"endpoints": [f"https://{NODE}:{port}"], **dict(files)}}
    host.kubeadm("control-plane all", etcd=etcd, apiServer=api_server)


def kubeadm_external(host):
    _external(
        host, 12379, "/opt/etcd", ("root.pem", "a.pem", "a.key"), extra("etcd-prefix", "/prod")
    )
    host.start(member(12379) | {"listen-client-urls": f"https://{NODE}:12379"})


def k3s(host, name="k3s", *, exposed=False):
    server = f"/var/lib/rancher/{name}/server"
    flags = member() | {
        "listen-client-http-urls": "https://127.0.0.1:2382",
        "listen-metrics-urls": "http://127.0.0.1:2381" + f",http://{NODE}:2381" * exposed,
        "client-transport-security": {"trusted-ca-file": f"{server}/tls/etcd/server-ca.crt"},
    }
    host.certificates(f"{server}/tls/etcd", "server-ca.crt", "client.crt", "client.key")
    host.write(f"{server}/db/etcd/config", flags)
    host.start(flags).leader().gateway.put(b"/bootstrap/0123456789ab", b"sealed")


def rke2(host):
    """With etcd-expose-metrics."""
    k3s(host, "rke2", exposed=True)
    for name, flag in (
        ("etcd", "--config-file=/var/lib/rancher/rke2/server/db/etcd/config"),
        ("kube-apiserver", "--etcd-servers=https://127.0.0.1:2379"),
    ):
        pod = static_pod(
            name, [name], args=[flag], labels={"component": name, "tier": "control-plane"}
        )
        host.write(f"/var/lib/rancher/rke2/agent/pod-manifests/{name}.yaml", pod)


def k0s(host):
    flags = member() | dict.fromkeys(
        ("listen-client-urls", "advertise-client-urls"), "https://127.0.0.1:2379"
    )
    host.certificates(
        "/var/lib/k0s/pki", "etcd/ca.crt", "apiserver-etcd-client.crt", "apiserver-etcd-client.key"
    )
    host.write("/run/k0s/etcd.pid", "812\n")
    words = ["/var/lib/k0s/bin/etcd", *(f"--{name}={value}" for name, value in flags.items()), ""]
    host.write("/proc/812/cmdline", "\0".join(words))
    host.start(flags)


def talos(host):
    host.certificates("/system/secrets/etcd", "ca.crt", "admin.crt", "admin.key")
    listeners = {
        "listen-client-urls": "https://0.0.0.0:2379",
        "listen-client-http-urls": "https://0.0.0.0:2383",
    }
    host.start(member() | listeners, "--tls-min-version=TLS1.3")


def kubespray(host):
    ssl = "/etc/ssl/etcd/ssl"
    events = extra("etcd-servers-overrides", f"/events#https://{NODE}:2383")
    _external(host, 2379, ssl, ("ca.pem", "node-cp1.pem", "node-cp1-key.pem"), events)
    host.certificates(ssl, "ca.pem", "admin-cp1.pem", "admin-cp1-key.pem")
    tools = f"ETCDCTL_CERT={ssl}/admin-cp1.pem\nETCDCTL_KEY={ssl}/admin-cp1-key.pem\n"
    for name, port, more in (("etcd", 2379, tools), ("etcd-events", 2383, "")):
        flags = member(port) | {"trusted-ca-file": f"{ssl}/ca.pem"}
        lines = (
            f"ETCD_{flag.upper().replace('-', '_')}={value}\n" for flag, value in flags.items()
        )
        host.write(f"/etc/{name}.env", "".join(lines) + more)
        host.start(flags)


def kops(host):
    pki = "/srv/kubernetes/kube-apiserver"
    host.certificates(pki, "etcd-ca.crt", "etcd-client.crt", "etcd-client.key")
    args = [
        "--also-stdout",
        "/usr/local/bin/kube-apiserver",
        f"--etcd-cafile={pki}/etcd-ca.crt",
        f"--etcd-certfile={pki}/etcd-client.crt",
        f"--etcd-keyfile={pki}/etcd-client.key",
        "--etcd-servers=https://127.0.0.1:4001",
        "--etcd-servers-overrides=/events#https://127.0.0.1:4002",
    ]
    host.write(
        f"{MANIFESTS}/kube-apiserver.manifest",
        static_pod("kube-apiserver", ["/go-runner"], args=args),
    )
    for name, port in (("main", 4001), ("events", 4002)):
        script = f"mkfifo /tmp/pipe; exec /etcd-manager --client-urls=https://__name__:{port} > /tmp/pipe 2>&1"
        env = [{"name": "ETCD_QUOTA_BACKEND_BYTES", "value": str(QUOTA)}]
        pod = static_pod("etcd-manager", ["/bin/sh", "-c", script], failures=0, env=env)
        host.write(f"{MANIFESTS}/etcd-{name}.manifest", pod)
        host.start(member(port))
