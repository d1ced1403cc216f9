applied:
  observe:
  - apiVersion: etcdmaint.io/v1alpha1
    kind: EtcdConnection
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"observe","values":{"compaction.interval":"10m"},"replaced":{"quotaBackendBytes":null},"found":{"endpoints":["https://cp.example:20344"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2027-01-02T00:43:21Z'
      generation: 1
      managedFields:
      - apiVersion: etcdmaint.io/v1alpha1
        fieldsType: FieldsV1
        fieldsV1:
          f:metadata:
            f:annotations:
              f:etcdmaint.io/applied-values: {}
          f:spec:
            f:endpoints: {}
            f:kubernetesStorage:
              f:prefix: {}
            f:quotaBackendBytes: {}
            f:tls:
              f:caSecretRef:
                f:key: {}
                f:name: {}
              f:clientCertSecretRef:
                f:name: {}
        manager: etcdmaint-chart
        operation: Apply
        time: '2027-01-02T00:43:21Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '248'
      uid: 414e6ef2-6589-40c7-80e9-88d440ca9d25
    spec:
      endpoints: ['https://cp.example:20344']
      kubernetesStorage: {prefix: /registry}
      quotaBackendBytes: '3221225472'
      tls:
        caSecretRef: {key: ca.crt, name: kube-etcd-ca}
        clientCertSecretRef: {name: kube-etcd-client}
    status: {observedGeneration: 0}
  - apiVersion: etcd-operator.cozystack.io/v1alpha2
    kind: EtcdDefragPolicy
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"observe","replaced":{"dryRun":null},"on_request":true}'}
      creationTimestamp: '2027-01-02T00:43:21Z'
      generation: 1
      managedFields:
      - apiVersion: etcd-operator.cozystack.io/v1alpha2
        fieldsType: FieldsV1
        fieldsV1:
          f:metadata:
            f:annotations:
              f:etcdmaint.io/applied-values: {}
          f:spec:
            f:clusterRef: {}
            f:dryRun: {}
            f:rule:
              f:fragmentationAbove: {}
            f:schedule:
              f:cron: {}
              f:jitterSeconds: {}
            f:startingDeadlineSeconds: {}
            f:when:
              f:noSpace: {}
              f:quotaUsageAbove: {}
        manager: etcdmaint-chart
        operation: Apply
        time: '2027-01-02T00:43:21Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '247'
      uid: 7d063a3e-8a47-492c-8865-d77cac27b307
    spec:
      clusterRef: {kind: EtcdConnection, name: kube-etcd}
      concurrencyPolicy: Forbid
      dryRun: true
      leaderTransfer: Always
      rule: {fragmentationAbove: 45%}
      schedule: {cron: 0 3 * * *, jitterSeconds: 3600}
      startingDeadlineSeconds: 3600
      when: {minIntervalSeconds: 3600, noSpace: true, quotaUsageAbove: 80%}
    status: {observedGeneration: 0}
  'off':
  - apiVersion: etcdmaint.io/v1alpha1
    kind: EtcdConnection
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"off","values":{"compaction.interval":"10m"},"replaced":{"quotaBackendBytes":null},"found":{"endpoints":["https://cp.example:20344"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2027-01-02T00:43:21Z'
      generation: 3
      managedFields:
      - apiVersion: etcdmaint.io/v1alpha1
        fieldsType: FieldsV1
        fieldsV1:
          f:metadata:
            f:annotations:
              f:etcdmaint.io/applied-values: {}
          f:spec:
            f:endpoints: {}
            f:kubernetesStorage:
              f:prefix: {}
            f:quotaBackendBytes: {}
            f:tls:
              f:caSecretRef:
                f:key: {}
                f:name: {}
              f:clientCertSecretRef:
                f:name: {}
        manager: etcdmaint-chart
        operation: Apply
        time: '2027-01-02T00:43:30Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '269'
      uid: 414e6ef2-6589-40c7-80e9-88d440ca9d25
    spec:
      endpoints: ['https://cp.example:20344']
      kubernetesStorage: {prefix: /registry}
      quotaBackendBytes: '3221225472'
      tls:
        caSecretRef: {key: ca.crt, name: kube-etcd-ca}
        clientCertSecretRef: {name: kube-etcd-client}
    status: {observedGeneration: 0}
  - apiVersion: etcd-operator.cozystack.io/v1alpha2
    kind: EtcdDefragPolicy
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"off","replaced":{"suspend":null},"on_request":true}'}
      creationTimestamp: '2027-01-02T00:43:21Z'
      generation: 3
      managedFields:
      - apiVersion: etcd-operator.cozystack.io/v1alpha2
        fieldsType: FieldsV1
        fieldsV1:
          f:metadata:
            f:annotations:
              f:etcdmaint.io/applied-values: {}
          f:spec:
            f:clusterRef: {}
            f:rule:
              f:fragmentationAbove: {}
            f:schedule:
              f:cron: {}
              f:jitterSeconds: {}
            f:startingDeadlineSeconds: {}
            f:suspend: {}
            f:when:
              f:noSpace: {}
              f:quotaUsageAbove: {}
        manager: etcdmaint-chart
        operation: Apply
        time: '2027-01-02T00:43:29Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '266'
      uid: 7d063a3e-8a47-492c-8865-d77cac27b307
    spec:
      clusterRef: {kind: EtcdConnection, name: kube-etcd}
      concurrencyPolicy: Forbid
      leaderTransfer: Always
      rule: {fragmentationAbove: 45%}
      schedule: {cron: 0 3 * * *, jitterSeconds: 3600}
      startingDeadlineSeconds: 3600
      suspend: true
      when: {minIntervalSeconds: 3600, noSpace: true, quotaUsageAbove: 80%}
    status: {observedGeneration: 0}
  protect:
  - apiVersion: etcdmaint.io/v1alpha1
    kind: EtcdConnection
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"protect","values":{"compaction.interval":"10m"},"replaced":{"compaction.interval":null,"quotaBackendBytes":null,"quotaProtection.earlyCompaction":null,"quotaProtection.rescue":null},"found":{"endpoints":["https://cp.example:20344"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2027-01-02T00:43:21Z'
      generation: 2
      managedFields:
      - apiVersion: etcdmaint.io/v1alpha1
        fieldsType: FieldsV1
        fieldsV1:
          f:metadata:
            f:annotations:
              f:etcdmaint.io/applied-values: {}
          f:spec:
            f:compaction:
              f:interval: {}
            f:endpoints: {}
            f:kubernetesStorage:
              f:prefix: {}
            f:quotaBackendBytes: {}
            f:quotaProtection:
              f:earlyCompaction: {}
              f:rescue: {}
            f:tls:
              f:caSecretRef:
                f:key: {}
                f:name: {}
              f:clientCertSecretRef:
                f:name: {}
        manager: etcdmaint-chart
        operation: Apply
        time: '2027-01-02T00:43:25Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '257'
      uid: 414e6ef2-6589-40c7-80e9-88d440ca9d25
    spec:
      compaction: {interval: 10m}
      endpoints: ['https://cp.example:20344']
      kubernetesStorage: {prefix: /registry}
      quotaBackendBytes: '3221225472'
      quotaProtection: {earlyCompaction: true, rescue: true}
      tls:
        caSecretRef: {key: ca.crt, name: kube-etcd-ca}
        clientCertSecretRef: {name: kube-etcd-client}
    status: {observedGeneration: 0}
  - apiVersion: etcd-operator.cozystack.io/v1alpha2
    kind: EtcdDefragPolicy
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"protect","on_request":true}'}
      creationTimestamp: '2027-01-02T00:43:21Z'
      generation: 2
      managedFields:
      - apiVersion: etcd-operator.cozystack.io/v1alpha2
        fieldsType: FieldsV1
        fieldsV1:
          f:metadata:
            f:annotations:
              f:etcdmaint.io/applied-values: {}
          f:spec:
            f:clusterRef: {}
            f:rule:
              f:fragmentationAbove: {}
            f:schedule:
              f:cron: {}
              f:jitterSeconds: {}
            f:startingDeadlineSeconds: {}
            f:when:
              f:noSpace: {}
              f:quotaUsageAbove: {}
        manager: etcdmaint-chart
        operation: Apply
        time: '2027-01-02T00:43:25Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '256'
      uid: 7d063a3e-8a47-492c-8865-d77cac27b307
    spec:
      clusterRef: {kind: EtcdConnection, name: kube-etcd}
      concurrencyPolicy: Forbid
      leaderTransfer: Always
      rule: {fragmentationAbove: 45%}
      schedule: {cron: 0 3 * * *, jitterSeconds: 3600}
      startingDeadlineSeconds: 3600
      when: {minIntervalSeconds: 3600, noSpace: true, quotaUsageAbove: 80%}
    status: {observedGeneration: 0}
brakes:
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdBrake
  metadata:
    creationTimestamp: '2027-01-02T00:39:59Z'
    generation: 1
    labels: {etcdmaint.io/automatic: 'true'}
    name: auto-reports-a4a27b-02003959
    resourceVersion: '955'
    uid: 0f5f79ad-00df-4aeb-8dfe-82fadd4d2a72
  spec: {manager: scanner, namespace: scanner, reason: etcdmaint renews it while the other clients need the room., resource: reports.example.com,
    until: '2027-01-02T00:49:59Z'}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdBrake
  metadata: {creationTimestamp: '2027-01-02T00:39:06Z', generation: 1, name: secrets-595bf5, resourceVersion: '265', uid: 34ba5ec3-3823-4847-b044-fb559dbf715a}
  spec: {namespace: shop, reason: A test., resource: secrets, until: '2027-01-02T01:39:06Z', user: shop}
holds:
  '3.5':
    log: {key: etcdmaint.io/raft-log, ttl: 3600, value: '{"v":1,"members":{"a17f5f86bdba9256":{"reading":{"logged":126521104,"snapshots":1,"started":1798850249.4,"index":3326,"puts":3538,"stored":124533110},"interval":{"before":{"logged":126521104,"snapshots":1,"started":1798850249.4,"index":3326,"puts":3538,"stored":124533110},"since":3035,"least":291,"most":3035},"pace":{"size":473215,"rate":11513257},"counted":124056392,"unplaced":0,"let_in":1008440}}}'}
    tickets: {? '' : '{"v": 1, "takeoverSeconds": 120}', 00000000000000006296: '', 00000000000000006297: '', 00000000000000006298: '',
      00000000000000006299: '', '00000000000000006300': '', '00000000000000006301': '', '00000000000000006302': '', '00000000000000006303': '',
      '00000000000000006304': '', '00000000000000006305': '', '00000000000000006306': '', '00000000000000006307': '', 00000000000000006308: '',
      00000000000000006309: '', '00000000000000006310': '', '00000000000000006311': '', '00000000000000006312': '', '00000000000000006313': '',
      '00000000000000006314': '', '00000000000000006315': '', '00000000000000006316': '', '00000000000000006317': '', 00000000000000006318: '',
      00000000000000006319: '', '00000000000000006320': '', '00000000000000006321': '', '00000000000000006322': '', '00000000000000006323': '',
      '00000000000000006324': '', '00000000000000006325': ''}
  '3.7':
    log: {key: etcdmaint.io/raft-log, ttl: 3600, value: '{"v":1,"members":{"409bc41447647bef":{"reading":{"logged":169295560,"snapshots":1,"started":1798850615.68,"index":3410,"puts":3636,"stored":null},"interval":{"before":{"logged":169295560,"snapshots":1,"started":1798850615.68,"index":3410,"puts":3636,"stored":null},"since":3035,"least":375,"most":3035},"pace":{"size":486116,"rate":13073056},"counted":168062920,"unplaced":0,"let_in":null}}}'}
    tickets: {? '' : '{"v": 1, "takeoverSeconds": 120}', 00000000000000006296: '', 00000000000000006297: '', 00000000000000006298: '',
      00000000000000006299: '', '00000000000000006300': '', '00000000000000006301': '', '00000000000000006302': '', '00000000000000006303': '',
      '00000000000000006304': '', '00000000000000006305': '', '00000000000000006306': '', '00000000000000006307': '', 00000000000000006308: '',
      00000000000000006309: '', '00000000000000006310': '', '00000000000000006311': '', '00000000000000006312': '', '00000000000000006313': '',
      '00000000000000006314': '', '00000000000000006315': '', '00000000000000006316': '', '00000000000000006317': '', 00000000000000006318: '',
      00000000000000006319: '', '00000000000000006320': '', '00000000000000006321': '', '00000000000000006322': '', '00000000000000006323': '',
      '00000000000000006324': '', '00000000000000006325': ''}
keys: {/etcdmaint.io/gateway/registry/policy: "{\n \"frameFormat\": 1,\n \"compress\": [],\n \"owner\": \"eb84e4ea-f2f6-474f-8346-19a505196cd5\"\
    ,\n \"largestValue\": 1507328,\n \"file\": \"apiVersion: apiserver.config.k8s.io/v1alpha1\\nkind: StorageCompressionConfiguration\\\
    nresources:\\n- resources:\\n  - \\\"configmaps\\\"\\n  algorithm: \\\"Deflate\\\"\\n\"\n}", etcdmaint.io/lock: '{"v":1,"holder":"default/etcdmaint/b4c17372-f4a7-4a33-9ce8-f0a67680ecc5","epoch":"0-0142afc4","run":"default/now","uid":"732f2409-3e27-488b-92d2-6c3b1de9aecd","member":"5ac4cc1960fdaa62","since":"2027-01-02T00:37:27+00:00","defragCount":0,"processStart":1798850225.38}',
  etcdmaint.io/turns: '{"v":1,"turns":[{"member":"5ac4cc1960fdaa62","finishedAt":"2027-01-02T00:37:29+00:00","inUse":105775104,"seconds":2.1,"restarted":false,"budget":null}]}'}
objects:
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-02T00:37:14Z', generation: 1, name: etcd, namespace: default, resourceVersion: '350',
    uid: f390c8de-de99-4d2a-be67-f63536f25d04}
  spec:
    compaction: {interval: 5m}
    endpoints: ['http://127.0.0.1:26326']
    kubernetesStorage: {prefix: /registry}
  status:
    clusterID: b530a5c8e6d7c547
    compaction: {}
    conditions:
    - {lastTransitionTime: '2027-01-02T00:37:18Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-02T00:37:18Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-02T00:37:18Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-02T00:37:18Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-02T00:37:18Z', message: The first compaction takes up to two intervals of 5m., observedGeneration: 1,
      reason: Starting, status: Unknown, type: Compacting}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    measuredAt: '2027-01-02T00:37:29Z'
    members:
    - {dbSize: 105775104, dbSizeInUse: 105775104, endpoint: 'http://127.0.0.1:26326', memberID: 5ac4cc1960fdaa62, name: etcd-0,
      quota: 2147483648, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:26326']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 4%
    size: 100.9Mi
    sizes:
    - {dbSize: 105775104, hour: '2027-01-02T00:00:00Z', inUseHigh: 105775104, inUseLow: 671744, revision: 349}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefragPolicy
  metadata: {creationTimestamp: '2027-01-02T00:37:14Z', generation: 1, name: nightly, namespace: default, resourceVersion: '220',
    uid: 95c81c0c-afb6-43a1-8cea-9c45a90ac320}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    concurrencyPolicy: Forbid
    leaderTransfer: Always
    schedule: {cron: 0 3 * * *}
  status:
    active: []
    conditions:
    - {lastTransitionTime: '2027-01-02T00:37:18Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-02T00:37:18Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Active}
    - {lastTransitionTime: '2027-01-02T00:37:18Z', message: No run is over yet., observedGeneration: 1, reason: NoRunYet,
      status: Unknown, type: Healthy}
    members: []
    nextScheduleTime: '2027-01-02T03:00:00Z'
    observedGeneration: 1
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2027-01-02T00:37:26Z', generation: 1, name: now, namespace: default, resourceVersion: '349',
    uid: 732f2409-3e27-488b-92d2-6c3b1de9aecd}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    completedAt: '2027-01-02T00:37:29Z'
    conditions:
    - {lastTransitionTime: '2027-01-02T00:37:29Z', message: '1 of 1 member defragmented, 532Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Complete, status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-02T00:37:29Z', message: '1 of 1 member defragmented, 532Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-02T00:37:29Z', message: '1 of 1 member defragmented, 532Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Complete}
    defragmented: 1
    members:
    - {dbSizeAfter: 105734144, dbSizeBefore: 106278912, dbSizeInUseBefore: 105775104, finishedAt: '2027-01-02T00:37:29Z',
      memberID: 5ac4cc1960fdaa62, message: '492Ki reclaimable; rule.all; a defragmentation of 2.1s is expected (at an assumed
        50 MB/s); leadership stays: there is one voter; done in 2.1 s, now 100.8Mi', name: etcd-0, outcome: Defragmented,
      quotaBytes: 2147483648, reclaimedBytes: 544768, role: leader, startedAt: '2027-01-02T00:37:27Z'}
    observedGeneration: 1
    phase: Complete
    reclaimed: 532Ki
    reclaimedBytes: 544768
    startedAt: '2027-01-02T00:37:27Z'
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2027-01-02T00:37:14Z', generation: 1, name: etcd, namespace: default, resourceVersion: '226',
    uid: 5c9224f4-70a8-4390-be2f-13158b3f171c}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    gateway: {}
    resources:
    - algorithm: Deflate
      resources: [configmaps]
    stage: alpha
  status:
    apiServer: {emulation: '1.34', minCompatibility: '1.33', version: v1.34.3}
    clusterID: b530a5c8e6d7c547
    conditions:
    - {lastTransitionTime: '2027-01-02T00:37:21Z', message: 'no gateway runs in front of this etcd: start one on each control-plane
        host, from examples/gateway.yaml', observedGeneration: 1, reason: NoGateway, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-02T00:37:21Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2027-01-02T00:37:21Z', message: 'the API server that answered is v1.34.3, minimum compatibility
        version 1.33; it would not start with this file: spec.resources[0].algorithm compresses, which needs a minimum compatibility
        version of 1.38 or newer (release 1.38 with --min-compatibility-version=1.38; the default of a later one will do).
        Before 1.38, a gateway can compress instead. Behind a load balancer other replicas may differ', observedGeneration: 1,
      reason: MinCompatibilityTooLow, status: 'False', type: Published}
    - {lastTransitionTime: '2027-01-02T00:37:25Z', message: 196 values at revision 225, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2027-01-02T00:37:25Z', message: none of 196 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2027-01-02T00:37:21Z', message: 'no gateway runs in front of this etcd: start one on each control-plane
        host, from examples/gateway.yaml', observedGeneration: 1, reason: NoGateway, status: 'False', type: Converged}
    gateways:
      apiServers: 1
      checkedAt: '2027-01-02T00:37:25Z'
      compressed: []
      gateways: []
      policyRevision: 223
      proven: []
      throughGateways: 0
      verified: [configmaps]
    lastAudit:
      clusterID: b530a5c8e6d7c547
      completedAt: '2027-01-02T00:37:21Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 225
      forms:
      - {form: protobuf, values: 165}
      - {form: json, values: 31}
      lastRevision: 225
      resources:
      - forms: {protobuf: 68}
        resource: clusterroles.rbac.authorization.k8s.io
        values: 68
      - forms: {protobuf: 49}
        resource: clusterrolebindings.rbac.authorization.k8s.io
        values: 49
      - forms: {json: 23}
        resource: apiservices.apiregistration.k8s.io
        values: 23
      - forms: {protobuf: 11}
        resource: flowschemas.flowcontrol.apiserver.k8s.io
        values: 11
      - forms: {protobuf: 8}
        resource: prioritylevelconfigurations.flowcontrol.apiserver.k8s.io
        values: 8
      - forms: {protobuf: 7}
        resource: rolebindings.rbac.authorization.k8s.io
        values: 7
      - forms: {protobuf: 7}
        resource: roles.rbac.authorization.k8s.io
        values: 7
      - forms: {json: 5}
        resource: customresourcedefinitions.apiextensions.k8s.io
        values: 5
      - forms: {protobuf: 4}
        resource: namespaces
        values: 4
      - forms: {protobuf: 2}
        resource: configmaps
        values: 2
      - forms: {protobuf: 2}
        resource: leases.coordination.k8s.io
        values: 2
      - forms: {protobuf: 2}
        resource: priorityclasses.scheduling.k8s.io
        values: 2
      - forms: {json: 1}
        resource: etcdconnections.etcdmaint.io
        values: 1
      - forms: {json: 1}
        resource: etcddefragpolicies.etcd-operator.cozystack.io
        values: 1
      - forms: {protobuf: 1}
        resource: events
        values: 1
      - forms: {protobuf: 1}
        resource: ipaddresses.networking.k8s.io
        values: 1
      - forms: {protobuf: 1}
        resource: servicecidrs.networking.k8s.io
        values: 1
      - forms: {protobuf: 1}
        resource: servicenodeportallocations
        values: 1
      - forms: {protobuf: 1}
        resource: services
        values: 1
      - forms: {json: 1}
        resource: storagecompressionconfigurations.etcdmaint.io
        values: 1
      saved: 0B
      savedBytes: 0
      startedAt: '2027-01-02T00:37:21Z'
      values: 196
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-02T00:37:38Z', generation: 2, name: etcd, namespace: default, resourceVersion: '334',
    uid: 0b5d3137-eb6e-477f-8aef-0fd621792f91}
  spec:
    endpoints: ['http://127.0.0.1:29373', 'http://127.0.0.1:29304', 'http://127.0.0.1:31639']
    quotaProtection: {earlyCompaction: false, rescue: true}
  status:
    clusterID: 71de181aef3dc3a7
    conditions:
    - {lastTransitionTime: '2027-01-02T00:37:40Z', message: '3 members answer. Member etcd-2 leads, and no alarm is armed.',
      observedGeneration: 2, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-02T00:37:40Z', message: 3 members answer., observedGeneration: 2, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-02T00:37:40Z', message: 'Member etcd-2 leads, and no alarm is armed.', observedGeneration: 2,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-02T00:38:52Z', message: No check failed., observedGeneration: 2, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-02T00:38:47Z', message: Early compaction is off. The rescue is on. Room on the disk is
        not checked., observedGeneration: 2, reason: Protected, status: 'True', type: Protected}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    incidents:
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: default, percent: 100, resource: secrets, writer: syncer}
      duration: 0s
      firstSeenAt: '2027-01-02T00:38:46Z'
      historyKeptSeconds: 48
      lastSeenAt: '2027-01-02T00:38:46Z'
      type: EarlyCompaction
    - action: 'Rescued: dropped history up to revision 321, defragmented 3 members (91.3Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: default, percent: 100, resource: secrets, writer: syncer}
      duration: 2s
      firstSeenAt: '2027-01-02T00:38:50Z'
      lastSeenAt: '2027-01-02T00:38:52Z'
      type: NoSpace
    measuredAt: '2027-01-02T00:38:52Z'
    members:
    - {dbSize: 864256, dbSizeInUse: 864256, endpoint: 'http://127.0.0.1:31639', memberID: 318ef162e8829840, name: etcd-2,
      quota: 33554432, role: leader, version: 3.7.5}
    - {dbSize: 851968, dbSizeInUse: 851968, endpoint: 'http://127.0.0.1:29304', memberID: 4b250168ae3b1fda, name: etcd-1,
      quota: 33554432, role: follower, version: 3.7.5}
    - {dbSize: 864256, dbSizeInUse: 864256, endpoint: 'http://127.0.0.1:29373', memberID: c27638d007f65eb0, name: etcd-0,
      quota: 33554432, role: follower, version: 3.7.5}
    message: Member etcd-2 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:29373', 'http://127.0.0.1:29304', 'http://127.0.0.1:31639']
    observedGeneration: 2
    protected: 'True'
    quotaUsed: 2%
    size: 844Ki
    sizes:
    - {dbSize: 864256, hour: '2027-01-02T00:00:00Z', inUseHigh: 22466560, inUseLow: 851968, revision: 331}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-02T00:39:05Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '958',
    uid: 978dc750-9e30-4e64-9716-fd7173083185}
  spec:
    endpoints: ['http://127.0.0.1:21557']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    brakes:
    - {manager: scanner, namespace: scanner, resource: reports.example.com, state: InForce}
    clusterID: 591dd21321d127eb
    conditions:
    - {lastTransitionTime: '2027-01-02T00:39:08Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-02T00:39:08Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-02T00:39:08Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-02T00:39:08Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-02T00:39:59Z', message: An EtcdBrake denies new secrets in namespace shop by user shop.
        An EtcdBrake denies new reports.example.com in namespace scanner with field manager scanner. Early compaction is on.
        The rescue is on. Room on the disk is not checked., observedGeneration: 1, reason: Braked, status: 'True', type: Protected}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    measuredAt: '2027-01-02T00:39:59Z'
    members:
    - {dbSize: 25743360, dbSizeInUse: 24129536, endpoint: 'http://127.0.0.1:21557', memberID: 29da52092c23ddaf, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:21557']
    observedGeneration: 1
    protected: 'True'
    quotaUsed: 76%
    size: 24.6Mi
    sizes:
    - {dbSize: 25743360, hour: '2027-01-02T00:00:00Z', inUseHigh: 24129536, inUseLow: 868352, revision: 957}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-02T00:39:05Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '969',
    uid: 978dc750-9e30-4e64-9716-fd7173083185}
  spec:
    endpoints: ['http://127.0.0.1:21557']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    brakes:
    - {manager: scanner, namespace: scanner, resource: reports.example.com, state: Lifted}
    clusterID: 591dd21321d127eb
    conditions:
    - {lastTransitionTime: '2027-01-02T00:39:08Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-02T00:39:08Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-02T00:39:08Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-02T00:39:08Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-02T00:39:59Z', message: Early compaction is on. The rescue is on. Room on the disk is
        not checked., observedGeneration: 1, reason: Protected, status: 'True', type: Protected}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    measuredAt: '2027-01-02T00:40:10Z'
    members:
    - {dbSize: 25743360, dbSizeInUse: 24076288, endpoint: 'http://127.0.0.1:21557', memberID: 29da52092c23ddaf, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:21557']
    observedGeneration: 1
    protected: 'True'
    quotaUsed: 76%
    size: 24.6Mi
    sizes:
    - {dbSize: 25743360, hour: '2027-01-02T00:00:00Z', inUseHigh: 24129536, inUseLow: 868352, revision: 968}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-02T00:40:18Z', generation: 1, name: etcd, namespace: default, resourceVersion: '226',
    uid: 572b828f-9c4e-4409-9902-b17726533f16}
  spec:
    endpoints: ['http://127.0.0.1:16310']
  status:
    clusterID: a0a39913cbb73684
    conditions:
    - {lastTransitionTime: '2027-01-02T00:41:09Z', message: '2 members answer. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-02T00:41:09Z', message: 2 members answer., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-02T00:41:09Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-02T00:40:39Z', message: 'Failed: Voters. Run `etcdmaint diagnose -o wide` with --connection
        for details.', observedGeneration: 1, reason: VotersFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-02T00:41:09Z', message: 'No member of this cluster is at http://127.0.0.1:16310. The operator
        remembers the addresses in status.members. Put those into spec.endpoints, or run `etcdmaint connect` again.', observedGeneration: 1,
      reason: NoMemberThere, status: 'True', type: EndpointsOutdated}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    measuredAt: '2027-01-02T00:41:09Z'
    members:
    - {dbSize: 28672, dbSizeInUse: 16384, endpoint: 'http://127.0.0.1:28518', memberID: bf892739cb230fea, name: etcd-0, quota: 2147483648,
      role: leader, version: 3.7.5}
    - {dbSize: 28672, dbSizeInUse: 16384, endpoint: 'http://127.0.0.1:26588', memberID: e7a0f6b428dd7e36, name: etcd-2, quota: 2147483648,
      role: follower, version: 3.7.5}
    message: 'ChecksPassed=False (VotersFailed): Failed: Voters. Run `etcdmaint diagnose -o wide` with --connection for details.
      Also EndpointsOutdated=True (NoMemberThere).'
    observedEndpoints: ['http://127.0.0.1:16310']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 28Ki
    sizes:
    - {dbSize: 28672, hour: '2027-01-02T00:00:00Z', inUseHigh: 24576, inUseLow: 16384, revision: 1}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefragPolicy
  metadata: {creationTimestamp: '2027-01-02T00:41:48Z', generation: 1, name: often, namespace: default, resourceVersion: '272',
    uid: 9b90ac2c-a193-43e4-a6fa-361cdf6ff92a}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    concurrencyPolicy: Forbid
    leaderTransfer: Always
    rule: {all: true}
    schedule: {cron: '* * * * *'}
  status:
    active: []
    conditions:
    - {lastTransitionTime: '2027-01-02T00:41:53Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-02T00:41:53Z', message: Runs are made by the schedule., observedGeneration: 1, reason: Scheduled,
      status: 'True', type: Active}
    - {lastTransitionTime: '2027-01-02T00:42:02Z', message: often-29980843 is Complete., observedGeneration: 1, reason: LastRunSucceeded,
      status: 'True', type: Healthy}
    lastRun: {cause: Schedule, completedAt: '2027-01-02T00:43:11Z', name: often-29980843, phase: Complete, reason: Complete,
      reclaimed: 44Ki}
    lastScheduleTime: '2027-01-02T00:43:00Z'
    lastSuccessfulTime: '2027-01-02T00:43:11Z'
    members:
    - {defragmentedAt: '2027-01-02T00:43:01Z', memberID: 0c06356e17a6392a}
    - {defragmentedAt: '2027-01-02T00:42:01Z', memberID: f76f63e2c3a5bb93}
    - {defragmentedAt: '2027-01-02T00:43:00Z', memberID: fa4989e21c8fb944}
    nextScheduleTime: '2027-01-02T00:44:00Z'
    observedGeneration: 1
    skippedLeader: {dbSize: 1040384, dbSizeInUse: 1028096, memberID: f76f63e2c3a5bb93, retryAt: '2027-01-02T01:42:15Z', skippedAt: '2027-01-02T00:43:11Z'}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2027-01-02T00:42:17Z', generation: 1, name: now, namespace: default, resourceVersion: '234',
    uid: a7236799-df52-4c72-92d0-5505d192d52d}
  spec:
    clusterRef: {kind: EtcdCluster, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    clusterKind: EtcdConnection
    completedAt: '2027-01-02T00:42:21Z'
    conditions:
    - {lastTransitionTime: '2027-01-02T00:42:21Z', message: '1 of 1 member defragmented, 388Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-02T00:42:21Z', message: '1 of 1 member defragmented, 388Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-02T00:42:21Z', message: '1 of 1 member defragmented, 388Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Complete}
    defragmented: 1
    members:
    - {dbSizeAfter: 757760, dbSizeBefore: 1155072, dbSizeInUseBefore: 778240, finishedAt: '2027-01-02T00:42:21Z', memberID: 4b07683a0942286e,
      message: '368Ki reclaimable; rule.all; a defragmentation of 20ms is expected (at an assumed 50 MB/s); leadership stays:
        there is one voter; done in 0.0 s, now 740Ki', name: etcd-0, outcome: Defragmented, quotaBytes: 2147483648, reclaimedBytes: 397312,
      role: leader, startedAt: '2027-01-02T00:42:21Z'}
    observedGeneration: 1
    phase: Complete
    reclaimed: 388Ki
    reclaimedBytes: 397312
    startedAt: '2027-01-02T00:42:21Z'
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2027-01-02T00:42:07Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '222'
    uid: 341b90eb-4deb-461e-8965-91258bfa19eb
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    dryRun: true
    leaderTransfer: Always
    rule: {all: true}
  status:
    completedAt: '2027-01-02T00:42:09Z'
    conditions:
    - {lastTransitionTime: '2027-01-02T00:42:09Z', message: 'dry run: 1 of 1 member would be defragmented. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-02T00:42:09Z', message: 'dry run: 1 of 1 member would be defragmented. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-02T00:42:09Z', message: 'dry run: 1 of 1 member would be defragmented. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Complete}
    defragmented: 0
    dryRun: true
    members:
    - {dbSizeBefore: 1134592, dbSizeInUseBefore: 790528, memberID: 15fa080e039b6360, message: 336Ki reclaimable; rule.all;
        a defragmentation of 20ms is expected (at an assumed 50 MB/s), name: etcd-0, outcome: Skipped, quotaBytes: 2147483648,
      reason: WouldDefragment, role: leader}
    observedGeneration: 1
    phase: Complete
    plan: would defragment 1 of 1 member, to reclaim about 336Ki
    reclaimed: '0'
    reclaimedBytes: 0
    startedAt: '2027-01-02T00:42:09Z'
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-02T00:43:40Z', generation: 1, name: etcd, namespace: default, resourceVersion: '235',
    uid: d7422f92-6c90-40b5-aecb-89fa2ef480a9}
  spec:
    endpoints: ['http://127.0.0.1:20325']
    quotaProtection: {earlyCompaction: true, minHistory: 2s, rescue: true}
    volumeSize: 805306368
  status:
    clusterID: 1b92e019c79bfc4c
    conditions:
    - {lastTransitionTime: '2027-01-02T00:44:34Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-02T00:43:43Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-02T00:44:34Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-02T00:44:34Z', message: 'Failed: Alarms, Space. Run `etcdmaint diagnose -o wide` with
        --connection for details.', observedGeneration: 1, reason: AlarmsFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-02T00:44:08Z', message: 'Not rescued: with further writes, member etcd-0 could fill its
        volume of 768Mi with its write-ahead log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint
        rescue`.', observedGeneration: 1, reason: NoDiskSpace, status: 'False', type: Protected}
    forecast: {file: full, fileFullAt: '2027-01-02T00:44:34Z', inUse: not known until 6 hours are measured (1 so far)}
    incidents:
    - action: 'Rescued: dropped history up to revision 3244, defragmented 1 member (129.9Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2s
      firstSeenAt: '2027-01-02T00:43:50Z'
      lastSeenAt: '2027-01-02T00:43:52Z'
      type: NoSpace
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 12s
      firstSeenAt: '2027-01-02T00:43:55Z'
      historyKeptSeconds: 2
      lastSeenAt: '2027-01-02T00:44:07Z'
      type: EarlyCompaction
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi with its write-ahead log. Stop
        the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 0s
      firstSeenAt: '2027-01-02T00:44:12Z'
      lastSeenAt: '2027-01-02T00:44:12Z'
      type: NoSpace
    measuredAt: '2027-01-02T00:44:34Z'
    members:
    - {dbSize: 135933952, dbSizeInUse: 119554048, endpoint: 'http://127.0.0.1:20325', memberID: 409bc41447647bef, name: etcd-0,
      quota: 134217728, role: leader, version: 3.7.5}
    message: 'Protected=False (NoDiskSpace): Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi
      with its write-ahead log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. Also
      Healthy=False (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed).'
    observedEndpoints: ['http://127.0.0.1:20325']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 101%
    size: 129.6Mi
    sizes:
    - {dbSize: 135933952, hour: '2027-01-02T00:00:00Z', inUseHigh: 119554048, inUseLow: 86016, revision: 3928}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-02T00:43:40Z', generation: 1, name: etcd, namespace: default, resourceVersion: '258',
    uid: d7422f92-6c90-40b5-aecb-89fa2ef480a9}
  spec:
    endpoints: ['http://127.0.0.1:20325']
    quotaProtection: {earlyCompaction: true, minHistory: 2s, rescue: true}
    volumeSize: 805306368
  status:
    clusterID: 1b92e019c79bfc4c
    conditions:
    - {lastTransitionTime: '2027-01-02T00:44:34Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-02T00:43:43Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-02T00:44:34Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-02T00:44:34Z', message: 'Failed: Alarms, Space. Run `etcdmaint diagnose -o wide` with
        --connection for details.', observedGeneration: 1, reason: AlarmsFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-02T00:44:08Z', message: 'Not rescued: with further writes, a member could fill its disk
        or memory with its raft log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.',
      observedGeneration: 1, reason: ProtectionHolds, status: 'False', type: Protected}
    forecast: {file: full, fileFullAt: '2027-01-02T00:46:54Z', inUse: not known until 6 hours are measured (1 so far)}
    incidents:
    - action: 'Rescued: dropped history up to revision 3244, defragmented 1 member (129.9Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2s
      firstSeenAt: '2027-01-02T00:43:50Z'
      lastSeenAt: '2027-01-02T00:43:52Z'
      type: NoSpace
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 12s
      firstSeenAt: '2027-01-02T00:43:55Z'
      historyKeptSeconds: 2
      lastSeenAt: '2027-01-02T00:44:07Z'
      type: EarlyCompaction
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi with its write-ahead log. Stop
        the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 0s
      firstSeenAt: '2027-01-02T00:44:12Z'
      lastSeenAt: '2027-01-02T00:44:12Z'
      type: NoSpace
    - action: 'Not rescued: with further writes, a member could fill its disk or memory with its raft log. Stop the client
        that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2m2s
      firstSeenAt: '2027-01-02T00:44:37Z'
      lastSeenAt: '2027-01-02T00:46:39Z'
      type: NoSpace
    measuredAt: '2027-01-02T00:46:54Z'
    members:
    - {dbSize: 135933952, dbSizeInUse: 117542912, endpoint: 'http://127.0.0.1:20325', memberID: 409bc41447647bef, name: etcd-0,
      quota: 134217728, role: leader, version: 3.7.5}
    message: 'Protected=False (ProtectionHolds): Not rescued: with further writes, a member could fill its disk or memory
      with its raft log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. Also Healthy=False
      (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed).'
    observedEndpoints: ['http://127.0.0.1:20325']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 101%
    size: 129.6Mi
    sizes:
    - {dbSize: 135933952, hour: '2027-01-02T00:00:00Z', inUseHigh: 119554048, inUseLow: 86016, revision: 3928}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2027-01-02T00:44:35Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '259'
    uid: be9fab59-ec16-4345-a79b-cc257efa0bb0
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    conditions:
    - {lastTransitionTime: '2027-01-02T00:46:54Z', message: 'etcd is left full: with further writes, a member could fill its
        disk or memory with its raft log. Stop the client that fills etcd, and run `etcdmaint rescue`', observedGeneration: 1,
      reason: ProtectionHolds, status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-02T00:46:54Z', message: 'etcd is left full: with further writes, a member could fill its
        disk or memory with its raft log. Stop the client that fills etcd, and run `etcdmaint rescue`', observedGeneration: 1,
      reason: ProtectionHolds, status: 'False', type: Ready}
    members: []
    observedGeneration: 1
    phase: Pending
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-02T00:37:36Z', generation: 1, name: etcd, namespace: default, resourceVersion: '237',
    uid: f9c2423d-d7a1-40d0-ae8b-cebd8f0ab818}
  spec:
    endpoints: ['http://127.0.0.1:28494']
    quotaProtection: {earlyCompaction: true, minHistory: 2s, rescue: true}
    volumeSize: 805306368
  status:
    clusterID: 8ade0714f7585f12
    conditions:
    - {lastTransitionTime: '2027-01-02T00:38:34Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-02T00:37:38Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-02T00:38:34Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-02T00:38:34Z', message: 'Failed: Alarms, Space. Run `etcdmaint diagnose -o wide` with
        --connection for details.', observedGeneration: 1, reason: AlarmsFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-02T00:38:06Z', message: 'Not rescued: with further writes, member etcd-0 could fill its
        volume of 768Mi with its write-ahead log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint
        rescue`.', observedGeneration: 1, reason: NoDiskSpace, status: 'False', type: Protected}
    forecast: {file: full, fileFullAt: '2027-01-02T00:38:34Z', inUse: not known until 6 hours are measured (1 so far)}
    incidents:
    - action: 'Rescued: dropped history up to revision 3281, defragmented 1 member (128.9Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2s
      firstSeenAt: '2027-01-02T00:37:49Z'
      lastSeenAt: '2027-01-02T00:37:51Z'
      type: NoSpace
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 11s
      firstSeenAt: '2027-01-02T00:37:54Z'
      historyKeptSeconds: 2
      lastSeenAt: '2027-01-02T00:38:05Z'
      type: EarlyCompaction
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi with its write-ahead log. Stop
        the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 0s
      firstSeenAt: '2027-01-02T00:38:10Z'
      lastSeenAt: '2027-01-02T00:38:10Z'
      type: NoSpace
    measuredAt: '2027-01-02T00:38:34Z'
    members:
    - {dbSize: 134414336, dbSizeInUse: 119562240, endpoint: 'http://127.0.0.1:28494', memberID: a17f5f86bdba9256, name: etcd-0,
      quota: 134217728, role: leader, version: 3.5.35}
    message: 'Protected=False (NoDiskSpace): Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi
      with its write-ahead log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. Also
      Healthy=False (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed).'
    observedEndpoints: ['http://127.0.0.1:28494']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 100%
    size: 128.2Mi
    sizes:
    - {dbSize: 134414336, hour: '2027-01-02T00:00:00Z', inUseHigh: 119562240, inUseLow: 86016, revision: 3908}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-02T00:37:36Z', generation: 1, name: etcd, namespace: default, resourceVersion: '260',
    uid: f9c2423d-d7a1-40d0-ae8b-cebd8f0ab818}
  spec:
    endpoints: ['http://127.0.0.1:28494']
    quotaProtection: {earlyCompaction: true, minHistory: 2s, rescue: true}
    volumeSize: 805306368
  status:
    clusterID: 8ade0714f7585f12
    conditions:
    - {lastTransitionTime: '2027-01-02T00:38:34Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-02T00:37:38Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-02T00:38:34Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-02T00:38:34Z', message: 'Failed: Alarms, Space. Run `etcdmaint diagnose -o wide` with
        --connection for details.', observedGeneration: 1, reason: AlarmsFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-02T00:38:06Z', message: 'Not rescued: with further writes, a member could fill its disk
        or memory with its raft log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.',
      observedGeneration: 1, reason: ProtectionHolds, status: 'False', type: Protected}
    forecast: {file: full, fileFullAt: '2027-01-02T00:40:54Z', inUse: not known until 6 hours are measured (1 so far)}
    incidents:
    - action: 'Rescued: dropped history up to revision 3281, defragmented 1 member (128.9Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2s
      firstSeenAt: '2027-01-02T00:37:49Z'
      lastSeenAt: '2027-01-02T00:37:51Z'
      type: NoSpace
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 11s
      firstSeenAt: '2027-01-02T00:37:54Z'
      historyKeptSeconds: 2
      lastSeenAt: '2027-01-02T00:38:05Z'
      type: EarlyCompaction
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi with its write-ahead log. Stop
        the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 0s
      firstSeenAt: '2027-01-02T00:38:10Z'
      lastSeenAt: '2027-01-02T00:38:10Z'
      type: NoSpace
    - action: 'Not rescued: with further writes, a member could fill its disk or memory with its raft log. Stop the client
        that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2m3s
      firstSeenAt: '2027-01-02T00:38:37Z'
      lastSeenAt: '2027-01-02T00:40:40Z'
      type: NoSpace
    measuredAt: '2027-01-02T00:40:54Z'
    members:
    - {dbSize: 134414336, dbSizeInUse: 117547008, endpoint: 'http://127.0.0.1:28494', memberID: a17f5f86bdba9256, name: etcd-0,
      quota: 134217728, role: leader, version: 3.5.35}
    message: 'Protected=False (ProtectionHolds): Not rescued: with further writes, a member could fill its disk or memory
      with its raft log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. Also Healthy=False
      (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed).'
    observedEndpoints: ['http://127.0.0.1:28494']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 100%
    size: 128.2Mi
    sizes:
    - {dbSize: 134414336, hour: '2027-01-02T00:00:00Z', inUseHigh: 119562240, inUseLow: 86016, revision: 3908}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2027-01-02T00:38:35Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '261'
    uid: 7a8e5179-64f3-4c45-86d6-bbac2248f556
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    conditions:
    - {lastTransitionTime: '2027-01-02T00:40:54Z', message: 'etcd is left full: with further writes, a member could fill its
        disk or memory with its raft log. Stop the client that fills etcd, and run `etcdmaint rescue`', observedGeneration: 1,
      reason: ProtectionHolds, status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-02T00:40:54Z', message: 'etcd is left full: with further writes, a member could fill its
        disk or memory with its raft log. Stop the client that fills etcd, and run `etcdmaint rescue`', observedGeneration: 1,
      reason: ProtectionHolds, status: 'False', type: Ready}
    members: []
    observedGeneration: 1
    phase: Pending
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-02T00:41:54Z', generation: 1, name: etcd, namespace: default, resourceVersion: '220',
    uid: 4cfb8c64-2a5b-49b7-ac26-4ff18d97dade}
  spec:
    auth:
      credentialsSecretRef: {name: etcd, passwordKey: root-password}
    endpoints: ['https://127.0.0.1:27169']
    tls:
      caSecretRef: {key: authority.pem, name: etcd}
      clientCertSecretRef: {certificateKey: client.pem, name: etcd, privateKeyKey: client-key.pem}
  status:
    clientCertificateExpires: '2027-01-03T00:41:44Z'
    clusterID: 803ec8766734d8b1
    conditions:
    - {lastTransitionTime: '2027-01-02T00:42:00Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-02T00:42:00Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-02T00:42:00Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-02T00:42:00Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-02T00:42:00Z', message: 'The client certificate in Secret default/etcd expires on 2027-01-03T00:41:44Z.
        From then etcd refuses this operator''s connections, and no EtcdDefrag of this cluster can run, and no rescue. Renew
        it in that Secret.', observedGeneration: 1, reason: ExpiresSoon, status: 'True', type: ClientCertificateExpiring}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    measuredAt: '2027-01-02T00:42:00Z'
    members:
    - {dbSize: 28672, dbSizeInUse: 24576, endpoint: 'https://127.0.0.1:27169', memberID: 6f96da8084bdf780, name: etcd-0, quota: 2147483648,
      role: leader, version: 3.7.5}
    message: 'ClientCertificateExpiring=True (ExpiresSoon): The client certificate in Secret default/etcd expires on 2027-01-03T00:41:44Z.
      From then etcd refuses this operator''s connections, and no EtcdDefrag of this cluster can run, and no rescue. Renew
      it in that Secret.'
    observedEndpoints: ['https://127.0.0.1:27169']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 28Ki
    sizes:
    - {dbSize: 28672, hour: '2027-01-02T00:00:00Z', inUseHigh: 24576, inUseLow: 24576, revision: 1}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-02T00:36:24Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '576',
    uid: 1708735e-115c-4c8b-afbf-583fc1580ef2}
  spec:
    endpoints: ['http://127.0.0.1:31045']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    clusterID: 44f07c9e399f99d1
    conditions:
    - {lastTransitionTime: '2027-01-02T00:36:29Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-02T00:36:29Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-02T00:36:29Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-02T00:36:29Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-02T00:36:48Z', message: 'New reports.example.com in namespace scanner, written by scanner,
        are filling etcd, by 13.7Mi a minute. Live data takes about 55 % of the quota at most. It fills the quota within 1m2s
        at this pace. Compaction does not help. Stop the writer, or run `etcdmaint brake reports.example.com --namespace=scanner
        --manager=scanner` in the cluster that this etcd serves. The operator sets no brake, because the chart value brake.resources
        does not list them.', observedGeneration: 1, reason: LiveDataGrows, status: 'False', type: Protected}
    flood: {namespace: scanner, resource: reports.example.com, writer: scanner}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    measuredAt: '2027-01-02T00:36:48Z'
    members:
    - {dbSize: 19644416, dbSizeInUse: 19054592, endpoint: 'http://127.0.0.1:31045', memberID: 57081c5b19a5f934, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: 'Protected=False (LiveDataGrows): New reports.example.com in namespace scanner, written by scanner, are filling
      etcd, by 13.7Mi a minute. Live data takes about 55 % of the quota at most. It fills the quota within 1m2s at this pace.
      Compaction does not help. Stop the writer, or run `etcdmaint brake reports.example.com --namespace=scanner --manager=scanner`
      in the cluster that this etcd serves. The operator sets no brake, because the chart value brake.resources does not list
      them.'
    observedEndpoints: ['http://127.0.0.1:31045']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 58%
    size: 18.7Mi
    sizes:
    - {dbSize: 19644416, hour: '2027-01-02T00:00:00Z', inUseHigh: 19054592, inUseLow: 15278080, revision: 573}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-02T00:36:57Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '612',
    uid: 8bb27b30-2698-42b0-b662-697cdcc461ae}
  spec:
    endpoints: ['http://127.0.0.1:26895']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    clusterID: 0ca83016fcb200ca
    conditions:
    - {lastTransitionTime: '2027-01-02T00:37:03Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-02T00:37:03Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-02T00:37:03Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-02T00:37:03Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-02T00:37:24Z', message: 'New keys below /queue/jobs/ are filling etcd, by 11.9Mi a minute.
        Live data takes about 55 % of the quota at most. It fills the quota within 1m11s at this pace. Compaction does not
        help. Stop the writer. `etcdmaint diagnose` shows what to delete.', observedGeneration: 1, reason: LiveDataGrows,
      status: 'False', type: Protected}
    flood: {prefix: /queue/jobs/}
    forecast: {file: not known until 6 hours are measured (1 so far), inUse: not known until 6 hours are measured (1 so far)}
    measuredAt: '2027-01-02T00:37:24Z'
    members:
    - {dbSize: 19832832, dbSizeInUse: 19349504, endpoint: 'http://127.0.0.1:26895', memberID: 890b02f534a7e4ab, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: 'Protected=False (LiveDataGrows): New keys below /queue/jobs/ are filling etcd, by 11.9Mi a minute. Live data
      takes about 55 % of the quota at most. It fills the quota within 1m11s at this pace. Compaction does not help. Stop
      the writer. `etcdmaint diagnose` shows what to delete.'
    observedEndpoints: ['http://127.0.0.1:26895']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 59%
    size: 18.9Mi
    sizes:
    - {dbSize: 19832832, hour: '2027-01-02T00:00:00Z', inUseHigh: 19349504, inUseLow: 15679488, revision: 609}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2027-01-02T00:37:26Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '340'
    uid: 732f2409-3e27-488b-92d2-6c3b1de9aecd
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    conditions:
    - {lastTransitionTime: '2027-01-02T00:37:27Z', message: 'member etcd-0 is being defragmented

        Room on the disk is not checked: set spec.volumeSize of the EtcdConnection

        The time that liveness probes allow is not known: set spec.maxTurn

        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Running, status: 'True', type: Progressing}
    - {lastTransitionTime: '2027-01-02T00:37:26Z', message: member etcd-0 is being defragmented, observedGeneration: 1, reason: Running,
      status: 'False', type: Ready}
    defragmented: 0
    members:
    - {dbSizeBefore: 106278912, dbSizeInUseBefore: 105775104, memberID: 5ac4cc1960fdaa62, message: '492Ki reclaimable; rule.all;
        a defragmentation of 2.1s is expected (at an assumed 50 MB/s); leadership stays: there is one voter', name: etcd-0,
      outcome: Pending, quotaBytes: 2147483648, reason: InFlight, role: leader, startedAt: '2027-01-02T00:37:27Z'}
    observedGeneration: 1
    phase: Running
    reclaimed: '0'
    reclaimedBytes: 0
    startedAt: '2027-01-02T00:37:27Z'
read: '{"v":1,"turns":[{"member":"ba26a730303acc95","finishedAt":"2027-01-02T00:41:44+00:00","inUse":105431040,"seconds":1.3,"restarted":false,"budget":null,"read":1.0}]}'
restarts: {confirmed: '{"v":1,"turns":[{"member":"f82569685a55141c","finishedAt":"2027-01-02T00:41:37+00:00","inUse":5066752,"seconds":12.0,"restarted":true,"budget":10.0,"confirmed":true}]}',
  doubtful: '{"v":1,"turns":[{"member":"801167fab6f52c8b","finishedAt":"2027-01-02T00:41:15+00:00","inUse":5083136,"seconds":0.1,"restarted":true,"budget":3600.0}]}',
  repeated: '{"v":1,"turns":[{"member":"801167fab6f52c8b","finishedAt":"2027-01-02T00:41:20+00:00","inUse":5070848,"seconds":0.1,"restarted":true,"budget":3600.0,"repeated":true}]}'}
rewritten: {key: /etcdmaint.io/gateway/registry/rewritten, value: ''}
tickets:
  free: {? '' : '{"v": 1, "takeoverSeconds": 120}', '00000000000000000436': '', '00000000000000000437': '', 00000000000000000438: '',
    00000000000000000439: '', '00000000000000000440': '', '00000000000000000441': '', '00000000000000000442': '', '00000000000000000443': '',
    '00000000000000000444': '', '00000000000000000445': '', '00000000000000000446': '', '00000000000000000447': '', 00000000000000000448: '',
    00000000000000000449: '', '00000000000000000450': '', '00000000000000000451': '', '00000000000000000452': '', '00000000000000000453': '',
    '00000000000000000454': '', '00000000000000000455': '', '00000000000000000456': '', '00000000000000000457': '', 00000000000000000458: '',
    00000000000000000459: '', '00000000000000000460': '', '00000000000000000461': '', '00000000000000000462': '', '00000000000000000463': '',
    '00000000000000000464': '', '00000000000000000465': '', '00000000000000000466': '', '00000000000000000467': '', 00000000000000000468: '',
    00000000000000000469: '', '00000000000000000470': '', '00000000000000000471': '', '00000000000000000472': '', '00000000000000000473': '',
    '00000000000000000474': '', '00000000000000000475': '', '00000000000000000476': '', '00000000000000000477': '', 00000000000000000478: '',
    00000000000000000479: '', 00000000000000000480: '', 00000000000000000481: '', 00000000000000000482: '', 00000000000000000483: '',
    00000000000000000484: '', 00000000000000000485: '', 00000000000000000486: '', 00000000000000000487: '', 00000000000000000488: '',
    00000000000000000489: '', 00000000000000000490: '', 00000000000000000491: '', 00000000000000000492: '', 00000000000000000493: '',
    00000000000000000494: '', 00000000000000000495: '', 00000000000000000496: '', 00000000000000000497: '', 00000000000000000498: '',
    00000000000000000499: '', '00000000000000000500': '', '00000000000000000501': '', '00000000000000000502': '', '00000000000000000503': '',
    '00000000000000000504': '', '00000000000000000505': '', '00000000000000000506': '', '00000000000000000507': '', 00000000000000000508: '',
    00000000000000000509: '', '00000000000000000510': '', '00000000000000000511': '', '00000000000000000512': '', '00000000000000000513': '',
    '00000000000000000514': '', '00000000000000000515': '', '00000000000000000516': '', '00000000000000000517': '', 00000000000000000518: '',
    00000000000000000519: '', '00000000000000000520': '', '00000000000000000521': '', '00000000000000000522': '', '00000000000000000523': '',
    '00000000000000000524': '', '00000000000000000525': '', '00000000000000000526': '', '00000000000000000527': '', 00000000000000000528: '',
    00000000000000000529: '', '00000000000000000530': '', '00000000000000000531': '', '00000000000000000532': '', '00000000000000000533': '',
    '00000000000000000534': '', '00000000000000000535': '', '00000000000000000536': '', '00000000000000000537': '', 00000000000000000538: '',
    00000000000000000539: '', '00000000000000000540': '', '00000000000000000541': '', '00000000000000000542': '', '00000000000000000543': '',
    '00000000000000000544': '', '00000000000000000545': '', '00000000000000000546': '', '00000000000000000547': '', 00000000000000000548: '',
    00000000000000000549: '', '00000000000000000550': '', '00000000000000000551': '', '00000000000000000552': '', '00000000000000000553': '',
    '00000000000000000554': '', '00000000000000000555': '', '00000000000000000556': '', '00000000000000000557': '', 00000000000000000558: '',
    00000000000000000559: '', '00000000000000000560': '', '00000000000000000561': '', '00000000000000000562': '', '00000000000000000563': '',
    '00000000000000000564': '', '00000000000000000565': '', '00000000000000000566': '', '00000000000000000567': '', 00000000000000000568: '',
    00000000000000000569: '', '00000000000000000570': '', '00000000000000000571': '', '00000000000000000572': '', '00000000000000000573': '',
    '00000000000000000574': '', '00000000000000000575': '', '00000000000000000576': '', '00000000000000000577': '', 00000000000000000578: '',
    00000000000000000579: '', 00000000000000000580: '', 00000000000000000581: '', 00000000000000000582: '', 00000000000000000583: '',
    00000000000000000584: '', 00000000000000000585: '', 00000000000000000586: '', 00000000000000000587: '', 00000000000000000588: '',
    00000000000000000589: '', 00000000000000000590: '', 00000000000000000591: '', 00000000000000000592: '', 00000000000000000593: '',
    00000000000000000594: '', 00000000000000000595: '', 00000000000000000596: '', 00000000000000000597: '', 00000000000000000598: '',
    00000000000000000599: '', '00000000000000000600': '', '00000000000000000601': '', '00000000000000000602': '', '00000000000000000603': '',
    '00000000000000000604': '', '00000000000000000605': '', '00000000000000000606': '', '00000000000000000607': '', 00000000000000000608: '',
    00000000000000000609: '', '00000000000000000610': '', '00000000000000000611': '', '00000000000000000612': '', '00000000000000000613': '',
    '00000000000000000614': '', '00000000000000000615': '', '00000000000000000616': '', '00000000000000000617': '', 00000000000000000618: '',
    00000000000000000619: '', '00000000000000000620': '', '00000000000000000621': '', '00000000000000000622': '', '00000000000000000623': '',
    '00000000000000000624': '', '00000000000000000625': '', '00000000000000000626': '', '00000000000000000627': '', 00000000000000000628: '',
    00000000000000000629: '', '00000000000000000630': '', '00000000000000000631': '', '00000000000000000632': '', '00000000000000000633': '',
    '00000000000000000634': '', '00000000000000000635': '', '00000000000000000636': '', '00000000000000000637': '', 00000000000000000638: '',
    00000000000000000639: '', '00000000000000000640': '', '00000000000000000641': '', '00000000000000000642': '', '00000000000000000643': '',
    '00000000000000000644': '', '00000000000000000645': '', '00000000000000000646': '', '00000000000000000647': '', 00000000000000000648: '',
    00000000000000000649: '', '00000000000000000650': '', '00000000000000000651': '', '00000000000000000652': '', '00000000000000000653': '',
    '00000000000000000654': '', '00000000000000000655': '', '00000000000000000656': '', '00000000000000000657': '', 00000000000000000658: '',
    00000000000000000659: '', '00000000000000000660': '', '00000000000000000661': '', '00000000000000000662': '', '00000000000000000663': '',
    '00000000000000000664': '', '00000000000000000665': '', '00000000000000000666': '', '00000000000000000667': '', 00000000000000000668: '',
    00000000000000000669: '', '00000000000000000670': '', '00000000000000000671': '', '00000000000000000672': '', '00000000000000000673': '',
    '00000000000000000674': '', '00000000000000000675': '', '00000000000000000676': '', '00000000000000000677': '', 00000000000000000678: '',
    00000000000000000679: '', 00000000000000000680: '', 00000000000000000681: '', 00000000000000000682: '', 00000000000000000683: '',
    00000000000000000684: '', 00000000000000000685: '', 00000000000000000686: '', 00000000000000000687: '', 00000000000000000688: '',
    00000000000000000689: '', 00000000000000000690: '', 00000000000000000691: ''}
  held: {? '' : '{"v": 1, "takeoverSeconds": 120}', '00000000000000000437': '', 00000000000000000438: '', 00000000000000000439: '',
    '00000000000000000440': '', '00000000000000000441': '', '00000000000000000442': '', '00000000000000000443': '', '00000000000000000444': '',
    '00000000000000000445': '', '00000000000000000446': '', '00000000000000000447': '', 00000000000000000448: '', 00000000000000000449: '',
    '00000000000000000450': '', '00000000000000000451': '', '00000000000000000452': '', '00000000000000000453': '', '00000000000000000454': '',
    '00000000000000000455': '', '00000000000000000456': '', '00000000000000000457': '', 00000000000000000458: '', 00000000000000000459: '',
    '00000000000000000460': '', '00000000000000000461': '', '00000000000000000462': '', '00000000000000000463': '', '00000000000000000464': '',
    '00000000000000000465': '', '00000000000000000466': '', '00000000000000000467': '', 00000000000000000468: '', 00000000000000000469: '',
    '00000000000000000470': '', '00000000000000000471': '', '00000000000000000472': '', '00000000000000000473': '', '00000000000000000474': '',
    '00000000000000000475': '', '00000000000000000476': '', '00000000000000000477': '', 00000000000000000478: '', 00000000000000000479: '',
    00000000000000000480: '', 00000000000000000481: '', 00000000000000000482: '', 00000000000000000483: '', 00000000000000000484: '',
    00000000000000000485: '', 00000000000000000486: '', 00000000000000000487: '', 00000000000000000488: '', 00000000000000000489: '',
    00000000000000000490: '', 00000000000000000491: '', 00000000000000000492: '', 00000000000000000493: '', 00000000000000000494: '',
    00000000000000000495: '', 00000000000000000496: '', 00000000000000000497: '', 00000000000000000498: '', 00000000000000000499: '',
    '00000000000000000500': '', '00000000000000000501': '', '00000000000000000502': '', '00000000000000000503': '', '00000000000000000504': '',
    '00000000000000000505': '', '00000000000000000506': '', '00000000000000000507': '', 00000000000000000508: '', 00000000000000000509: '',
    '00000000000000000510': '', '00000000000000000511': '', '00000000000000000512': '', '00000000000000000513': '', '00000000000000000514': '',
    '00000000000000000515': '', '00000000000000000516': '', '00000000000000000517': '', 00000000000000000518: '', 00000000000000000519: '',
    '00000000000000000520': '', '00000000000000000521': '', '00000000000000000522': '', '00000000000000000523': '', '00000000000000000524': '',
    '00000000000000000525': '', '00000000000000000526': '', '00000000000000000527': '', 00000000000000000528: '', 00000000000000000529: '',
    '00000000000000000530': '', '00000000000000000531': '', '00000000000000000532': '', '00000000000000000533': '', '00000000000000000534': '',
    '00000000000000000535': '', '00000000000000000536': '', '00000000000000000537': '', 00000000000000000538: '', 00000000000000000539: '',
    '00000000000000000540': '', '00000000000000000541': '', '00000000000000000542': '', '00000000000000000543': '', '00000000000000000544': '',
    '00000000000000000545': '', '00000000000000000546': '', '00000000000000000547': '', 00000000000000000548: '', 00000000000000000549: '',
    '00000000000000000550': '', '00000000000000000551': '', '00000000000000000552': '', '00000000000000000553': '', '00000000000000000554': '',
    '00000000000000000555': '', '00000000000000000556': '', '00000000000000000557': '', 00000000000000000558: '', 00000000000000000559: '',
    '00000000000000000560': '', '00000000000000000561': '', '00000000000000000562': '', '00000000000000000563': '', '00000000000000000564': '',
    '00000000000000000565': '', '00000000000000000566': '', '00000000000000000567': '', 00000000000000000568: '', 00000000000000000569: '',
    '00000000000000000570': '', '00000000000000000571': '', '00000000000000000572': '', '00000000000000000573': '', '00000000000000000574': '',
    '00000000000000000575': '', '00000000000000000576': '', '00000000000000000577': '', 00000000000000000578: '', 00000000000000000579: '',
    00000000000000000580: '', 00000000000000000581: '', 00000000000000000582: '', 00000000000000000583: '', 00000000000000000584: '',
    00000000000000000585: '', 00000000000000000586: '', 00000000000000000587: '', 00000000000000000588: '', 00000000000000000589: '',
    00000000000000000590: '', 00000000000000000591: '', 00000000000000000592: '', 00000000000000000593: '', 00000000000000000594: '',
    00000000000000000595: '', 00000000000000000596: '', 00000000000000000597: '', 00000000000000000598: '', 00000000000000000599: '',
    '00000000000000000600': '', '00000000000000000601': '', '00000000000000000602': '', '00000000000000000603': '', '00000000000000000604': '',
    '00000000000000000605': '', '00000000000000000606': '', '00000000000000000607': '', 00000000000000000608: '', 00000000000000000609: '',
    '00000000000000000610': '', '00000000000000000611': '', '00000000000000000612': '', '00000000000000000613': '', '00000000000000000614': '',
    '00000000000000000615': '', '00000000000000000616': '', '00000000000000000617': '', 00000000000000000618: '', 00000000000000000619: '',
    '00000000000000000620': '', '00000000000000000621': '', '00000000000000000622': '', '00000000000000000623': '', '00000000000000000624': '',
    '00000000000000000625': '', '00000000000000000626': '', '00000000000000000627': '', 00000000000000000628: '', 00000000000000000629: '',
    '00000000000000000630': '', '00000000000000000631': '', '00000000000000000632': '', '00000000000000000633': '', '00000000000000000634': '',
    '00000000000000000635': '', '00000000000000000636': '', '00000000000000000637': '', 00000000000000000638: '', 00000000000000000639: '',
    '00000000000000000640': '', '00000000000000000641': '', '00000000000000000642': '', '00000000000000000643': '', '00000000000000000644': '',
    '00000000000000000645': '', '00000000000000000646': '', '00000000000000000647': '', 00000000000000000648: '', 00000000000000000649: '',
    '00000000000000000650': '', '00000000000000000651': '', '00000000000000000652': '', '00000000000000000653': '', '00000000000000000654': '',
    '00000000000000000655': '', '00000000000000000656': '', '00000000000000000657': '', 00000000000000000658: '', 00000000000000000659: '',
    '00000000000000000660': '', '00000000000000000661': '', '00000000000000000662': '', '00000000000000000663': '', '00000000000000000664': '',
    '00000000000000000665': '', '00000000000000000666': '', '00000000000000000667': '', 00000000000000000668: '', 00000000000000000669: '',
    '00000000000000000670': '', '00000000000000000671': '', '00000000000000000672': '', '00000000000000000673': '', '00000000000000000674': '',
    '00000000000000000675': '', '00000000000000000676': '', '00000000000000000677': '', 00000000000000000678: '', 00000000000000000679: '',
    00000000000000000680: '', 00000000000000000681: '', 00000000000000000682: '', 00000000000000000683: '', 00000000000000000684: '',
    00000000000000000685: '', 00000000000000000686: '', 00000000000000000687: '', 00000000000000000688: '', 00000000000000000689: '',
    00000000000000000690: '', 00000000000000000691: ''}
transfer: {key: etcdmaint.io/transfer, ttl: 3603, value: ''}
values: {aescbc: 6b38733a656e633a6165736362633a76313a6b3acaa17171454eb68251c8a99c97c2d92ae50143194e5faeb83aa6e1f4027a4ccda45eac9588331dd3a5d4416e6ece93daccaf3c2dfbb3946cc87ac0debf55d131d0b6a14b90b96c3640e3e396df0b7b51066a90849aa2d5b5b575d0b7a232e40b32abfb5be3a7dbe75d30106a9f58a41903d37073dc9ea1d98c3ff11bc71ccee074873b01eabbafab2347779fbb2cf78c,
  aesgcm: 6b38733a656e633a61657367636d3a76313a6b3a6f205a75e616b0b187ebe518153bc0c04caa92564a12078a45d564c7a7987f8e26d8dfe775a8d5c5f7474d48724d5369d2209102cf3c536ec48bc02afae206fe49bf8214138fe09caa45613683c16a2a2c21ee31ba2227b562c6246823ffd6a2bf4fd4b76593307c561274333dfa485a029df9f1e4abf3593ae1de6f499e561a264d5645b477379b3cdeb7c5ecb897e5ead5,
  frame: 006b3873014c5dfaa2d81fcbb62866e0e2e7622a3314e274cecf4bcb4cf74d2c10da23cfc5cfc59828c59e929a96589a53a2c5582ab4429e8b393bb55268817c717e6eaa42797e514ab142627a62669ec2a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a800dd05a418941800,
  secretbox: 6b38733a656e633a736563726574626f783a76313a6b3a52188c742ad2ff47e55ca2a2eabaa31943403012ad1c0e808ee6e792fe18d0adac363082c8c09b518e6b97a4aa54e7dd07c6f3ddebf265593d1d37513e1e39083b74ea65127429e28043f3d82ed3e3483725ad414ebbde3e00b3e890e3abe60a5d113f92803092411da848d84810653d102613aa412943b9866218788855ee87f4d2864f81a06fc42c4c06fcb34cc152a375b5d6655003834666ba0f82a2}
