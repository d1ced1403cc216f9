{{- include "etcdmaint.defaults" . -}}
{{- if .Values.rbac.aggregateToDefaultRoles }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "etcdmaint.fullname" . }}-view
  labels:
    {{- include "etcdmaint.labels" . | nindent 4 }}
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
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "etcdmaint.fullname" . }}-edit
  labels:
    {{- include "etcdmaint.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
- apiGroups: [etcd-operator.cozystack.io]
  resources: [etcddefrags, etcddefragpolicies]
  verbs: [create, update, patch, delete, deletecollection]
- apiGroups: [etcdmaint.io]
  resources: [etcdconnections, storagecompressionconfigurations]
  verbs: [create, update, patch, delete, deletecollection]
{{- end }}
