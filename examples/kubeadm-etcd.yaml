# kubeadm's stacked etcd, described by hand. Use this only instead of the chart's connect.profile and
# `etcdmaint connect`: it turns quota protection on, whatever the chart's mode is.
# Give commands `--connection kube-system/kubeadm-etcd`.
#
# Make the two Secrets from files on a control-plane node:
#
#   cd /etc/kubernetes/pki/etcd
#   kubectl --namespace kube-system create secret generic kubeadm-etcd-ca --from-file=ca.crt
#   kubectl --namespace kube-system create secret tls kubeadm-etcd-client \
#     --cert=healthcheck-client.crt --key=healthcheck-client.key
#
# kubeadm has etcd serve /metrics on 127.0.0.1:2381 only, where no Pod on the Pod network reaches it.
# Left out, metricsPort means the client URL, where etcd serves /metrics as well.
apiVersion: etcdmaint.io/v1alpha1
kind: EtcdConnection
metadata:
  name: kubeadm-etcd
  namespace: kube-system
spec:
  endpoints:
    - https://10.0.0.11:2379
    - https://10.0.0.12:2379
    - https://10.0.0.13:2379
  tls:
    caSecretRef:
      name: kubeadm-etcd-ca
    clientCertSecretRef:
      name: kubeadm-etcd-client
  kubernetesStorage:
    prefix: /registry
  # Shortens history when it would fill etcd: to as little as 75s, to 10s if that does not fit, and to
  # nothing if etcd is full. No live data is deleted.
  quotaProtection:
    earlyCompaction: true
    rescue: true
  # Quota protection is limited until you state what each member's host has for it.
  # volumeSize: SIZE
  # memorySize: SIZE
---
# Says of each member what would be done. The run itself is the same without dryRun, under another name.
apiVersion: etcd-operator.cozystack.io/v1alpha2
kind: EtcdDefrag
metadata:
  name: kubeadm-etcd-look
  namespace: kube-system
spec:
  clusterRef:
    kind: EtcdConnection
    name: kubeadm-etcd
  rule:
    freeSpaceAbove: 200Mi
    fragmentationAbove: 45%
  dryRun: true
