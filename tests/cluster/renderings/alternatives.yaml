---
# Source: etcdmaint/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: "full"
  namespace: "elsewhere"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: "short"
      app.kubernetes.io/instance: "x"
  policyTypes: [Ingress, Egress]
  ingress:
  - ports:
    - port: http
  egress:
  - ports:
    - {port: 53, protocol: UDP}
    - {port: 53, protocol: TCP}
  - ports:
    - port: 443
    - port: 6443
    - port: 2379
    - port: 2381
    - port: 2383
---
# Source: etcdmaint/templates/poddisruptionbudget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "full"
  namespace: "elsewhere"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: "short"
      app.kubernetes.io/instance: "x"
---
# Source: etcdmaint/templates/connect-rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
  name: full-connector
  namespace: kube-system
automountServiceAccountToken: false
---
# Source: etcdmaint/templates/connect.yaml
# A Job applies its values only while this ConfigMap and the Deployment have its hash.
apiVersion: v1
kind: ConfigMap
metadata:
  name: full-connect
  namespace: "elsewhere"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
data:
  hash: "HASH"
  job: full-connect-HASH
---
# Source: etcdmaint/templates/crds/etcdbrakes.etcdmaint.io.yaml
# The source of truth for EtcdBrake; the chart's copy is checked against it. An EtcdBrake has an effect only
# with the admission policy that the chart installs with brake.enabled.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdbrakes.etcdmaint.io
spec:
  <the spec of crds/etcdbrakes.etcdmaint.io.yaml>
---
# Source: etcdmaint/templates/crds/etcdconnections.etcdmaint.io.yaml
# The source of truth for EtcdConnection; the chart's copy is checked against it. Needs Kubernetes
# 1.30: 1.29 takes quantity() in CEL rules, but estimates these above its cost limit. Each text is
# matched before quantity() or duration() reads it. A stored size passes while it is unchanged: before
# Kubernetes 1.33, a spec that breaks a rule also blocks the status that would report it.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdconnections.etcdmaint.io
spec:
  <the spec of crds/etcdconnections.etcdmaint.io.yaml>
---
# Source: etcdmaint/templates/crds/etcddefragpolicies.etcd-operator.cozystack.io.yaml
# The source of truth for EtcdDefragPolicy; the chart's copy is checked against it. Needs Kubernetes 1.30
# (see EtcdConnection). What other releases of this group admit is admitted, and means the same. The schema
# of `rule` is EtcdDefrag's, word for word.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcddefragpolicies.etcd-operator.cozystack.io
spec:
  <the spec of crds/etcddefragpolicies.etcd-operator.cozystack.io.yaml>
---
# Source: etcdmaint/templates/crds/etcddefrags.etcd-operator.cozystack.io.yaml
# The source of truth for EtcdDefrag; the chart's copy is checked against it. Needs Kubernetes 1.30
# (see EtcdConnection). Each text is matched before quantity() reads it: the API
# server computes for minutes on a quantity such as 1e-999999999, and evaluates rules after a pattern
# has failed.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcddefrags.etcd-operator.cozystack.io
spec:
  <the spec of crds/etcddefrags.etcd-operator.cozystack.io.yaml>
---
# Source: etcdmaint/templates/crds/storagecompressionconfigurations.etcdmaint.io.yaml
# The source of truth for StorageCompressionConfiguration; the chart's copy is checked against it. Needs
# Kubernetes 1.30 (see EtcdConnection), and keeps to the cost limits of API servers up to 1.33. No
# field of an entry has a default here: what is left out must stay out of the file that is published.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: storagecompressionconfigurations.etcdmaint.io
spec:
  <the spec of crds/storagecompressionconfigurations.etcdmaint.io.yaml>
---
# Source: etcdmaint/templates/brake.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: full-brake
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
rules:
- apiGroups: [admissionregistration.k8s.io]
  resources: [validatingadmissionpolicies, validatingadmissionpolicybindings]
  resourceNames: [etcdmaint-brake]
  verbs: [get]
