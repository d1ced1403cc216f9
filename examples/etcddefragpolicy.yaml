# The default policy, for the connection `demo`. The chart and `etcdmaint connect --policy` create one with
# the same settings for the cluster's own etcd. To change the chart's, set its value connect.defragPolicy.
apiVersion: etcd-operator.cozystack.io/v1alpha2
kind: EtcdDefragPolicy
metadata:
  name: demo
spec:
  clusterRef:
    kind: EtcdConnection
    name: demo
  schedule:
    cron: 0 3 * * * # each night at 03:00 UTC; timezone sets another zone
    jitterSeconds: 3600 # … and up to an hour later, so that not all clusters begin at once
  startingDeadlineSeconds: 3600 # a night that was missed is not made up for at noon
  when:
    noSpace: true # at once when etcd is full …
    quotaUsageAbove: 80% # … and before that
  rule:
    fragmentationAbove: 45% # members with more than this share of their file free, and at least 32Mi
