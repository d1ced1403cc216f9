# For each connect.profile: the role of the nodes that have etcd's files, the files that `etcdmaint connect` reads there,
# what it takes to read them, and the ports that the operator needs beside 2379 and 2381.
# `dataDir` is etcd's data directory, whose volume is measured. With k3s and RKE2, the file db/etcd/config is in it.
# `unmeasured` are the fields of the connection that a person has to state.
kubeadm:
  role: control-plane
  dataDir: /var/lib/etcd
  files:
  - /etc/kubernetes/pki/etcd/ca.crt
  - /etc/kubernetes/pki/etcd/healthcheck-client.crt
  - /etc/kubernetes/pki/etcd/healthcheck-client.key
  - /etc/kubernetes/manifests/etcd.yaml
  - /etc/kubernetes/manifests/kube-apiserver.yaml
kubeadm-external:
  flag: kubeadm
  role: control-plane
  unmeasured: [memorySize, volumeSize]
  files:
  - /etc/kubernetes/pki/etcd/ca.crt
  - /etc/kubernetes/pki/apiserver-etcd-client.crt
  - /etc/kubernetes/pki/apiserver-etcd-client.key
  - /etc/kubernetes/manifests/kube-apiserver.yaml
minikube:
  role: control-plane
  dataDir: /var/lib/minikube/etcd
  files:
  - /var/lib/minikube/certs/etcd/ca.crt
  - /var/lib/minikube/certs/etcd/healthcheck-client.crt
  - /var/lib/minikube/certs/etcd/healthcheck-client.key
  - /etc/kubernetes/manifests/etcd.yaml
  - /etc/kubernetes/manifests/kube-apiserver.yaml
k3s:
  role: etcd
  files:
  - /var/lib/rancher/k3s/server/tls/etcd/server-ca.crt
  - /var/lib/rancher/k3s/server/tls/etcd/client.crt
  - /var/lib/rancher/k3s/server/tls/etcd/client.key
  - /var/lib/rancher/k3s/server/db/etcd/config
rke2:
  role: etcd
  # The CIS profile gives some of the files to the user etcd. Not DAC_READ_SEARCH: it also opens files that are not mounted.
  securityContext: {capabilities: {add: [DAC_OVERRIDE]}}
  files:
  - /var/lib/rancher/rke2/server/tls/etcd/server-ca.crt
  - /var/lib/rancher/rke2/server/tls/etcd/client.crt
  - /var/lib/rancher/rke2/server/tls/etcd/client.key
  - /var/lib/rancher/rke2/server/db/etcd/config
  - /var/lib/rancher/rke2/agent/pod-manifests/etcd.yaml
talos:
  role: control-plane
  dataDir: /var/lib/etcd
  securityContext: {runAsUser: 60, runAsGroup: 60}
  # Its kubelet runs in a container without /system, where the check of a hostPath's type fails.
  hiddenFromKubelet: true
  ports: [2383]
  files:
  - /system/secrets/etcd/ca.crt
  - /system/secrets/etcd/admin.crt
  - /system/secrets/etcd/admin.key
kubespray:
  role: control-plane
  dataDir: /var/lib/etcd
  # The certificates belong to the user etcd.
  securityContext: {capabilities: {add: [DAC_OVERRIDE]}}
  ports: [2383]
  files:
  - /etc/ssl/etcd/ssl/ca.pem
  - /etc/ssl/etcd/ssl/node-NODE.pem
  - /etc/ssl/etcd/ssl/node-NODE-key.pem
  - /etc/etcd.env
  - /etc/kubernetes/manifests/kube-apiserver.yaml
kops:
  role: control-plane
  unmeasured: [volumeSize]
  ports: [4001, 4002]
  files:
  - /srv/kubernetes/kube-apiserver/etcd-ca.crt
  - /srv/kubernetes/kube-apiserver/etcd-client.crt
  - /srv/kubernetes/kube-apiserver/etcd-client.key
  - /etc/kubernetes/manifests/kube-apiserver.manifest
