{{- include "etcdmaint.defaults" . -}}
{{- if .Values.connect.profile }}
{{- range $task := ternary (list "connector") (list "connector" "renew") (not .Values.connect.renewSchedule) }}
{{- $name := printf "%s-%s" (include "etcdmaint.fullname" $) $task }}
{{- $metadata := dict "name" $name "namespace" "kube-system" "labels" (include "etcdmaint.labels" $ | fromYaml) }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- toYaml $metadata | nindent 2 }}
automountServiceAccountToken: false
{{- if $.Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- toYaml $metadata | nindent 2 }}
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
  verbs: {{ ternary "[get]" "[get, create, patch]" (eq $task "renew") }}
{{- if eq $task "connector" }}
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
{{ include "etcdmaint.otherObjectRules" $ }}
{{- if not $.Values.watchNamespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {{- omit $metadata "namespace" | toYaml | nindent 2 }}
rules:
{{ include "etcdmaint.otherObjectRules" $ }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {{- omit $metadata "namespace" | toYaml | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
subjects:
- {kind: ServiceAccount, name: {{ $name }}, namespace: kube-system}
{{- end }}
{{- $revision := dict "name" (print $name "-revision") "namespace" (include "etcdmaint.namespace" $) "labels" $metadata.labels }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- toYaml $revision | nindent 2 }}
rules:
# Whether there is an operator to wait for.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [{{ include "etcdmaint.fullname" $ | quote }}]
  verbs: [get]
# Whether the Job is of the release's present revision.
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [{{ include "etcdmaint.fullname" $ }}-connect]
  verbs: [get]
- apiGroups: [apps]
  resources: [deployments]
  resourceNames: [{{ include "etcdmaint.fullname" $ | quote }}]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- toYaml $revision | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $revision.name }}
subjects:
- {kind: ServiceAccount, name: {{ $name }}, namespace: kube-system}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- toYaml $metadata | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
- {kind: ServiceAccount, name: {{ $name }}, namespace: kube-system}
{{- end }}
{{- end }}
{{- end }}
