---
# Source: etcdmaint/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: "x-etcdmaint"
  namespace: "sys"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: "etcdmaint"
      app.kubernetes.io/instance: "x"
  policyTypes: [Ingress, Egress]
  ingress:
  - ports:
    - port: http
    from:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: monitoring
  egress:
  - ports:
    - {port: 53, protocol: UDP}
    - {port: 53, protocol: TCP}
  - ports:
    - port: 16443
    - port: 12379
    - port: 12381
  - ports:
    - port: 3128
---
# Source: etcdmaint/templates/poddisruptionbudget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "x-etcdmaint"
  namespace: "sys"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: "etcdmaint"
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
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  name: x-etcdmaint-connector
  namespace: kube-system
automountServiceAccountToken: false
---
# Source: etcdmaint/templates/connect-rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  name: x-etcdmaint-renew
  namespace: kube-system
automountServiceAccountToken: false
---
# Source: etcdmaint/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "x-etcdmaint"
  namespace: "sys"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  annotations:
    example.com/role: etcd
# Only the operator's own Pods mount its token.
automountServiceAccountToken: false
---
# Source: etcdmaint/templates/configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: x-etcdmaint-address-map
  namespace: "sys"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
data:
  address-map: "etcd-0.etcd:2379 192.0.2.10:2379\n"
---
# Source: etcdmaint/templates/connect.yaml
# A Job applies its values only while this ConfigMap and the Deployment have its hash.
apiVersion: v1
kind: ConfigMap
metadata:
  name: x-etcdmaint-connect
  namespace: "sys"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
data:
  hash: "HASH"
  job: x-etcdmaint-connect-HASH
---
# Source: etcdmaint/templates/extra-objects.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: 'x-extra'
---
# Source: etcdmaint/templates/grafana-dashboard.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: x-etcdmaint-dashboard
  namespace: "sys"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    grafana_dashboard: etcd
    helm.sh/chart: etcdmaint-VERSION
    team: storage
data:
  etcdmaint.json: |
    <files/dashboard.json>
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
# Generated by scripts/generate/crds.py from src/etcdmaint/api/. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: etcdconnections.etcdmaint.io
spec:
  <the spec of crds/etcdconnections.etcdmaint.io.yaml>
---
# Source: etcdmaint/templates/crds/etcddefragpolicies.etcd-operator.cozystack.io.yaml
# Generated by scripts/generate/crds.py from src/etcdmaint/api/. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: etcddefragpolicies.etcd-operator.cozystack.io
spec:
  <the spec of crds/etcddefragpolicies.etcd-operator.cozystack.io.yaml>
---
# Source: etcdmaint/templates/crds/etcddefrags.etcd-operator.cozystack.io.yaml
# Generated by scripts/generate/crds.py from src/etcdmaint/api/. Do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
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
  annotations:
    helm.sh/resource-policy: keep
  name: storagecompressionconfigurations.etcdmaint.io
spec:
  <the spec of crds/storagecompressionconfigurations.etcdmaint.io.yaml>
---
# Source: etcdmaint/templates/brake.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: x-etcdmaint-brake
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
rules:
- apiGroups: [admissionregistration.k8s.io]
  resources: [validatingadmissionpolicies, validatingadmissionpolicybindings]
  resourceNames: [etcdmaint-brake]
  verbs: [get]
# Each API server is asked which user is creating objects right now.
- nonResourceURLs: [/debug/api_priority_and_fairness/dump_requests]
  verbs: [get]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  resourceNames: [kubernetes]
  verbs: [get]
- apiGroups: [etcdmaint.io]
  resources: [etcdbrakes]
  verbs: [list, create, delete]
---
# Source: etcdmaint/templates/brake.yaml
# An aggregated API server evaluates the policy too. If it cannot watch the brakes, each creation waits a second.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: x-etcdmaint-brake-reader
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
rules:
- apiGroups: [etcdmaint.io]
  resources: [etcdbrakes]
  verbs: [list, watch]
