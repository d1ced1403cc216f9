# A single run with thresholds: members that are not worth it are skipped, and the record is
# deleted an hour after the run has finished. Do not give a ttl to a run that a GitOps tool keeps
# applying: it would run again each time.
apiVersion: etcd-operator.cozystack.io/v1alpha2
kind: EtcdDefrag
metadata:
  name: etcd-2026-11-29
spec:
  clusterRef:
    name: etcd
  ttlSecondsAfterFinished: 3600
  leaderTransfer: Auto
  rule:
    freeSpaceAbove: 200Mi # more than this can be reclaimed
    quotaUsageAbove: 80% # or the file is larger than this share of the quota
    fragmentationAbove: 45% # or more than this share of the file is free …
    minReclaim: 32Mi # … and at least this can be reclaimed