- apiGroups: [etcdmaint.io]
  resources: [etcdbrakes]
  verbs: [list]
---
# Source: etcdmaint/templates/brake.yaml
# An aggregated API server evaluates the policy too. If it cannot watch the brakes, each creation waits a second.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: full-brake-reader
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
rules:
- apiGroups: [etcdmaint.io]
  resources: [etcdbrakes]
  verbs: [list, watch]
---
# Source: etcdmaint/templates/rbac-users.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: full-view
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
- apiGroups: [etcd-operator.cozystack.io]
  resources: [etcddefrags, etcddefragpolicies]
  verbs: [get, list, watch]
- apiGroups: [etcdmaint.io]
  resources: [etcdconnections, storagecompressionconfigurations]
  verbs: [get, list, watch]
---
# Source: etcdmaint/templates/rbac-users.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: full-edit
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
- apiGroups: [etcd-operator.cozystack.io]
  resources: [etcddefrags, etcddefragpolicies]
  verbs: [create, update, patch, delete, deletecollection]
- apiGroups: [etcdmaint.io]
  resources: [etcdconnections, storagecompressionconfigurations]
  verbs: [create, update, patch, delete, deletecollection]
---
# Source: etcdmaint/templates/brake.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: full-brake
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: full-brake
subjects:
- {kind: ServiceAccount, name: "given", namespace: "elsewhere"}
---
# Source: etcdmaint/templates/brake.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: full-brake-reader
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: full-brake-reader
subjects:
- {apiGroup: rbac.authorization.k8s.io, kind: Group, name: "system:serviceaccounts"}
---
# Source: etcdmaint/templates/connect-rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
  name: full-connector
  namespace: kube-system
rules:
# The Namespace's UID proves that the etcd is this cluster's; Leases do where Namespaces are encrypted.
- apiGroups: [""]
  resources: [namespaces]
  resourceNames: [kube-system]
  verbs: [get]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [list]
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [kube-etcd-ca, kube-etcd-client]
  verbs: [get, create, patch]
- apiGroups: [etcdmaint.io]
  resources: [etcdconnections]
  resourceNames: [kube-etcd, kube-etcd-events]
  verbs: [get, create, patch]
- apiGroups: [etcd-operator.cozystack.io]
  resources: [etcddefragpolicies]
  resourceNames: [kube-etcd, kube-etcd-events]
  verbs: [get, create, patch]
# A rollback deletes the log of a failed Job.
- apiGroups: [""]
  resources: [events]
  verbs: [create]
# Whether an earlier Job is left, which a rollback would not run again.
- apiGroups: [batch]
  resources: [jobs]
  verbs: [list]
- apiGroups: [etcdmaint.io]
  resources: [etcdconnections, storagecompressionconfigurations]
  verbs: [list]
- apiGroups: [etcd-operator.cozystack.io]
  resources: [etcddefragpolicies]
  verbs: [list]
---
# Source: etcdmaint/templates/connect-rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
  name: full-connector-revision
  namespace: elsewhere
rules:
# Whether there is an operator to wait for.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: ["full"]
  verbs: [get]
# Whether the Job is of the release's present revision.
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [full-connect]
  verbs: [get]
- apiGroups: [apps]
  resources: [deployments]
  resourceNames: ["full"]
  verbs: [get]
---
# Source: etcdmaint/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: "full"
  namespace: "kube-system"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
rules:
- apiGroups: [etcd-operator.cozystack.io]
  resources: [etcddefrags]
  # create: for an EtcdDefragPolicy. patch: the finalizer. delete: ttlSecondsAfterFinished, historyLimit.
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [etcd-operator.cozystack.io]
  resources: [etcddefragpolicies]
  verbs: [get, list, watch]
- apiGroups: [etcd-operator.cozystack.io]
  resources: [etcddefrags/status, etcddefragpolicies/status]
  verbs: [patch]
- apiGroups: [etcdmaint.io]
  resources: [etcdconnections]
  verbs: [get, list, watch]
- apiGroups: [etcdmaint.io]
  resources: [etcdconnections/status]
  verbs: [patch]