---
# Source: etcdmaint/templates/connect-rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  name: x-etcdmaint-connector
rules:
- apiGroups: [etcdmaint.io]
  resources: [etcdconnections, storagecompressionconfigurations]
  verbs: [list]
- apiGroups: [etcd-operator.cozystack.io]
  resources: [etcddefragpolicies]
  verbs: [list]
---
# Source: etcdmaint/templates/rbac-users.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: x-etcdmaint-view
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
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
  name: x-etcdmaint-edit
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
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
# Source: etcdmaint/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: "x-etcdmaint"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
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
# Each API server is asked for an object of this name, which does not exist: a gateway has to see the request.
- apiGroups: [""]
  resources: ["configmaps"]
  resourceNames: [etcdmaint-probe]
  verbs: [get, list]
- apiGroups: ["example.com"]
  resources: ["reports"]
  resourceNames: [etcdmaint-probe]
  verbs: [get, list]
# The addresses of the API servers.
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list]
# The hash of the compression file that each has loaded.
- nonResourceURLs: [/metrics]
  verbs: [get]
# kube-controller-manager rewrites the objects: the operator needs no access to them.
- apiGroups: [storagemigration.k8s.io]
  resources: [storageversionmigrations]
  verbs: [list, create, delete]
# No StorageVersionMigration is created for a resource that one of these may change.
- apiGroups: [admissionregistration.k8s.io]
  resources: [mutatingwebhookconfigurations, mutatingadmissionpolicies]
  verbs: [list]
# A migration lists the CRD of its resource.
- apiGroups: [apiextensions.k8s.io]
  resources: [customresourcedefinitions]
  verbs: [list]
---
# Source: etcdmaint/templates/brake.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: x-etcdmaint-brake
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: x-etcdmaint-brake
subjects:
- {kind: ServiceAccount, name: "x-etcdmaint", namespace: "sys"}
---
# Source: etcdmaint/templates/brake.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: x-etcdmaint-brake-reader
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: x-etcdmaint-brake-reader
subjects:
- {apiGroup: rbac.authorization.k8s.io, kind: Group, name: "system:serviceaccounts"}
---
# Source: etcdmaint/templates/connect-rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  name: x-etcdmaint-connector
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: x-etcdmaint-connector
subjects:
- {kind: ServiceAccount, name: x-etcdmaint-connector, namespace: kube-system}
---
# Source: etcdmaint/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: "x-etcdmaint"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: "x-etcdmaint"
subjects:
  - kind: ServiceAccount
    name: x-etcdmaint
    namespace: sys
---
# Source: etcdmaint/templates/connect-rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  name: x-etcdmaint-connector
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
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  name: x-etcdmaint-connector-revision
  namespace: sys
rules:
# Whether there is an operator to wait for.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: ["x-etcdmaint"]
  verbs: [get]
# Whether the Job is of the release's present revision.
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [x-etcdmaint-connect]
  verbs: [get]
- apiGroups: [apps]
  resources: [deployments]
  resourceNames: ["x-etcdmaint"]
  verbs: [get]
---
# Source: etcdmaint/templates/connect-rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  name: x-etcdmaint-renew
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
  verbs: [get]
---
# Source: etcdmaint/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: x-etcdmaint-compression
  namespace: "etcd-ops"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
rules:
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: ["main-storage-compression"]
  verbs: [get, update]
# A name cannot be required of what is not there yet.
- apiGroups: [""]
  resources: [configmaps]
  verbs: [create]
---
# Source: etcdmaint/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: x-etcdmaint-control-plane
  namespace: kube-system
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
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
# Whether `kubeadm upgrade` keeps the flags of the API servers.
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [kubeadm-config]
  verbs: [get]
