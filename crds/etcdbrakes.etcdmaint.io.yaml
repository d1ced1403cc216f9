# The source of truth for EtcdBrake; the chart's copy is checked against it. An EtcdBrake has an effect only
# with the admission policy that the chart installs with brake.enabled.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdbrakes.etcdmaint.io
spec:
  group: etcdmaint.io
  scope: Cluster
  names:
    kind: EtcdBrake
    listKind: EtcdBrakeList
    plural: etcdbrakes
    singular: etcdbrake
    shortNames: [edb]
    categories: [etcdmaint]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      additionalPrinterColumns:
        - name: Resource
          type: string
          description: The resource of which no new objects are admitted.
          jsonPath: .spec.resource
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
      schema:
        openAPIV3Schema:
          description: >-
            Denies the creation of objects of one resource until a given time, so that they do not fill etcd.
            Updates and deletions stay allowed. Delete it to lift it.
          type: object
          required: [spec]
          properties:
            apiVersion:
              description: The version of the schema, etcdmaint.io/v1alpha1.
              type: string
            kind:
              description: The kind of the object, EtcdBrake.
              type: string
            metadata:
              type: object
            spec:
              description: Which new objects are denied. A request must match all fields that are set.
              type: object
              required: [resource, until]
              properties:
                resource:
                  description: >-
                    The plural and the API group, such as secrets, jobs.batch or reports.example.com. The value
                    events covers both APIs for Events.
                  type: string
                  maxLength: 317
                  pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                  x-kubernetes-validations:
                    - rule: self != 'events.events.k8s.io'
                      message: write events, which covers both APIs for Events
                namespace:
                  description: Deny only in this namespace.
                  type: string
                  maxLength: 63
                  pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                user:
                  description: Deny only this user, such as system:serviceaccount:NAMESPACE:NAME.
                  type: string
                  minLength: 1
                  maxLength: 512
                manager:
                  description: Deny only this field manager, as metadata.managedFields names it.
                  type: string
                  minLength: 1
                  maxLength: 128
                until:
                  description: When the brake ends. The API server's clock decides, so no operator has to run.
                  type: string
                  format: date-time
                  maxLength: 35
                  pattern: ^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,9})?(Z|[+-]\d\d:\d\d)$
                reason:
                  description: One line that a denied client gets to see.
                  type: string
                  maxLength: 256
                  pattern: ^[^\x00-\x1f\x7f]*$