- apiGroups: [etcdmaint.io]
  resources: [storagecompressionconfigurations]
  verbs: [get, list, watch]
- apiGroups: [etcdmaint.io]
  resources: [storagecompressionconfigurations/status]
  verbs: [patch]
- apiGroups: [etcd-operator.cozystack.io]
  resources: [etcdclusters]
  # list, watch: the annotation that asks for compaction.
  verbs: [get, list, watch]
- apiGroups: [etcd-operator.cozystack.io]
  resources: [etcdmembers, etcdsnapshots]
  verbs: [list]
# Restarts of a member's container: the other operator deletes a member that has too many.
# Also the container's memory limit, and the capacity of its claim.
- apiGroups: [""]
  resources: [pods, persistentvolumeclaims]
  verbs: [get]
- apiGroups: [""]
  resources: [events]
  verbs: [create]
# Whether another controller for EtcdDefrags is alive.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [aa20b3a9.etcd-operator.cozystack.io]
  verbs: [list]
- apiGroups: [""]
  resources: [secrets]
  verbs: [get]
# The file of a StorageCompressionConfiguration is published in one.
- apiGroups: [""]
  resources: [configmaps]
  verbs: [get, create, update]
---
# Source: etcdmaint/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: "full"
  namespace: "team-a"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
rules:
- apiGroups: [etcd-operator.cozystack.io]
  resources: [etcddefrags]
  # create: for an EtcdDefragPolicy. patch: the finalizer. delete: ttlSecondsAfterFinished, historyLimit.
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [etcd-operator.cozystack.io]
  resources: [etcddefragpolicies]
  verbs: [get, list, watch]
- apiGroups: [etcd-operator.cozystack.io]
  resources: [etcddefrags/status, etcddefragpolicies/status]
  verbs: [patch]
- apiGroups: [etcdmaint.io]
  resources: [etcdconnections]
  verbs: [get, list, watch]
- apiGroups: [etcdmaint.io]
  resources: [etcdconnections/status]
  verbs: [patch]
- apiGroups: [etcdmaint.io]
  resources: [storagecompressionconfigurations]
  verbs: [get, list, watch]
- apiGroups: [etcdmaint.io]
  resources: [storagecompressionconfigurations/status]
  verbs: [patch]
- apiGroups: [etcd-operator.cozystack.io]
  resources: [etcdclusters]
  # list, watch: the annotation that asks for compaction.
  verbs: [get, list, watch]
- apiGroups: [etcd-operator.cozystack.io]
  resources: [etcdmembers, etcdsnapshots]
  verbs: [list]
# Restarts of a member's container: the other operator deletes a member that has too many.
# Also the container's memory limit, and the capacity of its claim.
- apiGroups: [""]
  resources: [pods, persistentvolumeclaims]
  verbs: [get]
- apiGroups: [""]
  resources: [events]
  verbs: [create]
# Whether another controller for EtcdDefrags is alive.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [aa20b3a9.etcd-operator.cozystack.io]
  verbs: [list]
- apiGroups: [""]
  resources: [secrets]
  verbs: [get]
# The file of a StorageCompressionConfiguration is published in one.
- apiGroups: [""]
  resources: [configmaps]
  verbs: [get, create, update]
---
# Source: etcdmaint/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: full-control-plane
  namespace: kube-system
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
rules:
# The liveness probes of etcd and of the API server beside it: how long a member may be defragmented.
- apiGroups: [""]
  resources: [pods]
  verbs: [list]
# The Namespace's own UID proves that an etcd is this API server's.
- apiGroups: [""]
  resources: [namespaces]
  resourceNames: [kube-system]
  verbs: [get]
# Each API server keeps a Lease here: how many there are.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [list]
---
# Source: etcdmaint/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: full-leader-election
  namespace: "elsewhere"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: ["full"]
  verbs: [get, update]