---
# Source: etcdmaint/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: x-etcdmaint-leader-election
  namespace: "sys"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: ["etcd-maintenance"]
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
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  name: x-etcdmaint-connector-revision
  namespace: sys
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: x-etcdmaint-connector-revision
subjects:
- {kind: ServiceAccount, name: x-etcdmaint-connector, namespace: kube-system}
---
# Source: etcdmaint/templates/connect-rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  name: x-etcdmaint-connector
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: x-etcdmaint-connector
subjects:
- {kind: ServiceAccount, name: x-etcdmaint-connector, namespace: kube-system}
---
# Source: etcdmaint/templates/connect-rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  name: x-etcdmaint-renew
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: x-etcdmaint-renew
subjects:
- {kind: ServiceAccount, name: x-etcdmaint-renew, namespace: kube-system}
---
# Source: etcdmaint/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: x-etcdmaint-compression
  namespace: "etcd-ops"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: x-etcdmaint-compression
subjects:
  - kind: ServiceAccount
    name: x-etcdmaint
    namespace: sys
---
# Source: etcdmaint/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: x-etcdmaint-control-plane
  namespace: kube-system
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: x-etcdmaint-control-plane
subjects:
  - kind: ServiceAccount
    name: x-etcdmaint
    namespace: sys
---
# Source: etcdmaint/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: x-etcdmaint-leader-election
  namespace: "sys"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: x-etcdmaint-leader-election
subjects:
  - kind: ServiceAccount
    name: x-etcdmaint
    namespace: sys
---
# Source: etcdmaint/templates/service.yaml
apiVersion: v1
kind: Service
metadata:
  name: x-etcdmaint-metrics
  namespace: "sys"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  annotations:
    example.com/service: metrics
spec:
  selector:
    app.kubernetes.io/name: "etcdmaint"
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
  name: "x-etcdmaint"
  namespace: "sys"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
    etcdmaint.io/connect-hash: "HASH"
