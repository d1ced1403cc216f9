# What a release had and the present code has not, by the parts of record/. Only two reasons count: a later
# release contradicts it, or it was a wrong result. docs/how-to/upgrade.md tells users what to do.
commands:
  - why: 3008eea keeps no history by default.
    gone: ["etcdmaint rescue | --keep:default=5m"]
  - why: Not lost. The variable is read when the kubeconfig is loaded, no longer by the flag.
    gone: ["etcdmaint operator | $KUBECONFIG"]
exit_codes:
  - why: 3008eea exits with 4, 3 and 1 in these cases, and calls code 3 NOT_NOW.
    gone: ["exit | ALARM_LEFT=6", "exit | HELD=5", "exit | UNSAFE=4", "exit | DEFERRED=3"]
chart:
  - why: A wrong default. It turned on protection for a profile alone. The chart still accepts the value.
    gone: ["values.connect | policy=true"]
  - why: 3008eea has other defaults.
    gone: ["values | tolerations=[]", "values.image | registry=", "values.image | repository=etcdmaint"]
  - why: 0.7.0 requests more CPU, so that the operator works on a saturated node.
    gone: ["values.resources.requests | cpu=20m"]
  - why: A wrong result. The default made alert rules that nothing fed. An explicit false renders as before.
    gone: ["values.serviceMonitor | enabled=false"]
crds:
  - why: 3008eea reports this in the condition Published.
    gone: ["StorageCompressionConfiguration/v1alpha1 | column=Supported"]
json:
  - why: A wrong default. `--policy` turned on compaction and quota protection, which `--protect` does.
    gone:
      - connect --policy {etcd} {map} {cacert} {cert} {client_key} $.items[].spec | compaction:dict
      - connect --policy {etcd} {map} {cacert} {cert} {client_key} $.items[].spec.compaction
      - connect --policy {etcd} {map} {cacert} {cert} {client_key} $.items[].spec | quotaProtection:dict
      - connect --policy {etcd} {map} {cacert} {cert} {client_key} $.items[].spec.quotaProtection
  - why: 3008eea writes an object with `items` instead of a list.
    gone:
      - storage get configmaps {etcd} $[]
      - storage get configmaps a -n default --history {etcd} $[]
  - why: In 3008eea, `stale` is a number and `history` a string.
    gone:
      - storage scan --policy={policy} {etcd} $.resources[] | stale:dict
      - storage scan --policy={policy} {etcd} $.resources[].stale
      - storage scan --top=2 --history {etcd} $ | history:dict
      - storage scan --top=2 --history {etcd} $.history
