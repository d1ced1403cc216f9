# The source of truth for EtcdDefragPolicy; the chart's copy is checked against it. Needs Kubernetes 1.30
# (see EtcdConnection). What other releases of this group admit is admitted, and means the same. The schema
# of `rule` is EtcdDefrag's, word for word.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcddefragpolicies.etcd-operator.cozystack.io
spec:
  group: etcd-operator.cozystack.io
  scope: Namespaced
  names:
    kind: EtcdDefragPolicy
    listKind: EtcdDefragPolicyList
    plural: etcddefragpolicies
    singular: etcddefragpolicy
    shortNames: [edfp]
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
        - name: Schedule
          type: string
          description: When runs are created.
          jsonPath: .spec.schedule.cron
        - name: Active
          type: string
          description: Why runs are created, or not.
          jsonPath: .status.conditions[?(@.type=="Active")].reason
        - name: Health
          type: string
          description: How the last run has ended, or why there can be none.
          jsonPath: .status.conditions[?(@.type=="Healthy")].reason
        - name: Dry-Run
          type: boolean
          description: Whether the runs only report what they would do.
          jsonPath: .status.dryRun
        - name: Last Schedule
          type: date
          description: The last scheduled time.
          jsonPath: .status.lastScheduleTime
        # A date in the future is printed as <invalid>.
        - name: Next
          type: string
          description: When the next run is due.
          jsonPath: .status.nextScheduleTime
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        - name: Timezone
          type: string
          description: The time zone of the schedule.
          priority: 1
          jsonPath: .spec.schedule.timezone
        - name: Suspend
          type: boolean
          description: Whether the policy is suspended.
          priority: 1
          jsonPath: .spec.suspend
      schema:
        openAPIV3Schema:
          description: >-
            Creates EtcdDefrags for one etcd cluster, on a schedule and when its database is about to be full.
            The policy owns the EtcdDefrags that it creates.
          type: object
          required: [spec]
          x-kubernetes-validations:
            - rule: size(self.metadata.name) <= 52
              message: "metadata.name must have 52 characters or fewer: the names of its runs begin with it"
          properties:
            apiVersion:
              description: The version of the schema, etcd-operator.cozystack.io/v1alpha2.
              type: string
            kind:
              description: The kind of the object, EtcdDefragPolicy.
              type: string
            metadata:
              type: object
            spec:
              description: When runs are created, and their settings. Changes do not affect existing runs.
              type: object
              required: [clusterRef]
              x-kubernetes-validations:
                - rule: has(self.schedule) || has(self.when)
                  message: schedule is required unless spec.when is set
                  fieldPath: .schedule
                  reason: FieldValueRequired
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
                schedule:
                  description: Create runs on a schedule.
                  type: object
                  required: [cron]
                  properties:
                    cron:
                      description: >-
                        Minute, hour, day of the month, month and weekday, such as 0 3 * * *; or @hourly,
                        @daily, @weekly, @monthly or @yearly.
                      type: string
                      minLength: 1
                      maxLength: 512
                      x-kubernetes-validations:
                        - rule: "!self.contains('TZ=')"
                          message: "cron must not contain a time zone: set schedule.timezone"
                        - rule: self.matches(r'^\s*(@(hourly|daily|weekly|monthly|yearly)|\S+(\s+\S+){4})\s*$')
                          message: >-
                            cron must have five fields (minute, hour, day of the month, month, weekday), or be
                            @hourly, @daily, @weekly, @monthly or @yearly
                    timezone:
                      description: >-
                        The time zone of the schedule, such as Europe/Berlin. Defaults to UTC. If daylight
                        saving skips the scheduled time, the run starts right after the change. A time that
                        occurs twice starts one run.
                      type: string
                      maxLength: 64
                    jitterSeconds:
                      description: >-
                        Delay each run by up to this many seconds. The delay is constant for one policy, and
                        differs between policies.
                      type: integer
                      format: int32
                      minimum: 0
                      maximum: 86400
                when:
                  description: >-
                    Create a run as soon as one of these conditions is true, regardless of the schedule. If unset,
                    only the schedule applies.
                  type: object
                  x-kubernetes-validations:
                    - rule: >-
                        (has(self.noSpace) && self.noSpace) || has(self.quotaUsageAbove) ||
                        has(self.fragmentationAbove)
                      message: "spec.when has nothing that can fire: set noSpace, quotaUsageAbove or fragmentationAbove"
                  properties:
                    noSpace:
                      description: >-
                        The NOSPACE alarm is armed, so that etcd takes no writes. The run disarms it once
                        there is room.
                      type: boolean
                      default: true
                    quotaUsageAbove:
                      description: >-
                        The file of a voting member is larger than this share of its backend quota.
                        A whole percentage from 1% to 99%.
                      type: string
                      maxLength: 4
                      pattern: ^[1-9][0-9]?%$
                    fragmentationAbove:
                      description: >-
                        More than this share of the file of a voting member is free. A whole percentage from 1%
                        to 99%.
                      type: string
                      maxLength: 4
                      pattern: ^[1-9][0-9]?%$
                    minIntervalSeconds:
                      description: >-
                        How long quotaUsageAbove and fragmentationAbove ignore a member after this policy has
                        defragmented it.
                      type: integer
                      format: int32
                      minimum: 0
                      maximum: 2592000
                      default: 3600
                suspend:
                  description: >-
                    Create no runs, and delete Pending real ones. Missed ones are not started later. The
                    annotation etcdmaint.io/paused does the same.
                  type: boolean
                concurrencyPolicy:
                  description: >-
                    What happens to a scheduled run while an earlier run of this policy is unfinished: Forbid
                    skips it, Allow lets one run wait. Runs for one cluster never overlap.
                  type: string
                  enum: [Forbid, Allow]
                  default: Forbid
                startingDeadlineSeconds:
                  description: >-
                    Skip a scheduled run that is late by more than this. If unset, the most recent missed run
                    starts, however late.
                  type: integer
                  format: int64
                  minimum: 0
                  maximum: 315360000
                historyLimit:
                  description: >-
                    How many finished runs are kept. If unset, ttlSecondsAfterFinished decides, and without that
                    20 are kept.
                  type: integer
                  format: int32
                  minimum: 0
                  maximum: 2147483647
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
                    Copied into each run: delete it this many seconds after it has finished.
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
                dryRun:
                  description: >-
                    Copied into each run: change nothing, and only report what would be defragmented. The
                    annotation etcdmaint.io/dry-run on the policy does the same.
                  type: boolean
            status:
              description: What the policy has done, and what it will do next.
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
                  description: True if the policy creates dry runs, by its spec or its annotation.
                  type: boolean
                lastScheduleTime:
                  description: >-
                    The last scheduled time, without its jitter, whether a run was created for it or not.
                  type: string
                  format: date-time
                nextScheduleTime:
                  description: When the next run is due, jitter included.
                  type: string
                  format: date-time
                lastSuccessfulTime:
                  description: When a run was last Complete; dry runs do not count.
                  type: string
                  format: date-time
                active:
                  description: The unfinished runs.
                  type: array
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    x-kubernetes-map-type: atomic
                    properties:
                      name:
                        description: The name of the EtcdDefrag.
                        type: string
                        default: ""
                lastRun:
                  description: The newest run, or the newest attempt to create one.
                  type: object
                  properties:
                    name:
                      description: The name of the EtcdDefrag.
                      type: string
                    cause:
                      description: Why it was created.
                      type: string
                      enum: [Schedule, NoSpace, QuotaUsage, Fragmentation]
                    phase:
                      description: Its phase as last seen.
                      type: string
                      enum: [Pending, Running, Complete, Failed]
                    reason:
                      description: The reason for its result, in CamelCase.
                      type: string
                    reclaimed:
                      description: The space reclaimed from all members, such as 1.2Gi.
                      type: string
                    completedAt:
                      description: When it finished.
                      type: string
                      format: date-time
                failures:
                  description: >-
                    How many runs in a row have failed, had nothing to do, or did not clear their trigger. The
                    delay before the next run grows with this number.
                  type: integer
                  format: int32
                  minimum: 0
                unsuccessfulTicks:
                  description: How many scheduled times have passed since a run was last Complete.
                  type: integer
                  format: int32
                  minimum: 0
                awaitsFreeSpace:
                  description: True if etcd was too full for a run to disarm NOSPACE. Freed space then ends the back-off.
                  type: boolean
                skippedLeader:
                  description: >-
                    The leader that the last run has skipped, because a transfer of leadership had no room for
                    expiring keys.
                  type: object
                  properties:
                    memberID:
                      description: The member ID, as 16 hexadecimal digits.
                      type: string
                      pattern: ^[0-9a-f]{16}$
                    skippedAt:
                      description: When it was skipped.
                      type: string
                      format: date-time
                    retryAt:
                      description: When it can trigger a run again, at the latest.
                      type: string
                      format: date-time
                    dbSizeInUse:
                      description: The least that it had in use when it was skipped, in bytes.
                      type: integer
                      format: int64
                    dbSize:
                      description: The size of its file then, in bytes.
                      type: integer
                      format: int64
                members:
                  description: When runs of this policy have last defragmented each member.
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [memberID]
                  items:
                    type: object
                    required: [memberID]
                    properties:
                      memberID:
                        description: The member ID, as 16 hexadecimal digits.
                        type: string
                        pattern: ^[0-9a-f]{16}$
                      defragmentedAt:
                        description: When its defragmentation finished.
                        type: string
                        format: date-time
                conditions:
                  description: >-
                    Active (whether runs are created; the reason says why not), Healthy (how the last run ended)
                    and Ready, which is True unless a fault keeps runs from being created. Reconciling is present
                    while the cluster does not exist, and Stalled while the spec is refused.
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
