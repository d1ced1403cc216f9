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
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: "etcdmaint"
      app.kubernetes.io/instance: "x"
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
# Only the operator's own Pods mount its token.
automountServiceAccountToken: false
---
# Source: etcdmaint/templates/crds/etcdconnections.etcdmaint.io.yaml
# The source of truth for EtcdConnection; the chart's copy is checked against it. Needs Kubernetes
# 1.30: 1.29 takes quantity() in CEL rules, but estimates these above its cost limit. Each text is
# matched before quantity() or duration() reads it. A stored size passes while it is unchanged: before
# Kubernetes 1.33, a spec that breaks a rule also blocks the status that would report it.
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
# The source of truth for EtcdDefragPolicy; the chart's copy is checked against it. Needs Kubernetes 1.30
# (see EtcdConnection). What other releases of this group admit is admitted, and means the same. The schema
# of `rule` is EtcdDefrag's, word for word.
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
# The source of truth for EtcdDefrag; the chart's copy is checked against it. Needs Kubernetes 1.30
# (see EtcdConnection). Each text is matched before quantity() reads it: the API
# server computes for minutes on a quantity such as 1e-999999999, and evaluates rules after a pattern
# has failed.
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
# A migration lists the CRD of its resource.
- apiGroups: [apiextensions.k8s.io]
  resources: [customresourcedefinitions]
  verbs: [list]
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
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: "x-etcdmaint"
subjects:
  - kind: ServiceAccount
    name: x-etcdmaint
    namespace: sys
---
# Source: etcdmaint/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: x-etcdmaint-secrets
  namespace: "kube-system"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
rules:
- apiGroups: [""]
  resources: [secrets]
  verbs: [get]
---
# Source: etcdmaint/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: x-etcdmaint-secrets
  namespace: "etcd-ops"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
rules:
- apiGroups: [""]
  resources: [secrets]
  verbs: [get]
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
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: ["x-etcdmaint"]
  verbs: [get, update]
# A name cannot be required of what is not there yet.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create]
---
# Source: etcdmaint/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: x-etcdmaint-secrets
  namespace: "kube-system"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: x-etcdmaint-secrets
subjects:
  - kind: ServiceAccount
    name: x-etcdmaint
    namespace: sys
---
# Source: etcdmaint/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: x-etcdmaint-secrets
  namespace: "etcd-ops"
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/instance: x
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: etcdmaint
    app.kubernetes.io/part-of: etcdmaint
    app.kubernetes.io/version: VERSION
    helm.sh/chart: etcdmaint-VERSION
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: x-etcdmaint-secrets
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
spec:
  replicas: 2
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
      annotations:
        kubectl.kubernetes.io/default-container: operator
    spec:
      serviceAccountName: "x-etcdmaint"
      automountServiceAccountToken: true
      enableServiceLinks: false
      dnsPolicy: ClusterFirst
      terminationGracePeriodSeconds: 75
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: operator
        image: "ghcr.io/etcdmaint/etcdmaint:VERSION"
        imagePullPolicy: Never
        args:
        - operator
        - --listen-address=0.0.0.0:8080
        - --log-format=json
        - --log-level=info
        - --lease-name=x-etcdmaint
        - --lease-namespace=sys
        - --lease-duration=137s
        - --renew-deadline=107s
        - --retry-period=26s
        - --max-concurrent-runs=8
        - --drain=45s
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
            app.kubernetes.io/name: "etcdmaint"
            app.kubernetes.io/instance: "x"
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
spec:
  <files/alerts.yaml>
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
  annotations:
    helm.sh/hook: 'post-delete '
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-5"
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: ["x-etcdmaint"]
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
  annotations:
    helm.sh/hook: 'post-delete '
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "0"
spec:
  backoffLimit: 2
  activeDeadlineSeconds: 390
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: x
        app.kubernetes.io/name: x-etcdmaint-uninstall
    spec:
      restartPolicy: Never
      serviceAccountName: x-etcdmaint-uninstall
      automountServiceAccountToken: true
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: strip-finalizers
        image: "ghcr.io/etcdmaint/etcdmaint:VERSION"
        imagePullPolicy: Never
        args:
        - finalizers
        - --hook-job=sys/x-etcdmaint-uninstall
        - --stop-deployment=sys/x-etcdmaint
        - --lease=sys/x-etcdmaint
        - --wait=90s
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