spec:
  replicas: 3
  # The new replica stands by until the old one has let go of the Lease.
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: "etcdmaint"
      app.kubernetes.io/instance: "x"
  template:
    metadata:
      labels:
        app.kubernetes.io/component: operator
        app.kubernetes.io/instance: x
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: etcdmaint
        app.kubernetes.io/part-of: etcdmaint
        app.kubernetes.io/version: VERSION
        helm.sh/chart: etcdmaint-VERSION
        team: storage
        tier: control
      annotations:
        checksum/address-map: ccd4256e7cee8596697caa3a86cb7dc9f8af7e4d96cb0ff2c944b85df16dfa13
        example.com/note: "yes"
        kubectl.kubernetes.io/default-container: operator
    spec:
      serviceAccountName: "x-etcdmaint"
      automountServiceAccountToken: true
      enableServiceLinks: false
      dnsPolicy: ClusterFirst
      terminationGracePeriodSeconds: 100
      imagePullSecrets:
        - name: pull
        - name: company
      priorityClassName: "system-cluster-critical"
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
        supplementalGroups:
        - 4000
      containers:
      - name: operator
        image: "registry.example:5000/infra/etcdmaint@sha256:0000000000000000000000000000000000000000000000000000000000000000"
        imagePullPolicy: Always
        args:
        - operator
        - --listen-address=0.0.0.0:9090
        - --log-format=text
        - --log-level=debug
        - --lease-name=etcd-maintenance
        - --lease-namespace=sys
        - --lease-duration=15s
        - --renew-deadline=10s
        - --retry-period=2s
        - --max-concurrent-runs=6
        - --drain=20s
        - --control-plane-namespace=etcd-ops
        - --etcd-address-map=/etc/etcdmaint/address-map
        - --take-over
        - --accept-older-crd
        - --migration-object=etcd-ops/main
        - --max-concurrent-runs=4
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: TZ
          value: UTC
        - name: HTTPS_PROXY
          valueFrom:
            secretKeyRef:
              key: url
              name: proxy
        ports:
        - name: http
          containerPort: 9090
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
          runAsNonRoot: true
        resources:
          limits:
            memory: 1Gi
          requests:
            cpu: 100m
            memory: 160Mi
        volumeMounts:
        - name: tmp
          mountPath: /tmp
        - name: address-map
          mountPath: /etc/etcdmaint
          readOnly: true
      volumes:
      - name: tmp
        emptyDir: {}
      - name: address-map
        configMap:
          name: x-etcdmaint-address-map
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - key: example.com/dedicated
          operator: Exists
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: example.com/etcd
                operator: Exists
      topologySpreadConstraints:
      - maxSkew: 2
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: DoNotSchedule
---
# Source: etcdmaint/templates/connect.yaml
# Not a hook: where the image is missing, Helm would time out without printing the notes that say so.
apiVersion: batch/v1
kind: Job
metadata:
  name: x-etcdmaint-connect-HASH
  namespace: kube-system
  labels:
    app.kubernetes.io/component: connect
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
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
        app.kubernetes.io/name: x-etcdmaint-connector
        team: storage
        tier: job
      annotations:
        example.com/note: "yes"
        sidecar.istio.io/inject: "false"
    spec:
      restartPolicy: Never
      serviceAccountName: x-etcdmaint-connector
      automountServiceAccountToken: true
      enableServiceLinks: false
      priorityClassName: "system-cluster-critical"
      # The host's configuration names etcd by a loopback address.
      hostNetwork: true
      imagePullSecrets:
      - name: pull
      - name: company
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - {key: node-role.kubernetes.io/control-plane, operator: Exists}
      tolerations:
      - {key: node-role.kubernetes.io/control-plane, operator: Exists}
      - {key: node-role.kubernetes.io/etcd, operator: Exists}
      - {key: CriticalAddonsOnly, operator: Exists}
      - key: example.com/dedicated
        operator: Exists
      # Only this container has etcd's folder. Its user may ask for the free space there, but not read the data.
      initContainers:
      - name: measure
        image: "registry.example:5000/infra/etcdmaint@sha256:0000000000000000000000000000000000000000000000000000000000000000"
        imagePullPolicy: Always
        args: [--version]
        env:
        - name: ETCDMAINT_VOLUME_FOLDER
          value: /mnt/etcd
        - name: ETCDMAINT_VOLUME_REPORT
          value: /tmp/volume.json
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
          runAsGroup: 65534
          runAsNonRoot: true
          runAsUser: 65534
          seLinuxOptions:
            type: spc_t
          seccompProfile:
            type: RuntimeDefault
        resources:
          limits:
            memory: 1Gi
          requests:
            cpu: 100m
            memory: 160Mi
        volumeMounts:
        - {name: tmp, mountPath: /tmp}
        - {name: data, mountPath: /volume, readOnly: true}
      containers:
      - name: connect
        image: "registry.example:5000/infra/etcdmaint@sha256:0000000000000000000000000000000000000000000000000000000000000000"
        imagePullPolicy: Always
        args:
        - connect
        - --profile=kubeadm
        - --root=/host
        - --dial-timeout=15s
        - --command-timeout=15s
        - "--values={\"connection\":{\"volumeSize\":\"20Gi\"},\"defragPolicy\":{\"schedule\":{\"cron\":\"0 4 * * 0\"}},\"eventsConnection\":{\"volumeSize\":\"10Gi\"},\"forceConflicts\":true,\"mode\":\"protect\",\"revision\":{\"hash\":\"HASH\",\"name\":\"x-etcdmaint\",\"namespace\":\"sys\"}}"
        - "--policy"
        - "--metrics-port=2381"
        env:
        - name: ETCDMAINT_VOLUME_REPORT
          value: /tmp/volume.json
        - name: TZ
          value: UTC
        - name: HTTPS_PROXY
          valueFrom:
            secretKeyRef:
              key: url
              name: proxy
              optional: true
        terminationMessagePolicy: FallbackToLogsOnError
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
          runAsGroup: 0
          runAsUser: 0
          seLinuxOptions:
            type: spc_t
          seccompProfile:
            type: RuntimeDefault
        resources:
          limits:
            memory: 1Gi
          requests:
            cpu: 100m
            memory: 160Mi
        volumeMounts:
        - {name: tmp, mountPath: /tmp}
        - {name: host-0, mountPath: "/host/etc/kubernetes/pki/etcd/ca.crt", readOnly: true}
        - {name: host-1, mountPath: "/host/etc/kubernetes/pki/etcd/healthcheck-client.crt", readOnly: true}
        - {name: host-2, mountPath: "/host/etc/kubernetes/pki/etcd/healthcheck-client.key", readOnly: true}
        - {name: host-3, mountPath: "/host/etc/kubernetes/manifests/etcd.yaml", readOnly: true}
        - {name: host-4, mountPath: "/host/etc/kubernetes/manifests/kube-apiserver.yaml", readOnly: true}
      volumes:
      - name: tmp
        emptyDir: {medium: Memory}
      # Without a type, so that a missing folder does not keep the Pod from starting.
      - name: data
        hostPath: {path: "/mnt/etcd"}
      - name: host-0
        hostPath:
          path: "/etc/kubernetes/pki/etcd/ca.crt"
          type: File
      - name: host-1
        hostPath:
          path: "/etc/kubernetes/pki/etcd/healthcheck-client.crt"
          type: File
      - name: host-2
        hostPath:
          path: "/etc/kubernetes/pki/etcd/healthcheck-client.key"
          type: File
      - name: host-3
        hostPath:
          path: "/etc/kubernetes/manifests/etcd.yaml"
          type: File
      - name: host-4
        hostPath:
          path: "/etc/kubernetes/manifests/kube-apiserver.yaml"
          type: File
