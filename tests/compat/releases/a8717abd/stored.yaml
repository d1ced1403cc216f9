applied:
  observe:
  - apiVersion: etcdmaint.io/v1alpha1
    kind: EtcdConnection
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"observe","values":{"compaction.interval":"10m"},"replaced":{"quotaBackendBytes":null},"found":{"endpoints":["https://cp.example:16321"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2027-01-03T15:18:21Z'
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
        time: '2027-01-03T15:18:21Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '248'
      uid: 46edad9a-6220-4a6c-b4fa-22f35ef929d6
    spec:
      endpoints: ['https://cp.example:16321']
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
      creationTimestamp: '2027-01-03T15:18:21Z'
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
        time: '2027-01-03T15:18:21Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '247'
      uid: 9e76555a-2095-44bc-a940-02fe99054ab0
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
      annotations: {etcdmaint.io/applied-values: '{"mode":"off","values":{"compaction.interval":"10m"},"replaced":{"quotaBackendBytes":null},"found":{"endpoints":["https://cp.example:16321"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2027-01-03T15:18:21Z'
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
        time: '2027-01-03T15:18:31Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '269'
      uid: 46edad9a-6220-4a6c-b4fa-22f35ef929d6
    spec:
      endpoints: ['https://cp.example:16321']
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
      creationTimestamp: '2027-01-03T15:18:21Z'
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
        time: '2027-01-03T15:18:30Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '266'
      uid: 9e76555a-2095-44bc-a940-02fe99054ab0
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
      annotations: {etcdmaint.io/applied-values: '{"mode":"protect","values":{"compaction.interval":"10m"},"replaced":{"compaction.interval":null,"quotaBackendBytes":null,"quotaProtection.earlyCompaction":null,"quotaProtection.rescue":null},"found":{"endpoints":["https://cp.example:16321"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2027-01-03T15:18:21Z'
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
        time: '2027-01-03T15:18:26Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '258'
      uid: 46edad9a-6220-4a6c-b4fa-22f35ef929d6
    spec:
      compaction: {interval: 10m}
      endpoints: ['https://cp.example:16321']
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
      creationTimestamp: '2027-01-03T15:18:21Z'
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
        time: '2027-01-03T15:18:26Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '257'
      uid: 9e76555a-2095-44bc-a940-02fe99054ab0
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
    creationTimestamp: '2027-01-03T15:14:45Z'
    generation: 1
    labels: {etcdmaint.io/automatic: 'true'}
    name: auto-reports-a4a27b-03151445
    resourceVersion: '968'
    uid: 63e7fab3-6dd6-4063-8317-59924b5ba672
  spec: {manager: scanner, namespace: scanner, reason: etcdmaint renews it while the other clients need the room., resource: reports.example.com,
    until: '2027-01-03T15:24:45Z'}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdBrake
  metadata: {creationTimestamp: '2027-01-03T15:13:51Z', generation: 1, name: secrets-595bf5, resourceVersion: '265', uid: 9923281f-1766-4e68-a92c-16f3c8e79da7}
  spec: {namespace: shop, reason: A test., resource: secrets, until: '2027-01-03T16:13:51Z', user: shop}
holds:
  '3.5':
    log: {key: etcdmaint.io/raft-log, ttl: 3600, value: '{"v":1,"members":{"50f85fbc3f943546":{"reading":{"logged":123509264,"snapshots":1,"started":1798989747.1,"index":3321,"puts":3532,"stored":121532918},"interval":{"before":{"logged":123509264,"snapshots":1,"started":1798989747.1,"index":3321,"puts":3532,"stored":121532918},"since":3035,"least":286,"most":3035},"pace":{"size":470321,"rate":11115031},"counted":121050992,"unplaced":0,"let_in":2517936}}}'}
    tickets: {? '' : '{"v": 1, "takeoverSeconds": 120}', 00000000000000006296: '', 00000000000000006297: '', 00000000000000006298: '',
      00000000000000006299: '', '00000000000000006300': '', '00000000000000006301': '', '00000000000000006302': '', '00000000000000006303': '',
      '00000000000000006304': '', '00000000000000006305': '', '00000000000000006306': '', '00000000000000006307': '', 00000000000000006308: '',
      00000000000000006309: '', '00000000000000006310': '', '00000000000000006311': '', '00000000000000006312': '', '00000000000000006313': '',
      '00000000000000006314': '', '00000000000000006315': '', '00000000000000006316': '', '00000000000000006317': '', 00000000000000006318: '',
      00000000000000006319: '', '00000000000000006320': '', '00000000000000006321': '', '00000000000000006322': '', '00000000000000006323': '',
      '00000000000000006324': '', '00000000000000006325': ''}
  '3.7':
    log: {key: etcdmaint.io/raft-log, ttl: 3600, value: '{"v":1,"members":{"dc998d7aa8a60e60":{"reading":{"logged":192290080,"snapshots":1,"started":1798989536.64,"index":3457,"puts":3682,"stored":null},"interval":{"before":{"logged":192290080,"snapshots":1,"started":1798989536.64,"index":3457,"puts":3682,"stored":null},"since":3035,"least":422,"most":3035},"pace":{"size":483741,"rate":13209901},"counted":191069568,"unplaced":0,"let_in":null}}}'}
    tickets: {? '' : '{"v": 1, "takeoverSeconds": 120}', 00000000000000006296: '', 00000000000000006297: '', 00000000000000006298: '',
      00000000000000006299: '', '00000000000000006300': '', '00000000000000006301': '', '00000000000000006302': '', '00000000000000006303': '',
      '00000000000000006304': '', '00000000000000006305': '', '00000000000000006306': '', '00000000000000006307': '', 00000000000000006308: '',
      00000000000000006309: '', '00000000000000006310': '', '00000000000000006311': '', '00000000000000006312': '', '00000000000000006313': '',
      '00000000000000006314': '', '00000000000000006315': '', '00000000000000006316': '', '00000000000000006317': '', 00000000000000006318: '',
      00000000000000006319: '', '00000000000000006320': '', '00000000000000006321': '', '00000000000000006322': '', '00000000000000006323': '',
      '00000000000000006324': '', '00000000000000006325': ''}
keys: {/etcdmaint.io/gateway/registry/policy: "{\n \"frameFormat\": 1,\n \"compress\": [],\n \"owner\": \"5fe4c0de-b682-41d5-99c3-b959fea316a1\"\
    ,\n \"largestValue\": 1507328,\n \"file\": \"apiVersion: apiserver.config.k8s.io/v1alpha1\\nkind: StorageCompressionConfiguration\\\
    nresources:\\n- resources:\\n  - \\\"configmaps\\\"\\n  algorithm: \\\"Deflate\\\"\\n\"\n}", etcdmaint.io/lock: '{"v":1,"holder":"default/etcdmaint/212fe2c6-6563-461b-97de-7ee7c3b9792b","epoch":"0-3c24c937","run":"default/now","uid":"27d63bb3-6a92-48f1-871c-8771bea16275","member":"88105dded0bd2215","since":"2027-01-03T15:12:22+00:00","defragCount":0,"processStart":1798989123.83}',
  etcdmaint.io/turns: '{"v":1,"turns":[{"member":"88105dded0bd2215","finishedAt":"2027-01-03T15:12:23+00:00","inUse":105750528,"seconds":1.1,"restarted":false,"budget":null}]}'}
objects:
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-03T15:12:12Z', generation: 1, name: etcd, namespace: default, resourceVersion: '221',
    uid: b41c9b72-0300-4680-ab43-04b698c1ec40}
  spec:
    compaction: {interval: 5m}
    endpoints: ['http://127.0.0.1:20189']
    kubernetesStorage: {prefix: /registry}
  status:
    clusterID: 0ebe54647759d995
    compaction: {}
    conditions:
    - {lastTransitionTime: '2027-01-03T15:12:14Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-03T15:12:14Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-03T15:12:14Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-03T15:12:14Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-03T15:12:14Z', message: The first compaction takes up to two intervals of 5m., observedGeneration: 1,
      reason: Starting, status: Unknown, type: Compacting}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-03T15:12:14Z'
    members:
    - {dbSize: 626688, dbSizeInUse: 618496, endpoint: 'http://127.0.0.1:20189', memberID: 88105dded0bd2215, name: etcd-0,
      quota: 2147483648, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:20189']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 612Ki
    sizes:
    - {dbSize: 626688, hour: '2027-01-03T15:00:00Z', inUseHigh: 618496, inUseLow: 618496, revision: 220}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefragPolicy
  metadata: {creationTimestamp: '2027-01-03T15:12:12Z', generation: 1, name: nightly, namespace: default, resourceVersion: '220',
    uid: 4d178fc9-1c38-477c-a5f7-d14cc05a1354}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    concurrencyPolicy: Forbid
    leaderTransfer: Always
    schedule: {cron: 0 3 * * *}
  status:
    active: []
    conditions:
    - {lastTransitionTime: '2027-01-03T15:12:14Z', message: 'No run is due. The next is made at 2027-01-04 03:00:00 UTC.',
      observedGeneration: 1, reason: Scheduled, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-03T15:12:14Z', message: 'No run is due. The next is made at 2027-01-04 03:00:00 UTC.',
      observedGeneration: 1, reason: Scheduled, status: 'True', type: Active}
    - {lastTransitionTime: '2027-01-03T15:12:14Z', message: No run is over yet., observedGeneration: 1, reason: NoRunYet,
      status: Unknown, type: Healthy}
    members: []
    nextScheduleTime: '2027-01-04T03:00:00Z'
    observedGeneration: 1
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2027-01-03T15:12:21Z', generation: 1, name: now, namespace: default, resourceVersion: '348',
    uid: 27d63bb3-6a92-48f1-871c-8771bea16275}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    completedAt: '2027-01-03T15:12:23Z'
    conditions:
    - {lastTransitionTime: '2027-01-03T15:12:23Z', message: '1 of 1 member defragmented, 448Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Complete, status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-03T15:12:23Z', message: '1 of 1 member defragmented, 448Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-03T15:12:23Z', message: '1 of 1 member defragmented, 448Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Complete}
    defragmented: 1
    members:
    - {dbSizeAfter: 105738240, dbSizeBefore: 106196992, dbSizeInUseBefore: 105750528, finishedAt: '2027-01-03T15:12:23Z',
      memberID: 88105dded0bd2215, message: '436Ki reclaimable; rule.all; leadership stays: there is one voter; done in 1.1
        s, now 100.8Mi', name: etcd-0, outcome: Defragmented, quotaBytes: 2147483648, reclaimedBytes: 458752, role: leader,
      startedAt: '2027-01-03T15:12:22Z'}
    observedGeneration: 1
    phase: Complete
    reclaimed: 448Ki
    reclaimedBytes: 458752
    startedAt: '2027-01-03T15:12:22Z'
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2027-01-03T15:12:12Z', generation: 1, name: etcd, namespace: default, resourceVersion: '226',
    uid: 0ccaf820-4132-4944-bb6d-55163b673573}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    gateway: {}
    resources:
    - algorithm: Deflate
      resources: [configmaps]
    stage: alpha
  status:
    apiServer: {emulation: '1.34', minCompatibility: '1.33', version: v1.34.3}
    clusterID: 0ebe54647759d995
    conditions:
    - {lastTransitionTime: '2027-01-03T15:12:17Z', message: 'no gateway runs in front of this etcd: start one on each control-plane
        host, from examples/gateway.yaml', observedGeneration: 1, reason: NoGateway, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-03T15:12:17Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2027-01-03T15:12:17Z', message: 'the API server that answered is v1.34.3, minimum compatibility
        version 1.33; it would not start with this file: spec.resources[0].algorithm compresses, which needs a minimum compatibility
        version of 1.38 or newer (release 1.38 with --min-compatibility-version=1.38; the default of a later one will do).
        Before 1.38, a gateway can compress instead. Behind a load balancer other replicas may differ', observedGeneration: 1,
      reason: MinCompatibilityTooLow, status: 'False', type: Published}
    - {lastTransitionTime: '2027-01-03T15:12:20Z', message: 196 values at revision 225, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2027-01-03T15:12:20Z', message: none of 196 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2027-01-03T15:12:17Z', message: 'no gateway runs in front of this etcd: start one on each control-plane
        host, from examples/gateway.yaml', observedGeneration: 1, reason: NoGateway, status: 'False', type: Converged}
    gateways:
      apiServers: 1
      checkedAt: '2027-01-03T15:12:20Z'
      compressed: []
      gateways: []
      policyRevision: 223
      proven: []
      throughGateways: 0
      verified: [configmaps]
    lastAudit:
      clusterID: 0ebe54647759d995
      completedAt: '2027-01-03T15:12:17Z'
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
      startedAt: '2027-01-03T15:12:17Z'
      values: 196
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-03T15:12:32Z', generation: 2, name: etcd, namespace: default, resourceVersion: '326',
    uid: 8a381e6f-b7d0-45f5-a5c6-b1dc4de5cd54}
  spec:
    endpoints: ['http://127.0.0.1:19855', 'http://127.0.0.1:30562', 'http://127.0.0.1:32498']
    quotaProtection: {earlyCompaction: false, rescue: true}
  status:
    clusterID: f5d64ae62c6c24ef
    conditions:
    - {lastTransitionTime: '2027-01-03T15:12:33Z', message: '3 members answer. Member etcd-2 leads, and no alarm is armed.',
      observedGeneration: 2, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-03T15:12:33Z', message: 3 members answer., observedGeneration: 2, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-03T15:12:33Z', message: 'Member etcd-2 leads, and no alarm is armed.', observedGeneration: 2,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-03T15:12:33Z', message: No check failed., observedGeneration: 2, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-03T15:13:31Z', message: Early compaction is off. The rescue is on. Room on the disk is
        not checked., observedGeneration: 2, reason: Protected, status: 'True', type: Protected}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    incidents:
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: default, percent: 100, resource: secrets, writer: syncer}
      duration: 1s
      firstSeenAt: '2027-01-03T15:13:29Z'
      historyKeptSeconds: 39
      lastSeenAt: '2027-01-03T15:13:30Z'
      type: EarlyCompaction
    - action: 'Rescued: dropped history up to revision 313, defragmented 3 members (86.8Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: default, percent: 100, resource: secrets, writer: syncer}
      duration: 3s
      firstSeenAt: '2027-01-03T15:13:33Z'
      lastSeenAt: '2027-01-03T15:13:36Z'
      type: NoSpace
    measuredAt: '2027-01-03T15:13:36Z'
    members:
    - {dbSize: 847872, dbSizeInUse: 847872, endpoint: 'http://127.0.0.1:32498', memberID: 1939d63b24c0921d, name: etcd-2,
      quota: 33554432, role: leader, version: 3.7.5}
    - {dbSize: 847872, dbSizeInUse: 847872, endpoint: 'http://127.0.0.1:19855', memberID: 608a69d5182b7ee5, name: etcd-0,
      quota: 33554432, role: follower, version: 3.7.5}
    - {dbSize: 860160, dbSizeInUse: 860160, endpoint: 'http://127.0.0.1:30562', memberID: fb4753b027943e3a, name: etcd-1,
      quota: 33554432, role: follower, version: 3.7.5}
    message: Member etcd-2 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:19855', 'http://127.0.0.1:30562', 'http://127.0.0.1:32498']
    observedGeneration: 2
    protected: 'True'
    quotaUsed: 2%
    size: 840Ki
    sizes:
    - {dbSize: 860160, hour: '2027-01-03T15:00:00Z', inUseHigh: 24477696, inUseLow: 847872, revision: 323}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-03T15:13:50Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '971',
    uid: dff747aa-86a5-4594-b5c4-80ecdf3a4bdd}
  spec:
    endpoints: ['http://127.0.0.1:17872']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    brakes:
    - {manager: scanner, namespace: scanner, resource: reports.example.com, state: InForce}
    clusterID: e3eed0a9a1017111
    conditions:
    - {lastTransitionTime: '2027-01-03T15:13:53Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-03T15:13:53Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-03T15:13:53Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-03T15:13:53Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-03T15:14:45Z', message: An EtcdBrake denies new secrets in namespace shop by user shop.
        An EtcdBrake denies new reports.example.com in namespace scanner with field manager scanner. Early compaction is on.
        The rescue is on. Room on the disk is not checked., observedGeneration: 1, reason: Braked, status: 'True', type: Protected}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-03T15:14:45Z'
    members:
    - {dbSize: 26038272, dbSizeInUse: 24334336, endpoint: 'http://127.0.0.1:17872', memberID: 0457eabcee0ec766, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:17872']
    observedGeneration: 1
    protected: 'True'
    quotaUsed: 77%
    size: 24.8Mi
    sizes:
    - {dbSize: 26038272, hour: '2027-01-03T15:00:00Z', inUseHigh: 24334336, inUseLow: 864256, revision: 970}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-03T15:13:50Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '983',
    uid: dff747aa-86a5-4594-b5c4-80ecdf3a4bdd}
  spec:
    endpoints: ['http://127.0.0.1:17872']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    brakes:
    - {manager: scanner, namespace: scanner, resource: reports.example.com, state: Lifted}
    clusterID: e3eed0a9a1017111
    conditions:
    - {lastTransitionTime: '2027-01-03T15:13:53Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-03T15:13:53Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-03T15:13:53Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-03T15:13:53Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-03T15:14:45Z', message: Early compaction is on. The rescue is on. Room on the disk is
        not checked., observedGeneration: 1, reason: Protected, status: 'True', type: Protected}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-03T15:14:56Z'
    members:
    - {dbSize: 26038272, dbSizeInUse: 24342528, endpoint: 'http://127.0.0.1:17872', memberID: 0457eabcee0ec766, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:17872']
    observedGeneration: 1
    protected: 'True'
    quotaUsed: 77%
    size: 24.8Mi
    sizes:
    - {dbSize: 26038272, hour: '2027-01-03T15:00:00Z', inUseHigh: 24342528, inUseLow: 864256, revision: 981}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-03T15:15:05Z', generation: 1, name: etcd, namespace: default, resourceVersion: '226',
    uid: c1d9eebc-58e5-490b-8cf3-f41937eb180c}
  spec:
    endpoints: ['http://127.0.0.1:30959']
  status:
    clusterID: f38bc6d055a2af6f
    conditions:
    - {lastTransitionTime: '2027-01-03T15:15:53Z', message: '2 members answer. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-03T15:15:53Z', message: 2 members answer., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-03T15:15:53Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-03T15:15:23Z', message: 'Failed: Voters. Run `etcdmaint diagnose -o wide` with --connection
        for details.', observedGeneration: 1, reason: VotersFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-03T15:15:53Z', message: 'No member of this cluster is at http://127.0.0.1:30959. The operator
        remembers the addresses in status.members. Put those into spec.endpoints, or run `etcdmaint connect` again.', observedGeneration: 1,
      reason: NoMemberThere, status: 'True', type: EndpointsOutdated}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-03T15:15:53Z'
    members:
    - {dbSize: 28672, dbSizeInUse: 24576, endpoint: 'http://127.0.0.1:18204', memberID: d5f0d0b98d1f8924, name: etcd-0, quota: 2147483648,
      role: leader, version: 3.7.5}
    - {dbSize: 28672, dbSizeInUse: 24576, endpoint: 'http://127.0.0.1:30742', memberID: dd253822e7830091, name: etcd-2, quota: 2147483648,
      role: follower, version: 3.7.5}
    message: 'ChecksPassed=False (VotersFailed): Failed: Voters. Run `etcdmaint diagnose -o wide` with --connection for details.
      Also EndpointsOutdated=True (NoMemberThere).'
    observedEndpoints: ['http://127.0.0.1:30959']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 28Ki
    sizes:
    - {dbSize: 28672, hour: '2027-01-03T15:00:00Z', inUseHigh: 24576, inUseLow: 24576, revision: 1}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefragPolicy
  metadata: {creationTimestamp: '2027-01-03T15:16:29Z', generation: 1, name: often, namespace: default, resourceVersion: '274',
    uid: c17013e9-f08f-4bfb-ae41-3a156b0b7393}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    concurrencyPolicy: Forbid
    leaderTransfer: Always
    rule: {all: true}
    schedule: {cron: '* * * * *'}
  status:
    active: []
    conditions:
    - {lastTransitionTime: '2027-01-03T15:16:31Z', message: 'No run is due. The next is made at 2027-01-03 15:19:00 UTC.',
      observedGeneration: 1, reason: Scheduled, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-03T15:16:31Z', message: 'No run is due. The next is made at 2027-01-03 15:19:00 UTC.',
      observedGeneration: 1, reason: Scheduled, status: 'True', type: Active}
    - {lastTransitionTime: '2027-01-03T15:17:01Z', message: often-29983158 is Complete., observedGeneration: 1, reason: LastRunSucceeded,
      status: 'True', type: Healthy}
    lastRun: {cause: Schedule, completedAt: '2027-01-03T15:18:11Z', name: often-29983158, phase: Complete, reason: Complete,
      reclaimed: 44Ki}
    lastScheduleTime: '2027-01-03T15:18:00Z'
    lastSuccessfulTime: '2027-01-03T15:18:11Z'
    members:
    - {defragmentedAt: '2027-01-03T15:17:00Z', memberID: 87b2ac8ede70e5ce}
    - {defragmentedAt: '2027-01-03T15:18:00Z', memberID: c54b9a63dd24f42e}
    - {defragmentedAt: '2027-01-03T15:18:01Z', memberID: d1785f6f4b3007e5}
    nextScheduleTime: '2027-01-03T15:19:00Z'
    observedGeneration: 1
    skippedLeader: {dbSize: 1040384, dbSizeInUse: 1040384, memberID: 87b2ac8ede70e5ce, retryAt: '2027-01-03T16:17:14Z', skippedAt: '2027-01-03T15:18:11Z'}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2027-01-03T15:18:39Z', generation: 1, name: now, namespace: default, resourceVersion: '234',
    uid: d47192a4-4ea3-4906-8318-2b0af6ab03a1}
  spec:
    clusterRef: {kind: EtcdCluster, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    clusterKind: EtcdConnection
    completedAt: '2027-01-03T15:18:41Z'
    conditions:
    - {lastTransitionTime: '2027-01-03T15:18:41Z', message: '1 of 1 member defragmented, 372Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-03T15:18:41Z', message: '1 of 1 member defragmented, 372Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-03T15:18:41Z', message: '1 of 1 member defragmented, 372Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Complete}
    defragmented: 1
    members:
    - {dbSizeAfter: 753664, dbSizeBefore: 1134592, dbSizeInUseBefore: 790528, finishedAt: '2027-01-03T15:18:41Z', memberID: 8efb988155ba1ee8,
      message: '336Ki reclaimable; rule.all; leadership stays: there is one voter; done in 0.0 s, now 736Ki', name: etcd-0,
      outcome: Defragmented, quotaBytes: 2147483648, reclaimedBytes: 380928, role: leader, startedAt: '2027-01-03T15:18:41Z'}
    observedGeneration: 1
    phase: Complete
    reclaimed: 372Ki
    reclaimedBytes: 380928
    startedAt: '2027-01-03T15:18:41Z'
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2027-01-03T15:18:50Z', generation: 1, name: now, namespace: default, resourceVersion: '224',
    uid: b135a752-809b-434d-9140-48d449853172}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    dryRun: true
    leaderTransfer: Always
    rule: {all: true}
  status:
    completedAt: '2027-01-03T15:18:52Z'
    conditions:
    - {lastTransitionTime: '2027-01-03T15:18:52Z', message: 'dry run: 1 of 1 member would be defragmented. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-03T15:18:52Z', message: 'dry run: 1 of 1 member would be defragmented. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-03T15:18:52Z', message: 'dry run: 1 of 1 member would be defragmented. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn.
        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 1s', observedGeneration: 1,
      reason: Complete, status: 'True', type: Complete}
    defragmented: 0
    dryRun: true
    members:
    - {dbSizeBefore: 1048576, dbSizeInUseBefore: 1011712, memberID: 69c3db71d5059802, message: 36Ki reclaimable; rule.all;
        a defragmentation of 20ms is expected (at an assumed 50 MB/s), name: etcd-0, outcome: Skipped, quotaBytes: 2147483648,
      reason: WouldDefragment, role: leader}
    observedGeneration: 1
    phase: Complete
    plan: would defragment 1 of 1 member, to reclaim about 36Ki
    reclaimed: '0'
    reclaimedBytes: 0
    startedAt: '2027-01-03T15:18:52Z'
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-03T15:19:02Z', generation: 1, name: etcd, namespace: default, resourceVersion: '238',
    uid: cb0cf138-2200-4792-93c2-5d4b46eed812}
  spec:
    endpoints: ['http://127.0.0.1:24085']
    quotaProtection: {earlyCompaction: true, minHistory: 2s, rescue: true}
    volumeSize: 805306368
  status:
    clusterID: ffe672cdbb915cc4
    conditions:
    - {lastTransitionTime: '2027-01-03T15:19:58Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-03T15:19:04Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-03T15:19:58Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-03T15:19:58Z', message: 'Failed: Alarms, Space. Run `etcdmaint diagnose -o wide` with
        --connection for details.', observedGeneration: 1, reason: AlarmsFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-03T15:19:30Z', message: 'Not rescued: with further writes, member etcd-0 could fill its
        volume of 768Mi with its write-ahead log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint
        rescue`.', observedGeneration: 1, reason: NoDiskSpace, status: 'False', type: Protected}
    forecast: {file: full, fileFullAt: '2027-01-03T15:19:58Z', inUse: 'not known yet: needs up to 5 h more of measurements'}
    incidents:
    - action: 'Rescued: dropped history up to revision 3272, defragmented 1 member (127.9Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 1s
      firstSeenAt: '2027-01-03T15:19:13Z'
      lastSeenAt: '2027-01-03T15:19:14Z'
      type: NoSpace
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 12s
      firstSeenAt: '2027-01-03T15:19:17Z'
      historyKeptSeconds: 2
      lastSeenAt: '2027-01-03T15:19:29Z'
      type: EarlyCompaction
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi with its write-ahead log. Stop
        the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 1s
      firstSeenAt: '2027-01-03T15:19:33Z'
      lastSeenAt: '2027-01-03T15:19:34Z'
      type: NoSpace
    measuredAt: '2027-01-03T15:19:58Z'
    members:
    - {dbSize: 134930432, dbSizeInUse: 117063680, endpoint: 'http://127.0.0.1:24085', memberID: dc998d7aa8a60e60, name: etcd-0,
      quota: 134217728, role: leader, version: 3.7.5}
    message: 'Protected=False (NoDiskSpace): Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi
      with its write-ahead log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. Also
      Healthy=False (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed).'
    observedEndpoints: ['http://127.0.0.1:24085']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 100%
    size: 128.7Mi
    sizes:
    - {dbSize: 134930432, hour: '2027-01-03T15:00:00Z', inUseHigh: 117063680, inUseLow: 90112, revision: 3936}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-03T15:19:02Z', generation: 1, name: etcd, namespace: default, resourceVersion: '261',
    uid: cb0cf138-2200-4792-93c2-5d4b46eed812}
  spec:
    endpoints: ['http://127.0.0.1:24085']
    quotaProtection: {earlyCompaction: true, minHistory: 2s, rescue: true}
    volumeSize: 805306368
  status:
    clusterID: ffe672cdbb915cc4
    conditions:
    - {lastTransitionTime: '2027-01-03T15:19:58Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-03T15:19:04Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-03T15:19:58Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-03T15:19:58Z', message: 'Failed: Alarms, Space. Run `etcdmaint diagnose -o wide` with
        --connection for details.', observedGeneration: 1, reason: AlarmsFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-03T15:19:30Z', message: 'Not rescued: with further writes, a member could fill its disk
        or memory with its raft log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.',
      observedGeneration: 1, reason: ProtectionHolds, status: 'False', type: Protected}
    forecast: {file: full, fileFullAt: '2027-01-03T15:22:20Z', inUse: 'not known yet: needs up to 5 h more of measurements'}
    incidents:
    - action: 'Rescued: dropped history up to revision 3272, defragmented 1 member (127.9Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 1s
      firstSeenAt: '2027-01-03T15:19:13Z'
      lastSeenAt: '2027-01-03T15:19:14Z'
      type: NoSpace
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 12s
      firstSeenAt: '2027-01-03T15:19:17Z'
      historyKeptSeconds: 2
      lastSeenAt: '2027-01-03T15:19:29Z'
      type: EarlyCompaction
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi with its write-ahead log. Stop
        the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 1s
      firstSeenAt: '2027-01-03T15:19:33Z'
      lastSeenAt: '2027-01-03T15:19:34Z'
      type: NoSpace
    - action: 'Not rescued: with further writes, a member could fill its disk or memory with its raft log. Stop the client
        that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2m1s
      firstSeenAt: '2027-01-03T15:20:03Z'
      lastSeenAt: '2027-01-03T15:22:04Z'
      type: NoSpace
    measuredAt: '2027-01-03T15:22:20Z'
    members:
    - {dbSize: 134930432, dbSizeInUse: 115564544, endpoint: 'http://127.0.0.1:24085', memberID: dc998d7aa8a60e60, name: etcd-0,
      quota: 134217728, role: leader, version: 3.7.5}
    message: 'Protected=False (ProtectionHolds): Not rescued: with further writes, a member could fill its disk or memory
      with its raft log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. Also Healthy=False
      (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed).'
    observedEndpoints: ['http://127.0.0.1:24085']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 100%
    size: 128.7Mi
    sizes:
    - {dbSize: 134930432, hour: '2027-01-03T15:00:00Z', inUseHigh: 117063680, inUseLow: 90112, revision: 3937}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2027-01-03T15:20:00Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '262'
    uid: 3ae7a7cc-41d3-454b-a9a9-d1ca11d4997a
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    conditions:
    - {lastTransitionTime: '2027-01-03T15:22:20Z', message: 'etcd is left full: with further writes, a member could fill its
        disk or memory with its raft log. Stop the client that fills etcd, and run `etcdmaint rescue`', observedGeneration: 1,
      reason: ProtectionHolds, status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-03T15:22:20Z', message: 'etcd is left full: with further writes, a member could fill its
        disk or memory with its raft log. Stop the client that fills etcd, and run `etcdmaint rescue`', observedGeneration: 1,
      reason: ProtectionHolds, status: 'False', type: Ready}
    members: []
    observedGeneration: 1
    phase: Pending
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-03T15:22:33Z', generation: 1, name: etcd, namespace: default, resourceVersion: '237',
    uid: 31cd07f1-0732-4133-91c7-1fef8120b894}
  spec:
    endpoints: ['http://127.0.0.1:15732']
    quotaProtection: {earlyCompaction: true, minHistory: 2s, rescue: true}
    volumeSize: 805306368
  status:
    clusterID: 558eda6471848869
    conditions:
    - {lastTransitionTime: '2027-01-03T15:23:33Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-03T15:22:37Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-03T15:23:33Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-03T15:23:33Z', message: 'Failed: Alarms, Space. Run `etcdmaint diagnose -o wide` with
        --connection for details.', observedGeneration: 1, reason: AlarmsFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-03T15:23:06Z', message: 'Not rescued: with further writes, member etcd-0 could fill its
        volume of 768Mi with its write-ahead log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint
        rescue`.', observedGeneration: 1, reason: NoDiskSpace, status: 'False', type: Protected}
    forecast: {file: full, fileFullAt: '2027-01-03T15:23:33Z', inUse: 'not known yet: needs up to 5 h more of measurements'}
    incidents:
    - action: 'Rescued: dropped history up to revision 3272, defragmented 1 member (131.3Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2s
      firstSeenAt: '2027-01-03T15:22:48Z'
      lastSeenAt: '2027-01-03T15:22:50Z'
      type: NoSpace
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 9s
      firstSeenAt: '2027-01-03T15:22:54Z'
      historyKeptSeconds: 2
      lastSeenAt: '2027-01-03T15:23:03Z'
      type: EarlyCompaction
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi with its write-ahead log. Stop
        the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 0s
      firstSeenAt: '2027-01-03T15:23:09Z'
      lastSeenAt: '2027-01-03T15:23:09Z'
      type: NoSpace
    measuredAt: '2027-01-03T15:23:33Z'
    members:
    - {dbSize: 135421952, dbSizeInUse: 117551104, endpoint: 'http://127.0.0.1:15732', memberID: 50f85fbc3f943546, name: etcd-0,
      quota: 134217728, role: leader, version: 3.5.35}
    message: 'Protected=False (NoDiskSpace): Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi
      with its write-ahead log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. Also
      Healthy=False (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed).'
    observedEndpoints: ['http://127.0.0.1:15732']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 100%
    size: 129.1Mi
    sizes:
    - {dbSize: 135421952, hour: '2027-01-03T15:00:00Z', inUseHigh: 117551104, inUseLow: 86016, revision: 3884}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-03T15:22:33Z', generation: 1, name: etcd, namespace: default, resourceVersion: '260',
    uid: 31cd07f1-0732-4133-91c7-1fef8120b894}
  spec:
    endpoints: ['http://127.0.0.1:15732']
    quotaProtection: {earlyCompaction: true, minHistory: 2s, rescue: true}
    volumeSize: 805306368
  status:
    clusterID: 558eda6471848869
    conditions:
    - {lastTransitionTime: '2027-01-03T15:23:33Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-03T15:22:37Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-03T15:23:33Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-03T15:23:33Z', message: 'Failed: Alarms, Space. Run `etcdmaint diagnose -o wide` with
        --connection for details.', observedGeneration: 1, reason: AlarmsFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-03T15:23:06Z', message: 'Not rescued: with further writes, a member could fill its disk
        or memory with its raft log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.',
      observedGeneration: 1, reason: ProtectionHolds, status: 'False', type: Protected}
    forecast: {file: full, fileFullAt: '2027-01-03T15:25:55Z', inUse: 'not known yet: needs up to 5 h more of measurements'}
    incidents:
    - action: 'Rescued: dropped history up to revision 3272, defragmented 1 member (131.3Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2s
      firstSeenAt: '2027-01-03T15:22:48Z'
      lastSeenAt: '2027-01-03T15:22:50Z'
      type: NoSpace
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 9s
      firstSeenAt: '2027-01-03T15:22:54Z'
      historyKeptSeconds: 2
      lastSeenAt: '2027-01-03T15:23:03Z'
      type: EarlyCompaction
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi with its write-ahead log. Stop
        the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 0s
      firstSeenAt: '2027-01-03T15:23:09Z'
      lastSeenAt: '2027-01-03T15:23:09Z'
      type: NoSpace
    - action: 'Not rescued: with further writes, a member could fill its disk or memory with its raft log. Stop the client
        that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2m2s
      firstSeenAt: '2027-01-03T15:23:38Z'
      lastSeenAt: '2027-01-03T15:25:40Z'
      type: NoSpace
    measuredAt: '2027-01-03T15:25:55Z'
    members:
    - {dbSize: 135421952, dbSizeInUse: 116051968, endpoint: 'http://127.0.0.1:15732', memberID: 50f85fbc3f943546, name: etcd-0,
      quota: 134217728, role: leader, version: 3.5.35}
    message: 'Protected=False (ProtectionHolds): Not rescued: with further writes, a member could fill its disk or memory
      with its raft log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. Also Healthy=False
      (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed).'
    observedEndpoints: ['http://127.0.0.1:15732']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 100%
    size: 129.1Mi
    sizes:
    - {dbSize: 135421952, hour: '2027-01-03T15:00:00Z', inUseHigh: 117551104, inUseLow: 86016, revision: 3885}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2027-01-03T15:23:35Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '261'
    uid: 76c58c22-2a3f-4dfd-a7e4-f6d9a40da5dd
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    conditions:
    - {lastTransitionTime: '2027-01-03T15:25:55Z', message: 'etcd is left full: with further writes, a member could fill its
        disk or memory with its raft log. Stop the client that fills etcd, and run `etcdmaint rescue`', observedGeneration: 1,
      reason: ProtectionHolds, status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-03T15:25:55Z', message: 'etcd is left full: with further writes, a member could fill its
        disk or memory with its raft log. Stop the client that fills etcd, and run `etcdmaint rescue`', observedGeneration: 1,
      reason: ProtectionHolds, status: 'False', type: Ready}
    members: []
    observedGeneration: 1
    phase: Pending
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-03T15:26:20Z', generation: 1, name: etcd, namespace: default, resourceVersion: '221',
    uid: b8997ae1-841c-4b05-99ef-a2f774723af0}
  spec:
    auth:
      credentialsSecretRef: {name: etcd, passwordKey: root-password}
    endpoints: ['https://127.0.0.1:19784']
    tls:
      caSecretRef: {key: authority.pem, name: etcd}
      clientCertSecretRef: {certificateKey: client.pem, name: etcd, privateKeyKey: client-key.pem}
  status:
    clientCertificateExpires: '2027-01-04T15:26:08Z'
    clusterID: d349cc369cf924b2
    conditions:
    - {lastTransitionTime: '2027-01-03T15:26:27Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-03T15:26:27Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-03T15:26:27Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-03T15:26:27Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-03T15:26:27Z', message: 'The client certificate in Secret default/etcd expires on 2027-01-04T15:26:08Z.
        From then etcd refuses this operator''s connections, and no EtcdDefrag of this cluster can run, and no rescue. Renew
        it in that Secret.', observedGeneration: 1, reason: ExpiresSoon, status: 'True', type: ClientCertificateExpiring}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-03T15:26:27Z'
    members:
    - {dbSize: 28672, dbSizeInUse: 24576, endpoint: 'https://127.0.0.1:19784', memberID: 510bd41acbbf7c0c, name: etcd-0, quota: 2147483648,
      role: leader, version: 3.7.5}
    message: 'ClientCertificateExpiring=True (ExpiresSoon): The client certificate in Secret default/etcd expires on 2027-01-04T15:26:08Z.
      From then etcd refuses this operator''s connections, and no EtcdDefrag of this cluster can run, and no rescue. Renew
      it in that Secret.'
    observedEndpoints: ['https://127.0.0.1:19784']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 28Ki
    sizes:
    - {dbSize: 28672, hour: '2027-01-03T15:00:00Z', inUseHigh: 24576, inUseLow: 24576, revision: 1}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-03T15:26:35Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '582',
    uid: b49135f9-1eb8-41ee-b2b7-4a3cffcc2201}
  spec:
    endpoints: ['http://127.0.0.1:27917']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    clusterID: 1f159253ce115658
    conditions:
    - {lastTransitionTime: '2027-01-03T15:26:41Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-03T15:26:41Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-03T15:26:41Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-03T15:26:41Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-03T15:27:00Z', message: 'New reports.example.com in namespace scanner, written by scanner,
        are filling etcd, by 12.7Mi a minute. Live data takes about 54 % of the quota at most. It fills the quota within 1m8s
        at this pace. Compaction does not help. Stop the writer, or run `etcdmaint brake reports.example.com --namespace=scanner
        --manager=scanner` in the cluster that this etcd serves. The operator sets no brake, because the chart value brake.resources
        does not list them.', observedGeneration: 1, reason: LiveDataGrows, status: 'False', type: Protected}
    flood: {namespace: scanner, resource: reports.example.com, writer: scanner}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-03T15:27:00Z'
    members:
    - {dbSize: 19578880, dbSizeInUse: 19124224, endpoint: 'http://127.0.0.1:27917', memberID: ca1c180033cf9db4, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: 'Protected=False (LiveDataGrows): New reports.example.com in namespace scanner, written by scanner, are filling
      etcd, by 12.7Mi a minute. Live data takes about 54 % of the quota at most. It fills the quota within 1m8s at this pace.
      Compaction does not help. Stop the writer, or run `etcdmaint brake reports.example.com --namespace=scanner --manager=scanner`
      in the cluster that this etcd serves. The operator sets no brake, because the chart value brake.resources does not list
      them.'
    observedEndpoints: ['http://127.0.0.1:27917']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 58%
    size: 18.7Mi
    sizes:
    - {dbSize: 19578880, hour: '2027-01-03T15:00:00Z', inUseHigh: 19124224, inUseLow: 15278080, revision: 579}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-03T15:27:12Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '617',
    uid: be873c79-f7bd-4076-86f9-6931756e68d1}
  spec:
    endpoints: ['http://127.0.0.1:29842']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    clusterID: 2f98f5885d619e3a
    conditions:
    - {lastTransitionTime: '2027-01-03T15:27:19Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-03T15:27:19Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-03T15:27:19Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-03T15:27:19Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-03T15:27:41Z', message: 'New keys below /queue/jobs/ are filling etcd, by 11.4Mi a minute.
        Live data takes about 55 % of the quota at most. It fills the quota within 1m15s at this pace. Compaction does not
        help. Stop the writer. `etcdmaint diagnose` shows what to delete.', observedGeneration: 1, reason: LiveDataGrows,
      status: 'False', type: Protected}
    flood: {prefix: /queue/jobs/}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-03T15:27:41Z'
    members:
    - {dbSize: 19636224, dbSizeInUse: 19279872, endpoint: 'http://127.0.0.1:29842', memberID: 1fdbed2b0c851f47, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: 'Protected=False (LiveDataGrows): New keys below /queue/jobs/ are filling etcd, by 11.4Mi a minute. Live data
      takes about 55 % of the quota at most. It fills the quota within 1m15s at this pace. Compaction does not help. Stop
      the writer. `etcdmaint diagnose` shows what to delete.'
    observedEndpoints: ['http://127.0.0.1:29842']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 58%
    size: 18.7Mi
    sizes:
    - {dbSize: 19636224, hour: '2027-01-03T15:00:00Z', inUseHigh: 19279872, inUseLow: 15507456, revision: 615}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2027-01-03T15:12:21Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '340'
    uid: 27d63bb3-6a92-48f1-871c-8771bea16275
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    conditions:
    - {lastTransitionTime: '2027-01-03T15:12:22Z', message: 'member etcd-0 is being defragmented

        Room on the disk is not checked: set spec.volumeSize of the EtcdConnection

        The time that liveness probes allow is not known: set spec.maxTurn

        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Running, status: 'True', type: Progressing}
    - {lastTransitionTime: '2027-01-03T15:12:21Z', message: member etcd-0 is being defragmented, observedGeneration: 1, reason: Running,
      status: 'False', type: Ready}
    defragmented: 0
    members:
    - {dbSizeBefore: 106196992, dbSizeInUseBefore: 105750528, memberID: 88105dded0bd2215, message: '436Ki reclaimable; rule.all;
        a defragmentation of 2.1s is expected (at an assumed 50 MB/s); leadership stays: there is one voter', name: etcd-0,
      outcome: Pending, quotaBytes: 2147483648, reason: InFlight, role: leader, startedAt: '2027-01-03T15:12:22Z'}
    observedGeneration: 1
    phase: Running
    reclaimed: '0'
    reclaimedBytes: 0
    startedAt: '2027-01-03T15:12:22Z'
read: '{"v":1,"turns":[{"member":"e4c4603412fb7df3","finishedAt":"2027-01-03T15:26:07+00:00","inUse":105443328,"seconds":1.8,"restarted":false,"budget":null,"read":1.0}]}'
restarts: {confirmed: '{"v":1,"turns":[{"member":"9e737febb6b99eee","finishedAt":"2027-01-03T15:16:21+00:00","inUse":5287936,"seconds":12.1,"restarted":true,"budget":10.0,"confirmed":true}]}',
  doubtful: '{"v":1,"turns":[{"member":"575edc75f20ea205","finishedAt":"2027-01-03T15:16:00+00:00","inUse":5292032,"seconds":0.1,"restarted":true,"budget":3600.0}]}',
  repeated: '{"v":1,"turns":[{"member":"575edc75f20ea205","finishedAt":"2027-01-03T15:16:04+00:00","inUse":5095424,"seconds":0.0,"restarted":true,"budget":3600.0,"repeated":true}]}'}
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
values: {aescbc: 6b38733a656e633a6165736362633a76313a6b3ade15b9f85db494ad5ae29ce521d5e0eae3e1cb8a6b4b699e4dc740a679b48e49dbee20efa4fb104f958e9217dc0a25ee5bcacf4f36620eeb232bd29618cd72f2af9c0e18d88ea54085dcceef74baf9b7cb2e5d9b2ef1146586bd122fee7c0ab941d6ec2a6c2f09f1077aebc09f4e8cb1da559c271f10ce11f6baeb783e94371be200c2febd37647381cc2c8ca26a47c0,
  aesgcm: 6b38733a656e633a61657367636d3a76313a6b3aae3dcbc98a0e08ec77af5023df9dbbfea59b8f2413e694da39394fd1b50150332f67835f245483142a4716d2f413a1aba8baa7799a7edac0d6c616799293fd176083e34f584c0c2793bc3e286ca867acc5a08cdd983bd12c0d0c564de129dea883f8f52a1ff02c27a77118d3ab87715944d1255adc393992cf4240548e50f5d2a1fcb8c034b1273d754dfc5d39941966044a,
  frame: 006b3873014c5dfaa2d81fcbb62866e0e2e7622a3314e274cecf4bcb4cf74d2c10da23cfc5cfc59828c59e929a96589a53a2c5582ab4429e8b393bb55268817c717e6eaa42797e514ab142627a62669ec2a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a800dd05a418941800,
  secretbox: 6b38733a656e633a736563726574626f783a76313a6b3a3b4eaf9087f8e4c12a01fd85106aa2ffec88a202fde1a377e70886ee478e260f749b3e32728b3b0cc2032124a6478579fd1fd1c4f0e903f2fcdc9db206c328cb4024377fb84f82f5d7b356ac8ffb1e6960e527697d638336387732bcc18384a5a8d30c20e42a1726c4cc402fb439476b2099860f8890d6311763f67b82f45771c82dbde237f1044045bf43e45d05cb6d4586969544a5d5b236e7902cd56e}
