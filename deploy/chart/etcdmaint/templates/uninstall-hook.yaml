{{- include "etcdmaint.defaults" . -}}
{{- if .Values.uninstallHook.enabled }}
{{- if lt (include "etcdmaint.seconds" .Values.uninstallHook.wait | int) (int .Values.terminationGracePeriodSeconds) }}
{{- fail "uninstallHook.wait must not be less than terminationGracePeriodSeconds: an operator that still runs puts its finalizer back" }}
{{- end }}
{{- $name := printf "%s-uninstall" (include "etcdmaint.fullname" .) }}
{{- $namespace := include "etcdmaint.namespace" . }}
{{- $subjects := list (dict "kind" "ServiceAccount" "name" $name "namespace" $namespace) }}
{{- $operator := include "etcdmaint.fullname" . }}
{{- /*
Helm removes a release although its post-delete hook fails, as it does with a wrong image. That hook must never stop
an operator, so it gets no right to scale one.

Keep the space after post-delete and PostDelete. Argo CD before 3.4 never finishes a delete hook that has a
ClusterRole: it looks for the role in a namespace, and fails to create it again. The space hides the hook from
Argo CD up to 3.3.2. Helm and later releases of Argo CD trim it.
*/}}
{{- $hook := dict "helm.sh/hook" "post-delete " "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- if not .Values.crds.keep }}
{{- /*
A finalizer holds the CRD, and `helm uninstall --wait` waits for that before a post-delete hook. Argo CD deletes no
CRD. With both annotations it runs the Job twice, and only the second run acts.
*/}}
{{- $hook = merge (dict "helm.sh/hook" "pre-delete" "argocd.argoproj.io/hook" "PostDelete ") $hook }}
{{- end }}
{{- $first := merge (dict "helm.sh/hook-weight" "-5") $hook }}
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
{{- if not .Values.crds.keep }}
- apiGroups: [apps]
  resources: [deployments/scale]
  resourceNames: [{{ quote $operator }}]
  verbs: [patch]
{{- end }}
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [{{ include "etcdmaint.leaseName" . | quote }}]
  # patch: an operator that has lost its rights cannot give the Lease back.
  verbs: [get, patch]
# Whether it was created for an uninstall, or applied with the other manifests.
- apiGroups: [batch]
  resources: [jobs]
  resourceNames: [{{ $name }}]
  verbs: [get]
- apiGroups: [apps]
  resources: [deployments]
  resourceNames: [{{ quote $operator }}]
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
{{- if .Values.connect.profile }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-secrets
  namespace: kube-system
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
  annotations: {{- toYaml $first | nindent 4 }}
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
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-secrets
  namespace: kube-system
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
  annotations: {{- toYaml $first | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}-secrets
subjects: {{- toYaml $subjects | nindent 2 }}
{{- end }}
{{- if .Values.networkPolicy.enabled }}
---
# The operator's NetworkPolicy is deleted before a post-delete hook runs.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  namespace: {{ $namespace | quote }}
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
  annotations: {{- toYaml $first | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/instance: {{ .Release.Name | quote }}
      app.kubernetes.io/name: {{ $name }}
  policyTypes: [Ingress, Egress]
  egress: {{- include "etcdmaint.egress" . | nindent 2 }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  namespace: {{ $namespace | quote }}
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
  annotations: {{- toYaml $hook | nindent 4 }}
    helm.sh/hook-weight: "0"
    {{- if .Values.connect.profile }}
    etcdmaint.io/secrets-namespace: kube-system
    {{- end }}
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
      {{- with include "etcdmaint.pullSecrets" . | fromYamlArray }}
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
        - --stop-deployment={{ $namespace }}/{{ $operator }}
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