---
# Source: etcdmaint/templates/connect.yaml
apiVersion: batch/v1
kind: CronJob
metadata:
  name: x-etcdmaint-renew
  namespace: kube-system
  labels:
    app.kubernetes.io/component: renew
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
spec:
  schedule: "5 * * * *"
  # A Pod that cannot start must not hold up later runs.
  concurrencyPolicy: Replace
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 1
  jobTemplate:
    spec:
      # Each Pod measures its own node. Without `completions`, the Job succeeds if one of them does.
      parallelism: 5
      backoffLimit: 14
      activeDeadlineSeconds: 900
      template:
        metadata:
          labels:
            app.kubernetes.io/instance: x
            app.kubernetes.io/name: x-etcdmaint-renew
            team: storage
            tier: job
          annotations:
            example.com/note: "yes"
            sidecar.istio.io/inject: "false"
        spec:
          restartPolicy: Never
          # A Pod that cannot start on its node ends before its Job does, which then succeeds by the others.
          activeDeadlineSeconds: 600
          serviceAccountName: x-etcdmaint-renew
          automountServiceAccountToken: true
          enableServiceLinks: false
          priorityClassName: "system-cluster-critical"
          # The host's configuration names etcd by a loopback address.
          hostNetwork: true
          imagePullSecrets:
          - name: pull
          - name: company
          affinity:
            nodeAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                nodeSelectorTerms:
                - matchExpressions:
                  - {key: node-role.kubernetes.io/control-plane, operator: Exists}
            # With fewer nodes than Pods, a Pod waits until another has ended.
            podAntiAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
              - topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: "x-etcdmaint-renew"
                    app.kubernetes.io/instance: "x"
          tolerations:
          - {key: node-role.kubernetes.io/control-plane, operator: Exists}
          - {key: node-role.kubernetes.io/etcd, operator: Exists}
          - {key: CriticalAddonsOnly, operator: Exists}
          - key: example.com/dedicated
            operator: Exists
          # Only this container has etcd's folder. Its user may ask for the free space there, but not read the data.
          initContainers:
          - name: measure
            image: "registry.example:5000/infra/etcdmaint@sha256:0000000000000000000000000000000000000000000000000000000000000000"
            imagePullPolicy: Always
            args: [--version]
            env:
            - name: ETCDMAINT_VOLUME_FOLDER
              value: /mnt/etcd
            - name: ETCDMAINT_VOLUME_REPORT
              value: /tmp/volume.json
            securityContext:
              allowPrivilegeEscalation: false
              capabilities:
                drop:
                - ALL
              readOnlyRootFilesystem: true
              runAsGroup: 65534
              runAsNonRoot: true
              runAsUser: 65534
              seLinuxOptions:
                type: spc_t
              seccompProfile:
                type: RuntimeDefault
            resources:
              limits:
                memory: 1Gi
              requests:
                cpu: 100m
                memory: 160Mi
            volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: data, mountPath: /volume, readOnly: true}
          containers:
          - name: connect
            image: "registry.example:5000/infra/etcdmaint@sha256:0000000000000000000000000000000000000000000000000000000000000000"
            imagePullPolicy: Always
            args:
            - connect
            - --profile=kubeadm
            - --root=/host
            - --dial-timeout=15s
            - --command-timeout=15s
            - "--renew"
            - "--metrics-port=2381"
            env:
            - name: ETCDMAINT_VOLUME_REPORT
              value: /tmp/volume.json
            - name: TZ
              value: UTC
            - name: HTTPS_PROXY
              valueFrom:
                secretKeyRef:
                  key: url
                  name: proxy
                  optional: true
            terminationMessagePolicy: FallbackToLogsOnError
            securityContext:
              allowPrivilegeEscalation: false
              capabilities:
                drop:
                - ALL
              readOnlyRootFilesystem: true
              runAsGroup: 0
              runAsUser: 0
              seLinuxOptions:
                type: spc_t
              seccompProfile:
                type: RuntimeDefault
            resources:
              limits:
                memory: 1Gi
              requests:
                cpu: 100m
                memory: 160Mi
            volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: host-0, mountPath: "/host/etc/kubernetes/pki/etcd/ca.crt", readOnly: true}
            - {name: host-1, mountPath: "/host/etc/kubernetes/pki/etcd/healthcheck-client.crt", readOnly: true}
            - {name: host-2, mountPath: "/host/etc/kubernetes/pki/etcd/healthcheck-client.key", readOnly: true}
            - {name: host-3, mountPath: "/host/etc/kubernetes/manifests/etcd.yaml", readOnly: true}
            - {name: host-4, mountPath: "/host/etc/kubernetes/manifests/kube-apiserver.yaml", readOnly: true}
          volumes:
          - name: tmp
            emptyDir: {medium: Memory}
          # Without a type, so that a missing folder does not keep the Pod from starting.
          - name: data
            hostPath: {path: "/mnt/etcd"}
          - name: host-0
            hostPath:
              path: "/etc/kubernetes/pki/etcd/ca.crt"
              type: File
          - name: host-1
            hostPath:
              path: "/etc/kubernetes/pki/etcd/healthcheck-client.crt"
              type: File
          - name: host-2
            hostPath:
              path: "/etc/kubernetes/pki/etcd/healthcheck-client.key"
              type: File
          - name: host-3
            hostPath:
              path: "/etc/kubernetes/manifests/etcd.yaml"
              type: File
          - name: host-4
            hostPath:
              path: "/etc/kubernetes/manifests/kube-apiserver.yaml"
              type: File