# A name cannot be required of what is not there yet.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create]
---
# Source: etcdmaint/templates/connect-rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
  name: full-connector-revision
  namespace: elsewhere
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: full-connector-revision
subjects:
- {kind: ServiceAccount, name: full-connector, namespace: kube-system}
---
# Source: etcdmaint/templates/connect-rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
  name: full-connector
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: full-connector
subjects:
- {kind: ServiceAccount, name: full-connector, namespace: kube-system}
---
# Source: etcdmaint/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: "full"
  namespace: "kube-system"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: "full"
subjects:
  - kind: ServiceAccount
    name: given
    namespace: elsewhere
---
# Source: etcdmaint/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: "full"
  namespace: "team-a"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: "full"
subjects:
  - kind: ServiceAccount
    name: given
    namespace: elsewhere
---
# Source: etcdmaint/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: full-control-plane
  namespace: kube-system
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: full-control-plane
subjects:
  - kind: ServiceAccount
    name: given
    namespace: elsewhere
---
# Source: etcdmaint/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: full-leader-election
  namespace: "elsewhere"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: full-leader-election
subjects:
  - kind: ServiceAccount
    name: given
    namespace: elsewhere
---
# Source: etcdmaint/templates/service.yaml
apiVersion: v1
kind: Service
metadata:
  name: full-metrics
  namespace: "elsewhere"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
spec:
  selector:
    app.kubernetes.io/name: "short"
    app.kubernetes.io/instance: "x"
  ports:
  - name: http
    port: 8080
    targetPort: http
---
# Source: etcdmaint/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: "full"
  namespace: "elsewhere"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    etcdmaint.io/connect-hash: "HASH"
spec:
  replicas: 2
  # The new replica stands by until the old one has let go of the Lease.
  strategy:
    type: RollingUpdate
    rollingUpdate:
      # Two replicas cannot share a node's port, and there may be no further node.
      maxSurge: 0
      maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: "short"
      app.kubernetes.io/instance: "x"
  template:
    metadata:
      labels:
        app.kubernetes.io/component: operator
        app.kubernetes.io/instance: x
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: short
        app.kubernetes.io/part-of: etcdmaint
        app.kubernetes.io/version: VERSION
        helm.sh/chart: etcdmaint-VERSION
      annotations:
        kubectl.kubernetes.io/default-container: operator
    spec:
      serviceAccountName: "given"
      automountServiceAccountToken: true
      enableServiceLinks: false
      hostNetwork: true
      dnsPolicy: Default
      terminationGracePeriodSeconds: 75
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: operator
        image: "ghcr.io/etcdmaint/etcdmaint:pinned"
        imagePullPolicy: Never
        args:
        - operator
        - --listen-address=0.0.0.0:8080
        - --log-format=json
        - --log-level=info
        - --lease-name=full
        - --lease-namespace=elsewhere
        - --lease-duration=137s
        - --renew-deadline=107s
        - --retry-period=26s
        - --max-concurrent-runs=8
        - --drain=45s
        - --namespace=kube-system
        - --namespace=team-a
        - --migration-object=kube-system/kube-etcd
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        ports:
        - name: http
          containerPort: 8080
        startupProbe:
          httpGet: {path: /healthz, port: http}
          # Until Python has loaded everything nothing listens, and each probe before that is a Warning.
          initialDelaySeconds: 5
          periodSeconds: 2
          timeoutSeconds: 15
          # Ten minutes. On a saturated node, a restart only loses the work that was done.
          failureThreshold: 300
        livenessProbe:
          httpGet: {path: /healthz, port: http}
          periodSeconds: 20
          timeoutSeconds: 15
          failureThreshold: 3
        readinessProbe:
          httpGet: {path: /readyz, port: http}
          periodSeconds: 5
          timeoutSeconds: 15
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        resources:
          limits:
            memory: 384Mi
          requests:
            cpu: 100m
            memory: 160Mi
        volumeMounts:
        - name: tmp
          mountPath: /tmp
      volumes:
      - name: tmp
        emptyDir: {}
      tolerations:
        - effect: NoSchedule
          key: node-role.kubernetes.io/control-plane
          operator: Exists
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: "short"
            app.kubernetes.io/instance: "x"
