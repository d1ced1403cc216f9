# An etcd with users of its own, over TLS. Defragmentation needs a user with etcd's role root.
apiVersion: v1
kind: Secret
metadata:
  name: etcd-root
type: kubernetes.io/basic-auth
stringData:
  username: root
  password: change-me
---
apiVersion: v1
kind: Secret
metadata:
  name: etcd-ca
stringData:
  ca.crt: |
    -----BEGIN CERTIFICATE-----
    put the certificate authority of the members here
    -----END CERTIFICATE-----
---
apiVersion: etcdmaint.io/v1alpha1
kind: EtcdConnection
metadata:
  name: billing
spec:
  endpoints:
    - https://etcd.billing.example:2379
  tls:
    caSecretRef:
      name: etcd-ca
      key: ca.crt
    serverName: etcd.billing.example # where the members' certificates have no other name
  auth:
    credentialsSecretRef:
      name: etcd-root
  volumeSize: 20Gi # members without room for the copy are skipped
  quotaBackendBytes: 8Gi # only for members that do not tell their quota
  # Each round writes a key, so a quiet watcher of an idle etcd must reload now and then. Leave this
  # out if etcd has its own auto-compaction.
  compaction:
    interval: 5m
