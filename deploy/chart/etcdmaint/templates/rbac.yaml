{{- include "etcdmaint.defaults" . -}}
{{- if .Values.rbac.create }}
{{- $subjects := list (dict "kind" "ServiceAccount" "name" (include "etcdmaint.serviceAccountName" .) "namespace" (include "etcdmaint.namespace" .)) }}
{{- if not .Values.watchNamespaces }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "etcdmaint.fullname" . | quote }}
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
rules:
{{ include "etcdmaint.watchRules" . }}
{{- if .Values.features.etcdClusters }}
{{ include "etcdmaint.secretRules" . }}
{{- end }}
{{- if .Values.features.storageCompression }}
{{- if not .Values.compression.configMaps }}
{{ include "etcdmaint.compressionRules" . }}
{{- end }}
# Each API server is asked for an object of this name, which does not exist: a gateway has to see the request.
{{- range .Values.compression.probedResources | default (list "*.*") }}
- apiGroups: [{{ splitList "." . | rest | join "." | quote }}]
  resources: [{{ splitList "." . | first | quote }}]
  resourceNames: [etcdmaint-probe]
  verbs: [get, list]
{{- end }}
# The addresses of the API servers.
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list]
# The hash of the compression file that each has loaded.
- nonResourceURLs: [/metrics]
  verbs: [get]
{{- if .Values.compression.migrationObject }}
# kube-controller-manager rewrites the objects: the operator needs no access to them.
- apiGroups: [storagemigration.k8s.io]
  resources: [storageversionmigrations]
  verbs: [list, create, delete]
# No StorageVersionMigration is created for a resource that one of these may change.
- apiGroups: [admissionregistration.k8s.io]
  resources: [mutatingwebhookconfigurations, mutatingadmissionpolicies]
  verbs: [list]
{{- end }}
{{- end }}
# A migration lists the CRD of its resource.
- apiGroups: [apiextensions.k8s.io]
  resources: [customresourcedefinitions]
  verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "etcdmaint.fullname" . | quote }}
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "etcdmaint.fullname" . | quote }}
subjects: {{- toYaml $subjects | nindent 2 }}
{{- if not .Values.features.etcdClusters }}
{{- $namespaces := .Values.secretNamespaces | default list }}
{{- range ternary (append $namespaces "kube-system" | uniq) $namespaces (not (empty .Values.connect.profile)) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "etcdmaint.fullname" $ }}-secrets
  namespace: {{ . | quote }}
  labels: {{- include "etcdmaint.labels" $ | nindent 4 }}
rules:
{{ include "etcdmaint.secretRules" $ }}
{{- if not (has . $namespaces) }}
  resourceNames: [kube-etcd-ca, kube-etcd-client]
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "etcdmaint.fullname" $ }}-secrets
  namespace: {{ . | quote }}
  labels: {{- include "etcdmaint.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "etcdmaint.fullname" $ }}-secrets
subjects: {{- toYaml $subjects | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
{{- range .Values.watchNamespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "etcdmaint.fullname" $ | quote }}
  namespace: {{ . | quote }}
  labels: {{- include "etcdmaint.labels" $ | nindent 4 }}
rules:
{{ include "etcdmaint.watchRules" $ }}
{{ include "etcdmaint.secretRules" $ }}
{{- if and $.Values.features.storageCompression (not $.Values.compression.configMaps) }}
{{ include "etcdmaint.compressionRules" $ }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "etcdmaint.fullname" $ | quote }}
  namespace: {{ . | quote }}
  labels: {{- include "etcdmaint.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "etcdmaint.fullname" $ | quote }}
subjects: {{- toYaml $subjects | nindent 2 }}
{{- end }}
{{- if .Values.features.storageCompression }}
{{- $configMaps := dict }}
{{- range .Values.compression.configMaps }}
{{- $_ := set $configMaps (dir .) (append (get $configMaps (dir .) | default list) (base .)) }}
{{- end }}
{{- range $namespace, $names := $configMaps }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "etcdmaint.fullname" $ }}-compression
  namespace: {{ $namespace | quote }}
  labels: {{- include "etcdmaint.labels" $ | nindent 4 }}
rules:
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: {{ toJson $names }}
  verbs: [get, update]
# A name cannot be required of what is not there yet.
- apiGroups: [""]
  resources: [configmaps]
  verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "etcdmaint.fullname" $ }}-compression
  namespace: {{ $namespace | quote }}
  labels: {{- include "etcdmaint.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "etcdmaint.fullname" $ }}-compression
subjects: {{- toYaml $subjects | nindent 2 }}
{{- end }}
{{- end }}
{{- if or (not .Values.watchNamespaces) (has "kube-system" .Values.watchNamespaces) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "etcdmaint.fullname" . }}-control-plane
  namespace: kube-system
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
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
{{- if .Values.features.storageCompression }}
# Each API server keeps a Lease here: how many there are.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [list]
{{- if .Values.compression.configMaps }}
# Whether `kubeadm upgrade` keeps the flags of the API servers.
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [kubeadm-config]
  verbs: [get]
{{- end }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "etcdmaint.fullname" . }}-control-plane
  namespace: kube-system
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "etcdmaint.fullname" . }}-control-plane
subjects: {{- toYaml $subjects | nindent 2 }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "etcdmaint.fullname" . }}-leader-election
  namespace: {{ include "etcdmaint.namespace" . | quote }}
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [{{ include "etcdmaint.leaseName" . | quote }}]
  verbs: [get, update]
# A name cannot be required of what is not there yet.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "etcdmaint.fullname" . }}-leader-election
  namespace: {{ include "etcdmaint.namespace" . | quote }}
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "etcdmaint.fullname" . }}-leader-election
subjects: {{- toYaml $subjects | nindent 2 }}
{{- end }}
