# The parts of the CRDs that no model has. crds.py puts them together with the models' fields.

kinds:
  EtcdDefrag:
    shortNames: [edf]
    columns:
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
  EtcdDefragPolicy:
    shortNames: [edfp]
    columns:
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
  EtcdConnection:
    shortNames: [ec]
    columns:
      - name: Status
        type: string
        description: The worst state, in one word.
        jsonPath: .status.state
      - name: Size
        type: string
        description: The size of the fullest member's file.
        jsonPath: .status.size
      - name: Quota-Used
        type: string
        description: That file's share of the quota.
        jsonPath: .status.quotaUsed
      - name: Measured
        type: date
        description: The age of the other columns. Above 15 minutes, no operator updates them.
        jsonPath: .status.measuredAt
      - name: Age
        type: date
        jsonPath: .metadata.creationTimestamp
      - name: Reachable
        type: string
        description: Whether every member answers.
        priority: 1
        jsonPath: .status.conditions[?(@.type=="Reachable")].status
      - name: Healthy
        type: string
        description: Whether a run could start now.
        priority: 1
        jsonPath: .status.conditions[?(@.type=="Healthy")].status
      - name: Last-Incident
        type: string
        description: The last incident that quota protection has recorded.
        priority: 1
        jsonPath: .status.incidents[-1:].type
      - name: Incident-Age
        type: date
        description: When that incident was last seen.
        priority: 1
        jsonPath: .status.incidents[-1:].lastSeenAt
      - name: Protected
        type: string
        description: Whether quota protection can act, or Off.
        priority: 1
        jsonPath: .status.protected
      - name: Compacting
        type: string
        description: Whether old revisions are compacted.
        priority: 1
        jsonPath: .status.conditions[?(@.type=="Compacting")].status
      - name: Forecast
        type: string
        description: When the size in use reaches the quota.
        priority: 1
        jsonPath: .status.forecast.inUse
      - name: Certificate-Expires
        type: string
        description: When etcd stops accepting the client certificate.
        priority: 1
        jsonPath: .status.clientCertificateExpires
      - name: Message
        type: string
        description: What is wrong.
        priority: 1
        jsonPath: .status.message
  StorageCompressionConfiguration:
    shortNames: [scconf]
    columns:
      - name: Status
        type: string
        description: Ready, or the reason why the object is not.
        jsonPath: .status.conditions[?(@.type=="Ready")].reason
      - name: Phase
        type: string
        description: The phase of the migration.
        jsonPath: .status.migration.phase
      - name: Progress
        type: string
        description: How many resources are migrated, of how many.
        jsonPath: .status.migration.progress
      - name: Saved
        type: string
        description: What compression saved at the last audit.
        jsonPath: .status.lastAudit.saved
      - name: Damaged
        type: string
        description: Whether the last audit found values that cannot be read.
        jsonPath: .status.conditions[?(@.type=="Damaged")].status
      - name: Audited
        type: date
        description: When the stored values were last counted.
        jsonPath: .status.lastAudit.completedAt
      - name: Age
        type: date
        jsonPath: .metadata.creationTimestamp
      - name: Valid
        type: string
        description: Whether an API server would accept the policy.
        priority: 1
        jsonPath: .status.conditions[?(@.type=="Valid")].status
      - name: Published
        type: string
        description: Whether the ConfigMap has it.
        priority: 1
        jsonPath: .status.conditions[?(@.type=="Published")].status
      - name: Converged
        type: string
        description: Whether all API servers, or all gateways, apply the policy.
        priority: 1
        jsonPath: .status.conditions[?(@.type=="Converged")].status
      - name: Message
        type: string
        description: The message of the Ready condition.
        priority: 1
        jsonPath: .status.conditions[?(@.type=="Ready")].message
  EtcdBrake:
    shortNames: [edb]
    columns:
      - name: Resource
        type: string
        description: The resource that is braked.
        jsonPath: .spec.resource
      - name: Operation
        type: string
        description: Update for a brake on updates. Any other denies new objects.
        jsonPath: .spec.operation
      - name: Namespace
        type: string
        description: The namespace to which the brake is limited.
        jsonPath: .spec.namespace
      - name: User
        type: string
        description: The user to whom the brake is limited.
        jsonPath: .spec.user
      - name: Manager
        type: string
        description: The field manager to which the brake is limited.
        jsonPath: .spec.manager
      - name: Until
        type: string
        description: When the brake ends.
        jsonPath: .spec.until
      - name: Age
        type: date
        jsonPath: .metadata.creationTimestamp

# A row of status.conditions, as metav1.Condition defines it. The models keep conditions as dicts.
condition:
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

# The reference lists fields in the order of the CRD, which is that of the model, except for these moves.
# A model's own order decides which of two faults is reported, and the order of its keys in JSON.
# null moves a field to the end. A new field needs no entry.
listedBefore:
  EtcdDefragSpec:
    dryRun: null
  EtcdDefragStatus:
    phase: startedAt
    plan: conditions
    members: conditions
  StatusRow:
    blockedSeconds: startedAt
    finishedAt: null
  EtcdDefragPolicySpec:
    rule: null
    ttlSecondsAfterFinished: null
    leaderTransfer: null
    dryRun: null
  EtcdDefragPolicyStatus:
    awaitsFreeSpace: skippedLeader
  SkippedLeader:
    dbSizeInUse: null
    dbSize: null
  EtcdConnectionSpec:
    controlPlane: compaction
    kubernetesStorage: null
  AuthSpec:
    credentialsSecretRef: null
  EtcdConnectionStatus:
    state: clusterID
    protected: clusterID
    size: clusterID
    quotaUsed: clusterID
    message: clusterID
    fingerprint: measuredAt
    incidents: brakes
  Incident:
    blockedSeconds: historyKeptSeconds
  StorageCompressionSpec:
    audit: null
  StorageCompressionStatus:
    lastAudit: conditions
    gateways: conditions
  MigrationStatus:
    selected: minSizes
    unverified: minSizes
