# The options that replace or hide a part of everything.yaml.
watchNamespaces: [kube-system, team-a]
features: {storageCompression: true}
nameOverride: short
fullnameOverride: full
namespaceOverride: elsewhere
image: {tag: pinned}
connect:
  profile: kubespray
  policy: false
  renewSchedule: ""
  nodeName: node-1
  measure: {enabled: false}
  files: [/etc/ssl/etcd/ssl/node-NODE.pem]
brake: {enabled: true, resources: [jobs.batch], policyResources: [events, reports.example.com]}
crds: {keep: false}
serviceAccount: {create: false, name: given}
serviceMonitor: {enabled: true}
networkPolicy: {enabled: true}
openshift: true
hostNetwork: true
dnsPolicy: Default
