"""Pods and claims in the shapes that charts and operators give them, after their sources."""

NAMESPACE = "ns"
DISK = "ebs.csi.aws.com"


def _own(name, path):
    return {"name": name, "valueFrom": {"fieldRef": {"fieldPath": path}}}


def _pod(name, service, container, mount, claim, *sidecars):
    container = {
        "name": "etcd",
        "volumeMounts": [{"name": "data", "mountPath": mount}],
        **container,
    }
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]
    spec = {"hostname": name, "subdomain": service, "volumes": volumes}
    metadata = {"name": name, "namespace": NAMESPACE}
    return {"metadata": metadata, "spec": {**spec, "containers": [container, *sidecars]}}


def limited(memory):
    return {"resources": {"limits": {"memory": memory}}} if memory else {}


def bitnami(name, memory="2Gi"):
    """bitnami/charts, bitnami/etcd/templates/statefulset.yaml. The count is from `extraEnvVars`."""
    url = "http://$(MY_POD_NAME).etcd-headless.ns.svc.cluster.local:2379"
    password = {"secretKeyRef": {"name": "etcd", "key": "etcd-root-password"}}
    env = [
        _own("MY_POD_NAME", "metadata.name"),
        {"name": "ETCD_NAME", "value": "$(MY_POD_NAME)"},
        {"name": "ETCD_DATA_DIR", "value": "/bitnami/etcd/data"},
        {"name": "ETCD_ADVERTISE_CLIENT_URLS", "value": url},
        {"name": "ETCD_ROOT_PASSWORD", "valueFrom": password},
        {"name": "ETCD_SNAPSHOT_COUNT", "value": "5000"},
    ]
    container = {"env": env, **limited(memory)}
    return _pod(name, "etcd-headless", container, "/bitnami/etcd", f"data-{name}")


def kamaji(name, memory="2Gi"):
    """clastix/kamaji-etcd, charts/kamaji-etcd/templates/etcd_sts.yaml."""
    url = "https://$(POD_NAME).kamaji-etcd.$(POD_NAMESPACE).svc.cluster.local:2379"
    command = ["etcd", "--data-dir=/var/run/etcd", "--name=$(POD_NAME)"]
    command += [f"--advertise-client-urls={url}", "--snapshot-count=10000"]
    env = [_own("POD_NAME", "metadata.name"), _own("POD_NAMESPACE", "metadata.namespace")]
    container = {"command": command, "env": env, **limited(memory)}
    return _pod(name, "kamaji-etcd", container, "/var/run/etcd", f"data-{name}")


def cozystack(name, memory="2Gi"):
    """cozystack/etcd-operator, `buildPod` in controllers/etcdmember_controller.go."""
    command = ["etcd", f"--name={name}", "--data-dir=/var/lib/etcd"]
    command += [f"--advertise-client-urls=http://{name}.etcd.ns.svc:2379", "--snapshot-count=20000"]
    container = {"command": command, **limited(memory)}
    return _pod(name, "etcd", container, "/var/lib/etcd", f"data-{name}")


def druid(name, memory="2Gi"):
    """gardener/etcd-druid, internal/component/statefulset/builder.go. The sidecar hands etcd its settings."""
    container = {"args": ["start-etcd"], **limited(memory)}
    sidecar = {"name": "backup-restore", "args": ["server"], **limited("128Mi")}
    return _pod(name, "etcd-peer", container, "/var/etcd/data", f"etcd-{name}", sidecar)


def claim_of(pod, size="8Gi", provisioner=DISK, mode="ReadWriteOnce"):
    """The Pod's claim once it is bound."""
    name = pod["spec"]["volumes"][0]["persistentVolumeClaim"]["claimName"]
    annotations = {"volume.kubernetes.io/storage-provisioner": provisioner} if provisioner else {}
    return {
        "metadata": {"name": name, "annotations": annotations},
        "spec": {
            "volumeName": name,
            "accessModes": [mode],
            "resources": {"requests": {"storage": size}},
        },
        "status": {"capacity": {"storage": size}, "accessModes": [mode]},
    }
