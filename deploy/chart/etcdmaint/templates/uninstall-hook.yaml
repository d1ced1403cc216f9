{{- include "etcdmaint.defaults" . -}}
{{- if .Values.uninstallHook.enabled }}
{{- if lt (include "etcdmaint.seconds" .Values.uninstallHook.wait | int) (int .Values.terminationGracePeriodSeconds) }}
{{- fail "uninstallHook.wait must not be less than terminationGracePeriodSeconds: an operator that still runs puts its finalizer back" }}
{{- end }}
{{- $name := printf "%s-uninstall" (include "etcdmaint.fullname" .) }}
{{- $namespace := include "etcdmaint.namespace" . }}
{{- $subjects := list (dict "kind" "ServiceAccount" "name" $name "namespace" $namespace) }}
{{- $first := dict "helm.sh/hook" "pre-delete" "helm.sh/hook-weight" "-5" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ $namespace | quote }}
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
  annotations: {{- toYaml $first | nindent 4 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ $namespace | quote }}
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
  annotations: {{- toYaml $first | nindent 4 }}
rules:
- apiGroups: [apps]
  resources: [deployments/scale]
  resourceNames: [{{ include "etcdmaint.fullname" . | quote }}]
  verbs: [patch]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [{{ include "etcdmaint.leaseName" . | quote }}]
  verbs: [get]
# Whether it was created for an uninstall, or applied with the other manifests.
- apiGroups: [batch]
  resources: [jobs]
  resourceNames: [{{ $name }}]
  verbs: [get]
- apiGroups: [apps]
  resources: [deployments]
  resourceNames: [{{ include "etcdmaint.fullname" . | quote }}]
  verbs: [get]
# Whether the Pod that holds the Lease is gone.
- apiGroups: [""]
  resources: [pods]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ $namespace | quote }}
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
  annotations: {{- toYaml $first | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects: {{- toYaml $subjects | nindent 2 }}
{{- if not .Values.watchNamespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
  annotations: {{- toYaml $first | nindent 4 }}
rules:
{{ include "etcdmaint.hookRules" . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
  annotations: {{- toYaml $first | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
subjects: {{- toYaml $subjects | nindent 2 }}
{{- end }}
{{- range .Values.watchNamespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-objects
  namespace: {{ . | quote }}
  labels: {{- include "etcdmaint.labels" $ | nindent 4 }}
  annotations: {{- toYaml $first | nindent 4 }}
rules:
{{ include "etcdmaint.hookRules" $ }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-objects
  namespace: {{ . | quote }}
  labels: {{- include "etcdmaint.labels" $ | nindent 4 }}
  annotations: {{- toYaml $first | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}-objects
subjects: {{- toYaml $subjects | nindent 2 }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  namespace: {{ $namespace | quote }}
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-weight: "0"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  activeDeadlineSeconds: {{ add (include "etcdmaint.seconds" .Values.uninstallHook.wait) 300 }}
  template:
    metadata: {{- include "etcdmaint.jobPodMetadata" (list . "strip-finalizers" $name) | nindent 6 }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: true
      enableServiceLinks: false
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext: {{- include "etcdmaint.podSecurityContext" . | nindent 8 }}
      containers:
      - name: strip-finalizers
        image: {{ include "etcdmaint.image" . | quote }}
        imagePullPolicy: {{ include "etcdmaint.pullPolicy" . }}
        args:
        - finalizers
        - --hook-job={{ $namespace }}/{{ $name }}
        - --stop-deployment={{ $namespace }}/{{ include "etcdmaint.fullname" . }}
        - --lease={{ $namespace }}/{{ include "etcdmaint.leaseName" . }}
        - --wait={{ .Values.uninstallHook.wait }}
        {{- range .Values.watchNamespaces }}
        - --namespace={{ . }}
        {{- end }}
        {{- with .Values.extraEnv }}
        env: {{- toYaml . | nindent 8 }}
        {{- end }}
        securityContext: {{- toYaml .Values.securityContext | nindent 10 }}
        resources: {{- toYaml .Values.resources | nindent 10 }}
        volumeMounts:
        - name: tmp
          mountPath: /tmp
      volumes:
      - name: tmp
        emptyDir: {}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
