# The source of truth for StorageCompressionConfiguration; the chart's copy is checked against it. Needs
# Kubernetes 1.30 (see EtcdConnection), and keeps to the cost limits of API servers up to 1.33. No
# field of an entry has a default here: what is left out must stay out of the file that is published.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: storagecompressionconfigurations.etcdmaint.io
spec:
  group: etcdmaint.io
  scope: Namespaced
  names:
    kind: StorageCompressionConfiguration
    listKind: StorageCompressionConfigurationList
    plural: storagecompressionconfigurations
    singular: storagecompressionconfiguration
    shortNames: [scconf]
    categories: [etcdmaint]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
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
      schema:
        openAPIV3Schema:
          description: >-
            The StorageCompressionConfiguration file of KEP-6264 as an object: it is validated by the rules of
            the file, published as a ConfigMap, and compared with the values stored in etcd.
          type: object
          required: [spec]
          x-kubernetes-validations:
            - rule: self.metadata.name.size() <= 233
              message: >-
                metadata.name may have at most 233 characters, because the ConfigMap is named
                NAME-storage-compression
          properties:
            apiVersion:
              description: The version of the schema, etcdmaint.io/v1alpha1.
              type: string
            kind:
              description: The kind of the object, StorageCompressionConfiguration.
              type: string
            metadata:
              type: object
            spec:
              description: The policy, its etcd cluster, and the settings of the audit.
              type: object
              x-kubernetes-validations:
                - rule: >-
                    (has(self.stage) && self.stage == 'beta') || !has(self.resources) ||
                    self.resources.all(entry, !has(entry.rewrite))
                  message: "rewrite requires stage: beta"
                  fieldPath: .resources
              properties:
                clusterRef:
                  description: >-
                    The etcd that the API servers store in, in the namespace of this object. If unset, nothing
                    is counted, and only a policy that every release accepts is published.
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
                stage:
                  description: >-
                    Which fields the entries may have: those of Kubernetes 1.38 (alpha), or also rewrite, which
                    KEP-6264 plans for its beta.
                  type: string
                  enum: [alpha, beta]
                  default: alpha
                resources:
                  description: >-
                    The entries of the file, in its order: the first that matches a resource wins. Wildcards do
                    not match core secrets.
                  type: array
                  maxItems: 256
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    required: [resources, algorithm]
                    properties:
                      resources:
                        description: >-
                          What the entry is for: pods, deployments.apps, *.apps, *. for the core group,
                          *.* for everything.
                        type: array
                        minItems: 1
                        maxItems: 64
                        x-kubernetes-list-type: set
                        items:
                          type: string
                          minLength: 1
                          maxLength: 317
                          pattern: ^(\*\.\*|\*\.([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?|[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?)?)$
                      algorithm:
                        description: Whether values of these resources are compressed.
                        type: string
                        enum: [Deflate, None]
                      minSize:
                        description: >-
                          The size in bytes from which a value is compressed, from 64 to 1507327, such as 512 or
                          1Ki. If unset, the API server's default applies (1Ki at alpha).
                        x-kubernetes-int-or-string: true
                        # No CEL: before Kubernetes 1.34 a rule on each of 256 entries, which may be any
                        # text to it, costs more than a CRD may. Whole numbers, with Ki or without, are
                        # held to the bounds here, the rest by the operator.
                        minimum: 64
                        maximum: 1507327
                        maxLength: 32
                        pattern: ^[+]?(0*(6[4-9]|[7-9][0-9]|[1-9][0-9]{2,5}|1[0-4][0-9]{5}|150[0-6][0-9]{3}|1507[0-2][0-9]{2}|15073[01][0-9]|150732[0-7])|0*([1-9][0-9]{0,2}|1[0-3][0-9]{2}|14[0-6][0-9]|147[01])Ki|0*1Mi|[0-9]+([numkM]|[eE][+-]?[0-9]{1,2})|([0-9]+\.[0-9]*|\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,2})?)$
                      rewrite:
                        description: >-
                          Only at stage beta. Whether a change of the policy reaches values that are
                          stored already (Eager), or only those that are written anyway (OnWrite).
                          Kubernetes 1.38 always does the former, so a policy with OnWrite is not published.
                        type: string
                        enum: [Eager, OnWrite]
                gateway:
                  description: >-
                    Makes the gateways between the API servers and etcd apply this policy. They ignore wildcards.
                    They compress each value of the other resources, decompress and compare it, and store it
                    uncompressed. Without this field they do nothing; values that are compressed already stay
                    readable through them.
                  type: object
                  properties:
                    compress:
                      description: >-
                        The resources whose values are stored compressed, once every API server is proven to
                        read the resource through a gateway.
                      type: array
                      maxItems: 256
                      x-kubernetes-list-type: set
                      items:
                        type: string
                        minLength: 1
                        maxLength: 317
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                migration:
                  description: What happens to the objects that are stored already.
                  type: object
                  properties:
                    enabled:
                      description: >-
                        Once all API servers have loaded the policy, rewrite each resource whose stored form may
                        disagree with it, and defragment etcd after the next compaction.
                      type: boolean
                audit:
                  description: Settings of the audit, which counts the stored values without decrypting them.
                  type: object
                  properties:
                    interval:
                      description: >-
                        Time between two audits, a duration such as 12h, from 1m to 8760h. 0 or 0s is
                        off.
                      x-kubernetes-int-or-string: true
                      maxLength: 32
                      default: 24h
                      x-kubernetes-validations:
                        - rule: >-
                            string(self) in ['0', '0s'] || (type(self) == string &&
                            self.matches('^\\+?(([0-9]+(\\.[0-9]*)?|\\.[0-9]+)(ns|us|µs|μs|ms|s|m|h))+$') &&
                            duration(self) >= duration('1m') && duration(self) <= duration('8760h'))
                          message: interval must be a duration such as 12h, from 1m to 8760h, or 0 for off
                    bytesPerSecond:
                      description: The maximum rate at which etcd is read, from 64Ki to 1Ti a second.
                      x-kubernetes-int-or-string: true
                      maxLength: 32
                      default: 20Mi
                      x-kubernetes-validations:
                        - rule: >-
                            string(self).matches('^[+]?([0-9]+(\\.[0-9]*)?|\\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,2})?$') &&
                            quantity(string(self)).compareTo(quantity('64Ki')) >= 0 &&
                            quantity(string(self)).compareTo(quantity('1Ti')) <= 0
                          message: bytesPerSecond must be a quantity such as 20Mi, from 64Ki to 1Ti
            status:
              description: >-
                The state of the policy and of the stored values. It has no compression ratios, which could
                reveal the content of a resource (KEP-6264, Risks).
              type: object
              # Helm and Flux take an object without a status for ready.
              default:
                observedGeneration: 0
              properties:
                observedGeneration:
                  description: The generation of the object that this refers to. It is 0 until an operator writes the status.
                  type: integer
                  format: int64
                clusterID:
                  description: The ID of the etcd cluster behind clusterRef, 16 hexadecimal digits.
                  type: string
                  pattern: ^[0-9a-f]{16}$
                configMap:
                  description: The ConfigMap that the file is published in, in this namespace.
                  type: string
                hash:
                  description: >-
                    sha256 of the file that was published last, in the form in which API servers report theirs.
                  type: string
                  pattern: ^sha256:[0-9a-f]{64}$
                apiServer:
                  description: >-
                    The versions that the API server reports; absent unless it is proven to use this etcd.
                  type: object
                  properties:
                    version:
                      description: Its release.
                      type: string
                    emulation:
                      description: The release whose behaviour it emulates.
                      type: string
                    minCompatibility:
                      description: The oldest release that must be able to read what it stores.
                      type: string
                apiServers:
                  description: Each API server and the file that it has loaded, from Kubernetes 1.38 on.
                  type: array
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    required: [address]
                    properties:
                      address:
                        description: Its host and port.
                        type: string
                      version:
                        description: Its release.
                        type: string
                      hash:
                        description: The sha256 of its file; empty if it has none, absent if it is not ready.
                        type: string
                      current:
                        description: Whether it follows this policy.
                        type: boolean
                migration:
                  description: The migration of stored objects to this policy.
                  type: object
                  properties:
                    hash:
                      description: The sha256 of the file that it migrates to.
                      type: string
                    phase:
                      description: >-
                        The phase of the migration. `etcdmaint compression migrate` takes over from Blocked.
                      type: string
                      enum: [Waiting, Migrating, Blocked, Compacting, Defragmenting, Complete, Failed]
                    reason:
                      description: The reason, in CamelCase.
                      type: string
                    message:
                      description: A human-readable explanation.
                      type: string
                    progress:
                      description: How many resources are migrated, of how many.
                      type: string
                    revision:
                      description: A revision of etcd at which all API servers had loaded the file.
                      type: integer
                      format: int64
                    pending:
                      description: The resources that are left, the current one first.
                      type: array
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                    migrated:
                      description: The resources that are done.
                      type: array
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                    deferred:
                      description: The resources that the operator could not migrate, and has put after the others.
                      type: array
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                    incomplete:
                      description: The resources of which the command line has left some objects as they were.
                      type: array
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                    compressed:
                      description: The resources that may have compressed values, under this or an earlier policy.
                      type: array
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                    selected:
                      description: >-
                        For each selector, whether an API server may have compressed its resources since the
                        last migration was planned. The most specific selector counts.
                      type: object
                      additionalProperties:
                        type: boolean
                    unverified:
                      description: >-
                        The encrypted resources that this migration stores uncompressed. The operator cannot
                        check the result.
                      type: array
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                    minSizes:
                      description: The resources that are compressed throughout, each with its minSize.
                      type: object
                      additionalProperties:
                        type: integer
                        format: int64
                    written:
                      description: How many objects of the current resource were written since that revision.
                      type: integer
                      format: int64
                    writtenAt:
                      description: When that number last grew.
                      type: string
                      format: date-time
                    migratedRevision:
                      description: The revision to which etcd has to be compacted before it is defragmented.
                      type: integer
                      format: int64
                lastAudit:
                  description: The result of the last audit.
                  type: object
                  x-kubernetes-map-type: atomic
                  properties:
                    clusterID:
                      description: The ID of the etcd cluster that was read.
                      type: string
                      pattern: ^[0-9a-f]{16}$
                    startedAt:
                      description: When it began.
                      type: string
                      format: date-time
                    completedAt:
                      description: When it was done.
                      type: string
                      format: date-time
                    firstRevision:
                      description: The oldest revision at which values were read.
                      type: integer
                      format: int64
                    lastRevision:
                      description: The newest revision at which values were read.
                      type: integer
                      format: int64
                    consistent:
                      description: >-
                        Whether everything was read at one revision. Otherwise a value may have been
                        counted twice or not at all.
                      type: boolean
                    values:
                      description: How many values there are.
                      type: integer
                      format: int64
                    damaged:
                      description: How many of them cannot be read.
                      type: integer
                      format: int64
                    reversible:
                      description: >-
                        Whether etcd has room to store everything uncompressed; absent if nothing is compressed,
                        or no quota is known.
                      type: boolean
                    savedBytes:
                      description: >-
                        What compression saves, rounded down to 64Ki. Secrets and encrypted values are left out.
                      type: integer
                      format: int64
                    saved:
                      description: The same with a unit. It is a lower bound, or unknown, if some are left out.
                      type: string
                    uncompressed:
                      description: The resources with stored values that gateways would compress.
                      type: array
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                    forms:
                      description: The values by the form in which they are stored.
                      type: array
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        required: [form]
                        properties:
                          form:
                            description: >-
                              protobuf, json, cbor or yaml; deflate or stored for a frame; encrypted;
                              empty or opaque; checksum, malformed, newer or envelope for damage.
                            type: string
                          values:
                            description: How many there are.
                            type: integer
                            format: int64
                          bytes:
                            description: >-
                              Their size, summed over the resources that have at least 100 values; absent if
                              those have fewer than 100 of this form.
                            type: integer
                            format: int64
                    encryption:
                      description: Encrypted values by provider and key; at most 20 rows, then the rest.
                      type: array
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        required: [provider, keyName]
                        properties:
                          provider:
                            description: The provider that a value names, kms with its version.
                            type: string
                          keyName:
                            description: The key, or the plugin, that a value names.
                            type: string
                          values:
                            description: How many there are.
                            type: integer
                            format: int64
                    resources:
                      description: >-
                        The values by resource and form, the resources with most values first; at most
                        100 rows, then the rest.
                      type: array
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        required: [resource]
                        properties:
                          resource:
                            description: >-
                              The resource, such as deployments.apps; or the beginning of keys that
                              belong to none.
                            type: string
                          values:
                            description: How many there are.
                            type: integer
                            format: int64
                          damaged:
                            description: How many of them cannot be read; absent for none.
                            type: integer
                            format: int64
                          forms:
                            description: How many there are of each form.
                            type: object
                            additionalProperties:
                              type: integer
                              format: int64
                gateways:
                  description: The policy of the gateways, and how API servers reach etcd.
                  type: object
                  properties:
                    policyRevision:
                      description: The revision at which the policy was written to etcd.
                      type: integer
                      format: int64
                    verified:
                      description: The resources whose values gateways compress and compare.
                      type: array
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                    compressed:
                      description: The resources whose values the gateways store compressed.
                      type: array
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                    proven:
                      description: The selected resources that every API server is proven to read through a gateway.
                      type: array
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                    apiServers:
                      description: How many API servers there are.
                      type: integer
                      format: int64
                    throughGateways:
                      description: How many of them read every selected resource through a gateway.
                      type: integer
                      format: int64
                    checkedAt:
                      description: When that was last checked.
                      type: string
                      format: date-time
                    gateways:
                      description: The gateways that run in front of this etcd.
                      type: array
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        required: [name]
                        properties:
                          name:
                            description: The host, and the port of its metrics.
                            type: string
                          version:
                            description: Its release of etcdmaint.
                            type: string
                          policyRevision:
                            description: The revision of the policy that it applies, 0 for none.
                            type: integer
                            format: int64
                conditions:
                  description: >-
                    Ready (Valid, Converged, Published unless gateways are used, and Migrated), Valid (an API
                    server would accept the policy), Published (the ConfigMap has it), Converged (all API
                    servers have loaded it, or read through gateways that apply it), Fits (etcd has room for
                    what it stores uncompressed), Migrated (stored objects follow it), Reversible (etcd has room
                    to store everything uncompressed), SurvivesUpgrade (kubeadm-config has the compression
                    flags), Audited (the stored values have been counted) and Damaged (values cannot be read).
                    Readable is present while an API server may be unable to read compressed values, and Ready
                    then repeats it. Stalled is present while a person must act.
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
