# The source of truth for EtcdConnection; the chart's copy is checked against it. Needs Kubernetes
# 1.30: 1.29 takes quantity() in CEL rules, but estimates these above its cost limit. Each text is
# matched before quantity() or duration() reads it. A stored size passes while it is unchanged: before
# Kubernetes 1.33, a spec that breaks a rule also blocks the status that would report it.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdconnections.etcdmaint.io
spec:
  group: etcdmaint.io
  scope: Namespaced
  names:
    kind: EtcdConnection
    listKind: EtcdConnectionList
    plural: etcdconnections
    singular: etcdconnection
    shortNames: [ec]
    categories: [etcdmaint]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Reachable
          type: string
          description: Whether every member answers.
          jsonPath: .status.conditions[?(@.type=="Reachable")].status
        - name: Healthy
          type: string
          description: Whether a run could start now.
          jsonPath: .status.conditions[?(@.type=="Healthy")].status
        - name: Size
          type: string
          description: The size of the fullest member's file.
          jsonPath: .status.size
        - name: Quota-Used
          type: string
          description: That file's share of the quota.
          jsonPath: .status.quotaUsed
        - name: Last-Incident
          type: string
          description: The last incident that quota protection has recorded.
          jsonPath: .status.incidents[-1:].type
        - name: Incident-Age
          type: date
          description: When that incident was last seen.
          jsonPath: .status.incidents[-1:].lastSeenAt
        - name: Protected
          type: string
          description: Whether quota protection can act, or Off.
          jsonPath: .status.protected
        - name: Compacting
          type: string
          description: Whether old revisions are compacted.
          jsonPath: .status.conditions[?(@.type=="Compacting")].status
        - name: Measured
          type: date
          description: The age of the other columns. Above 15 minutes, no operator updates them.
          jsonPath: .status.measuredAt
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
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
      schema:
        openAPIV3Schema:
          description: >-
            How to reach an etcd cluster that no operator in this Kubernetes cluster manages: kubeadm's stacked
            etcd, an external one, or the etcd behind this API server. An EtcdDefrag refers to it with
            clusterRef.kind: EtcdConnection.
          type: object
          required: [spec]
          properties:
            apiVersion:
              description: The version of the schema, etcdmaint.io/v1alpha1.
              type: string
            kind:
              description: The kind of the object, EtcdConnection.
              type: string
            metadata:
              type: object
            spec:
              description: How to reach the cluster, and how to maintain it.
              type: object
              required: [endpoints]
              x-kubernetes-validations:
                - rule: "!has(self.auth) || has(self.tls) || (has(self.auth.allowPlaintextPassword) && self.auth.allowPlaintextPassword)"
                  message: "auth needs tls, or auth.allowPlaintextPassword: true to send the password unencrypted"
                  fieldPath: .auth
                - rule: "!has(self.tls) || self.endpoints.all(e, !e.lowerAscii().startsWith('http://'))"
                  message: endpoints must not use http:// when tls is set
                  fieldPath: .endpoints
                - rule: "has(self.tls) || self.endpoints.all(e, !e.lowerAscii().startsWith('https://'))"
                  message: endpoints that use https:// require tls
                  fieldPath: .endpoints
                - rule: >-
                    !has(self.kubernetesStorage) || !has(self.compaction) ||
                    !string(self.compaction.interval).matches('^\\+?(([0-9]+(\\.[0-9]*)?|\\.[0-9]+)(ns|us|µs|μs|ms|s|m|h))+$') ||
                    duration(string(self.compaction.interval)) == duration('0s') ||
                    duration(string(self.compaction.interval)) >= duration('5m')
                  message: compaction.interval must be at least 5m with kubernetesStorage
                  fieldPath: .compaction.interval
              properties:
                endpoints:
                  description: >-
                    The initial endpoints, such as https://host:2379. Use http:// without TLS; host and
                    host:port are also accepted. One member that answers is enough: the member list gives the
                    others. Each member is then reached at the URL that it advertises.
                  type: array
                  minItems: 1
                  maxItems: 32
                  x-kubernetes-list-type: atomic
                  x-kubernetes-validations:
                    - rule: >-
                        self.map(e, (e.lowerAscii().replace('https://', '').replace('http://', '')
                        .replace('/', '').replace('[', '').replace(']', '') + '/').replace(':2379/',
                        '/')).all(a, self.exists_one(e, (e.lowerAscii().replace('https://', '')
                        .replace('http://', '').replace('/', '').replace('[', '').replace(']', '') +
                        '/').replace(':2379/', '/') == a))
                      message: endpoints must not contain duplicates
                  items:
                    type: string
                    minLength: 1
                    maxLength: 300
                    x-kubernetes-validations:
                      - rule: >-
                          self.matches('^([hH][tT][tT][pP][sS]?://)?(([A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?\\.)*[A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?\\.?(:([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]))?|\\[[0-9A-Fa-f:.]{2,45}\\](:([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]))?|[0-9A-Fa-f]{0,4}:[0-9A-Fa-f]{0,4}:[0-9A-Fa-f:.]{0,37})/?$') &&
                          (!self.matches('^([a-zA-Z]+://)?[0-9.]+(:[0-9]+)?/?$') ||
                          self.matches('^([a-zA-Z]+://)?((25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])\\.){3}(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])(:[0-9]+)?/?$'))
                        message: >-
                          endpoints must have a form such as https://host:2379, host:2379, 10.0.0.11 or
                          [fd00::1]:2379
                tls:
                  description: TLS for every member. If unset, the connection is in plaintext.
                  type: object
                  required: [caSecretRef]
                  properties:
                    caSecretRef:
                      description: The Secret with the CA certificates, in the namespace of this object.
                      type: object
                      required: [name]
                      properties:
                        name: &secretName
                          description: The name of the Secret.
                          type: string
                          minLength: 1
                          maxLength: 253
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                        key:
                          description: The key of the Secret that contains the certificates in PEM format.
                          type: string
                          minLength: 1
                          maxLength: 253
                          pattern: ^[-._a-zA-Z0-9]+$
                          default: ca.crt
                    clientCertSecretRef:
                      description: >-
                        The certificate and key to present, from a Secret in the namespace of
                        this object. If unset, none is presented.
                      type: object
                      required: [name]
                      properties:
                        name: *secretName
                        certificateKey:
                          description: The key of the Secret that contains the certificate. If unset, tls.crt.
                          type: string
                          minLength: 1
                          maxLength: 253
                          pattern: ^[-._a-zA-Z0-9]+$
                        privateKeyKey:
                          description: The key of the Secret that contains the private key. If unset, tls.key.
                          type: string
                          minLength: 1
                          maxLength: 253
                          pattern: ^[-._a-zA-Z0-9]+$
                    serverName:
                      description: >-
                        The name that the members' certificates are verified against, if it differs from the
                        host of the endpoint.
                      type: string
                      minLength: 1
                      maxLength: 253
                      x-kubernetes-validations:
                        - rule: self.matches('^(([A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?\\.)*[A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?|[0-9A-Fa-f:]*:[0-9A-Fa-f:.]*)$')
                          message: serverName must be a DNS name or an IP address
                auth:
                  description: The etcd user to log in as. Needs tls or allowPlaintextPassword.
                  type: object
                  required: [credentialsSecretRef]
                  properties:
                    allowPlaintextPassword:
                      description: >-
                        Send the password although the connection has no TLS. Anyone on the network
                        between the operator and etcd can read it.
                      type: boolean
                    credentialsSecretRef:
                      description: >-
                        A Secret in the namespace of this object with the keys password and, for a user other
                        than root, username. Defragmentation needs etcd's role root.
                      type: object
                      required: [name]
                      properties:
                        name: *secretName
                        passwordKey:
                          description: The key of the Secret with root's password. If set, username is not read.
                          type: string
                          minLength: 1
                          maxLength: 253
                          pattern: ^[-._a-zA-Z0-9]+$
                metricsPort:
                  description: >-
                    The port on each member's host that serves /metrics, with or without TLS, as etcd's
                    --listen-metrics-urls says (2381 with k3s). If unset, /metrics is read at the client URL
                    itself.
                  type: integer
                  format: int32
                  minimum: 1
                  maximum: 65535
                volumeSize:
                  description: >-
                    The size of the volume with each member's data. A member is skipped when its volume has
                    too little space for the copy and the write-ahead log. If the volume is also measured, the
                    smaller size counts. From 1Mi to 1Ei.
                  x-kubernetes-int-or-string: true
                  maxLength: 64
                  x-kubernetes-validations:
                    - rule: >-
                        oldSelf.hasValue() && oldSelf.value() == self ||
                        string(self).matches('^[+-]?([0-9]+(\\.[0-9]*)?|\\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,3})?$') &&
                        quantity(string(self)).compareTo(quantity('1Mi')) >= 0 &&
                        quantity(string(self)).compareTo(quantity('1Ei')) <= 0
                      optionalOldSelf: true
                      message: volumeSize must be a quantity such as 20Gi, from 1Mi to 1Ei, and m means thousandths of a byte
                memorySize:
                  description: >-
                    The memory that each member can have, including what it uses already. Quota protection
                    stops making room for a writer that would exhaust it, and no defragmentation may
                    need more. If the memory is also measured, the smaller size counts. From 1Mi to 1Ei.
                  x-kubernetes-int-or-string: true
                  maxLength: 64
                  x-kubernetes-validations:
                    - rule: >-
                        oldSelf.hasValue() && oldSelf.value() == self ||
                        string(self).matches('^[+-]?([0-9]+(\\.[0-9]*)?|\\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,3})?$') &&
                        quantity(string(self)).compareTo(quantity('1Mi')) >= 0 &&
                        quantity(string(self)).compareTo(quantity('1Ei')) <= 0
                      optionalOldSelf: true
                      message: memorySize must be a quantity such as 8Gi, from 1Mi to 1Ei, and m means thousandths of a byte
                snapshotCount:
                  description: >-
                    The members' --snapshot-count, which etcd does not report. Set it if it is not etcd's default
                    and status.hosts does not show it.
                  type: integer
                  format: int64
                  minimum: 1
                  maximum: 1000000000
                quotaBackendBytes:
                  description: >-
                    The members' --quota-backend-bytes; used only for members that do not report their quota, as
                    in etcd before 3.6.6. At most 1Ei.
                  x-kubernetes-int-or-string: true
                  maxLength: 64
                  x-kubernetes-validations:
                    - rule: >-
                        oldSelf.hasValue() && oldSelf.value() == self ||
                        string(self).matches('^[+-]?([0-9]+(\\.[0-9]*)?|\\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,3})?$') &&
                        quantity(string(self)).compareTo(quantity(string(self).endsWith('m') ? '1Ki' : '1')) >= 0 &&
                        quantity(string(self)).compareTo(quantity('1Ei')) <= 0
                      optionalOldSelf: true
                      message: quotaBackendBytes must be a quantity such as 200Mi, greater than 0 and at most 1Ei, and m means thousandths of a byte
                maxTurn:
                  description: >-
                    How long the defragmentation of one member may take, a duration such as 5m, from 1s to 24h:
                    etcd answers nothing on that member meanwhile. A member is skipped if 1.5 times its
                    expected time is longer. If unset, the limit follows from the liveness probes of etcd and of the
                    API server on its host, provided that the operator can read their Pods.
                  type: string
                  maxLength: 32
                  x-kubernetes-validations:
                    - rule: >-
                        self.matches('^\\+?(([0-9]+(\\.[0-9]*)?|\\.[0-9]+)(ns|us|µs|μs|ms|s|m|h))+$') &&
                        duration(self) >= duration('1s') && duration(self) <= duration('24h')
                      message: maxTurn must be a duration such as 5m, from 1s to 24h
                controlPlane:
                  description: >-
                    Declares that Kubernetes controllers run on the members' hosts, and lose their leader election
                    during a long defragmentation. If unset, the operator warns when it finds an API server on a
                    member's host.
                  type: object
                  required: [renewDeadline]
                  properties:
                    renewDeadline:
                      description: >-
                        The controllers' --leader-elect-renew-deadline, usually 10s. A defragmentation that is
                        expected to take this long gets a warning.
                      type: string
                      maxLength: 32
                      x-kubernetes-validations:
                        - rule: >-
                            self.matches('^\\+?(([0-9]+(\\.[0-9]*)?|\\.[0-9]+)(ns|us|µs|μs|ms|s|m|h))+$') &&
                            duration(self) >= duration('1s') && duration(self) <= duration('24h')
                          message: renewDeadline must be a duration such as 10s, from 1s to 24h
                    enforce:
                      description: >-
                        Skip a member that may take longer than renewDeadline. For k3s, where etcd
                        exits with the controllers. It does not apply under NOSPACE, or where maxTurn
                        is set.
                      type: boolean
                compaction:
                  description: >-
                    Compaction of old revisions, by the same election as kube-apiserver's own. If unset, this
                    operator does not compact.
                  type: object
                  required: [interval]
                  properties:
                    interval:
                      description: >-
                        Time between two compactions, a duration such as 5m, from 10s to 24h; history
                        of one to two intervals is kept. At least 5m where Kubernetes objects are
                        stored. 0 or 0s is off.
                      x-kubernetes-int-or-string: true
                      maxLength: 32
                      x-kubernetes-validations:
                        - rule: >-
                            string(self) in ['0', '0s'] || (type(self) == string &&
                            self.matches('^\\+?(([0-9]+(\\.[0-9]*)?|\\.[0-9]+)(ns|us|µs|μs|ms|s|m|h))+$') &&
                            duration(self) >= duration('10s') && duration(self) <= duration('24h'))
                          message: interval must be a duration such as 5m, from 10s to 24h, or 0 for off
                quotaProtection:
                  description: >-
                    Keeps etcd from filling up with history. Both actions shorten history, so they are
                    off unless set. Neither deletes live data.
                  type: object
                  properties:
                    earlyCompaction:
                      description: >-
                        Compact early when growth would reach the quota before the next regular
                        compaction, and keep as much history as fits.
                      type: boolean
                    rescue:
                      description: >-
                        Under NOSPACE, drop all history, defragment the members one at a time and disarm
                        the alarm. Any replica can do this, also without the Lease.
                      type: boolean
                    minHistory:
                      description: >-
                        The least history that an early compaction keeps, from 1s to 24h. Default: 75s.
                      type: string
                      maxLength: 32
                      x-kubernetes-validations:
                        - rule: >-
                            self.matches('^\\+?(([0-9]+(\\.[0-9]*)?|\\.[0-9]+)(ns|us|µs|μs|ms|s|m|h))+$') &&
                            duration(self) >= duration('1s') && duration(self) <= duration('24h')
                          message: minHistory must be a duration such as 75s, from 1s to 24h
                    minHistoryWhenCritical:
                      description: >-
                        The least history that an early compaction keeps when minHistory would not fit.
                        Default: minHistory if that is set, else 10s.
                      type: string
                      maxLength: 32
                      x-kubernetes-validations:
                        - rule: >-
                            self.matches('^\\+?(([0-9]+(\\.[0-9]*)?|\\.[0-9]+)(ns|us|µs|μs|ms|s|m|h))+$') &&
                            duration(self) >= duration('1s') && duration(self) <= duration('24h')
                          message: minHistoryWhenCritical must be a duration such as 75s, from 1s to 24h
                kubernetesStorage:
                  description: Set this if the etcd stores the objects of a Kubernetes API server.
                  type: object
                  properties:
                    prefix:
                      description: The API server's --etcd-prefix.
                      type: string
                      minLength: 1
                      maxLength: 256
                      pattern: ^(/[A-Za-z0-9._-]+)+$
                      default: /registry
            status:
              description: >-
                The latest measurements. They are updated after a significant change, and every ten minutes.
                Current values are on /metrics.
              type: object
              # Helm and Flux take an object without a status for ready.
              default:
                observedGeneration: 0
              properties:
                observedGeneration:
                  description: The generation of the object that this refers to. It is 0 until an operator writes the status.
                  type: integer
                  format: int64
                protected:
                  description: The status of the condition Protected, or Off if the spec asks for no quota protection.
                  type: string
                size:
                  description: The size of the fullest member's file, such as 1.2Gi. Absent while no member answers.
                  type: string
                quotaUsed:
                  description: That file's share of its quota, such as 91%. Absent if the quota is not known.
                  type: string
                message:
                  description: >-
                    The most urgent problem that the conditions report, and the reasons of the others. Without a
                    problem, it is the message of the condition Healthy.
                  type: string
                clusterID:
                  description: The cluster ID, as 16 hexadecimal digits.
                  type: string
                  pattern: ^[0-9a-f]{16}$
                observedEndpoints:
                  description: >-
                    The spec.endpoints through which the members were found. While the spec has these, the
                    operator also reaches the cluster at the addresses of the members.
                  type: array
                  items:
                    type: string
                fingerprint:
                  description: >-
                    What the operator recognizes this etcd by. It follows another cluster ID only if that etcd
                    has the same peers or the same kube-system, or if the annotation
                    etcdmaint.io/accept-cluster-id names it.
                  type: object
                  properties:
                    clusterID:
                      description: The cluster ID, as 16 hexadecimal digits.
                      type: string
                      pattern: ^[0-9a-f]{16}$
                    endpoints:
                      description: >-
                        The spec.endpoints through which this etcd was last reached. The fingerprint applies
                        while the spec has any of them.
                      type: array
                      items:
                        type: string
                    peers:
                      description: The members' names and peer URLs.
                      type: array
                      items:
                        type: object
                        properties:
                          name:
                            description: The member's name.
                            type: string
                          url:
                            description: One of its peer URLs.
                            type: string
                    kubeSystemDigest:
                      description: >-
                        The SHA-256 of the UID of the Namespace kube-system in this etcd, or of its ciphertext
                        if it is encrypted. Absent if the etcd has no such Namespace.
                      type: string
                measuredAt:
                  description: When this was measured.
                  type: string
                  format: date-time
                clientCertificateExpires:
                  description: >-
                    When etcd stops accepting the certificate of spec.tls.clientCertSecretRef. kubeadm's are
                    valid for a year. Absent without a client certificate.
                  type: string
                  format: date-time
                members:
                  description: The members that etcd lists.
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
                      name:
                        description: The member's name; absent while it has not started.
                        type: string
                      endpoint:
                        description: The client URL of the member.
                        type: string
                      role:
                        description: Its role; absent while it does not answer.
                        type: string
                        enum: [leader, follower, learner]
                      version:
                        description: The etcd release that it runs.
                        type: string
                      dbSize:
                        description: The size of its file, in bytes.
                        type: integer
                        format: int64
                      dbSizeInUse:
                        description: How much of that is in use, in bytes.
                        type: integer
                        format: int64
                      quota:
                        description: Its backend quota, in bytes; absent for none.
                        type: integer
                        format: int64
                hosts:
                  description: >-
                    The memory and the volume that count for each member. Of a stated and a measured size, that is
                    the smaller. An old measurement stays in force.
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
                      member:
                        description: The member's name.
                        type: string
                      memory:
                        description: >-
                          The memory that the member can have, such as 7.6Gi. If it is unknown, set
                          spec.memorySize.
                        type: string
                      memoryBytes:
                        description: The same in bytes; absent if it is unknown.
                        type: integer
                        format: int64
                      memorySource:
                        description: >-
                          Stated is the spec, Measured is the chart's Job, and Pod is the limit of etcd's
                          container or Pod. OtherMember means that the smallest size of another member stands in.
                        type: string
                        enum: [Stated, Measured, Pod, OtherMember]
                      volume:
                        description: >-
                          The size of its data volume, such as 20Gi. If it is unknown, set spec.volumeSize.
                        type: string
                      volumeBytes:
                        description: The same in bytes; absent if it is unknown.
                        type: integer
                        format: int64
                      volumeSource:
                        description: As memorySource. Pod is the capacity of the Pod's claim.
                        type: string
                        enum: [Stated, Measured, Pod, OtherMember]
                      logVolumeBytes:
                        description: The capacity of the Pod's separate volume for its write-ahead log, if it has one.
                        type: integer
                        format: int64
                      snapshotCount:
                        description: Its --snapshot-count; absent if etcd's default is assumed.
                        type: integer
                        format: int64
                      maxWals:
                        description: Its --max-wals; absent unless that keeps more files than etcd's default.
                        type: integer
                        format: int64
                      measuredAt:
                        description: When the older of the two sizes was measured; absent if neither is measured.
                        type: string
                        format: date-time
                      age:
                        description: How old that measurement was at status.measuredAt, such as 5h.
                        type: string
                compaction:
                  description: The progress of compaction.
                  type: object
                  properties:
                    revision:
                      description: The revision up to which history has been dropped.
                      type: integer
                      format: int64
                    clock:
                      description: The version of the key compact_rev_key, which counts the rounds.
                      type: integer
                      format: int64
                    lastWonAt:
                      description: When this operator last won a round.
                      type: string
                      format: date-time
                    lastSeenAt:
                      description: When any compactor was last seen to win a round.
                      type: string
                      format: date-time
                    awaited:
                      description: Present from a restart, a failover or the end of a pause until the next compaction.
                      type: object
                      properties:
                        since:
                          description: When the wait began. Further restarts do not change it.
                          type: string
                          format: date-time
                        afterRevision:
                          description: A compaction beyond this revision ends the wait.
                          type: integer
                          format: int64
                forecast:
                  description: When the database fills its quota, or a smaller volume, if it keeps growing as in the last two days.
                  type: object
                  properties:
                    inUse:
                      description: >-
                        When the size in use reaches the quota, as text. Defragmentation cannot prevent that.
                        The forecast needs 6 hours of measurements.
                      type: string
                    inUseFullAt:
                      description: >-
                        The forecast as a timestamp; absent if it is unknown or more than two weeks away.
                      type: string
                      format: date-time
                    file:
                      description: >-
                        When the file reaches the quota unless it is defragmented, as text. etcd then refuses
                        writes.
                      type: string
                    fileFullAt:
                      description: >-
                        The forecast as a timestamp; absent if it is unknown or more than two weeks away.
                      type: string
                      format: date-time
                sizes:
                  description: The samples for the forecast, one an hour for the last 48 hours.
                  type: array
                  maxItems: 48
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    required: [hour, dbSize, inUseLow, inUseHigh, revision]
                    properties:
                      hour:
                        description: When the hour began.
                        type: string
                        format: date-time
                      dbSize:
                        description: The latest size of the largest member's file, in bytes.
                        type: integer
                        format: int64
                      inUseLow:
                        description: The lowest size in use that was measured, in bytes.
                        type: integer
                        format: int64
                      inUseHigh:
                        description: The highest size in use that was measured, in bytes.
                        type: integer
                        format: int64
                      revision:
                        description: The newest revision.
                        type: integer
                        format: int64
                absences:
                  description: The last ten times that a member did not answer the operator, the oldest first.
                  type: array
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    required: [memberID, lostAt]
                    properties:
                      memberID:
                        description: The member ID, as 16 hexadecimal digits.
                        type: string
                        pattern: ^[0-9a-f]{16}$
                      member:
                        description: The member's name.
                        type: string
                      lostAt:
                        description: When a measurement first missed it. Measurements are 30 s apart.
                        type: string
                        format: date-time
                      reason:
                        description: Why it did not answer then, in CamelCase.
                        type: string
                      returnedAt:
                        description: When a measurement found it back. Absent while it is lost.
                        type: string
                        format: date-time
                      removedAt:
                        description: When it was found to be no member any more, without having returned.
                        type: string
                        format: date-time
                      duration:
                        description: >-
                          The time from lostAt to returnedAt or removedAt. Measurements are 30 s apart, so the
                          member can have been away for a longer or a shorter time.
                        type: string
                      losses:
                        description: How often it was lost. A loss within ten minutes of a return joins that entry.
                        type: integer
                        format: int64
                incidents:
                  description: The last five times that quota protection had to act, the oldest first.
                  type: array
                  maxItems: 5
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    required: [type, firstSeenAt, lastSeenAt]
                    properties:
                      type:
                        description: A series of early compactions, or a period in which etcd refused writes.
                        type: string
                        enum: [EarlyCompaction, NoSpace]
                      firstSeenAt:
                        description: >-
                          The first early compaction, or when NOSPACE was first seen. The alarm can be
                          15 s older, or more if no operator was running.
                        type: string
                        format: date-time
                      lastSeenAt:
                        description: The last early compaction, or until when NOSPACE was seen.
                        type: string
                        format: date-time
                      duration:
                        description: >-
                          The time from firstSeenAt to lastSeenAt. For NoSpace, it is a lower bound of the time
                          for which etcd refused writes.
                        type: string
                      action:
                        description: What was done, or why nothing was. Absent if another client acted.
                        type: string
                      blockedSeconds:
                        description: >-
                          For how long the rescue's defragmentations blocked members, in all. It is a lower bound
                          if an answer was lost, or if several processes took part.
                        type: number
                      historyKeptSeconds:
                        description: The least history that a compaction of this incident kept.
                        type: integer
                        format: int64
                      cause:
                        description: Who wrote most of the latest revisions. Absent if that is not known.
                        type: object
                        required: [resource, percent]
                        properties:
                          resource:
                            description: The resource, or the prefix of keys that are not Kubernetes objects.
                            type: string
                          namespace:
                            description: The namespace of the objects.
                            type: string
                          writer:
                            description: The field manager that wrote last, or "a or b" if both wrote in the same second. Absent for encrypted objects.
                            type: string
                          percent:
                            description: This cause's share of the bytes in the revisions that were read.
                            type: integer
                            format: int64
                brakes:
                  description: The automatic brakes that the operator remembers, until their flood episode ends.
                  type: array
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    required: [resource, state]
                    properties:
                      resource:
                        description: The resource of the EtcdBrake.
                        type: string
                      namespace:
                        description: The namespace to which it is limited.
                        type: string
                      user:
                        description: The user to whom it is limited.
                        type: string
                      manager:
                        description: The field manager to which it is limited.
                        type: string
                      state:
                        description: >-
                          Lifted means that a person has deleted it, and the operator does not brake this resource again in
                          this flood episode. Withdrawn means that the flood went on, or etcd filled, under this
                          user's brake.
                        type: string
                        enum: [InForce, Lifted, Withdrawn]
                flood:
                  description: The source of the new objects that fill etcd. Absent unless the operator sees a flood.
                  type: object
                  properties:
                    resource:
                      description: The resource. Absent for keys that are not Kubernetes objects.
                      type: string
                    prefix:
                      description: The prefix of keys that are not Kubernetes objects.
                      type: string
                    namespace:
                      description: The namespace with most of the new bytes. Absent if they are spread.
                      type: string
                    writer:
                      description: The field manager that wrote most of them. Absent if that is not known.
                      type: string
                conditions:
                  description: >-
                    Ready (Reachable and Healthy, and the compaction interval is accepted), ChecksPassed (no
                    check of data, space, disks, raft or configuration failed; its message also names what runs
                    cannot check), Reachable (every member
                    answers), Healthy (a run could start now), Compacting, Protected (quota protection can act,
                    and no flood of objects fills etcd), ClientCertificateExpiring (True from 30 days before
                    expiry; its message says how to renew the certificate), and EndpointsOutdated (present
                    while an address in spec.endpoints leads to no member). Reconciling is present while quota
                    protection is not set up, and Stalled while a person must act.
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
