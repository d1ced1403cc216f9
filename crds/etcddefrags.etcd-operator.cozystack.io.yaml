# The source of truth for EtcdDefrag; the chart's copy is checked against it. Needs Kubernetes 1.30
# (see EtcdConnection). Each text is matched before quantity() reads it: the API
# server computes for minutes on a quantity such as 1e-999999999, and evaluates rules after a pattern
# has failed.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcddefrags.etcd-operator.cozystack.io
spec:
  group: etcd-operator.cozystack.io
  scope: Namespaced
  names:
    kind: EtcdDefrag
    listKind: EtcdDefragList
    plural: etcddefrags
    singular: etcddefrag
    shortNames: [edf]
    categories: [etcdmaint]
  versions:
    - name: v1alpha2
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Cluster
          type: string
          description: The cluster that is defragmented.
          jsonPath: .spec.clusterRef.name
        - name: Phase
          type: string
          description: The phase of the run.
          jsonPath: .status.phase
        - name: Defragmented
          type: integer
          description: How many members have been defragmented.
          jsonPath: .status.defragmented
        - name: Reclaimed
          type: string
          description: The space reclaimed from all members.
          jsonPath: .status.reclaimed
        - name: Blocked
          type: string
          description: For how long the members were blocked in all.
          jsonPath: .status.blocked
        # The first field that exists is shown. A dry run of an earlier release has only a plan.
        - name: Summary
          type: string
          description: What the run waits for, why it has failed, whom it has skipped, or what a dry run has found.
          jsonPath: .status['summary','plan']
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        - name: Dry-Run
          type: boolean
          description: Whether the run only reports what it would do.
          priority: 1
          jsonPath: .status.dryRun
        - name: Plan
          type: string
          description: What a dry run has found that the real run would do.
          priority: 1
          jsonPath: .status.plan
        - name: Reason
          type: string
          description: Why the run is in this phase, or what it waits for.
          priority: 1
          jsonPath: .status.conditions[?(@.type=="Progressing")].reason
      schema:
        openAPIV3Schema:
          description: >-
            One defragmentation of one etcd cluster: members one at a time, followers before the
            leader, only while the cluster is healthy. It runs once and then stays as a record; to
            defragment again, create another.
          type: object
          required: [spec]
          properties:
            apiVersion:
              description: The version of the schema, etcd-operator.cozystack.io/v1alpha2.
              type: string
            kind:
              description: The kind of the object, EtcdDefrag.
              type: string
            metadata:
              type: object
            spec:
              description: The settings of the run. They cannot be changed once the object is created.
              type: object
              required: [clusterRef]
              x-kubernetes-validations:
                - rule: self == oldSelf
                  message: "spec is immutable: an EtcdDefrag runs once; create another one"
              properties:
                clusterRef:
                  description: The cluster to defragment, in the namespace of this object.
                  type: object
                  required: [name]
                  x-kubernetes-map-type: atomic
                  properties:
                    name:
                      description: The name of the EtcdCluster or EtcdConnection.
                      type: string
                      minLength: 1
                      maxLength: 253
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                    kind:
                      description: >-
                        The kind of the cluster. Where Cozystack's kind EtcdCluster is not installed, the name
                        means an EtcdConnection.
                      type: string
                      enum: [EtcdCluster, EtcdConnection]
                      default: EtcdCluster
                rule:
                  description: >-
                    When a member is worth defragmenting; the others are skipped. Defaults to freeSpaceAbove:
                    200Mi.
                  type: object
                  x-kubernetes-validations:
                    - rule: >-
                        !(has(self.all) && self.all) || !(has(self.freeSpaceAbove) ||
                        has(self.quotaUsageAbove) || has(self.fragmentationAbove) ||
                        has(self.minReclaim))
                      message: >-
                        all: true excludes freeSpaceAbove, quotaUsageAbove, fragmentationAbove and
                        minReclaim
                      fieldPath: .all
                    - rule: >-
                        !has(self.minReclaim) || has(self.quotaUsageAbove) ||
                        has(self.fragmentationAbove)
                      message: minReclaim requires quotaUsageAbove or fragmentationAbove
                      fieldPath: .minReclaim
                    - rule: >-
                        !has(self.minReclaim) ||
                        string(self.minReclaim).matches('[eE][+-]?[0-9]{4}') ||
                        !isQuantity(string(self.minReclaim)) || (has(self.freeSpaceAbove) &&
                        (string(self.freeSpaceAbove).matches('[eE][+-]?[0-9]{4}') ||
                        !isQuantity(string(self.freeSpaceAbove)))) ||
                        quantity(string(self.minReclaim)).compareTo(has(self.freeSpaceAbove) ?
                        quantity(string(self.freeSpaceAbove)) : quantity('200Mi')) <= 0
                      message: minReclaim must not exceed freeSpaceAbove (200Mi by default)
                      fieldPath: .minReclaim
                  properties:
                    all:
                      description: >-
                        Defragment every member, regardless of its reclaimable space. Excludes the other fields.
                      type: boolean
                    freeSpaceAbove:
                      description: >-
                        Defragment a member whose reclaimable space (the size of its file less what is in use)
                        is larger than this. Defaults to 200Mi; at most 1Ei.
                      x-kubernetes-int-or-string: true
                      maxLength: 64
                      x-kubernetes-validations:
                        - rule: >-
                            oldSelf.hasValue() && oldSelf.value() == self ||
                            string(self).matches('^[+-]?([0-9]+(\\.[0-9]*)?|\\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,3})?$') &&
                            quantity(string(self)).compareTo(quantity(string(self).endsWith('m') ? '1Ki' : '1')) >= 0 &&
                            quantity(string(self)).compareTo(quantity('1Ei')) <= 0
                          optionalOldSelf: true
                          message: freeSpaceAbove must be a quantity such as 200Mi, greater than 0 and at most 1Ei, and m means thousandths of a byte
                    quotaUsageAbove:
                      description: >-
                        Also defragment a member whose file is larger than this share of its backend quota, if
                        that reclaims at least minReclaim. A whole percentage from 1% to 99%. If unset, the
                        quota is ignored.
                      type: string
                      maxLength: 4
                      pattern: ^([1-9][0-9]?|100)%$
                      x-kubernetes-validations:
                        - rule: self != '100%'
                          message: quotaUsageAbove must be at most 99%, because 100% can never be exceeded
                    fragmentationAbove:
                      description: >-
                        Also defragment a member when more than this share of its file is free, if that reclaims
                        at least minReclaim. A whole percentage from 1% to 99%. 45% covers every member for
                        which the usual fragmentation alert fires. If unset, the share is ignored.
                      type: string
                      maxLength: 4
                      pattern: ^([1-9][0-9]?|100)%$
                      x-kubernetes-validations:
                        - rule: self != '100%'
                          message: fragmentationAbove must be at most 99%, because 100% can never be exceeded
                    minReclaim:
                      description: >-
                        The least reclaimable space worth a defragmentation when quotaUsageAbove or
                        fragmentationAbove is exceeded. Only together with one of them, and at most
                        freeSpaceAbove. Defaults to 32Mi or freeSpaceAbove, whichever is less.
                      x-kubernetes-int-or-string: true
                      maxLength: 64
                      x-kubernetes-validations:
                        - rule: >-
                            oldSelf.hasValue() && oldSelf.value() == self ||
                            string(self).matches('^[+-]?([0-9]+(\\.[0-9]*)?|\\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,3})?$') &&
                            quantity(string(self)).compareTo(quantity(string(self).endsWith('m') ? '1Ki' : '1')) >= 0 &&
                            quantity(string(self)).compareTo(quantity('1Ei')) <= 0
                          optionalOldSelf: true
                          message: minReclaim must be a quantity such as 200Mi, greater than 0 and at most 1Ei, and m means thousandths of a byte
                ttlSecondsAfterFinished:
                  description: >-
                    Delete this object this many seconds after the run has finished. If unset, it is kept.
                  type: integer
                  format: int32
                  minimum: 0
                  maximum: 2147483647
                leaderTransfer:
                  description: >-
                    Whether leadership is moved to another voter before the leader is defragmented. If it
                    moves, clients keep their leases, but a few ongoing writes may fail, and keys such as Events
                    expire up to one TTL later. If unset, it moves if those keys have room. Without room, it
                    stays if no lease is short. Otherwise the leader is skipped, unless its file cannot wait.
                    Auto also leaves leadership for a defragmentation of up to 5 seconds, if no lease is short.
                    Never always leaves it. Always in an EtcdDefrag moves it even without room, which can fill
                    etcd. In a policy, Always is the same as unset.
                  type: string
                  enum: [Always, Auto, Never]
                maxTurn:
                  description: >-
                    How long the defragmentation of one member may take, a duration such as 5m, from 1s to 24h:
                    etcd answers nothing on that member meanwhile. A member is skipped if 1.5 times its
                    expected time is longer. If unset, maxTurn of the EtcdConnection applies, and without that what
                    the member's liveness probe allows.
                  type: string
                  maxLength: 32
                  x-kubernetes-validations:
                    - rule: >-
                        self.matches('^\\+?(([0-9]+(\\.[0-9]*)?|\\.[0-9]+)(ns|us|µs|μs|ms|s|m|h))+$') &&
                        duration(self) >= duration('1s') && duration(self) <= duration('24h')
                      message: maxTurn must be a duration such as 5m, from 1s to 24h
                dryRun:
                  description: >-
                    Change nothing: the status reports for each member whether it would be defragmented, and
                    why. The annotation etcdmaint.io/dry-run does the same.
                  type: boolean
            status:
              description: The progress and the results of the run.
              type: object
              # Helm and Flux take an object without a status for ready.
              default:
                observedGeneration: 0
              properties:
                observedGeneration:
                  description: The generation of the object that this refers to. It is 0 until an operator writes the status.
                  type: integer
                  format: int64
                dryRun:
                  description: True if this is a dry run, by its spec or its annotation.
                  type: boolean
                clusterKind:
                  description: The kind of the run's cluster, if it differs from spec.clusterRef.kind.
                  type: string
                  enum: [EtcdCluster, EtcdConnection]
                phase:
                  description: >-
                    Pending (it waits; the condition Progressing says for what), Running, and at the end
                    Complete or Failed, which are final.
                  type: string
                  enum: [Pending, Running, Complete, Failed]
                startedAt:
                  description: When the run became Running.
                  type: string
                  format: date-time
                completedAt:
                  description: When the run became Complete or Failed.
                  type: string
                  format: date-time
                defragmented:
                  description: How many members have been defragmented.
                  type: integer
                  format: int32
                  minimum: 0
                reclaimedBytes:
                  description: The space reclaimed from all members, in bytes.
                  type: integer
                  format: int64
                reclaimed:
                  description: reclaimedBytes as a quantity, such as 1.2Gi.
                  type: string
                blockedSeconds:
                  description: The sum of the members' blockedSeconds. Absent while blocked is unknown.
                  type: number
                blocked:
                  description: >-
                    blockedSeconds as a duration, such as 1.2s. It begins with > if it is a lower bound, and
                    is unknown if no member's time was measured.
                  type: string
                summary:
                  description: >-
                    In a few words, what the run does or waits for, why it has failed, or which members it has
                    skipped for safety. That of a dry run begins with "dry run".
                  type: string
                plan:
                  description: >-
                    For a complete dry run, how many members the real run would defragment, about how much it
                    would reclaim, and what would stop it.
                  type: string
                members:
                  description: What was done to each member and why.
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [name]
                  items:
                    type: object
                    required: [name]
                    properties:
                      name:
                        description: The member's name.
                        type: string
                        minLength: 1
                      memberID:
                        description: The member ID, as 16 hexadecimal digits.
                        type: string
                        pattern: ^[0-9a-f]{16}$
                      role:
                        description: Its role when the run reached it.
                        type: string
                        enum: [leader, follower, learner]
                      outcome:
                        description: >-
                          Pending (not started, or in progress if the reason is InFlight), Skipped,
                          Defragmented or Failed.
                        type: string
                        enum: [Pending, Skipped, Defragmented, Failed]
                      reason:
                        description: The reason, in CamelCase.
                        type: string
                      message:
                        description: A human-readable explanation, with the measured sizes.
                        type: string
                      dbSizeBefore:
                        description: The size of its file before, in bytes.
                        type: integer
                        format: int64
                      dbSizeInUseBefore:
                        description: How much of that was in use, in bytes.
                        type: integer
                        format: int64
                      quotaBytes:
                        description: The backend quota that the run assumed, in bytes; absent for none.
                        type: integer
                        format: int64
                      dbSizeAfter:
                        description: The size of its file afterwards, in bytes; absent while unknown.
                        type: integer
                        format: int64
                      reclaimedBytes:
                        description: >-
                          How much smaller the file became, in bytes; negative if it grew meanwhile, absent
                          while unknown.
                        type: integer
                        format: int64
                      blockedSeconds:
                        description: >-
                          For how long its defragmentation blocked it. It is a lower bound if the member's answer
                          was lost, and absent if the time was not measured.
                        type: number
                      startedAt:
                        description: When its defragmentation began.
                        type: string
                        format: date-time
                      keysExpireAt:
                        description: For a skipped leader, when its expiring keys are expected to be gone.
                        type: string
                        format: date-time
                      finishedAt:
                        description: When its outcome was known.
                        type: string
                        format: date-time
                conditions:
                  description: >-
                    Progressing, whose reason says what the run is doing, Ready, which is True once the run is
                    Complete, and at the end Complete or Failed. A failed run is also Stalled.
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status, lastTransitionTime, reason, message]
                    properties:
                      type:
                        description: The type of the condition.
                        type: string
                        maxLength: 316
                        pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      status:
                        description: True, False or Unknown.
                        type: string
                        enum: ["True", "False", Unknown]
                      observedGeneration:
                        description: The generation of the object that this refers to.
                        type: integer
                        format: int64
                        minimum: 0
                      lastTransitionTime:
                        description: When the status last changed.
                        type: string
                        format: date-time
                      reason:
                        description: The reason, in CamelCase.
                        type: string
                        minLength: 1
                        maxLength: 1024
                        pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      message:
                        description: A human-readable explanation.
                        type: string
                        maxLength: 32768
