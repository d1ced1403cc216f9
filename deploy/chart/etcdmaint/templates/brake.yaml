{{- include "etcdmaint.defaults" . -}}
{{- $listed := .Values.brake.resources | default list }}
{{- if and $listed (not .Values.brake.enabled) }}
{{- fail "brake.resources needs brake.enabled. To turn brakes off, add --set-json 'brake.resources=[]'" }}
{{- end }}
{{- if .Values.brake.enabled }}
{{- $never := .Files.Get "files/never-braked.yaml" | fromYaml }}
{{- range $listed }}
{{- $parts := splitn "." 2 . }}
{{- $group := $parts._1 | default "" }}
{{- $excluded := get $never $group | default list }}
{{- if or (has "*" $excluded) (has $parts._0 $excluded) (eq . "etcdbrakes.etcdmaint.io") }}
{{- fail (printf "brake.resources: %s is never braked, because a cluster needs it to run" .) }}
{{- end }}
{{- if eq $group "events.k8s.io" }}
{{- fail "brake.resources: write events, which covers both APIs for Events" }}
{{- end }}
{{- if not (or $group (has . (list "events" "secrets" "configmaps" "services" "persistentvolumeclaims" "persistentvolumes" "podtemplates" "replicationcontrollers" "resourcequotas" "limitranges"))) }}
{{- fail (printf "brake.resources: %s is no core resource. Write the plural and the API group, such as jobs.batch" .) }}
{{- end }}
{{- end }}
{{- $seconds := include "etcdmaint.seconds" .Values.brake.duration | int }}
{{- if or (lt $seconds 60) (gt $seconds 86400) }}
{{- fail "brake.duration must be from 1m to 24h" }}
{{- end }}
{{- $namespace := include "etcdmaint.namespace" . }}
{{- $account := include "etcdmaint.serviceAccountName" . }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcdmaint-brake
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
  annotations:
    # The operator reads these two. The policy etcdmaint-brake-limits enforces them.
    etcdmaint.io/automatic-resources: {{ join "," $listed | quote }}
    etcdmaint.io/automatic-seconds: {{ quote $seconds }}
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
    {{- range $group, $resources := $never }}
    - {apiGroups: [{{ quote $group }}], apiVersions: ["*"], operations: ["*"], resources: {{ toJson $resources }}}
    {{- end }}
    # Helm writes a Secret and a Job into the release's namespace, also to uninstall this policy.
    namespaceSelector:
      matchExpressions:
      - key: kubernetes.io/metadata.name
        operator: NotIn
        values: {{ list "kube-system" $namespace .Release.Namespace | uniq | toJson }}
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
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcdmaint-brake
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
spec:
  policyName: etcdmaint-brake
  validationActions: [Deny]
  paramRef:
    selector: {}
    parameterNotFoundAction: Allow
{{- if $listed }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: etcdmaint-brake-limits
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - {apiGroups: [etcdmaint.io], apiVersions: ["*"], operations: [CREATE, UPDATE, DELETE], resources: [etcdbrakes]}
  matchConditions:
  - name: the-operator
    expression: request.userInfo.username == 'system:serviceaccount:{{ $namespace }}:{{ $account }}'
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
  - expression: variables.deleted || object.spec.resource in {{ toJson $listed }}
    message: The operator may brake only the resources of the chart's brake.resources.
    reason: Forbidden
  # The margin is for clocks that differ.
  - expression: >-
      variables.deleted || timestamp(object.spec.until)
      <= timestamp(object.metadata.creationTimestamp) + duration('{{ add $seconds 10 }}s')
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
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: etcdmaint-brake-limits
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
spec:
  policyName: etcdmaint-brake-limits
  validationActions: [Deny]
{{- end }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "etcdmaint.fullname" . }}-brake
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
rules:
- apiGroups: [admissionregistration.k8s.io]
  resources: [validatingadmissionpolicies, validatingadmissionpolicybindings]
  resourceNames: [etcdmaint-brake]
  verbs: [get]
{{- if $listed }}
# Each API server is asked which user is creating objects right now.
- nonResourceURLs: [/debug/api_priority_and_fairness/dump_requests]
  verbs: [get]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  resourceNames: [kubernetes]
  verbs: [get]
{{- end }}
- apiGroups: [etcdmaint.io]
  resources: [etcdbrakes]
  verbs: [list{{ if $listed }}, create, delete{{ end }}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "etcdmaint.fullname" . }}-brake
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "etcdmaint.fullname" . }}-brake
subjects:
- {kind: ServiceAccount, name: {{ $account }}, namespace: {{ $namespace }}}
---
# An aggregated API server evaluates the policy too. If it cannot watch the brakes, each creation waits a second.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "etcdmaint.fullname" . }}-brake-reader
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
rules:
- apiGroups: [etcdmaint.io]
  resources: [etcdbrakes]
  verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "etcdmaint.fullname" . }}-brake-reader
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "etcdmaint.fullname" . }}-brake-reader
subjects:
- {apiGroup: rbac.authorization.k8s.io, kind: Group, name: "system:serviceaccounts"}
{{- end }}
{{- end }}
