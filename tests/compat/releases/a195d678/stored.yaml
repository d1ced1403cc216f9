applied:
  observe:
  - apiVersion: etcdmaint.io/v1alpha1
    kind: EtcdConnection
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"observe","values":{"compaction.interval":"10m"},"replaced":{"quotaBackendBytes":null},"found":{"endpoints":["https://cp.example:29991"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2027-01-04T12:55:34Z'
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
        time: '2027-01-04T12:55:34Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '249'
      uid: 7b3db9d3-c35a-4f21-b98f-26e10113598f
    spec:
      endpoints: ['https://cp.example:29991']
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
      creationTimestamp: '2027-01-04T12:55:34Z'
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
        time: '2027-01-04T12:55:34Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '248'
      uid: 429726e9-726c-4f26-b23c-ec0fcec38d43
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
      annotations: {etcdmaint.io/applied-values: '{"mode":"off","values":{"compaction.interval":"10m"},"replaced":{"quotaBackendBytes":null},"found":{"endpoints":["https://cp.example:29991"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2027-01-04T12:55:34Z'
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
        time: '2027-01-04T12:55:55Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '271'
      uid: 7b3db9d3-c35a-4f21-b98f-26e10113598f
    spec:
      endpoints: ['https://cp.example:29991']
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
      creationTimestamp: '2027-01-04T12:55:34Z'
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
        time: '2027-01-04T12:55:54Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '268'
      uid: 429726e9-726c-4f26-b23c-ec0fcec38d43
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
      annotations: {etcdmaint.io/applied-values: '{"mode":"protect","values":{"compaction.interval":"10m"},"replaced":{"compaction.interval":null,"quotaBackendBytes":null,"quotaProtection.earlyCompaction":null,"quotaProtection.rescue":null},"found":{"endpoints":["https://cp.example:29991"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2027-01-04T12:55:34Z'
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
        time: '2027-01-04T12:55:45Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '259'
      uid: 7b3db9d3-c35a-4f21-b98f-26e10113598f
    spec:
      compaction: {interval: 10m}
      endpoints: ['https://cp.example:29991']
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
      creationTimestamp: '2027-01-04T12:55:34Z'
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
        time: '2027-01-04T12:55:45Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '258'
      uid: 429726e9-726c-4f26-b23c-ec0fcec38d43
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
    creationTimestamp: '2027-01-04T12:51:51Z'
    generation: 1
    labels: {etcdmaint.io/automatic: 'true'}
    name: auto-reports-a4a27b-04125151
    resourceVersion: '966'
    uid: 43ce94ca-dc3d-4e30-ac2e-fa1077e4d7e7
  spec: {manager: scanner, namespace: scanner, reason: etcdmaint renews it while the other clients need the room., resource: reports.example.com,
    until: '2027-01-04T13:01:51Z'}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdBrake
  metadata: {creationTimestamp: '2027-01-04T12:50:57Z', generation: 1, name: secrets-595bf5, resourceVersion: '265', uid: 54d70cdb-d6f3-4259-99cb-ef741d84bf80}
  spec: {namespace: shop, reason: A test., resource: secrets, until: '2027-01-04T13:50:57Z', user: shop}
holds:
  '3.5':
    log: {key: etcdmaint.io/raft-log, ttl: 3600, value: '{"v":1,"members":{"e0db493cde02d797":{"reading":{"logged":109468456,"snapshots":1,"started":1799067604.09,"index":3294,"puts":3503,"stored":107031990},"interval":{"before":{"logged":109468456,"snapshots":1,"started":1799067604.09,"index":3294,"puts":3503,"stored":107031990},"since":3035,"least":259,"most":3035},"pace":{"size":469065,"rate":10674115},"counted":107000224,"unplaced":0,"let_in":510240}}}'}
    tickets: {? '' : '{"v": 1, "takeoverSeconds": 120}', 00000000000000006296: '', 00000000000000006297: '', 00000000000000006298: '',
      00000000000000006299: '', '00000000000000006300': '', '00000000000000006301': '', '00000000000000006302': '', '00000000000000006303': '',
      '00000000000000006304': '', '00000000000000006305': '', '00000000000000006306': '', '00000000000000006307': '', 00000000000000006308: '',
      00000000000000006309: '', '00000000000000006310': '', '00000000000000006311': '', '00000000000000006312': '', '00000000000000006313': '',
      '00000000000000006314': '', '00000000000000006315': '', '00000000000000006316': '', '00000000000000006317': '', 00000000000000006318: '',
      00000000000000006319: '', '00000000000000006320': '', '00000000000000006321': '', '00000000000000006322': '', '00000000000000006323': '',
      '00000000000000006324': '', '00000000000000006325': ''}
  '3.7':
    log: {key: etcdmaint.io/raft-log, ttl: 3600, value: '{"v":1,"members":{"6d57073f15bed5a6":{"reading":{"logged":114262536,"snapshots":1,"started":1799067386.85,"index":3302,"puts":3516,"stored":null},"interval":{"before":{"logged":114262536,"snapshots":1,"started":1799067386.85,"index":3302,"puts":3516,"stored":null},"since":3035,"least":267,"most":3035},"pace":{"size":478766,"rate":12353025},"counted":113047632,"unplaced":0,"let_in":null}}}'}
    tickets: {? '' : '{"v": 1, "takeoverSeconds": 120}', 00000000000000006296: '', 00000000000000006297: '', 00000000000000006298: '',
      00000000000000006299: '', '00000000000000006300': '', '00000000000000006301': '', '00000000000000006302': '', '00000000000000006303': '',
      '00000000000000006304': '', '00000000000000006305': '', '00000000000000006306': '', '00000000000000006307': '', 00000000000000006308: '',
      00000000000000006309: '', '00000000000000006310': '', '00000000000000006311': '', '00000000000000006312': '', '00000000000000006313': '',
      '00000000000000006314': '', '00000000000000006315': '', '00000000000000006316': '', '00000000000000006317': '', 00000000000000006318: '',
      00000000000000006319: '', '00000000000000006320': '', '00000000000000006321': '', '00000000000000006322': '', '00000000000000006323': '',
      '00000000000000006324': '', '00000000000000006325': ''}
keys: {/etcdmaint.io/gateway/registry/policy: "{\n \"frameFormat\": 1,\n \"compress\": [],\n \"owner\": \"7f9da048-3527-400b-b216-7b89683ce97e\"\
    ,\n \"largestValue\": 1507328,\n \"file\": \"apiVersion: apiserver.config.k8s.io/v1alpha1\\nkind: StorageCompressionConfiguration\\\
    nresources:\\n- resources:\\n  - \\\"configmaps\\\"\\n  algorithm: \\\"Deflate\\\"\\n\"\n}", etcdmaint.io/lock: '{"v":1,"holder":"default/etcdmaint/02b96cd8-f17c-4042-b354-62056d0cdd72","epoch":"0-70cc83d4","run":"default/now","uid":"d111899f-5b4a-4d62-89d5-15b82fc81200","member":"9b82356d2e3c7d4e","since":"2027-01-04T12:49:14+00:00","defragCount":0,"processStart":1799066933.41}',
  etcdmaint.io/turns: '{"v":1,"turns":[{"member":"9b82356d2e3c7d4e","finishedAt":"2027-01-04T12:49:16+00:00","inUse":105742336,"seconds":2.5,"restarted":false,"budget":null}]}'}
objects:
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-04T12:49:01Z', generation: 1, name: etcd, namespace: default, resourceVersion: '221',
    uid: 19b0a788-2989-4620-820b-5a5b970b5871}
  spec:
    compaction: {interval: 5m}
    endpoints: ['http://127.0.0.1:31986']
    kubernetesStorage: {prefix: /registry}
  status:
    clusterID: 2604628987045f00
    compaction: {}
    conditions:
    - {lastTransitionTime: '2027-01-04T12:49:04Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-04T12:49:04Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-04T12:49:04Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-04T12:49:04Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-04T12:49:04Z', message: The first compaction takes up to two intervals of 5m., observedGeneration: 1,
      reason: Starting, status: Unknown, type: Compacting}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-04T12:49:04Z'
    members:
    - {dbSize: 704512, dbSizeInUse: 630784, endpoint: 'http://127.0.0.1:31986', memberID: 9b82356d2e3c7d4e, name: etcd-0,
      quota: 2147483648, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:31986']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 688Ki
    sizes:
    - {dbSize: 704512, hour: '2027-01-04T12:00:00Z', inUseHigh: 630784, inUseLow: 630784, revision: 220}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefragPolicy
  metadata: {creationTimestamp: '2027-01-04T12:49:01Z', generation: 1, name: nightly, namespace: default, resourceVersion: '220',
    uid: 7e55eab0-86ef-499d-8c6c-be7b2327ae72}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    concurrencyPolicy: Forbid
    leaderTransfer: Always
    schedule: {cron: 0 3 * * *}
  status:
    active: []
    conditions:
    - {lastTransitionTime: '2027-01-04T12:49:04Z', message: 'No run is due. The next is made at 2027-01-05 03:00:00 UTC.',
      observedGeneration: 1, reason: Scheduled, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-04T12:49:04Z', message: 'No run is due. The next is made at 2027-01-05 03:00:00 UTC.',
      observedGeneration: 1, reason: Scheduled, status: 'True', type: Active}
    - {lastTransitionTime: '2027-01-04T12:49:04Z', message: No run is over yet., observedGeneration: 1, reason: NoRunYet,
      status: Unknown, type: Healthy}
    members: []
    nextScheduleTime: '2027-01-05T03:00:00Z'
    observedGeneration: 1
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2027-01-04T12:49:13Z', generation: 1, name: now, namespace: default, resourceVersion: '348',
    uid: d111899f-5b4a-4d62-89d5-15b82fc81200}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    completedAt: '2027-01-04T12:49:16Z'
    conditions:
    - {lastTransitionTime: '2027-01-04T12:49:16Z', message: '1 of 1 member defragmented, 532Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client had to wait: etcd-0 did not answer for 2.5s', observedGeneration: 1, reason: Complete, status: 'False',
      type: Progressing}
    - {lastTransitionTime: '2027-01-04T12:49:16Z', message: '1 of 1 member defragmented, 532Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client had to wait: etcd-0 did not answer for 2.5s', observedGeneration: 1, reason: Complete, status: 'True',
      type: Ready}
    - {lastTransitionTime: '2027-01-04T12:49:16Z', message: '1 of 1 member defragmented, 532Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client had to wait: etcd-0 did not answer for 2.5s', observedGeneration: 1, reason: Complete, status: 'True',
      type: Complete}
    defragmented: 1
    members:
    - {dbSizeAfter: 105734144, dbSizeBefore: 106278912, dbSizeInUseBefore: 105742336, finishedAt: '2027-01-04T12:49:16Z',
      memberID: 9b82356d2e3c7d4e, message: '524Ki reclaimable; rule.all; leadership stays: there is one voter; done in 2.5
        s, now 100.8Mi', name: etcd-0, outcome: Defragmented, quotaBytes: 2147483648, reclaimedBytes: 544768, role: leader,
      startedAt: '2027-01-04T12:49:14Z'}
    observedGeneration: 1
    phase: Complete
    reclaimed: 532Ki
    reclaimedBytes: 544768
    startedAt: '2027-01-04T12:49:13Z'
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2027-01-04T12:49:01Z', generation: 1, name: etcd, namespace: default, resourceVersion: '226',
    uid: ce7e661e-9221-4025-8daa-ac76c9491ad3}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    gateway: {}
    resources:
    - algorithm: Deflate
      resources: [configmaps]
    stage: alpha
  status:
    apiServer: {emulation: '1.34', minCompatibility: '1.33', version: v1.34.3}
    clusterID: 2604628987045f00
    conditions:
    - {lastTransitionTime: '2027-01-04T12:49:07Z', message: 'no gateway runs in front of this etcd: start one on each control-plane
        host, from examples/gateway.yaml', observedGeneration: 1, reason: NoGateway, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-04T12:49:07Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2027-01-04T12:49:07Z', message: 'the API server that answered is v1.34.3, minimum compatibility
        version 1.33; it would not start with this file: spec.resources[0].algorithm compresses, which needs a minimum compatibility
        version of 1.38 or newer (release 1.38 with --min-compatibility-version=1.38; the default of a later one will do).
        Before 1.38, a gateway can compress instead. Behind a load balancer other replicas may differ', observedGeneration: 1,
      reason: MinCompatibilityTooLow, status: 'False', type: Published}
    - {lastTransitionTime: '2027-01-04T12:49:10Z', message: 196 values at revision 225, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2027-01-04T12:49:10Z', message: none of 196 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2027-01-04T12:49:07Z', message: 'no gateway runs in front of this etcd: start one on each control-plane
        host, from examples/gateway.yaml', observedGeneration: 1, reason: NoGateway, status: 'False', type: Converged}
    gateways:
      apiServers: 1
      checkedAt: '2027-01-04T12:49:10Z'
      compressed: []
      gateways: []
      policyRevision: 223
      proven: []
      throughGateways: 0
      verified: [configmaps]
    lastAudit:
      clusterID: 2604628987045f00
      completedAt: '2027-01-04T12:49:07Z'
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
      startedAt: '2027-01-04T12:49:07Z'
      values: 196
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-04T12:49:28Z', generation: 2, name: etcd, namespace: default, resourceVersion: '331',
    uid: 1b115b26-9c4c-4193-92d1-c46df089b76f}
  spec:
    endpoints: ['http://127.0.0.1:28342', 'http://127.0.0.1:25124', 'http://127.0.0.1:20010']
    quotaProtection: {earlyCompaction: false, rescue: true}
  status:
    clusterID: f2b4ceb4ebd6eb1b
    conditions:
    - {lastTransitionTime: '2027-01-04T12:49:32Z', message: '3 members answer. Member etcd-1 leads, and no alarm is armed.',
      observedGeneration: 2, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-04T12:49:32Z', message: 3 members answer., observedGeneration: 2, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-04T12:49:32Z', message: 'Member etcd-1 leads, and no alarm is armed.', observedGeneration: 2,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-04T12:50:40Z', message: No check failed., observedGeneration: 2, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-04T12:50:33Z', message: Early compaction is off. The rescue is on. Room on the disk is
        not checked., observedGeneration: 2, reason: Protected, status: 'True', type: Protected}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    incidents:
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: default, percent: 100, resource: secrets, writer: syncer}
      duration: 1s
      firstSeenAt: '2027-01-04T12:50:31Z'
      historyKeptSeconds: 44
      lastSeenAt: '2027-01-04T12:50:32Z'
      type: EarlyCompaction
    - action: 'Rescued: dropped history up to revision 317, defragmented 3 members (95.2Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: default, percent: 100, resource: secrets, writer: syncer}
      duration: 3s
      firstSeenAt: '2027-01-04T12:50:37Z'
      lastSeenAt: '2027-01-04T12:50:40Z'
      type: NoSpace
    measuredAt: '2027-01-04T12:50:40Z'
    members:
    - {dbSize: 847872, dbSizeInUse: 835584, endpoint: 'http://127.0.0.1:20010', memberID: 386644799c6f9cf1, name: etcd-2,
      quota: 33554432, role: follower, version: 3.7.5}
    - {dbSize: 860160, dbSizeInUse: 860160, endpoint: 'http://127.0.0.1:25124', memberID: 3bbf80302a7b842a, name: etcd-1,
      quota: 33554432, role: leader, version: 3.7.5}
    - {dbSize: 860160, dbSizeInUse: 856064, endpoint: 'http://127.0.0.1:28342', memberID: 85d681a83560632f, name: etcd-0,
      quota: 33554432, role: follower, version: 3.7.5}
    message: Member etcd-1 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:28342', 'http://127.0.0.1:25124', 'http://127.0.0.1:20010']
    observedGeneration: 2
    protected: 'True'
    quotaUsed: 2%
    size: 840Ki
    sizes:
    - {dbSize: 860160, hour: '2027-01-04T12:00:00Z', inUseHigh: 22073344, inUseLow: 860160, revision: 328}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-04T12:50:56Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '968',
    uid: 2a425074-c27a-42fd-83da-7d35d46f6b09}
  spec:
    endpoints: ['http://127.0.0.1:18073']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    brakes:
    - {manager: scanner, namespace: scanner, resource: reports.example.com, state: InForce}
    clusterID: d2340783a5f15c6f
    conditions:
    - {lastTransitionTime: '2027-01-04T12:51:00Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-04T12:51:00Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-04T12:51:00Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-04T12:51:00Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-04T12:51:23Z', message: 'New reports.example.com in namespace scanner, written by scanner,
        are filling etcd, by 12.6Mi a minute. Live data takes about 69 % of the quota at most. It fills the quota within 46s
        at this pace. Compaction does not help. Stop the writer, or run `etcdmaint brake reports.example.com --namespace=scanner
        --manager=scanner` in the cluster that this etcd serves. The operator sets a brake itself when the other clients need
        the room.', observedGeneration: 1, reason: LiveDataGrows, status: 'False', type: Protected}
    flood: {namespace: scanner, resource: reports.example.com, writer: scanner}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-04T12:51:50Z'
    members:
    - {dbSize: 25505792, dbSizeInUse: 24104960, endpoint: 'http://127.0.0.1:18073', memberID: 06b7037177d05eb2, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: 'Protected=False (LiveDataGrows): New reports.example.com in namespace scanner, written by scanner, are filling
      etcd, by 12.6Mi a minute. Live data takes about 69 % of the quota at most. It fills the quota within 46s at this pace.
      Compaction does not help. Stop the writer, or run `etcdmaint brake reports.example.com --namespace=scanner --manager=scanner`
      in the cluster that this etcd serves. The operator sets a brake itself when the other clients need the room.'
    observedEndpoints: ['http://127.0.0.1:18073']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 76%
    size: 24.3Mi
    sizes:
    - {dbSize: 25505792, hour: '2027-01-04T12:00:00Z', inUseHigh: 24104960, inUseLow: 880640, revision: 949}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-04T12:50:56Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '982',
    uid: 2a425074-c27a-42fd-83da-7d35d46f6b09}
  spec:
    endpoints: ['http://127.0.0.1:18073']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    brakes:
    - {manager: scanner, namespace: scanner, resource: reports.example.com, state: Lifted}
    clusterID: d2340783a5f15c6f
    conditions:
    - {lastTransitionTime: '2027-01-04T12:51:00Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-04T12:51:00Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-04T12:51:00Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-04T12:51:00Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-04T12:51:52Z', message: Early compaction is on. The rescue is on. Room on the disk is
        not checked., observedGeneration: 1, reason: Protected, status: 'True', type: Protected}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-04T12:52:03Z'
    members:
    - {dbSize: 25833472, dbSizeInUse: 24289280, endpoint: 'http://127.0.0.1:18073', memberID: 06b7037177d05eb2, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:18073']
    observedGeneration: 1
    protected: 'True'
    quotaUsed: 76%
    size: 24.6Mi
    sizes:
    - {dbSize: 25833472, hour: '2027-01-04T12:00:00Z', inUseHigh: 24412160, inUseLow: 880640, revision: 981}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-04T12:52:12Z', generation: 1, name: etcd, namespace: default, resourceVersion: '226',
    uid: b7453339-953d-4e41-b9dd-e5f2b86776e5}
  spec:
    endpoints: ['http://127.0.0.1:17291']
  status:
    clusterID: b9a5fd302a415f6c
    conditions:
    - {lastTransitionTime: '2027-01-04T12:53:05Z', message: '2 members answer. Member etcd-1 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-04T12:53:05Z', message: 2 members answer., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-04T12:53:05Z', message: 'Member etcd-1 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-04T12:52:35Z', message: 'Failed: Voters. Run `etcdmaint diagnose -o wide` with --connection
        for details.', observedGeneration: 1, reason: VotersFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-04T12:53:05Z', message: 'No member of this cluster is at http://127.0.0.1:17291. The operator
        remembers the addresses in status.members. Put those into spec.endpoints, or run `etcdmaint connect` again.', observedGeneration: 1,
      reason: NoMemberThere, status: 'True', type: EndpointsOutdated}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-04T12:53:05Z'
    members:
    - {dbSize: 28672, dbSizeInUse: 20480, endpoint: 'http://127.0.0.1:29170', memberID: 1c48360b1bc19351, name: etcd-2, quota: 2147483648,
      role: follower, version: 3.7.5}
    - {dbSize: 28672, dbSizeInUse: 16384, endpoint: 'http://127.0.0.1:23033', memberID: 92d018c24e95d9b8, name: etcd-1, quota: 2147483648,
      role: leader, version: 3.7.5}
    message: 'ChecksPassed=False (VotersFailed): Failed: Voters. Run `etcdmaint diagnose -o wide` with --connection for details.
      Also EndpointsOutdated=True (NoMemberThere).'
    observedEndpoints: ['http://127.0.0.1:17291']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 28Ki
    sizes:
    - {dbSize: 28672, hour: '2027-01-04T12:00:00Z', inUseHigh: 24576, inUseLow: 20480, revision: 1}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefragPolicy
  metadata: {creationTimestamp: '2027-01-04T12:53:46Z', generation: 1, name: often, namespace: default, resourceVersion: '273',
    uid: a0b89c41-6ec7-4f48-a031-83e7dabf3f2f}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    concurrencyPolicy: Forbid
    leaderTransfer: Always
    rule: {all: true}
    schedule: {cron: '* * * * *'}
  status:
    active: []
    conditions:
    - {lastTransitionTime: '2027-01-04T12:53:49Z', message: 'No run is due. The next is made at 2027-01-04 12:56:00 UTC.',
      observedGeneration: 1, reason: Scheduled, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-04T12:53:49Z', message: 'No run is due. The next is made at 2027-01-04 12:56:00 UTC.',
      observedGeneration: 1, reason: Scheduled, status: 'True', type: Active}
    - {lastTransitionTime: '2027-01-04T12:54:03Z', message: often-29984455 is Complete., observedGeneration: 1, reason: LastRunSucceeded,
      status: 'True', type: Healthy}
    lastRun: {cause: Schedule, completedAt: '2027-01-04T12:55:13Z', name: often-29984455, phase: Complete, reason: Complete,
      reclaimed: 56Ki}
    lastScheduleTime: '2027-01-04T12:55:00Z'
    lastSuccessfulTime: '2027-01-04T12:55:13Z'
    members:
    - {defragmentedAt: '2027-01-04T12:54:02Z', memberID: 0a9994c3e289352f}
    - {defragmentedAt: '2027-01-04T12:55:01Z', memberID: 409bc41447647bef}
    - {defragmentedAt: '2027-01-04T12:55:02Z', memberID: b5d2b84fbd8e2dcd}
    nextScheduleTime: '2027-01-04T12:56:00Z'
    observedGeneration: 1
    skippedLeader: {dbSize: 1040384, dbSizeInUse: 1015808, memberID: 0a9994c3e289352f, retryAt: '2027-01-04T13:54:17Z', skippedAt: '2027-01-04T12:55:13Z'}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2027-01-04T12:56:03Z', generation: 1, name: now, namespace: default, resourceVersion: '234',
    uid: 14d03d4c-aa0e-403b-bacb-d73a20bc3de8}
  spec:
    clusterRef: {kind: EtcdCluster, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    clusterKind: EtcdConnection
    completedAt: '2027-01-04T12:56:08Z'
    conditions:
    - {lastTransitionTime: '2027-01-04T12:56:08Z', message: '1 of 1 member defragmented, 472Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client had to wait: etcd-0 did not answer for 20ms', observedGeneration: 1, reason: Complete, status: 'False',
      type: Progressing}
    - {lastTransitionTime: '2027-01-04T12:56:08Z', message: '1 of 1 member defragmented, 472Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client had to wait: etcd-0 did not answer for 20ms', observedGeneration: 1, reason: Complete, status: 'True',
      type: Ready}
    - {lastTransitionTime: '2027-01-04T12:56:08Z', message: '1 of 1 member defragmented, 472Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client had to wait: etcd-0 did not answer for 20ms', observedGeneration: 1, reason: Complete, status: 'True',
      type: Complete}
    defragmented: 1
    members:
    - {dbSizeAfter: 749568, dbSizeBefore: 1232896, dbSizeInUseBefore: 757760, finishedAt: '2027-01-04T12:56:08Z', memberID: 8e53e916c7b76350,
      message: '464Ki reclaimable; rule.all; leadership stays: there is one voter; done in 0.0 s, now 732Ki', name: etcd-0,
      outcome: Defragmented, quotaBytes: 2147483648, reclaimedBytes: 483328, role: leader, startedAt: '2027-01-04T12:56:08Z'}
    observedGeneration: 1
    phase: Complete
    reclaimed: 472Ki
    reclaimedBytes: 483328
    startedAt: '2027-01-04T12:56:08Z'
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2027-01-04T12:56:19Z', generation: 1, name: now, namespace: default, resourceVersion: '224',
    uid: e8341ccb-b710-4a9f-9460-88f76293bc93}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    dryRun: true
    leaderTransfer: Always
    rule: {all: true}
  status:
    completedAt: '2027-01-04T12:56:22Z'
    conditions:
    - {lastTransitionTime: '2027-01-04T12:56:22Z', message: 'dry run: 1 of 1 member would be defragmented. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-04T12:56:22Z', message: 'dry run: 1 of 1 member would be defragmented. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-04T12:56:22Z', message: 'dry run: 1 of 1 member would be defragmented. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Complete}
    defragmented: 0
    dryRun: true
    members:
    - {dbSizeBefore: 1142784, dbSizeInUseBefore: 991232, memberID: f945598853741087, message: 148Ki reclaimable; rule.all;
        a defragmentation of 20ms is expected (at an assumed 50 MB/s), name: etcd-0, outcome: Skipped, quotaBytes: 2147483648,
      reason: WouldDefragment, role: leader}
    observedGeneration: 1
    phase: Complete
    plan: would defragment 1 of 1 member, to reclaim about 148Ki
    reclaimed: '0'
    reclaimedBytes: 0
    startedAt: '2027-01-04T12:56:22Z'
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-04T12:56:33Z', generation: 1, name: etcd, namespace: default, resourceVersion: '236',
    uid: 1bc7599b-08a7-4026-b2ff-b87abb5ed0c0}
  spec:
    endpoints: ['http://127.0.0.1:32370']
    quotaProtection: {earlyCompaction: true, minHistory: 2s, rescue: true}
    volumeSize: 805306368
  status:
    clusterID: 40184d660c2fa00f
    conditions:
    - {lastTransitionTime: '2027-01-04T12:57:30Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-04T12:56:36Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-04T12:57:30Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-04T12:56:47Z', message: 'Failed: Alarms, Space, BackendCommit. Run `etcdmaint diagnose
        -o wide` with --connection for details.', observedGeneration: 1, reason: AlarmsFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-04T12:57:04Z', message: 'Not rescued: with further writes, member etcd-0 could fill its
        volume of 768Mi with its write-ahead log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint
        rescue`.', observedGeneration: 1, reason: NoDiskSpace, status: 'False', type: Protected}
    forecast: {file: full, fileFullAt: '2027-01-04T12:57:30Z', inUse: 'not known yet: needs up to 5 h more of measurements'}
    incidents:
    - action: 'Rescued: dropped history up to revision 3260, defragmented 1 member (130.3Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2s
      firstSeenAt: '2027-01-04T12:56:45Z'
      lastSeenAt: '2027-01-04T12:56:47Z'
      type: NoSpace
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 12s
      firstSeenAt: '2027-01-04T12:56:51Z'
      historyKeptSeconds: 2
      lastSeenAt: '2027-01-04T12:57:03Z'
      type: EarlyCompaction
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi with its write-ahead log. Stop
        the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 1s
      firstSeenAt: '2027-01-04T12:57:08Z'
      lastSeenAt: '2027-01-04T12:57:09Z'
      type: NoSpace
    measuredAt: '2027-01-04T12:57:30Z'
    members:
    - {dbSize: 136433664, dbSizeInUse: 118562816, endpoint: 'http://127.0.0.1:32370', memberID: 6d57073f15bed5a6, name: etcd-0,
      quota: 134217728, role: leader, version: 3.7.5}
    message: 'Protected=False (NoDiskSpace): Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi
      with its write-ahead log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. Also
      Healthy=False (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed).'
    observedEndpoints: ['http://127.0.0.1:32370']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 101%
    size: 130.1Mi
    sizes:
    - {dbSize: 136433664, hour: '2027-01-04T12:00:00Z', inUseHigh: 118562816, inUseLow: 90112, revision: 3930}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-04T12:56:33Z', generation: 1, name: etcd, namespace: default, resourceVersion: '259',
    uid: 1bc7599b-08a7-4026-b2ff-b87abb5ed0c0}
  spec:
    endpoints: ['http://127.0.0.1:32370']
    quotaProtection: {earlyCompaction: true, minHistory: 2s, rescue: true}
    volumeSize: 805306368
  status:
    clusterID: 40184d660c2fa00f
    conditions:
    - {lastTransitionTime: '2027-01-04T12:57:30Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-04T12:56:36Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-04T12:57:30Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-04T12:56:47Z', message: 'Failed: Alarms, Space, BackendCommit. Run `etcdmaint diagnose
        -o wide` with --connection for details.', observedGeneration: 1, reason: AlarmsFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-04T12:57:04Z', message: 'Not rescued: with further writes, a member could fill its disk
        or memory with its raft log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.',
      observedGeneration: 1, reason: ProtectionHolds, status: 'False', type: Protected}
    forecast: {file: full, fileFullAt: '2027-01-04T12:59:53Z', inUse: 'not known yet: needs up to 5 h more of measurements'}
    incidents:
    - action: 'Rescued: dropped history up to revision 3260, defragmented 1 member (130.3Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2s
      firstSeenAt: '2027-01-04T12:56:45Z'
      lastSeenAt: '2027-01-04T12:56:47Z'
      type: NoSpace
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 12s
      firstSeenAt: '2027-01-04T12:56:51Z'
      historyKeptSeconds: 2
      lastSeenAt: '2027-01-04T12:57:03Z'
      type: EarlyCompaction
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi with its write-ahead log. Stop
        the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 1s
      firstSeenAt: '2027-01-04T12:57:08Z'
      lastSeenAt: '2027-01-04T12:57:09Z'
      type: NoSpace
    - action: 'Not rescued: with further writes, a member could fill its disk or memory with its raft log. Stop the client
        that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2m3s
      firstSeenAt: '2027-01-04T12:57:36Z'
      lastSeenAt: '2027-01-04T12:59:39Z'
      type: NoSpace
    measuredAt: '2027-01-04T12:59:53Z'
    members:
    - {dbSize: 136433664, dbSizeInUse: 116568064, endpoint: 'http://127.0.0.1:32370', memberID: 6d57073f15bed5a6, name: etcd-0,
      quota: 134217728, role: leader, version: 3.7.5}
    message: 'Protected=False (ProtectionHolds): Not rescued: with further writes, a member could fill its disk or memory
      with its raft log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. Also Healthy=False
      (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed).'
    observedEndpoints: ['http://127.0.0.1:32370']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 101%
    size: 130.1Mi
    sizes:
    - {dbSize: 136433664, hour: '2027-01-04T12:00:00Z', inUseHigh: 118562816, inUseLow: 90112, revision: 3931}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2027-01-04T12:57:33Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '260'
    uid: b296fe8c-ccd2-4073-aa68-cfbf01c42fb6
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    conditions:
    - {lastTransitionTime: '2027-01-04T12:59:53Z', message: 'etcd is left full: with further writes, a member could fill its
        disk or memory with its raft log. Stop the client that fills etcd, and run `etcdmaint rescue`', observedGeneration: 1,
      reason: ProtectionHolds, status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-04T12:59:53Z', message: 'etcd is left full: with further writes, a member could fill its
        disk or memory with its raft log. Stop the client that fills etcd, and run `etcdmaint rescue`', observedGeneration: 1,
      reason: ProtectionHolds, status: 'False', type: Ready}
    members: []
    observedGeneration: 1
    phase: Pending
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-04T13:00:15Z', generation: 1, name: etcd, namespace: default, resourceVersion: '238',
    uid: b7bbc478-82af-4f6e-ae7e-dd7f0ad115f7}
  spec:
    endpoints: ['http://127.0.0.1:19107']
    quotaProtection: {earlyCompaction: true, minHistory: 2s, rescue: true}
    volumeSize: 805306368
  status:
    clusterID: c3b035482150006b
    conditions:
    - {lastTransitionTime: '2027-01-04T13:01:20Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-04T13:00:20Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-04T13:01:20Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-04T13:00:32Z', message: 'Failed: Alarms, Space, BackendCommit. Run `etcdmaint diagnose
        -o wide` with --connection for details.', observedGeneration: 1, reason: AlarmsFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-04T13:00:51Z', message: 'Not rescued: with further writes, member etcd-0 could fill its
        volume of 768Mi with its write-ahead log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint
        rescue`.', observedGeneration: 1, reason: NoDiskSpace, status: 'False', type: Protected}
    forecast: {file: full, fileFullAt: '2027-01-04T13:01:20Z', inUse: 'not known yet: needs up to 5 h more of measurements'}
    incidents:
    - action: 'Rescued: dropped history up to revision 3248, defragmented 1 member (128.4Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2s
      firstSeenAt: '2027-01-04T13:00:30Z'
      lastSeenAt: '2027-01-04T13:00:32Z'
      type: NoSpace
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 12s
      firstSeenAt: '2027-01-04T13:00:37Z'
      historyKeptSeconds: 2
      lastSeenAt: '2027-01-04T13:00:49Z'
      type: EarlyCompaction
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi with its write-ahead log. Stop
        the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2s
      firstSeenAt: '2027-01-04T13:00:55Z'
      lastSeenAt: '2027-01-04T13:00:57Z'
      type: NoSpace
    measuredAt: '2027-01-04T13:01:20Z'
    members:
    - {dbSize: 135913472, dbSizeInUse: 122564608, endpoint: 'http://127.0.0.1:19107', memberID: e0db493cde02d797, name: etcd-0,
      quota: 134217728, role: leader, version: 3.5.35}
    message: 'Protected=False (NoDiskSpace): Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi
      with its write-ahead log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. Also
      Healthy=False (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed).'
    observedEndpoints: ['http://127.0.0.1:19107']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 101%
    size: 129.6Mi
    sizes:
    - {dbSize: 135913472, hour: '2027-01-04T13:00:00Z', inUseHigh: 122564608, inUseLow: 110592, revision: 3945}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-04T13:00:15Z', generation: 1, name: etcd, namespace: default, resourceVersion: '261',
    uid: b7bbc478-82af-4f6e-ae7e-dd7f0ad115f7}
  spec:
    endpoints: ['http://127.0.0.1:19107']
    quotaProtection: {earlyCompaction: true, minHistory: 2s, rescue: true}
    volumeSize: 805306368
  status:
    clusterID: c3b035482150006b
    conditions:
    - {lastTransitionTime: '2027-01-04T13:01:20Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-04T13:00:20Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-04T13:01:20Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-04T13:00:32Z', message: 'Failed: Alarms, Space, BackendCommit. Run `etcdmaint diagnose
        -o wide` with --connection for details.', observedGeneration: 1, reason: AlarmsFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-04T13:00:51Z', message: 'Not rescued: with further writes, a member could fill its disk
        or memory with its raft log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.',
      observedGeneration: 1, reason: ProtectionHolds, status: 'False', type: Protected}
    forecast: {file: full, fileFullAt: '2027-01-04T13:03:44Z', inUse: 'not known yet: needs up to 5 h more of measurements'}
    incidents:
    - action: 'Rescued: dropped history up to revision 3248, defragmented 1 member (128.4Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2s
      firstSeenAt: '2027-01-04T13:00:30Z'
      lastSeenAt: '2027-01-04T13:00:32Z'
      type: NoSpace
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 12s
      firstSeenAt: '2027-01-04T13:00:37Z'
      historyKeptSeconds: 2
      lastSeenAt: '2027-01-04T13:00:49Z'
      type: EarlyCompaction
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi with its write-ahead log. Stop
        the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2s
      firstSeenAt: '2027-01-04T13:00:55Z'
      lastSeenAt: '2027-01-04T13:00:57Z'
      type: NoSpace
    - action: 'Not rescued: with further writes, a member could fill its disk or memory with its raft log. Stop the client
        that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2m2s
      firstSeenAt: '2027-01-04T13:01:27Z'
      lastSeenAt: '2027-01-04T13:03:29Z'
      type: NoSpace
    measuredAt: '2027-01-04T13:03:44Z'
    members:
    - {dbSize: 135913472, dbSizeInUse: 121069568, endpoint: 'http://127.0.0.1:19107', memberID: e0db493cde02d797, name: etcd-0,
      quota: 134217728, role: leader, version: 3.5.35}
    message: 'Protected=False (ProtectionHolds): Not rescued: with further writes, a member could fill its disk or memory
      with its raft log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. Also Healthy=False
      (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed).'
    observedEndpoints: ['http://127.0.0.1:19107']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 101%
    size: 129.6Mi
    sizes:
    - {dbSize: 135913472, hour: '2027-01-04T13:00:00Z', inUseHigh: 122564608, inUseLow: 110592, revision: 3946}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2027-01-04T13:01:23Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '262'
    uid: e2a55b05-66a4-4946-9989-b509845fc7c9
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    conditions:
    - {lastTransitionTime: '2027-01-04T13:03:44Z', message: 'etcd is left full: with further writes, a member could fill its
        disk or memory with its raft log. Stop the client that fills etcd, and run `etcdmaint rescue`', observedGeneration: 1,
      reason: ProtectionHolds, status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-04T13:03:44Z', message: 'etcd is left full: with further writes, a member could fill its
        disk or memory with its raft log. Stop the client that fills etcd, and run `etcdmaint rescue`', observedGeneration: 1,
      reason: ProtectionHolds, status: 'False', type: Ready}
    members: []
    observedGeneration: 1
    phase: Pending
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-04T13:04:12Z', generation: 1, name: etcd, namespace: default, resourceVersion: '220',
    uid: fcefc31f-f9f0-461b-85cf-efd4692f0369}
  spec:
    auth:
      credentialsSecretRef: {name: etcd, passwordKey: root-password}
    endpoints: ['https://127.0.0.1:23312']
    tls:
      caSecretRef: {key: authority.pem, name: etcd}
      clientCertSecretRef: {certificateKey: client.pem, name: etcd, privateKeyKey: client-key.pem}
  status:
    clientCertificateExpires: '2027-01-05T13:03:56Z'
    clusterID: 604d07a48830618e
    conditions:
    - {lastTransitionTime: '2027-01-04T13:04:19Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-04T13:04:19Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-04T13:04:19Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-04T13:04:19Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-04T13:04:19Z', message: 'The client certificate in Secret default/etcd expires on 2027-01-05T13:03:56Z.
        From then etcd refuses this operator''s connections, and no EtcdDefrag of this cluster can run, and no rescue. Renew
        it in that Secret.', observedGeneration: 1, reason: ExpiresSoon, status: 'True', type: ClientCertificateExpiring}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-04T13:04:19Z'
    members:
    - {dbSize: 36864, dbSizeInUse: 24576, endpoint: 'https://127.0.0.1:23312', memberID: 4f422c92d95bdd33, name: etcd-0, quota: 2147483648,
      role: leader, version: 3.7.5}
    message: 'ClientCertificateExpiring=True (ExpiresSoon): The client certificate in Secret default/etcd expires on 2027-01-05T13:03:56Z.
      From then etcd refuses this operator''s connections, and no EtcdDefrag of this cluster can run, and no rescue. Renew
      it in that Secret.'
    observedEndpoints: ['https://127.0.0.1:23312']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 36Ki
    sizes:
    - {dbSize: 36864, hour: '2027-01-04T13:00:00Z', inUseHigh: 24576, inUseLow: 24576, revision: 1}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-04T13:04:33Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '595',
    uid: e8d4dddd-9637-4832-b912-53db24a8543c}
  spec:
    endpoints: ['http://127.0.0.1:17926']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    clusterID: c49dfba8650d798b
    conditions:
    - {lastTransitionTime: '2027-01-04T13:04:42Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-04T13:04:42Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-04T13:04:42Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-04T13:04:42Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-04T13:05:02Z', message: 'New reports.example.com in namespace scanner, written by scanner,
        are filling etcd, by 12.6Mi a minute. Live data takes about 56 % of the quota at most. It fills the quota within 1m7s
        at this pace. Compaction does not help. Stop the writer, or run `etcdmaint brake reports.example.com --namespace=scanner
        --manager=scanner` in the cluster that this etcd serves. The operator sets no brake, because the chart value brake.resources
        does not list them.', observedGeneration: 1, reason: LiveDataGrows, status: 'False', type: Protected}
    flood: {namespace: scanner, resource: reports.example.com, writer: scanner}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-04T13:05:02Z'
    members:
    - {dbSize: 20074496, dbSizeInUse: 19378176, endpoint: 'http://127.0.0.1:17926', memberID: 94ac8bfec6c96987, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: 'Protected=False (LiveDataGrows): New reports.example.com in namespace scanner, written by scanner, are filling
      etcd, by 12.6Mi a minute. Live data takes about 56 % of the quota at most. It fills the quota within 1m7s at this pace.
      Compaction does not help. Stop the writer, or run `etcdmaint brake reports.example.com --namespace=scanner --manager=scanner`
      in the cluster that this etcd serves. The operator sets no brake, because the chart value brake.resources does not list
      them.'
    observedEndpoints: ['http://127.0.0.1:17926']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 59%
    size: 19.1Mi
    sizes:
    - {dbSize: 20074496, hour: '2027-01-04T13:00:00Z', inUseHigh: 19378176, inUseLow: 15478784, revision: 592}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-04T13:05:16Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '739',
    uid: 7a5ec52f-ef93-43db-a6ad-afb0e6ba49e9}
  spec:
    endpoints: ['http://127.0.0.1:20207']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    clusterID: a1f3b5065fa908a2
    conditions:
    - {lastTransitionTime: '2027-01-04T13:05:23Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-04T13:05:23Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-04T13:05:23Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-04T13:05:23Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-04T13:05:55Z', message: 'New keys below /queue/jobs/ are filling etcd, by 11.7Mi a minute.
        Live data takes about 62 % of the quota at most. It fills the quota within 1m2s at this pace. Compaction does not
        help. Stop the writer. `etcdmaint diagnose` shows what to delete.', observedGeneration: 1, reason: LiveDataGrows,
      status: 'False', type: Protected}
    flood: {prefix: /queue/jobs/}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-04T13:05:55Z'
    members:
    - {dbSize: 21757952, dbSizeInUse: 21176320, endpoint: 'http://127.0.0.1:20207', memberID: c530ae4a7cd64ecc, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: 'Protected=False (LiveDataGrows): New keys below /queue/jobs/ are filling etcd, by 11.7Mi a minute. Live data
      takes about 62 % of the quota at most. It fills the quota within 1m2s at this pace. Compaction does not help. Stop the
      writer. `etcdmaint diagnose` shows what to delete.'
    observedEndpoints: ['http://127.0.0.1:20207']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 64%
    size: 20.8Mi
    sizes:
    - {dbSize: 21757952, hour: '2027-01-04T13:00:00Z', inUseHigh: 21176320, inUseLow: 15114240, revision: 736}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-04T13:07:36Z', generation: 1, name: etcd, namespace: default, resourceVersion: '234',
    uid: a18ba23a-8d39-4af5-8d64-4fdd10f81e28}
  spec:
    compaction: {interval: 1h}
    endpoints: ['http://127.0.0.1:24764']
  status:
    clusterID: f91b5c96c2567755
    compaction:
      awaited: {afterRevision: 0, since: '2027-01-04T13:10:02Z'}
    conditions:
    - {lastTransitionTime: '2027-01-04T13:07:42Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-04T13:07:42Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-04T13:07:42Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-04T13:07:42Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-04T13:07:42Z', message: 'The first compaction takes up to two intervals of 1h. They count
        from 2027-01-04T13:10:02Z.', observedGeneration: 1, reason: Starting, status: Unknown, type: Compacting}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-04T13:10:02Z'
    members:
    - {dbSize: 1196032, dbSizeInUse: 802816, endpoint: 'http://127.0.0.1:24764', memberID: 63dc390225a91569, name: etcd-0,
      quota: 2147483648, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:24764']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 1.1Mi
    sizes:
    - {dbSize: 1196032, hour: '2027-01-04T13:00:00Z', inUseHigh: 802816, inUseLow: 790528, revision: 233}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2027-01-04T12:49:13Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '340'
    uid: d111899f-5b4a-4d62-89d5-15b82fc81200
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    conditions:
    - {lastTransitionTime: '2027-01-04T12:49:13Z', message: 'member etcd-0 is being defragmented

        Room on the disk is not checked: set spec.volumeSize of the EtcdConnection

        The time that liveness probes allow is not known: set spec.maxTurn

        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Running, status: 'True', type: Progressing}
    - {lastTransitionTime: '2027-01-04T12:49:13Z', message: member etcd-0 is being defragmented, observedGeneration: 1, reason: Running,
      status: 'False', type: Ready}
    defragmented: 0
    members:
    - {dbSizeBefore: 106278912, dbSizeInUseBefore: 105742336, memberID: 9b82356d2e3c7d4e, message: '524Ki reclaimable; rule.all;
        a defragmentation of 2.1s is expected (at an assumed 50 MB/s); leadership stays: there is one voter', name: etcd-0,
      outcome: Pending, quotaBytes: 2147483648, reason: InFlight, role: leader, startedAt: '2027-01-04T12:49:14Z'}
    observedGeneration: 1
    phase: Running
    reclaimed: '0'
    reclaimedBytes: 0
    startedAt: '2027-01-04T12:49:13Z'
read: '{"v":1,"turns":[{"member":"123bbaccd6d9c698","finishedAt":"2027-01-04T13:03:55+00:00","inUse":105443328,"seconds":1.9,"restarted":false,"budget":null,"read":1.6}]}'
restarts: {confirmed: '{"v":1,"turns":[{"member":"8bfba37a7ba8f07c","finishedAt":"2027-01-04T12:53:35+00:00","inUse":5066752,"seconds":12.1,"restarted":true,"budget":10.0,"confirmed":true}]}',
  doubtful: '{"v":1,"turns":[{"member":"5bf61bd05d5d8b4c","finishedAt":"2027-01-04T12:53:11+00:00","inUse":5062656,"seconds":0.1,"restarted":true,"budget":3600.0}]}',
  repeated: '{"v":1,"turns":[{"member":"5bf61bd05d5d8b4c","finishedAt":"2027-01-04T12:53:16+00:00","inUse":5087232,"seconds":0.1,"restarted":true,"budget":3600.0,"repeated":true}]}'}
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
unfinished:
  compression: {key: /etcdmaint.io/gateway/registry/unfinished/compression, value: ''}
  gateway: {key: /etcdmaint.io/gateway/registry/unfinished/gateway, value: ''}
values: {aescbc: 6b38733a656e633a6165736362633a76313a6b3af7ac68c10b9715488123582a8085beaea9ccddd9d15fa1c8bc287adfafaf59119eb35a5c7d0ec2719fc38d60a584b38ba0c89a37bf74fd42a7c15b2fffd2dff9722908a09eb45ccaf97a6f3f282a74cf4cc956bda41b005ed09c24e4783228a89f206c2256092d76fb22bea47985fddf68cc7840141a891c9b348a4d600178865356d6d5f0a08239833faeea9f8206a5,
  aesgcm: 6b38733a656e633a61657367636d3a76313a6b3ac51848f6354308f40d82261fc137236af8735dff75abf3037cda05ed0c98ece589b8bbbca07fedf1f63b75cd88609d5f96dfd4439946c211af811f2aef917bacefc30a52ce9b4cb92163278322f4d7f8910feac97855ae21a19c3c8dd6fe9f16dc6ba7a755a46d83315155b003215e7d67cafd44381169c474dcb73f8a65dcb3b426af2e8f3c3919d05e34ae7c11c45c3129,
  frame: 006b3873014c5dfaa2d81fcbb62866e0e2e7622a3314e274cecf4bcb4cf74d2c10da23cfc5cfc59828c59e929a96589a53a2c5582ab4429e8b393bb55268817c717e6eaa42797e514ab142627a62669ec2a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a800dd05a418941800,
  secretbox: 6b38733a656e633a736563726574626f783a76313a6b3af7e89edb558da30cec9d91466e4f731644f28734455ac56dfe309905bf12315fb9b6c741a6370ec0cb573646e9721d664960b9bd2ccf2d4ebf3152f3180fa0bd731ded1e99607ca24b89e71a5a78d5544f29e9d5b099616d2bb6a6966304014797e9c9e9e13c80e10665abe74e4560ac2f1471eb1ed970a708ac1685fa7e78869cec44ef16ac10303d4dcb04313eef0dc37706dfeb822cf828526f00ff2d}
