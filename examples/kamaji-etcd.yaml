# A datastore of Kamaji: the chart kamaji-etcd, as the release "kamaji-etcd" in the namespace kamaji-system.
#
#   kubectl apply --namespace kamaji-system --filename examples/kamaji-etcd.yaml
#
# Add kamaji-system to secretNamespaces in etcdmaint's chart. The operator may then read every Secret there,
# and kamaji-etcd-certs also holds the CA's key. This etcd compacts by itself.
apiVersion: etcdmaint.io/v1alpha1
kind: EtcdConnection
metadata:
  name: kamaji-etcd
spec:
  endpoints:
    - https://kamaji-etcd-0.kamaji-etcd.kamaji-system.svc.cluster.local:2379
    - https://kamaji-etcd-1.kamaji-etcd.kamaji-system.svc.cluster.local:2379
    - https://kamaji-etcd-2.kamaji-etcd.kamaji-system.svc.cluster.local:2379
  tls:
    caSecretRef:
      name: kamaji-etcd-certs
    clientCertSecretRef:
      name: kamaji-etcd-root-client-certs # the certificate of etcd's user root
  maxTurn: 21s # what the chart's liveness probe allows: 3 failures, 10s apart
---
apiVersion: etcd-operator.cozystack.io/v1alpha2
kind: EtcdDefragPolicy
metadata:
  name: kamaji-etcd
spec:
  clusterRef:
    kind: EtcdConnection
    name: kamaji-etcd
  schedule:
    cron: 0 3 * * *
  when:
    noSpace: true
    quotaUsageAbove: 80%
  rule:
    fragmentationAbove: 45%
