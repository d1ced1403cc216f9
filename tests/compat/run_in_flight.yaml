# The status that 0.12.0 (0b170741) wrote during the second turn of a run, against the pretended etcd of its tests.
observedGeneration: 1
conditions:
- type: Progressing
  status: 'True'
  reason: Running
  message: 'member m3 is being defragmented

    Room on the disk is not checked: set --volume-size

    Controllers may have lost their leader election and exited: m2 did not answer for 20s, and kube-controller-manager
    waits 10s. See docs/how-to/keep-controllers-running.md

    Controllers may lose their leader election and exit: the API server beside m3 does not answer for
    about 20s, and kube-controller-manager waits 10s. On k3s, etcd exits with it. See docs/how-to/keep-controllers-running.md'
  observedGeneration: 1
  lastTransitionTime: '2026-01-01T00:00:00Z'
- type: Ready
  status: 'False'
  reason: Running
  message: member m3 is being defragmented
  observedGeneration: 1
  lastTransitionTime: '2026-01-01T00:00:00Z'
phase: Running
startedAt: '2026-01-01T00:00:00Z'
defragmented: 1
reclaimedBytes: 1000000000
reclaimed: 953.7Mi
members:
- name: m1
  memberID: '0000000000000001'
  outcome: Pending
  dbSizeBefore: 2000000000
  dbSizeInUseBefore: 1000000000
- name: m2
  memberID: '0000000000000002'
  role: follower
  outcome: Defragmented
  message: 953.7Mi reclaimable, more than freeSpaceAbove 200Mi; done in 20.0 s, now 953.7Mi
  dbSizeBefore: 2000000000
  dbSizeInUseBefore: 1000000000
  quotaBytes: 2147483648
  dbSizeAfter: 1000000000
  reclaimedBytes: 1000000000
  startedAt: '2026-01-01T00:00:00Z'
  finishedAt: '2026-01-01T00:00:20Z'
- name: m3
  memberID: '0000000000000003'
  role: follower
  outcome: Pending
  reason: InFlight
  message: 953.7Mi reclaimable, more than freeSpaceAbove 200Mi; a defragmentation of 20s is expected
  dbSizeBefore: 2000000000
  dbSizeInUseBefore: 1000000000
  quotaBytes: 4294967296
  startedAt: '2026-01-01T00:00:21Z'
