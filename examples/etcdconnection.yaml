# An etcd that nobody in this Kubernetes cluster manages. One endpoint would do: the member list gives
# the others, and each member is reached at the URL that it advertises.
apiVersion: etcdmaint.io/v1alpha1
kind: EtcdConnection
metadata:
  name: demo
spec:
  endpoints:
    - http://127.0.0.1:12379
    - http://127.0.0.1:22379
    - http://127.0.0.1:32379
  # Shortens history when it would fill etcd: to as little as 75s, to 10s if that does not fit, and to
  # nothing if etcd is full. No live data is deleted.
  quotaProtection:
    earlyCompaction: true
    rescue: true
  # Quota protection is limited until you state what each member's host has for it.
  # volumeSize: SIZE
  # memorySize: SIZE
