# Over the chart's ci/everything-values.yaml: every other option that goes with those.
connect:
  profile: kubeadm
  mode: protect
  connection: {volumeSize: 20Gi}
  eventsConnection: {volumeSize: 10Gi}
  defragPolicy: {schedule: {cron: "0 4 * * 0"}}
  forceConflicts: true
  measure: {dataDir: /mnt/etcd, nodes: 5}
  renewSchedule: "5 * * * *"
  extraArgs: [--metrics-port=2381]
  securityContext: {seLinuxOptions: {type: spc_t}}
image: {pullPolicy: Always}
global: {imagePullSecrets: [company]}
compression:
  migrationObject: etcd-ops/main
  probedResources: [configmaps, reports.example.com]
  configMaps: [etcd-ops/main-storage-compression]
brake: {duration: 20m, updates: true, runawayWriters: true}
operator: {listenAddress: "0.0.0.0:9090", maxConcurrentRuns: 6}
uninstallHook: {wait: 2m}
service: {annotations: {example.com/service: metrics}}
serviceMonitor:
  interval: 1m
  scrapeTimeout: 20s
  job: maintenance
  relabelings: [{targetLabel: team, replacement: platform}]
prometheusRule: {clusterLabel: k8s_cluster}
grafanaDashboard: {labels: {grafana_dashboard: etcd}}
networkPolicy:
  etcdPorts: [12379, 12381]
  apiServerPorts: [16443]
  extraEgress: [{ports: [{port: 3128}]}]
terminationGracePeriodSeconds: 100
resources: {limits: {memory: 1Gi}}
podSecurityContext: {supplementalGroups: [4000]}
securityContext: {runAsNonRoot: true}
jobs:
  podAnnotations: {sidecar.istio.io/inject: "false"}
  podLabels: {tier: job}
tolerations: [{key: example.com/dedicated, operator: Exists}]
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{matchExpressions: [{key: example.com/etcd, operator: Exists}]}]
topologySpreadConstraints:
- {maxSkew: 2, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule}
extraEnv:
- {name: TZ, value: UTC}
- {name: HTTPS_PROXY, valueFrom: {secretKeyRef: {name: proxy, key: url}}}