---
# Source: etcdmaint/templates/connect.yaml
# Not a hook: where the image is missing, Helm would time out without printing the notes that say so.
apiVersion: batch/v1
kind: Job
metadata:
  name: full-connect-HASH
  namespace: kube-system
  labels:
    app.kubernetes.io/component: connect
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
  annotations:
    # Argo CD does not prune by default, so a revert would find its Job complete. This runs it at each sync.
    argocd.argoproj.io/sync-options: Force=true,Replace=true
spec:
  backoffLimit: 6
  # Invalid or conflicting values fail at once.
  podFailurePolicy:
    rules:
    - action: FailJob
      onExitCodes: {containerName: connect, operator: In, values: [2]}
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: x
        app.kubernetes.io/name: full-connector
    spec:
      restartPolicy: Never
      serviceAccountName: full-connector
      automountServiceAccountToken: true
      enableServiceLinks: false
      # The host's configuration names etcd by a loopback address.
      hostNetwork: true
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchFields:
              - {key: metadata.name, operator: In, values: ["node-1"]}
      tolerations:
      - {key: node-role.kubernetes.io/control-plane, operator: Exists}
      - {key: node-role.kubernetes.io/etcd, operator: Exists}
      - {key: CriticalAddonsOnly, operator: Exists}
      - effect: NoSchedule
        key: node-role.kubernetes.io/control-plane
        operator: Exists
      containers:
      - name: connect
        image: "ghcr.io/etcdmaint/etcdmaint:pinned"
        imagePullPolicy: Never
        args:
        - connect
        - --profile=kubespray
        - --root=/host
        - --dial-timeout=15s
        - --command-timeout=15s
        - "--values={\"revision\":{\"hash\":\"HASH\",\"name\":\"full\",\"namespace\":\"elsewhere\"}}"
        env:
        - name: ETCDMAINT_MEASURE
          value: "off"
        terminationMessagePolicy: FallbackToLogsOnError
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            add:
            - DAC_OVERRIDE
            drop:
            - ALL
          readOnlyRootFilesystem: true
          runAsGroup: 0
          runAsUser: 0
          seccompProfile:
            type: RuntimeDefault
        resources:
          limits:
            memory: 384Mi
          requests:
            cpu: 100m
            memory: 160Mi
        volumeMounts:
        - {name: tmp, mountPath: /tmp}
        - {name: host-0, mountPath: "/host/etc/ssl/etcd/ssl/node-node-1.pem", readOnly: true}
      volumes:
      - name: tmp
        emptyDir: {medium: Memory}
      - name: host-0
        hostPath:
          path: "/etc/ssl/etcd/ssl/node-node-1.pem"
          type: File
---
# Source: etcdmaint/templates/prometheusrule.yaml
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: "full"
  namespace: "elsewhere"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
spec:
  <files/alerts.yaml>
---
# Source: etcdmaint/templates/servicemonitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: "full"
  namespace: "elsewhere"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: "short"
      app.kubernetes.io/instance: "x"
  endpoints:
  - port: http
    path: /metrics
    interval: 30s
    scrapeTimeout: 10s
    # namespace and name are those of the etcd cluster, not of the Pod that is scraped.
    honorLabels: true
    relabelings:
    - action: replace
      targetLabel: job
      replacement: "full-metrics"
---
# Source: etcdmaint/templates/brake.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcdmaint-brake
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
  annotations:
    # The operator reads these two. The policy etcdmaint-brake-limits enforces them.
    etcdmaint.io/automatic-resources: ""
    etcdmaint.io/automatic-seconds: "600"
