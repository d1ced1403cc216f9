# What the last release had and the present code has not, by the parts of record/.
# Each entry is one upgrade step in CHANGELOG.md.
commands:
  - step: To move leadership even without room for expiring keys, add `--move-leader=always`.
    gone:
      - etcdmaint defrag | --move-leader:default=always
crds:
  - step: To move leadership even without room for expiring keys, state `leaderTransfer` as `Always`.
    gone:
      - EtcdDefrag/v1alpha2.spec | leaderTransfer:default=Always
      - EtcdDefragPolicy/v1alpha2.spec | leaderTransfer:default=Always
json:
  - step: Give `connect` a `--name` for an etcd that is not proven to be this cluster's own.
    gone:
      - connect --policy {etcd} {map} {cacert} {cert} {client_key} $
