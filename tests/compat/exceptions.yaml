# What the last release had and the present code has not, by the parts of record/.
# Each entry is one upgrade step in CHANGELOG.md.
commands:
  - step: Replace the deprecated commands with their successors.
    gone:
      - etcdmaint compact once
      - etcdmaint compact status
      - etcdmaint compact watch
      - etcdmaint finalizers strip
      - etcdmaint storage check-vectors
      - etcdmaint storage decrypt
      - etcdmaint storage encrypt
      - etcdmaint storage frame
      - etcdmaint storage identify
      - etcdmaint storage render
      - etcdmaint storage show
      - etcdmaint storage unframe
  - step: Replace the deprecated flags with their successors, and remove `--resume`.
    gone:
      - etcdmaint defrag | --rule-free-space-above
      - etcdmaint defrag | --rule-min-reclaim
      - etcdmaint defrag | --rule-quota-usage-above
      - etcdmaint rescue | --rule-free-space-above
      - etcdmaint rescue | --rule-min-reclaim
      - etcdmaint rescue | --rule-quota-usage-above
      - etcdmaint storage estimate | --prefix
      - etcdmaint storage estimate | --quota
      - etcdmaint storage scan | --prefix
      - etcdmaint storage scan | --resume
chart:
  - step: With `connect.profile` and no mode, add `connect.mode=protect`.
    gone:
      - values.connect | policy=true
  - step: With reused values and a large fleet, set `resources.limits.memory=384Mi`.
    gone:
      - values.resources.limits | memory=320Mi
json:
  - step: Replace `connect --policy` with `--protect`.
    gone:
      - connect --policy {etcd} {map} {cacert} {cert} {client_key} $.items[].spec | compaction:dict
      - connect --policy {etcd} {map} {cacert} {cert} {client_key} $.items[].spec.compaction
      - connect --policy {etcd} {map} {cacert} {cert} {client_key} $.items[].spec | quotaProtection:dict
      - connect --policy {etcd} {map} {cacert} {cert} {client_key} $.items[].spec.quotaProtection
  - step: Replace the deprecated commands with their successors.
    gone:
      - compact status {etcd} $
      - storage identify {frame} $[]
      - storage show {frame} $
  - step: In the JSON of `status`, read `lock`, `lockError` and `readError`.
    gone:
      - status {etcd} $ | reads:dict
      - status {etcd} $ | slot:dict
      - status {etcd} $.reads
      - status {etcd} $.slot
  - step: In the JSON of `storage scan`, read a key's `writes` and `revision`.
    gone:
      - storage scan --top=2 --encryption-config={aesgcm} {etcd} $.largest[] | modRevision:number
      - storage scan --top=2 --encryption-config={aesgcm} {etcd} $.largest[] | version:number
      - storage scan --top=2 --encryption-config={aesgcm} {etcd} $.mostWritten[] | modRevision:number
      - storage scan --top=2 --encryption-config={aesgcm} {etcd} $.mostWritten[] | version:number
      - storage scan --top=2 --history {etcd} $.largest[] | modRevision:number
      - storage scan --top=2 --history {etcd} $.largest[] | version:number
      - storage scan --top=2 --history {etcd} $.mostWritten[] | modRevision:number
      - storage scan --top=2 --history {etcd} $.mostWritten[] | version:number
  - step: In the JSON of `storage estimate`, read `file`, `medianSize`, `p99Size` and `savedBytes`. The other fields have no successor.
    gone:
      - storage estimate {etcd} $ | way:dict
      - storage estimate {etcd} $.way
      - storage estimate {etcd} $.minSizes[] | bytesNow:number
      - storage estimate {etcd} $.minSizes[] | bytesThen:number
      - storage estimate {etcd} $.minSizes[] | saved:number
      - storage estimate {etcd} $.resources[] | minSizes:list
      - storage estimate {etcd} $.resources[] | p50:number
      - storage estimate {etcd} $.resources[] | p90:number
      - storage estimate {etcd} $.resources[] | p99:number
      - storage estimate {etcd} $.resources[].minSizes[]