spec:
  # No fault of a brake may deny a request.
  failurePolicy: Ignore
  paramKind:
    apiVersion: etcdmaint.io/v1alpha1
    kind: EtcdBrake
  matchConstraints:
    resourceRules:
    - {apiGroups: ["","events.k8s.io"], apiVersions: ["*"], operations: [CREATE], resources: ["events"]}
    - {apiGroups: ["example.com"], apiVersions: ["*"], operations: [CREATE], resources: ["reports"]}
    - {apiGroups: [etcdmaint.io], apiVersions: ["*"], operations: [CREATE], resources: [etcdbrakes]}
    excludeResourceRules:
    - {apiGroups: [""], apiVersions: ["*"], operations: ["*"], resources: ["bindings","endpoints","namespaces","nodes","pods","serviceaccounts"]}
    - {apiGroups: ["admissionregistration.k8s.io"], apiVersions: ["*"], operations: ["*"], resources: ["*"]}
    - {apiGroups: ["apiextensions.k8s.io"], apiVersions: ["*"], operations: ["*"], resources: ["*"]}
    - {apiGroups: ["apiregistration.k8s.io"], apiVersions: ["*"], operations: ["*"], resources: ["*"]}
    - {apiGroups: ["authentication.k8s.io"], apiVersions: ["*"], operations: ["*"], resources: ["*"]}
    - {apiGroups: ["authorization.k8s.io"], apiVersions: ["*"], operations: ["*"], resources: ["*"]}
    - {apiGroups: ["certificates.k8s.io"], apiVersions: ["*"], operations: ["*"], resources: ["*"]}
    - {apiGroups: ["coordination.k8s.io"], apiVersions: ["*"], operations: ["*"], resources: ["*"]}
    - {apiGroups: ["discovery.k8s.io"], apiVersions: ["*"], operations: ["*"], resources: ["*"]}
    - {apiGroups: ["etcd-operator.cozystack.io"], apiVersions: ["*"], operations: ["*"], resources: ["*"]}
    - {apiGroups: ["etcdmaint.io"], apiVersions: ["*"], operations: ["*"], resources: ["etcdconnections","storagecompressionconfigurations"]}
    - {apiGroups: ["flowcontrol.apiserver.k8s.io"], apiVersions: ["*"], operations: ["*"], resources: ["*"]}
    - {apiGroups: ["internal.apiserver.k8s.io"], apiVersions: ["*"], operations: ["*"], resources: ["*"]}
    - {apiGroups: ["networking.k8s.io"], apiVersions: ["*"], operations: ["*"], resources: ["ipaddresses","servicecidrs"]}
    - {apiGroups: ["rbac.authorization.k8s.io"], apiVersions: ["*"], operations: ["*"], resources: ["*"]}
    - {apiGroups: ["resource.k8s.io"], apiVersions: ["*"], operations: ["*"], resources: ["*"]}
    - {apiGroups: ["storage.k8s.io"], apiVersions: ["*"], operations: ["*"], resources: ["*"]}
    # Helm writes a Secret and a Job into the release's namespace, also to uninstall this policy.
    namespaceSelector:
      matchExpressions:
      - key: kubernetes.io/metadata.name
        operator: NotIn
        values: ["kube-system","elsewhere","sys"]
  matchConditions:
  # A dry run that creates a brake once more is denied by that brake. This shows that it is in force.
  - name: applies
    expression: >-
      request.resource.group == 'etcdmaint.io' && request.resource.resource == 'etcdbrakes'
      ? request.dryRun && object.metadata.name == params.metadata.name && params.spec.resource in ["events","reports.example.com"]
      : params.spec.resource == request.resource.resource
          + (request.resource.group in ['', 'events.k8s.io'] ? '' : '.' + request.resource.group)
        && (!has(params.spec.namespace) || has(request.namespace) && request.namespace == params.spec.namespace)
        && (!has(params.spec.user) || request.userInfo.username == params.spec.user)
        && (!has(params.spec.manager) || has(object.metadata.managedFields)
          && object.metadata.managedFields.exists(entry, entry.manager == params.spec.manager))
  # No Pod starts without the ConfigMap kube-root-ca.crt.
  - name: not-needed-by-the-cluster
    expression: >-
      request.userInfo.username != 'system:apiserver'
      && !(params.spec.resource == 'configmaps' && object.metadata.name == 'kube-root-ca.crt')
  # CEL has no clock, but the API server has just set creationTimestamp.
  - name: not-ended
    expression: timestamp(object.metadata.creationTimestamp) < timestamp(params.spec.until)
  validations:
  - expression: "false"
    reason: Forbidden
    message: An EtcdBrake keeps etcd from filling up. See kubectl get etcdbrakes.
    messageExpression: >-
      'An EtcdBrake keeps etcd from filling up. It denies new ' + params.spec.resource
      + ' until ' + string(params.spec.until) + '. '
      + (has(params.spec.reason) ? params.spec.reason + ' ' : '')
      + 'An administrator can lift it: kubectl delete etcdbrake ' + params.metadata.name
