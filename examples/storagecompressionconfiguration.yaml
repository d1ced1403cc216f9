# What the API servers in front of an etcd are to compress (KEP-6264), published as the ConfigMap
# demo-storage-compression for their --storage-compression-config, and what is stored there now. It is
# published only for API servers that would start with it: see docs/how-to/compress.md.
apiVersion: etcdmaint.io/v1alpha1
kind: StorageCompressionConfiguration
metadata:
  name: demo
  namespace: kube-system
spec:
  clusterRef:
    kind: EtcdConnection
    name: kube-etcd # the chart's connect.profile or `etcdmaint connect` creates it
  resources:
    # The first entry that matches counts. Secrets are in no wildcard.
    - resources: [events]
      algorithm: None
    - resources: ["*.*"]
      algorithm: Deflate
  audit:
    interval: 24h
    bytesPerSecond: 20Mi
