# Touches nothing. `kubectl get edf look` then says what would be done, and `-o yaml` says why for each member.
apiVersion: etcd-operator.cozystack.io/v1alpha2
kind: EtcdDefrag
metadata:
  name: look
  annotations:
    etcdmaint.io/dry-run: "true" # the same, for where an older CRD drops spec.dryRun
spec:
  clusterRef:
    kind: EtcdConnection
    name: demo
  dryRun: true
  rule:
    fragmentationAbove: 45%