---
# Source: etcdmaint/templates/prometheusrule.yaml
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: "x-etcdmaint"
  namespace: "sys"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    release: prometheus
    team: storage
spec:
  <files/alerts.yaml, by k8s_cluster and with URLs below https://docs.example/>
---
# Source: etcdmaint/templates/servicemonitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: "x-etcdmaint"
  namespace: "sys"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    release: prometheus
    team: storage
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: "etcdmaint"
      app.kubernetes.io/instance: "x"
  endpoints:
  - port: http
    path: /metrics
    interval: 1m
    scrapeTimeout: 20s
    # namespace and name are those of the etcd cluster, not of the Pod that is scraped.
    honorLabels: true
    relabelings:
    - action: replace
      targetLabel: job
      replacement: "maintenance"
    - replacement: platform
      targetLabel: team
    metricRelabelings:
    - action: replace
      sourceLabels: [__name__, cluster]
      regex: etcdmaint_(?:cluster_info|compaction_.+);([0-9a-f]{16})
      targetLabel: etcd_cluster
    # The empty group removes the label. An empty `replacement` would not reach Prometheus from older operators.
    - action: replace
      sourceLabels: [etcd_cluster]
      regex: ().+
      targetLabel: cluster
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
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  annotations:
    # The operator reads these two. The policy etcdmaint-brake-limits enforces them.
    etcdmaint.io/automatic-resources: "events,jobs.batch"
    etcdmaint.io/automatic-seconds: "1200"
