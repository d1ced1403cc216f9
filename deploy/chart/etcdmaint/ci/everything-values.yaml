# Every switch that is off by default.
replicaCount: 3
features: {etcdClusters: true, storageCompression: true}
brake: {enabled: true, resources: [events, jobs.batch]}
controlPlaneNamespaces: [etcd-ops]
image:
  registry: registry.example:5000
  repository: infra/etcdmaint
  digest: sha256:0000000000000000000000000000000000000000000000000000000000000000
imagePullSecrets: [{name: pull}]
commonLabels: {team: storage}
operator:
  logFormat: text
  logLevel: debug
  takeOver: true
  acceptOlderCRD: true
  drain: 20s
  etcdAddressMap: |
    etcd-0.etcd:2379 192.0.2.10:2379
  extraArgs: [--max-concurrent-runs=4]
leaderElection: {leaseName: etcd-maintenance, leaseDuration: 15s, renewDeadline: 10s, retryPeriod: 2s}
serviceAccount: {annotations: {example.com/role: etcd}}
serviceMonitor: {enabled: true, renameClusterLabel: true, labels: {release: prometheus}}
prometheusRule: {labels: {release: prometheus}, runbooks: "https://docs.example/runbooks/"}
grafanaDashboard: {enabled: true}
networkPolicy:
  enabled: true
  metricsFrom:
  - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
podAnnotations: {example.com/note: "yes"}
podLabels: {tier: control}
priorityClassName: system-cluster-critical
nodeSelector: {kubernetes.io/os: linux}
tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}]
extraEnv: [{name: TZ, value: UTC}]
extraObjects:
- apiVersion: v1
  kind: ConfigMap
  metadata: {name: "{{ .Release.Name }}-extra"}