---
# Source: etcdmaint/templates/brake.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcdmaint-brake-warnings
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
    - {apiGroups: [etcdmaint.io], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: [etcdbrakes]}
  validations:
  # The API server drops metadata.namespace and an empty spec.namespace before admission.
  - expression: has(object.spec.namespace) || has(object.spec.user) || has(object.spec.manager)
    message: >-
      This EtcdBrake denies every client, in all namespaces. To narrow it, set spec.namespace, spec.user or
      spec.manager. metadata.namespace has no effect.
  - expression: >-
      object.spec.resource != 'secrets' || has(object.spec.user)
      || has(object.spec.manager) && object.spec.manager != 'helm'
    message: >-
      A brake on Secrets also blocks helm install, upgrade and rollback, because Helm stores each revision in a
      new Secret. To spare Helm, set spec.user.
  - expression: object.spec.resource in ["events","reports.example.com"]
    message: This EtcdBrake denies nothing, because the chart value brake.policyResources does not list its resource.
---
# Source: etcdmaint/templates/brake.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcdmaint-brake
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
spec:
  policyName: etcdmaint-brake
  validationActions: [Deny]
  paramRef:
    selector: {}
    parameterNotFoundAction: Allow
---
# Source: etcdmaint/templates/brake.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcdmaint-brake-warnings
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
spec:
  policyName: etcdmaint-brake-warnings
  validationActions: [Warn]
---
# Source: etcdmaint/templates/uninstall-hook.yaml
# The operator's NetworkPolicy is deleted before a post-delete hook runs.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: full-uninstall
  namespace: "elsewhere"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
  annotations:
    argocd.argoproj.io/hook: 'PostDelete '
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-5"
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/instance: "x"
      app.kubernetes.io/name: full-uninstall
  policyTypes: [Ingress, Egress]
  egress:
  - ports:
    - {port: 53, protocol: UDP}
    - {port: 53, protocol: TCP}
  - ports:
    - port: 443
    - port: 6443
    - port: 2379
    - port: 2381
    - port: 2383
---
# Source: etcdmaint/templates/uninstall-hook.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: full-uninstall
  namespace: "elsewhere"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
  annotations:
    argocd.argoproj.io/hook: 'PostDelete '
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-5"
automountServiceAccountToken: false
---
# Source: etcdmaint/templates/uninstall-hook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: full-uninstall
  namespace: "elsewhere"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
  annotations:
    argocd.argoproj.io/hook: 'PostDelete '
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-5"
rules:
- apiGroups: [apps]
  resources: [deployments/scale]
  resourceNames: ["full"]
  verbs: [patch]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: ["full"]
  # patch: an operator that has lost its rights cannot give the Lease back.
  verbs: [get, patch]
# Whether it was created for an uninstall, or applied with the other manifests.
- apiGroups: [batch]
  resources: [jobs]
  resourceNames: [full-uninstall]
  verbs: [get]
- apiGroups: [apps]
  resources: [deployments]
  resourceNames: ["full"]
  verbs: [get]
# Whether the Pod that holds the Lease is gone.
- apiGroups: [""]
  resources: [pods]
  verbs: [get]
---
# Source: etcdmaint/templates/uninstall-hook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: full-uninstall-objects
  namespace: "kube-system"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
  annotations:
    argocd.argoproj.io/hook: 'PostDelete '
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-5"
rules:
- apiGroups: [etcd-operator.cozystack.io]
  resources: [etcddefrags]
  verbs: [get, list, patch]