spec:
  # No fault of a brake may deny a request.
  failurePolicy: Ignore
  paramKind:
    apiVersion: etcdmaint.io/v1alpha1
    kind: EtcdBrake
  matchConstraints:
    resourceRules:
    - {apiGroups: ["*"], apiVersions: ["*"], operations: [CREATE], resources: ["*"]}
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
        values: ["kube-system","sys"]
  matchConditions:
  # A dry run that creates a brake once more is denied by that brake. This shows that it is in force.
  - name: applies
    expression: >-
      request.resource.group == 'etcdmaint.io' && request.resource.resource == 'etcdbrakes'
      ? request.dryRun && object.metadata.name == params.metadata.name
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
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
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
---
# Source: etcdmaint/templates/brake.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcdmaint-brake-limits
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - {apiGroups: [etcdmaint.io], apiVersions: ["*"], operations: [CREATE, UPDATE, DELETE], resources: [etcdbrakes]}
  matchConditions:
  - name: the-operator
    expression: request.userInfo.username == 'system:serviceaccount:sys:x-etcdmaint'
  variables:
  - name: brake
    expression: "request.operation == 'DELETE' ? oldObject : object"
  - name: deleted
    expression: request.operation == 'DELETE'
  validations:
  # Only a new object tells the time, so the operator renews a brake by creating another.
  - expression: request.operation != 'UPDATE'
    message: The operator may not change a brake.
    reason: Forbidden
  - expression: >-
      has(variables.brake.metadata.labels) && 'etcdmaint.io/automatic' in variables.brake.metadata.labels
    message: The operator's account may create and delete only automatic brakes. Use an administrator's account.
    reason: Forbidden
  - expression: variables.deleted || object.spec.resource in ["events","jobs.batch"]
    message: The operator may brake only the resources of the chart's brake.resources.
    reason: Forbidden
  # The margin is for clocks that differ.
  - expression: >-
      variables.deleted || timestamp(object.spec.until)
      <= timestamp(object.metadata.creationTimestamp) + duration('1210s')
    message: The operator may not brake for longer than the chart's brake.duration.
    reason: Forbidden
  - expression: >-
      variables.deleted || has(object.spec.user) || !(object.spec.resource in ['secrets', 'configmaps', 'events'])
      && (has(object.spec.namespace) || has(object.spec.manager))
    message: The operator must name a user, or a namespace or field manager for a resource that not everyone writes.
    reason: Forbidden
  - expression: variables.deleted || !has(object.metadata.finalizers)
    message: The operator may not keep a brake from being lifted.
    reason: Forbidden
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
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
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
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
spec:
  policyName: etcdmaint-brake-warnings
  validationActions: [Warn]
---
# Source: etcdmaint/templates/brake.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcdmaint-brake-limits
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
spec:
  policyName: etcdmaint-brake-limits
  validationActions: [Deny]
---
# Source: etcdmaint/templates/uninstall-hook.yaml
# The operator's NetworkPolicy is deleted before a post-delete hook runs.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: x-etcdmaint-uninstall
  namespace: "sys"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  annotations:
    helm.sh/hook: 'post-delete '
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-5"
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/instance: "x"
      app.kubernetes.io/name: x-etcdmaint-uninstall
  policyTypes: [Ingress, Egress]
  egress:
  - ports:
    - {port: 53, protocol: UDP}
    - {port: 53, protocol: TCP}
  - ports:
    - port: 16443
    - port: 12379
    - port: 12381
  - ports:
    - port: 3128
