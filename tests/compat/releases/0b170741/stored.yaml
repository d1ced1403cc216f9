applied:
  observe:
  - apiVersion: etcdmaint.io/v1alpha1
    kind: EtcdConnection
    metadata:
      annotations: {etcdmaint.io/applied-values: '{"mode":"observe","values":{"compaction.interval":"10m"},"replaced":{"quotaBackendBytes":null},"found":{"endpoints":["https://cp.example:29693"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2027-01-05T05:03:16Z'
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
        time: '2027-01-05T05:03:16Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '248'
      uid: 07f46f3a-0eb3-4d0f-b37b-55b2e007d631
    spec:
      endpoints: ['https://cp.example:29693']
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
      creationTimestamp: '2027-01-05T05:03:16Z'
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
        time: '2027-01-05T05:03:16Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '247'
      uid: 7e16b00c-32eb-4a20-bb48-c29c5c08b628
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
      annotations: {etcdmaint.io/applied-values: '{"mode":"off","values":{"compaction.interval":"10m"},"replaced":{"quotaBackendBytes":null},"found":{"endpoints":["https://cp.example:29693"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2027-01-05T05:03:16Z'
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
        time: '2027-01-05T05:03:19Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '268'
      uid: 07f46f3a-0eb3-4d0f-b37b-55b2e007d631
    spec:
      endpoints: ['https://cp.example:29693']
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
      creationTimestamp: '2027-01-05T05:03:16Z'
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
        time: '2027-01-05T05:03:19Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '265'
      uid: 7e16b00c-32eb-4a20-bb48-c29c5c08b628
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
      annotations: {etcdmaint.io/applied-values: '{"mode":"protect","values":{"compaction.interval":"10m"},"replaced":{"compaction.interval":null,"quotaBackendBytes":null,"quotaProtection.earlyCompaction":null,"quotaProtection.rescue":null},"found":{"endpoints":["https://cp.example:29693"],"kubernetesStorage.prefix":"/registry","tls.caSecretRef.name":"kube-etcd-ca","tls.caSecretRef.key":"ca.crt","tls.clientCertSecretRef.name":"kube-etcd-client"},"applied_flags":{"quotaBackendBytes":"3221225472"}}'}
      creationTimestamp: '2027-01-05T05:03:16Z'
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
        time: '2027-01-05T05:03:17Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '257'
      uid: 07f46f3a-0eb3-4d0f-b37b-55b2e007d631
    spec:
      compaction: {interval: 10m}
      endpoints: ['https://cp.example:29693']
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
      creationTimestamp: '2027-01-05T05:03:16Z'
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
        time: '2027-01-05T05:03:17Z'
      name: kube-etcd
      namespace: kube-system
      resourceVersion: '256'
      uid: 7e16b00c-32eb-4a20-bb48-c29c5c08b628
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
    creationTimestamp: '2027-01-05T04:59:48Z'
    generation: 1
    labels: {etcdmaint.io/automatic: 'true'}
    name: auto-reports-a4a27b-05045948
    resourceVersion: '964'
    uid: 7c12f98e-fa90-4a8b-adfc-128761c49876
  spec: {manager: scanner, namespace: scanner, reason: etcdmaint renews it while the other clients need the room., resource: reports.example.com,
    until: '2027-01-05T05:09:48Z'}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdBrake
  metadata: {creationTimestamp: '2027-01-05T04:58:57Z', generation: 1, name: secrets-595bf5, resourceVersion: '265', uid: 23a902fe-797d-4d5c-ad46-53080ddb2043}
  spec: {namespace: shop, reason: A test., resource: secrets, until: '2027-01-05T05:58:57Z', user: shop}
holds:
  '3.5':
    log: {key: etcdmaint.io/raft-log, ttl: 3600, value: '{"v":1,"members":{"14948a5181bcb4c6":{"reading":{"logged":117488224,"snapshots":1,"started":1799125624.18,"index":3295,"puts":3519,"stored":115032502},"interval":{"before":{"logged":117488224,"snapshots":1,"started":1799125624.18,"index":3295,"puts":3519,"stored":115032502},"since":3035,"least":260,"most":3035},"pace":{"size":500027,"rate":12879545},"counted":115025256,"unplaced":0,"let_in":1006960}}}'}
    tickets: {? '' : '{"v": 1, "takeoverSeconds": 120}', 00000000000000006296: '', 00000000000000006297: '', 00000000000000006298: '',
      00000000000000006299: '', '00000000000000006300': '', '00000000000000006301': '', '00000000000000006302': '', '00000000000000006303': '',
      '00000000000000006304': '', '00000000000000006305': '', '00000000000000006306': '', '00000000000000006307': '', 00000000000000006308: '',
      00000000000000006309: '', '00000000000000006310': '', '00000000000000006311': '', '00000000000000006312': '', '00000000000000006313': '',
      '00000000000000006314': '', '00000000000000006315': '', '00000000000000006316': '', '00000000000000006317': '', 00000000000000006318: '',
      00000000000000006319: '', '00000000000000006320': '', '00000000000000006321': '', '00000000000000006322': '', '00000000000000006323': '',
      '00000000000000006324': '', '00000000000000006325': ''}
  '3.7':
    log: {key: etcdmaint.io/raft-log, ttl: 3600, value: '{"v":1,"members":{"d0277d374e40e80e":{"reading":{"logged":193284464,"snapshots":1,"started":1799125417.94,"index":3456,"puts":3683,"stored":null},"interval":{"before":{"logged":193284464,"snapshots":1,"started":1799125417.94,"index":3456,"puts":3683,"stored":null},"since":3035,"least":421,"most":3035},"pace":{"size":488370,"rate":13749219},"counted":192069600,"unplaced":0,"let_in":null}}}'}
    tickets: {? '' : '{"v": 1, "takeoverSeconds": 120}', 00000000000000006296: '', 00000000000000006297: '', 00000000000000006298: '',
      00000000000000006299: '', '00000000000000006300': '', '00000000000000006301': '', '00000000000000006302': '', '00000000000000006303': '',
      '00000000000000006304': '', '00000000000000006305': '', '00000000000000006306': '', '00000000000000006307': '', 00000000000000006308: '',
      00000000000000006309: '', '00000000000000006310': '', '00000000000000006311': '', '00000000000000006312': '', '00000000000000006313': '',
      '00000000000000006314': '', '00000000000000006315': '', '00000000000000006316': '', '00000000000000006317': '', 00000000000000006318: '',
      00000000000000006319: '', '00000000000000006320': '', '00000000000000006321': '', '00000000000000006322': '', '00000000000000006323': '',
      '00000000000000006324': '', '00000000000000006325': ''}
keys: {/etcdmaint.io/gateway/registry/policy: "{\n \"frameFormat\": 1,\n \"compress\": [],\n \"owner\": \"9a9657b5-1a47-4b4c-aa8d-d1744dbb7a45\"\
    ,\n \"largestValue\": 1507328,\n \"file\": \"apiVersion: apiserver.config.k8s.io/v1alpha1\\nkind: StorageCompressionConfiguration\\\
    nresources:\\n- resources:\\n  - \\\"configmaps\\\"\\n  algorithm: \\\"Deflate\\\"\\n\"\n}", etcdmaint.io/lock: '{"v":1,"holder":"default/etcdmaint/c31f3330-433f-45b9-897e-0032010d2a71","epoch":"0-aa34541e","run":"default/now","uid":"f13f1a40-bc98-4359-9333-c408d16a7e3d","member":"bf6fa56f2f9140d2","since":"2027-01-05T04:57:40+00:00","defragCount":0,"processStart":1799125043.95}',
  etcdmaint.io/turns: '{"v":1,"turns":[{"member":"bf6fa56f2f9140d2","finishedAt":"2027-01-05T04:57:41+00:00","inUse":105758720,"seconds":1.1,"restarted":false,"budget":null}]}'}
objects:
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-05T04:57:31Z', generation: 1, name: etcd, namespace: default, resourceVersion: '221',
    uid: 9594ad50-f7f6-425a-b254-dc4021056f16}
  spec:
    compaction: {interval: 5m}
    endpoints: ['http://127.0.0.1:20615']
    kubernetesStorage: {prefix: /registry}
  status:
    clusterID: e55cc60fd5765344
    compaction: {}
    conditions:
    - {lastTransitionTime: '2027-01-05T04:57:32Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-05T04:57:32Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-05T04:57:32Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-05T04:57:32Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-05T04:57:32Z', message: The first compaction takes up to two intervals of 5m., observedGeneration: 1,
      reason: Starting, status: Unknown, type: Compacting}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-05T04:57:32Z'
    members:
    - {dbSize: 577536, dbSizeInUse: 561152, endpoint: 'http://127.0.0.1:20615', memberID: bf6fa56f2f9140d2, name: etcd-0,
      quota: 2147483648, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:20615']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 564Ki
    sizes:
    - {dbSize: 577536, hour: '2027-01-05T04:00:00Z', inUseHigh: 561152, inUseLow: 561152, revision: 219}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefragPolicy
  metadata: {creationTimestamp: '2027-01-05T04:57:31Z', generation: 1, name: nightly, namespace: default, resourceVersion: '220',
    uid: 998a113e-e0a8-4102-b3e7-d47e3331657e}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    concurrencyPolicy: Forbid
    leaderTransfer: Always
    schedule: {cron: 0 3 * * *}
  status:
    active: []
    conditions:
    - {lastTransitionTime: '2027-01-05T04:57:32Z', message: 'No run is due. The next is made at 2027-01-06 03:00:00 UTC.',
      observedGeneration: 1, reason: Scheduled, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-05T04:57:32Z', message: 'No run is due. The next is made at 2027-01-06 03:00:00 UTC.',
      observedGeneration: 1, reason: Scheduled, status: 'True', type: Active}
    - {lastTransitionTime: '2027-01-05T04:57:32Z', message: No run is over yet., observedGeneration: 1, reason: NoRunYet,
      status: Unknown, type: Healthy}
    members: []
    nextScheduleTime: '2027-01-06T03:00:00Z'
    observedGeneration: 1
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2027-01-05T04:57:40Z', generation: 1, name: now, namespace: default, resourceVersion: '348',
    uid: f13f1a40-bc98-4359-9333-c408d16a7e3d}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    completedAt: '2027-01-05T04:57:41Z'
    conditions:
    - {lastTransitionTime: '2027-01-05T04:57:41Z', message: '1 of 1 member defragmented, 428Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn
        of the EtcdConnection. Every client had to wait: etcd-0 did not answer for 1.1s', observedGeneration: 1, reason: Complete,
      status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-05T04:57:41Z', message: '1 of 1 member defragmented, 428Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn
        of the EtcdConnection. Every client had to wait: etcd-0 did not answer for 1.1s', observedGeneration: 1, reason: Complete,
      status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-05T04:57:41Z', message: '1 of 1 member defragmented, 428Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn
        of the EtcdConnection. Every client had to wait: etcd-0 did not answer for 1.1s', observedGeneration: 1, reason: Complete,
      status: 'True', type: Complete}
    defragmented: 1
    members:
    - {dbSizeAfter: 105738240, dbSizeBefore: 106176512, dbSizeInUseBefore: 105758720, finishedAt: '2027-01-05T04:57:41Z',
      memberID: bf6fa56f2f9140d2, message: '408Ki reclaimable; rule.all; leadership stays: there is one voter; done in 1.1
        s, now 100.8Mi', name: etcd-0, outcome: Defragmented, quotaBytes: 2147483648, reclaimedBytes: 438272, role: leader,
      startedAt: '2027-01-05T04:57:40Z'}
    observedGeneration: 1
    phase: Complete
    reclaimed: 428Ki
    reclaimedBytes: 438272
    startedAt: '2027-01-05T04:57:40Z'
- apiVersion: etcdmaint.io/v1alpha1
  kind: StorageCompressionConfiguration
  metadata: {creationTimestamp: '2027-01-05T04:57:31Z', generation: 1, name: etcd, namespace: default, resourceVersion: '226',
    uid: dfe4af4c-376c-4c6e-9501-655fea0adbaa}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    gateway: {}
    resources:
    - algorithm: Deflate
      resources: [configmaps]
    stage: alpha
  status:
    apiServer: {emulation: '1.34', minCompatibility: '1.33', version: v1.34.3}
    clusterID: e55cc60fd5765344
    conditions:
    - {lastTransitionTime: '2027-01-05T04:57:35Z', message: 'no gateway runs in front of this etcd: start one on each control-plane
        host, from examples/gateway.yaml', observedGeneration: 1, reason: NoGateway, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-05T04:57:35Z', message: the policy has 1 entry, observedGeneration: 1, reason: Valid,
      status: 'True', type: Valid}
    - {lastTransitionTime: '2027-01-05T04:57:35Z', message: 'the API server that answered is v1.34.3, minimum compatibility
        version 1.33; it would not start with this file: spec.resources[0].algorithm compresses, which needs a minimum compatibility
        version of 1.38 or newer (release 1.38 with --min-compatibility-version=1.38; the default of a later one will do).
        Before 1.38, a gateway can compress instead. Behind a load balancer other replicas may differ', observedGeneration: 1,
      reason: MinCompatibilityTooLow, status: 'False', type: Published}
    - {lastTransitionTime: '2027-01-05T04:57:38Z', message: 196 values at revision 224, observedGeneration: 1, reason: Consistent,
      status: 'True', type: Audited}
    - {lastTransitionTime: '2027-01-05T04:57:38Z', message: none of 196 values is damaged; encrypted values were not decrypted,
      observedGeneration: 1, reason: NoneFound, status: 'False', type: Damaged}
    - {lastTransitionTime: '2027-01-05T04:57:35Z', message: 'no gateway runs in front of this etcd: start one on each control-plane
        host, from examples/gateway.yaml', observedGeneration: 1, reason: NoGateway, status: 'False', type: Converged}
    gateways:
      apiServers: 1
      checkedAt: '2027-01-05T04:57:38Z'
      compressed: []
      gateways: []
      policyRevision: 222
      proven: []
      throughGateways: 0
      verified: [configmaps]
    lastAudit:
      clusterID: e55cc60fd5765344
      completedAt: '2027-01-05T04:57:35Z'
      consistent: true
      damaged: 0
      encryption: []
      firstRevision: 224
      forms:
      - {form: protobuf, values: 165}
      - {form: json, values: 31}
      lastRevision: 224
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
      startedAt: '2027-01-05T04:57:35Z'
      values: 196
    observedGeneration: 1
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-05T04:57:48Z', generation: 2, name: etcd, namespace: default, resourceVersion: '329',
    uid: 1821040c-4e43-4326-be8c-8c2595768316}
  spec:
    endpoints: ['http://127.0.0.1:23262', 'http://127.0.0.1:29641', 'http://127.0.0.1:31117']
    quotaProtection: {earlyCompaction: false, rescue: true}
  status:
    clusterID: 7c619f8d16c96c49
    conditions:
    - {lastTransitionTime: '2027-01-05T04:57:49Z', message: '3 members answer. Member etcd-1 leads, and no alarm is armed.',
      observedGeneration: 2, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-05T04:57:49Z', message: 3 members answer., observedGeneration: 2, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-05T04:57:49Z', message: 'Member etcd-1 leads, and no alarm is armed.', observedGeneration: 2,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-05T04:58:51Z', message: No check failed., observedGeneration: 2, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-05T04:57:49Z', message: Early compaction is off. The rescue is on. Room on the disk is
        not checked., observedGeneration: 2, reason: Protected, status: 'True', type: Protected}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    incidents:
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: default, percent: 100, resource: secrets, writer: syncer}
      duration: 0s
      firstSeenAt: '2027-01-05T04:58:46Z'
      historyKeptSeconds: 43
      lastSeenAt: '2027-01-05T04:58:46Z'
      type: EarlyCompaction
    - action: 'Rescued: dropped history up to revision 316, defragmented 3 members (92.8Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: default, percent: 100, resource: secrets, writer: syncer}
      duration: 2s
      firstSeenAt: '2027-01-05T04:58:49Z'
      lastSeenAt: '2027-01-05T04:58:51Z'
      type: NoSpace
    measuredAt: '2027-01-05T04:58:51Z'
    members:
    - {dbSize: 864256, dbSizeInUse: 864256, endpoint: 'http://127.0.0.1:29641', memberID: 07bdd9279a151e41, name: etcd-1,
      quota: 33554432, role: leader, version: 3.7.5}
    - {dbSize: 851968, dbSizeInUse: 851968, endpoint: 'http://127.0.0.1:31117', memberID: b7431a20b488ec29, name: etcd-2,
      quota: 33554432, role: follower, version: 3.7.5}
    - {dbSize: 839680, dbSizeInUse: 839680, endpoint: 'http://127.0.0.1:23262', memberID: bc9f1117af5835c7, name: etcd-0,
      quota: 33554432, role: follower, version: 3.7.5}
    message: Member etcd-1 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:23262', 'http://127.0.0.1:29641', 'http://127.0.0.1:31117']
    observedGeneration: 2
    protected: 'True'
    quotaUsed: 2%
    size: 844Ki
    sizes:
    - {dbSize: 864256, hour: '2027-01-05T04:00:00Z', inUseHigh: 18116608, inUseLow: 851968, revision: 326}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-05T04:58:56Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '967',
    uid: 87824f3c-a57d-48ae-b881-277b0a3f2f2c}
  spec:
    endpoints: ['http://127.0.0.1:28265']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    brakes:
    - {manager: scanner, namespace: scanner, resource: reports.example.com, state: InForce}
    clusterID: d108633bf59ce61a
    conditions:
    - {lastTransitionTime: '2027-01-05T04:58:58Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-05T04:58:58Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-05T04:58:58Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-05T04:58:58Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-05T04:59:48Z', message: An EtcdBrake denies new secrets in namespace shop by user shop.
        An EtcdBrake denies new reports.example.com in namespace scanner with field manager scanner. Early compaction is on.
        The rescue is on. Room on the disk is not checked., observedGeneration: 1, reason: Braked, status: 'True', type: Protected}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-05T04:59:48Z'
    members:
    - {dbSize: 25825280, dbSizeInUse: 24342528, endpoint: 'http://127.0.0.1:28265', memberID: 1f9b0c843fd18510, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:28265']
    observedGeneration: 1
    protected: 'True'
    quotaUsed: 76%
    size: 24.6Mi
    sizes:
    - {dbSize: 25825280, hour: '2027-01-05T04:00:00Z', inUseHigh: 24342528, inUseLow: 868352, revision: 966}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-05T04:58:56Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '978',
    uid: 87824f3c-a57d-48ae-b881-277b0a3f2f2c}
  spec:
    endpoints: ['http://127.0.0.1:28265']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    brakes:
    - {manager: scanner, namespace: scanner, resource: reports.example.com, state: Lifted}
    clusterID: d108633bf59ce61a
    conditions:
    - {lastTransitionTime: '2027-01-05T04:58:58Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-05T04:58:58Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-05T04:58:58Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-05T04:58:58Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-05T04:59:48Z', message: Early compaction is on. The rescue is on. Room on the disk is
        not checked., observedGeneration: 1, reason: Protected, status: 'True', type: Protected}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-05T04:59:58Z'
    members:
    - {dbSize: 25825280, dbSizeInUse: 24244224, endpoint: 'http://127.0.0.1:28265', memberID: 1f9b0c843fd18510, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:28265']
    observedGeneration: 1
    protected: 'True'
    quotaUsed: 76%
    size: 24.6Mi
    sizes:
    - {dbSize: 25825280, hour: '2027-01-05T04:00:00Z', inUseHigh: 24342528, inUseLow: 868352, revision: 976}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-05T05:00:04Z', generation: 1, name: etcd, namespace: default, resourceVersion: '228',
    uid: b0a3abf3-6c18-4927-a797-cf5d051fbdb3}
  spec:
    endpoints: ['http://127.0.0.1:28893']
  status:
    clusterID: 0d87eb6ec2ab0d24
    conditions:
    - {lastTransitionTime: '2027-01-05T05:01:02Z', message: '2 members answer. Member etcd-1 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-05T05:01:02Z', message: 2 members answer., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-05T05:01:02Z', message: 'Member etcd-1 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-05T05:00:32Z', message: 'Failed: Voters. Run `etcdmaint diagnose -o wide` with --connection
        for details.', observedGeneration: 1, reason: VotersFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-05T05:01:02Z', message: 'No member of this cluster is at http://127.0.0.1:28893. The operator
        remembers the addresses in status.members. Put those into spec.endpoints, or run `etcdmaint connect` again.', observedGeneration: 1,
      reason: NoMemberThere, status: 'True', type: EndpointsOutdated}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-05T05:01:02Z'
    members:
    - {dbSize: 28672, dbSizeInUse: 24576, endpoint: 'http://127.0.0.1:25819', memberID: 27bd4a1e3c319691, name: etcd-1, quota: 2147483648,
      role: leader, version: 3.7.5}
    - {dbSize: 28672, dbSizeInUse: 24576, endpoint: 'http://127.0.0.1:26145', memberID: b752d8af302b963e, name: etcd-2, quota: 2147483648,
      role: follower, version: 3.7.5}
    message: 'ChecksPassed=False (VotersFailed): Failed: Voters. Run `etcdmaint diagnose -o wide` with --connection for details.
      Also EndpointsOutdated=True (NoMemberThere).'
    observedEndpoints: ['http://127.0.0.1:28893']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 28Ki
    sizes:
    - {dbSize: 28672, hour: '2027-01-05T05:00:00Z', inUseHigh: 24576, inUseLow: 24576, revision: 1}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefragPolicy
  metadata: {creationTimestamp: '2027-01-05T05:01:34Z', generation: 1, name: often, namespace: default, resourceVersion: '273',
    uid: 1be684f7-5138-412b-bf67-36a6f2ea9a83}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    concurrencyPolicy: Forbid
    leaderTransfer: Always
    rule: {all: true}
    schedule: {cron: '* * * * *'}
  status:
    active: []
    conditions:
    - {lastTransitionTime: '2027-01-05T05:01:35Z', message: 'No run is due. The next is made at 2027-01-05 05:04:00 UTC.',
      observedGeneration: 1, reason: Scheduled, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-05T05:01:35Z', message: 'No run is due. The next is made at 2027-01-05 05:04:00 UTC.',
      observedGeneration: 1, reason: Scheduled, status: 'True', type: Active}
    - {lastTransitionTime: '2027-01-05T05:02:01Z', message: often-29985423 is Complete., observedGeneration: 1, reason: LastRunSucceeded,
      status: 'True', type: Healthy}
    lastRun: {cause: Schedule, completedAt: '2027-01-05T05:03:11Z', name: often-29985423, phase: Complete, reason: Complete,
      reclaimed: 56Ki}
    lastScheduleTime: '2027-01-05T05:03:00Z'
    lastSuccessfulTime: '2027-01-05T05:03:11Z'
    members:
    - {defragmentedAt: '2027-01-05T05:03:00Z', memberID: 5fd19931a1f58f6c}
    - {defragmentedAt: '2027-01-05T05:02:00Z', memberID: 6cb9bc9b75e27645}
    - {defragmentedAt: '2027-01-05T05:03:00Z', memberID: a1c8e4c0d730649a}
    nextScheduleTime: '2027-01-05T05:04:00Z'
    observedGeneration: 1
    skippedLeader: {dbSize: 1040384, dbSizeInUse: 1028096, memberID: 6cb9bc9b75e27645, retryAt: '2027-01-05T06:02:15Z', skippedAt: '2027-01-05T05:03:11Z'}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2027-01-05T05:03:25Z', generation: 1, name: now, namespace: default, resourceVersion: '235',
    uid: 47d72953-409a-43dc-98fe-491d55203d8f}
  spec:
    clusterRef: {kind: EtcdCluster, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    clusterKind: EtcdConnection
    completedAt: '2027-01-05T05:03:26Z'
    conditions:
    - {lastTransitionTime: '2027-01-05T05:03:26Z', message: '1 of 1 member defragmented, 332Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn
        of the EtcdConnection. Every client had to wait: etcd-0 did not answer for 10ms', observedGeneration: 1, reason: Complete,
      status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-05T05:03:26Z', message: '1 of 1 member defragmented, 332Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn
        of the EtcdConnection. Every client had to wait: etcd-0 did not answer for 10ms', observedGeneration: 1, reason: Complete,
      status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-05T05:03:26Z', message: '1 of 1 member defragmented, 332Ki reclaimed. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn
        of the EtcdConnection. Every client had to wait: etcd-0 did not answer for 10ms', observedGeneration: 1, reason: Complete,
      status: 'True', type: Complete}
    defragmented: 1
    members:
    - {dbSizeAfter: 749568, dbSizeBefore: 1089536, dbSizeInUseBefore: 757760, finishedAt: '2027-01-05T05:03:26Z', memberID: 6273815041dd8efa,
      message: '324Ki reclaimable; rule.all; leadership stays: there is one voter; done in 0.0 s, now 732Ki', name: etcd-0,
      outcome: Defragmented, quotaBytes: 2147483648, reclaimedBytes: 339968, role: leader, startedAt: '2027-01-05T05:03:26Z'}
    observedGeneration: 1
    phase: Complete
    reclaimed: 332Ki
    reclaimedBytes: 339968
    startedAt: '2027-01-05T05:03:26Z'
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata: {creationTimestamp: '2027-01-05T05:03:33Z', generation: 1, name: now, namespace: default, resourceVersion: '224',
    uid: 8d944d7d-15d9-4ca4-9861-1c9f82b6fc02}
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    dryRun: true
    leaderTransfer: Always
    rule: {all: true}
  status:
    completedAt: '2027-01-05T05:03:34Z'
    conditions:
    - {lastTransitionTime: '2027-01-05T05:03:34Z', message: 'dry run: 1 of 1 member would be defragmented. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn
        of the EtcdConnection. Every client stops during the defragmentation: etcd-0 is the only member, and does not answer
        for about 1s', observedGeneration: 1, reason: Complete, status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-05T05:03:34Z', message: 'dry run: 1 of 1 member would be defragmented. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn
        of the EtcdConnection. Every client stops during the defragmentation: etcd-0 is the only member, and does not answer
        for about 1s', observedGeneration: 1, reason: Complete, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-05T05:03:34Z', message: 'dry run: 1 of 1 member would be defragmented. Room on the disk
        is not checked: set spec.volumeSize of the EtcdConnection. The time that liveness probes allow is not known: set spec.maxTurn
        of the EtcdConnection. Every client stops during the defragmentation: etcd-0 is the only member, and does not answer
        for about 1s', observedGeneration: 1, reason: Complete, status: 'True', type: Complete}
    defragmented: 0
    dryRun: true
    members:
    - {dbSizeBefore: 978944, dbSizeInUseBefore: 872448, memberID: cf24673f32ccb42c, message: 104Ki reclaimable; rule.all;
        a defragmentation of 20ms is expected (at an assumed 50 MB/s), name: etcd-0, outcome: Skipped, quotaBytes: 2147483648,
      reason: WouldDefragment, role: leader}
    observedGeneration: 1
    phase: Complete
    plan: would defragment 1 of 1 member, to reclaim about 104Ki
    reclaimed: '0'
    reclaimedBytes: 0
    startedAt: '2027-01-05T05:03:34Z'
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-05T05:03:41Z', generation: 1, name: etcd, namespace: default, resourceVersion: '236',
    uid: 3f425676-1120-4a9a-9b4c-32e24e10378a}
  spec:
    endpoints: ['http://127.0.0.1:29713']
    quotaProtection: {earlyCompaction: true, minHistory: 2s, rescue: true}
    volumeSize: 805306368
  status:
    clusterID: 8cb98966284195aa
    conditions:
    - {lastTransitionTime: '2027-01-05T05:04:37Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-05T05:03:42Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-05T05:04:37Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-05T05:04:37Z', message: 'Failed: Alarms, Space. Run `etcdmaint diagnose -o wide` with
        --connection for details.', observedGeneration: 1, reason: AlarmsFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-05T05:04:08Z', message: 'Not rescued: with further writes, member etcd-0 could fill its
        volume of 768Mi with its write-ahead log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint
        rescue`.', observedGeneration: 1, reason: NoDiskSpace, status: 'False', type: Protected}
    forecast: {file: full, fileFullAt: '2027-01-05T05:04:37Z', inUse: 'not known yet: needs up to 5 h more of measurements'}
    incidents:
    - action: 'Rescued: dropped history up to revision 3285, defragmented 1 member (127.9Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 1s
      firstSeenAt: '2027-01-05T05:03:51Z'
      lastSeenAt: '2027-01-05T05:03:52Z'
      type: NoSpace
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 11s
      firstSeenAt: '2027-01-05T05:03:55Z'
      historyKeptSeconds: 2
      lastSeenAt: '2027-01-05T05:04:06Z'
      type: EarlyCompaction
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi with its write-ahead log. Stop
        the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 0s
      firstSeenAt: '2027-01-05T05:04:11Z'
      lastSeenAt: '2027-01-05T05:04:11Z'
      type: NoSpace
    measuredAt: '2027-01-05T05:04:37Z'
    members:
    - {dbSize: 137924608, dbSizeInUse: 121569280, endpoint: 'http://127.0.0.1:29713', memberID: d0277d374e40e80e, name: etcd-0,
      quota: 134217728, role: leader, version: 3.7.5}
    message: 'Protected=False (NoDiskSpace): Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi
      with its write-ahead log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. Also
      Healthy=False (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed).'
    observedEndpoints: ['http://127.0.0.1:29713']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 102%
    size: 131.5Mi
    sizes:
    - {dbSize: 137924608, hour: '2027-01-05T05:00:00Z', inUseHigh: 121569280, inUseLow: 86016, revision: 3931}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-05T05:03:41Z', generation: 1, name: etcd, namespace: default, resourceVersion: '259',
    uid: 3f425676-1120-4a9a-9b4c-32e24e10378a}
  spec:
    endpoints: ['http://127.0.0.1:29713']
    quotaProtection: {earlyCompaction: true, minHistory: 2s, rescue: true}
    volumeSize: 805306368
  status:
    clusterID: 8cb98966284195aa
    conditions:
    - {lastTransitionTime: '2027-01-05T05:04:37Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-05T05:03:42Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-05T05:04:37Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-05T05:04:37Z', message: 'Failed: Alarms, Space. Run `etcdmaint diagnose -o wide` with
        --connection for details.', observedGeneration: 1, reason: AlarmsFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-05T05:04:08Z', message: 'Not rescued: with further writes, a member could fill its disk
        or memory with its raft log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.',
      observedGeneration: 1, reason: ProtectionHolds, status: 'False', type: Protected}
    forecast: {file: full, fileFullAt: '2027-01-05T05:06:57Z', inUse: 'not known yet: needs up to 5 h more of measurements'}
    incidents:
    - action: 'Rescued: dropped history up to revision 3285, defragmented 1 member (127.9Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 1s
      firstSeenAt: '2027-01-05T05:03:51Z'
      lastSeenAt: '2027-01-05T05:03:52Z'
      type: NoSpace
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 11s
      firstSeenAt: '2027-01-05T05:03:55Z'
      historyKeptSeconds: 2
      lastSeenAt: '2027-01-05T05:04:06Z'
      type: EarlyCompaction
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi with its write-ahead log. Stop
        the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 0s
      firstSeenAt: '2027-01-05T05:04:11Z'
      lastSeenAt: '2027-01-05T05:04:11Z'
      type: NoSpace
    - action: 'Not rescued: with further writes, a member could fill its disk or memory with its raft log. Stop the client
        that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2m1s
      firstSeenAt: '2027-01-05T05:04:40Z'
      lastSeenAt: '2027-01-05T05:06:41Z'
      type: NoSpace
    measuredAt: '2027-01-05T05:06:57Z'
    members:
    - {dbSize: 137924608, dbSizeInUse: 118059008, endpoint: 'http://127.0.0.1:29713', memberID: d0277d374e40e80e, name: etcd-0,
      quota: 134217728, role: leader, version: 3.7.5}
    message: 'Protected=False (ProtectionHolds): Not rescued: with further writes, a member could fill its disk or memory
      with its raft log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. Also Healthy=False
      (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed).'
    observedEndpoints: ['http://127.0.0.1:29713']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 102%
    size: 131.5Mi
    sizes:
    - {dbSize: 137924608, hour: '2027-01-05T05:00:00Z', inUseHigh: 121569280, inUseLow: 86016, revision: 3932}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2027-01-05T05:04:38Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '260'
    uid: 3a44cbec-5e10-4123-ae64-19ce8365f6cb
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    conditions:
    - {lastTransitionTime: '2027-01-05T05:06:57Z', message: 'etcd is left full: with further writes, a member could fill its
        disk or memory with its raft log. Stop the client that fills etcd, and run `etcdmaint rescue`', observedGeneration: 1,
      reason: ProtectionHolds, status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-05T05:06:57Z', message: 'etcd is left full: with further writes, a member could fill its
        disk or memory with its raft log. Stop the client that fills etcd, and run `etcdmaint rescue`', observedGeneration: 1,
      reason: ProtectionHolds, status: 'False', type: Ready}
    members: []
    observedGeneration: 1
    phase: Pending
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-05T05:07:10Z', generation: 1, name: etcd, namespace: default, resourceVersion: '237',
    uid: f4e43dfa-96ac-4cb5-95ad-ac343edbf37b}
  spec:
    endpoints: ['http://127.0.0.1:29043']
    quotaProtection: {earlyCompaction: true, minHistory: 2s, rescue: true}
    volumeSize: 805306368
  status:
    clusterID: 8bbc96a21836f92a
    conditions:
    - {lastTransitionTime: '2027-01-05T05:08:12Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-05T05:07:18Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-05T05:08:12Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-05T05:07:29Z', message: 'Failed: Alarms, Space, BackendCommit. Run `etcdmaint diagnose
        -o wide` with --connection for details.', observedGeneration: 1, reason: AlarmsFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-05T05:07:45Z', message: 'Not rescued: with further writes, member etcd-0 could fill its
        volume of 768Mi with its write-ahead log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint
        rescue`.', observedGeneration: 1, reason: NoDiskSpace, status: 'False', type: Protected}
    forecast: {file: full, fileFullAt: '2027-01-05T05:08:12Z', inUse: 'not known yet: needs up to 5 h more of measurements'}
    incidents:
    - action: 'Rescued: dropped history up to revision 3263, defragmented 1 member (128.4Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2s
      firstSeenAt: '2027-01-05T05:07:27Z'
      lastSeenAt: '2027-01-05T05:07:29Z'
      type: NoSpace
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 10s
      firstSeenAt: '2027-01-05T05:07:33Z'
      historyKeptSeconds: 2
      lastSeenAt: '2027-01-05T05:07:43Z'
      type: EarlyCompaction
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi with its write-ahead log. Stop
        the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 1s
      firstSeenAt: '2027-01-05T05:07:48Z'
      lastSeenAt: '2027-01-05T05:07:49Z'
      type: NoSpace
    measuredAt: '2027-01-05T05:08:12Z'
    members:
    - {dbSize: 134930432, dbSizeInUse: 119566336, endpoint: 'http://127.0.0.1:29043', memberID: 14948a5181bcb4c6, name: etcd-0,
      quota: 134217728, role: leader, version: 3.5.35}
    message: 'Protected=False (NoDiskSpace): Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi
      with its write-ahead log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. Also
      Healthy=False (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed).'
    observedEndpoints: ['http://127.0.0.1:29043']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 100%
    size: 128.7Mi
    sizes:
    - {dbSize: 134930432, hour: '2027-01-05T05:00:00Z', inUseHigh: 119566336, inUseLow: 86016, revision: 3861}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-05T05:07:10Z', generation: 1, name: etcd, namespace: default, resourceVersion: '260',
    uid: f4e43dfa-96ac-4cb5-95ad-ac343edbf37b}
  spec:
    endpoints: ['http://127.0.0.1:29043']
    quotaProtection: {earlyCompaction: true, minHistory: 2s, rescue: true}
    volumeSize: 805306368
  status:
    clusterID: 8bbc96a21836f92a
    conditions:
    - {lastTransitionTime: '2027-01-05T05:08:12Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Ready}
    - {lastTransitionTime: '2027-01-05T05:07:18Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-05T05:08:12Z', message: The NOSPACE alarm is armed for etcd-0., observedGeneration: 1,
      reason: NoSpaceAlarm, status: 'False', type: Healthy}
    - {lastTransitionTime: '2027-01-05T05:07:29Z', message: 'Failed: Alarms, Space, BackendCommit. Run `etcdmaint diagnose
        -o wide` with --connection for details.', observedGeneration: 1, reason: AlarmsFailed, status: 'False', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-05T05:07:45Z', message: 'Not rescued: with further writes, a member could fill its disk
        or memory with its raft log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.',
      observedGeneration: 1, reason: ProtectionHolds, status: 'False', type: Protected}
    forecast: {file: full, fileFullAt: '2027-01-05T05:10:35Z', inUse: 'not known yet: needs up to 5 h more of measurements'}
    incidents:
    - action: 'Rescued: dropped history up to revision 3263, defragmented 1 member (128.4Mi reclaimed), disarmed NOSPACE.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2s
      firstSeenAt: '2027-01-05T05:07:27Z'
      lastSeenAt: '2027-01-05T05:07:29Z'
      type: NoSpace
    - action: Compacted history ahead of the regular compaction.
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 10s
      firstSeenAt: '2027-01-05T05:07:33Z'
      historyKeptSeconds: 2
      lastSeenAt: '2027-01-05T05:07:43Z'
      type: EarlyCompaction
    - action: 'Not rescued: with further writes, member etcd-0 could fill its volume of 768Mi with its write-ahead log. Stop
        the client that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 1s
      firstSeenAt: '2027-01-05T05:07:48Z'
      lastSeenAt: '2027-01-05T05:07:49Z'
      type: NoSpace
    - action: 'Not rescued: with further writes, a member could fill its disk or memory with its raft log. Stop the client
        that writes configmaps in namespace shop, and run `etcdmaint rescue`.'
      cause: {namespace: shop, percent: 100, resource: configmaps}
      duration: 2m2s
      firstSeenAt: '2027-01-05T05:08:18Z'
      lastSeenAt: '2027-01-05T05:10:20Z'
      type: NoSpace
    measuredAt: '2027-01-05T05:10:35Z'
    members:
    - {dbSize: 134930432, dbSizeInUse: 118067200, endpoint: 'http://127.0.0.1:29043', memberID: 14948a5181bcb4c6, name: etcd-0,
      quota: 134217728, role: leader, version: 3.5.35}
    message: 'Protected=False (ProtectionHolds): Not rescued: with further writes, a member could fill its disk or memory
      with its raft log. Stop the client that writes configmaps in namespace shop, and run `etcdmaint rescue`. Also Healthy=False
      (NoSpaceAlarm), ChecksPassed=False (AlarmsFailed).'
    observedEndpoints: ['http://127.0.0.1:29043']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 100%
    size: 128.7Mi
    sizes:
    - {dbSize: 134930432, hour: '2027-01-05T05:00:00Z', inUseHigh: 119566336, inUseLow: 86016, revision: 3862}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2027-01-05T05:08:14Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '261'
    uid: 50b692f3-b4ad-4610-b187-3e0460641a32
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    conditions:
    - {lastTransitionTime: '2027-01-05T05:10:35Z', message: 'etcd is left full: with further writes, a member could fill its
        disk or memory with its raft log. Stop the client that fills etcd, and run `etcdmaint rescue`', observedGeneration: 1,
      reason: ProtectionHolds, status: 'False', type: Progressing}
    - {lastTransitionTime: '2027-01-05T05:10:35Z', message: 'etcd is left full: with further writes, a member could fill its
        disk or memory with its raft log. Stop the client that fills etcd, and run `etcdmaint rescue`', observedGeneration: 1,
      reason: ProtectionHolds, status: 'False', type: Ready}
    members: []
    observedGeneration: 1
    phase: Pending
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-05T05:10:46Z', generation: 1, name: etcd, namespace: default, resourceVersion: '219',
    uid: 16fd88a2-a54b-4a57-a359-c79957d6510a}
  spec:
    auth:
      credentialsSecretRef: {name: etcd, passwordKey: root-password}
    endpoints: ['https://127.0.0.1:21771']
    tls:
      caSecretRef: {key: authority.pem, name: etcd}
      clientCertSecretRef: {certificateKey: client.pem, name: etcd, privateKeyKey: client-key.pem}
  status:
    clientCertificateExpires: '2027-01-06T05:10:40Z'
    clusterID: 74859dc5962436ac
    conditions:
    - {lastTransitionTime: '2027-01-05T05:10:47Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-05T05:10:47Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-05T05:10:47Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-05T05:10:47Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-05T05:10:47Z', message: 'The client certificate in Secret default/etcd expires on 2027-01-06T05:10:40Z.
        From then etcd refuses this operator''s connections, and no EtcdDefrag of this cluster can run, and no rescue. Renew
        it in that Secret.', observedGeneration: 1, reason: ExpiresSoon, status: 'True', type: ClientCertificateExpiring}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-05T05:10:47Z'
    members:
    - {dbSize: 28672, dbSizeInUse: 24576, endpoint: 'https://127.0.0.1:21771', memberID: fa227f3bb3493ee2, name: etcd-0, quota: 2147483648,
      role: leader, version: 3.7.5}
    message: 'ClientCertificateExpiring=True (ExpiresSoon): The client certificate in Secret default/etcd expires on 2027-01-06T05:10:40Z.
      From then etcd refuses this operator''s connections, and no EtcdDefrag of this cluster can run, and no rescue. Renew
      it in that Secret.'
    observedEndpoints: ['https://127.0.0.1:21771']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 28Ki
    sizes:
    - {dbSize: 28672, hour: '2027-01-05T05:00:00Z', inUseHigh: 24576, inUseLow: 24576, revision: 1}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-05T05:10:53Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '544',
    uid: 648f1a8c-7ab4-46d8-bb41-248381a7bf5c}
  spec:
    endpoints: ['http://127.0.0.1:21031']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    clusterID: 8baa4a580586a606
    conditions:
    - {lastTransitionTime: '2027-01-05T05:10:55Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-05T05:10:55Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-05T05:10:55Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-05T05:10:55Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-05T05:11:11Z', message: 'New reports.example.com in namespace scanner, written by scanner,
        are filling etcd, by 13.2Mi a minute. Live data takes about 53 % of the quota at most. It fills the quota within 1m8s
        at this pace. Compaction does not help. Stop the writer, or run `etcdmaint brake reports.example.com --namespace=scanner
        --manager=scanner` in the cluster that this etcd serves. The operator sets no brake, because the chart value brake.resources
        does not list them.', observedGeneration: 1, reason: LiveDataGrows, status: 'False', type: Protected}
    flood: {namespace: scanner, resource: reports.example.com, writer: scanner}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-05T05:11:11Z'
    members:
    - {dbSize: 19083264, dbSizeInUse: 18534400, endpoint: 'http://127.0.0.1:21031', memberID: b2e45dbdcbdfd101, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: 'Protected=False (LiveDataGrows): New reports.example.com in namespace scanner, written by scanner, are filling
      etcd, by 13.2Mi a minute. Live data takes about 53 % of the quota at most. It fills the quota within 1m8s at this pace.
      Compaction does not help. Stop the writer, or run `etcdmaint brake reports.example.com --namespace=scanner --manager=scanner`
      in the cluster that this etcd serves. The operator sets no brake, because the chart value brake.resources does not list
      them.'
    observedEndpoints: ['http://127.0.0.1:21031']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 56%
    size: 18.2Mi
    sizes:
    - {dbSize: 19083264, hour: '2027-01-05T05:00:00Z', inUseHigh: 18534400, inUseLow: 15708160, revision: 542}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-05T05:11:17Z', generation: 1, name: etcd, namespace: kube-system, resourceVersion: '681',
    uid: f5e21cda-6023-43b1-b702-d4aa0608580e}
  spec:
    endpoints: ['http://127.0.0.1:23155']
    kubernetesStorage: {prefix: /registry}
    quotaProtection: {earlyCompaction: true, rescue: true}
  status:
    clusterID: 2c51e59e7701a23a
    conditions:
    - {lastTransitionTime: '2027-01-05T05:11:19Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-05T05:11:19Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-05T05:11:19Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-05T05:11:19Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-05T05:11:46Z', message: 'New keys below /queue/jobs/ are filling etcd, by 11.7Mi a minute.
        Live data takes about 59 % of the quota at most. It fills the quota within 1m7s at this pace. Compaction does not
        help. Stop the writer. `etcdmaint diagnose` shows what to delete.', observedGeneration: 1, reason: LiveDataGrows,
      status: 'False', type: Protected}
    flood: {prefix: /queue/jobs/}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-05T05:11:46Z'
    members:
    - {dbSize: 20713472, dbSizeInUse: 20234240, endpoint: 'http://127.0.0.1:23155', memberID: a7181661c1ee8755, name: etcd-0,
      quota: 33554432, role: leader, version: 3.7.5}
    message: 'Protected=False (LiveDataGrows): New keys below /queue/jobs/ are filling etcd, by 11.7Mi a minute. Live data
      takes about 59 % of the quota at most. It fills the quota within 1m7s at this pace. Compaction does not help. Stop the
      writer. `etcdmaint diagnose` shows what to delete.'
    observedEndpoints: ['http://127.0.0.1:23155']
    observedGeneration: 1
    protected: 'False'
    quotaUsed: 61%
    size: 19.8Mi
    sizes:
    - {dbSize: 20713472, hour: '2027-01-05T05:00:00Z', inUseHigh: 20234240, inUseLow: 15282176, revision: 679}
- apiVersion: etcdmaint.io/v1alpha1
  kind: EtcdConnection
  metadata: {creationTimestamp: '2027-01-05T05:11:51Z', generation: 1, name: etcd, namespace: default, resourceVersion: '234',
    uid: cca40a14-ae55-48c4-9fdd-2489558757f9}
  spec:
    compaction: {interval: 1h}
    endpoints: ['http://127.0.0.1:15259']
  status:
    clusterID: 61d41a928631dc0b
    compaction:
      awaited: {afterRevision: 0, since: '2027-01-05T05:14:10Z'}
    conditions:
    - {lastTransitionTime: '2027-01-05T05:11:52Z', message: '1 member answers. Member etcd-0 leads, and no alarm is armed.',
      observedGeneration: 1, reason: Ready, status: 'True', type: Ready}
    - {lastTransitionTime: '2027-01-05T05:11:52Z', message: 1 member answers., observedGeneration: 1, reason: AllMembersAnswer,
      status: 'True', type: Reachable}
    - {lastTransitionTime: '2027-01-05T05:11:52Z', message: 'Member etcd-0 leads, and no alarm is armed.', observedGeneration: 1,
      reason: Healthy, status: 'True', type: Healthy}
    - {lastTransitionTime: '2027-01-05T05:11:52Z', message: No check failed., observedGeneration: 1, reason: ChecksPassed,
      status: 'True', type: ChecksPassed}
    - {lastTransitionTime: '2027-01-05T05:11:52Z', message: 'The first compaction takes up to two intervals of 1h. They count
        from 2027-01-05T05:14:10Z.', observedGeneration: 1, reason: Starting, status: Unknown, type: Compacting}
    forecast: {file: 'not known yet: needs up to 5 h more of measurements', inUse: 'not known yet: needs up to 5 h more of
        measurements'}
    measuredAt: '2027-01-05T05:14:10Z'
    members:
    - {dbSize: 942080, dbSizeInUse: 790528, endpoint: 'http://127.0.0.1:15259', memberID: ab117ef1a8c1b092, name: etcd-0,
      quota: 2147483648, role: leader, version: 3.7.5}
    message: Member etcd-0 leads, and no alarm is armed.
    observedEndpoints: ['http://127.0.0.1:15259']
    observedGeneration: 1
    protected: 'Off'
    quotaUsed: 0%
    size: 920Ki
    sizes:
    - {dbSize: 942080, hour: '2027-01-05T05:00:00Z', inUseHigh: 942080, inUseLow: 790528, revision: 233}
- apiVersion: etcd-operator.cozystack.io/v1alpha2
  kind: EtcdDefrag
  metadata:
    creationTimestamp: '2027-01-05T04:57:40Z'
    finalizers: [etcdmaint.io/operator]
    generation: 1
    name: now
    namespace: default
    resourceVersion: '340'
    uid: f13f1a40-bc98-4359-9333-c408d16a7e3d
  spec:
    clusterRef: {kind: EtcdConnection, name: etcd}
    leaderTransfer: Always
    rule: {all: true}
  status:
    conditions:
    - {lastTransitionTime: '2027-01-05T04:57:40Z', message: 'member etcd-0 is being defragmented

        Room on the disk is not checked: set spec.volumeSize of the EtcdConnection

        The time that liveness probes allow is not known: set spec.maxTurn of the EtcdConnection

        Every client stops during the defragmentation: etcd-0 is the only member, and does not answer for about 2.1s', observedGeneration: 1,
      reason: Running, status: 'True', type: Progressing}
    - {lastTransitionTime: '2027-01-05T04:57:40Z', message: member etcd-0 is being defragmented, observedGeneration: 1, reason: Running,
      status: 'False', type: Ready}
    defragmented: 0
    members:
    - {dbSizeBefore: 106176512, dbSizeInUseBefore: 105758720, memberID: bf6fa56f2f9140d2, message: '408Ki reclaimable; rule.all;
        a defragmentation of 2.1s is expected (at an assumed 50 MB/s); leadership stays: there is one voter', name: etcd-0,
      outcome: Pending, quotaBytes: 2147483648, reason: InFlight, role: leader, startedAt: '2027-01-05T04:57:40Z'}
    observedGeneration: 1
    phase: Running
    reclaimed: '0'
    reclaimedBytes: 0
    startedAt: '2027-01-05T04:57:40Z'
read: '{"v":1,"turns":[{"member":"9f85875088bc621e","finishedAt":"2027-01-05T05:10:40+00:00","inUse":105463808,"seconds":0.3,"restarted":false,"budget":null,"read":1.0}]}'
restarts: {confirmed: '{"v":1,"turns":[{"member":"01b0a2c91e7a8975","finishedAt":"2027-01-05T05:01:27+00:00","inUse":5070848,"seconds":12.0,"restarted":true,"budget":10.0,"confirmed":true}]}',
  doubtful: '{"v":1,"turns":[{"member":"3dc12797d57844a1","finishedAt":"2027-01-05T05:01:07+00:00","inUse":5173248,"seconds":0.0,"restarted":true,"budget":3600.0}]}',
  repeated: '{"v":1,"turns":[{"member":"3dc12797d57844a1","finishedAt":"2027-01-05T05:01:10+00:00","inUse":5062656,"seconds":0.0,"restarted":true,"budget":3600.0,"repeated":true}]}'}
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
values: {aescbc: 6b38733a656e633a6165736362633a76313a6b3af63e2ee7d512f077d518e3befa8a5631fdc5c223267c2377d2df19406e3c4a638e37e7a62e02ea36d6e00f47b00ceae43505b4243cdc7a1a30f2caa2f3e9a8b5027591729e1e28e51fa5274e309614037c09a7425491ec45f35ebaba9f9cacdb233456854510c4c106e8c918d77d04a0a6100de92e48a2ccdb6d7661ba0a90639143ede5781783179a2791a274c4209f,
  aesgcm: 6b38733a656e633a61657367636d3a76313a6b3ac9231381c5acf86ffd3439f2ec956d633c9480c6cd55696475820b81040625597b11a3364d05cc5cfbf81d1b6962da72818e7a6cd5abc93d58569dc046cbda93fd6a33fe764f8aa4b2e37331df30924e2723e37646d1312041bc2ef12f3783aeb6a8cb3b6b05d7dd93280994a5203b537dd6b3456db51a27ee1d8a9b5fe3209c821d3388770e67529ac7573f1739629c2a80,
  frame: 006b3873014c5dfaa2d81fcbb62866e0e2e7622a3314e274cecf4bcb4cf74d2c10da23cfc5cfc59828c59e929a96589a53a2c5582ab4429e8b393bb55268817c717e6eaa42797e514ab142627a62669ec2a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a8c0a800dd05a418941800,
  secretbox: 6b38733a656e633a736563726574626f783a76313a6b3a25f0282db30a601506a890137007495f7e194f80952404b620e9322122db87cca64bedb227cf5d86844064b4148b4571fd05d467dd473090758050227fa7c9320753c0c3c1f0e4bb9b6d09f5ee421e2c9db0df4b122352d93c515d0c1f4e1fe0e8fab9ddc1d6089dc2cbe956811300be7bdc9fb145b45e007ac6b08eb80e33087ce1b93a410c8169d6f6dedcc6d2d87f07068e15fc7427cb82685299836b}