- apiGroups: [etcdmaint.io]
  resources: [etcdconnections]
  verbs: [get, list]
- apiGroups: [etcdmaint.io]
  resources: [etcdconnections/status]
  verbs: [patch]
---
# Source: etcdmaint/templates/uninstall-hook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: full-uninstall-objects
  namespace: "team-a"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
  annotations:
    argocd.argoproj.io/hook: 'PostDelete '
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-5"
rules:
- apiGroups: [etcd-operator.cozystack.io]
  resources: [etcddefrags]
  verbs: [get, list, patch]
- apiGroups: [etcdmaint.io]
  resources: [etcdconnections]
  verbs: [get, list]
- apiGroups: [etcdmaint.io]
  resources: [etcdconnections/status]
  verbs: [patch]
---
# Source: etcdmaint/templates/uninstall-hook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: full-uninstall-secrets
  namespace: kube-system
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
  annotations:
    argocd.argoproj.io/hook: 'PostDelete '
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-5"
rules:
# get: whether the connect Job has made them.
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [kube-etcd-ca, kube-etcd-client]
  verbs: [get, delete]
# Whether another release has a connect Job, and so needs them.
- apiGroups: [batch]
  resources: [jobs]
  verbs: [list]
---
# Source: etcdmaint/templates/uninstall-hook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: full-uninstall
  namespace: "elsewhere"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
  annotations:
    argocd.argoproj.io/hook: 'PostDelete '
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-5"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: full-uninstall
subjects:
  - kind: ServiceAccount
    name: full-uninstall
    namespace: elsewhere
---
# Source: etcdmaint/templates/uninstall-hook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: full-uninstall-objects
  namespace: "kube-system"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
  annotations:
    argocd.argoproj.io/hook: 'PostDelete '
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-5"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: full-uninstall-objects
subjects:
  - kind: ServiceAccount
    name: full-uninstall
    namespace: elsewhere
---
# Source: etcdmaint/templates/uninstall-hook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: full-uninstall-objects
  namespace: "team-a"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
  annotations:
    argocd.argoproj.io/hook: 'PostDelete '
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-5"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: full-uninstall-objects
subjects:
  - kind: ServiceAccount
    name: full-uninstall
    namespace: elsewhere
---
# Source: etcdmaint/templates/uninstall-hook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: full-uninstall-secrets
  namespace: kube-system
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
  annotations:
    argocd.argoproj.io/hook: 'PostDelete '
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-5"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: full-uninstall-secrets
subjects:
  - kind: ServiceAccount
    name: full-uninstall
    namespace: elsewhere
---
# Source: etcdmaint/templates/uninstall-hook.yaml
apiVersion: batch/v1
kind: Job
metadata:
  name: full-uninstall
  namespace: "elsewhere"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: short
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
  annotations:
    argocd.argoproj.io/hook: 'PostDelete '
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "0"
    etcdmaint.io/secrets-namespace: kube-system
spec:
  backoffLimit: 2
  activeDeadlineSeconds: 390
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: x
        app.kubernetes.io/name: full-uninstall
    spec:
      restartPolicy: Never
      serviceAccountName: full-uninstall
      automountServiceAccountToken: true
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: strip-finalizers
        image: "ghcr.io/etcdmaint/etcdmaint:pinned"
        imagePullPolicy: Never
        args:
        - finalizers
        - --hook-job=elsewhere/full-uninstall
        - --stop-deployment=elsewhere/full
        - --lease=elsewhere/full
        - --wait=90s
        - --namespace=kube-system
        - --namespace=team-a
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        resources:
          limits:
            memory: 384Mi
          requests:
            cpu: 100m
            memory: 160Mi
        volumeMounts:
        - name: tmp
          mountPath: /tmp
      volumes:
      - name: tmp
        emptyDir: {}
      tolerations:
        - effect: NoSchedule
          key: node-role.kubernetes.io/control-plane
          operator: Exists