---
# Source: etcdmaint/templates/uninstall-hook.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: x-etcdmaint-uninstall
  namespace: "sys"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  annotations:
    helm.sh/hook: 'post-delete '
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-5"
automountServiceAccountToken: false
---
# Source: etcdmaint/templates/uninstall-hook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: x-etcdmaint-uninstall
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  annotations:
    helm.sh/hook: 'post-delete '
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
kind: ClusterRoleBinding
metadata:
  name: x-etcdmaint-uninstall
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  annotations:
    helm.sh/hook: 'post-delete '
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-5"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: x-etcdmaint-uninstall
subjects:
  - kind: ServiceAccount
    name: x-etcdmaint-uninstall
    namespace: sys
---
# Source: etcdmaint/templates/uninstall-hook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: x-etcdmaint-uninstall
  namespace: "sys"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  annotations:
    helm.sh/hook: 'post-delete '
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-5"
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: ["etcd-maintenance"]
  # patch: an operator that has lost its rights cannot give the Lease back.
  verbs: [get, patch]
# Whether it was created for an uninstall, or applied with the other manifests.
- apiGroups: [batch]
  resources: [jobs]
  resourceNames: [x-etcdmaint-uninstall]
  verbs: [get]
- apiGroups: [apps]
  resources: [deployments]
  resourceNames: ["x-etcdmaint"]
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
  name: x-etcdmaint-uninstall-secrets
  namespace: kube-system
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  annotations:
    helm.sh/hook: 'post-delete '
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
  name: x-etcdmaint-uninstall
  namespace: "sys"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  annotations:
    helm.sh/hook: 'post-delete '
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-5"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: x-etcdmaint-uninstall
subjects:
  - kind: ServiceAccount
    name: x-etcdmaint-uninstall
    namespace: sys
---
# Source: etcdmaint/templates/uninstall-hook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: x-etcdmaint-uninstall-secrets
  namespace: kube-system
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  annotations:
    helm.sh/hook: 'post-delete '
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-5"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: x-etcdmaint-uninstall-secrets
subjects:
  - kind: ServiceAccount
    name: x-etcdmaint-uninstall
    namespace: sys
---
# Source: etcdmaint/templates/uninstall-hook.yaml
apiVersion: batch/v1
kind: Job
metadata:
  name: x-etcdmaint-uninstall
  namespace: "sys"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
    team: storage
  annotations:
    helm.sh/hook: 'post-delete '
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "0"
    etcdmaint.io/secrets-namespace: kube-system
spec:
  backoffLimit: 2
  activeDeadlineSeconds: 420
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: x
        app.kubernetes.io/name: x-etcdmaint-uninstall
        team: storage
        tier: job
      annotations:
        example.com/note: "yes"
        sidecar.istio.io/inject: "false"
    spec:
      restartPolicy: Never
      serviceAccountName: x-etcdmaint-uninstall
      automountServiceAccountToken: true
      enableServiceLinks: false
      priorityClassName: "system-cluster-critical"
      imagePullSecrets:
        - name: pull
        - name: company
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
        supplementalGroups:
        - 4000
      containers:
      - name: strip-finalizers
        image: "registry.example:5000/infra/etcdmaint@sha256:0000000000000000000000000000000000000000000000000000000000000000"
        imagePullPolicy: Always
        args:
        - finalizers
        - --hook-job=sys/x-etcdmaint-uninstall
        - --stop-deployment=sys/x-etcdmaint
        - --lease=sys/etcd-maintenance
        - --wait=2m
        env:
        - name: TZ
          value: UTC
        - name: HTTPS_PROXY
          valueFrom:
            secretKeyRef:
              key: url
              name: proxy
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
          runAsNonRoot: true
        resources:
          limits:
            memory: 1Gi
          requests:
            cpu: 100m
            memory: 160Mi
        volumeMounts:
        - name: tmp
          mountPath: /tmp
      volumes:
      - name: tmp
        emptyDir: {}
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - key: example.com/dedicated
          operator: Exists
