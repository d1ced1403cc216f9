{{- include "etcdmaint.defaults" . -}}
{{- if and (not .Values.connect.profile) (ne (include "etcdmaint.connectValues" .) "{}") }}
{{- fail (printf "connect.%s needs connect.profile: its Job applies these values" (include "etcdmaint.connectValues" . | fromJson | keys | sortAlpha | first)) }}
{{- end }}
{{- if .Values.connect.profile }}
{{- if eq .Values.connect.profile "k0s" }}
{{- fail "connect.profile=k0s: each etcd member of k0s listens on 127.0.0.1 only, so no Pod can reach them all. Use the command line with a tunnel to each controller, or make etcd listen on the hosts' addresses: see docs/reference/support-matrix.md#k0s" }}
{{- end }}
{{- if and .Values.watchNamespaces (not (has "kube-system" .Values.watchNamespaces)) }}
{{- fail "connect.profile creates its objects in kube-system: add that to watchNamespaces" }}
{{- end }}
{{- $labels := include "etcdmaint.labels" . | fromYaml }}
# A Job applies its values only while this ConfigMap and the Deployment have its hash.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "etcdmaint.fullname" . }}-connect
  namespace: {{ include "etcdmaint.namespace" . | quote }}
  labels: {{- toYaml $labels | nindent 4 }}
data:
  hash: {{ include "etcdmaint.connectHash" . | quote }}
  job: {{ include "etcdmaint.connectJobName" . }}
---
# Not a hook: where the image is missing, Helm would time out without printing the notes that say so.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "etcdmaint.connectJobName" . }}
  namespace: kube-system
  labels: {{- set $labels "app.kubernetes.io/component" "connect" | toYaml | nindent 4 }}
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
  template: {{- include "etcdmaint.connectJobPod" . | nindent 4 }}
{{- if .Values.connect.renewSchedule }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "etcdmaint.fullname" . | trunc 46 }}-renew
  namespace: kube-system
  labels: {{- set $labels "app.kubernetes.io/component" "renew" | toYaml | nindent 4 }}
spec:
  schedule: {{ quote .Values.connect.renewSchedule }}
  # A Pod that cannot start must not hold up later runs.
  concurrencyPolicy: Replace
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 1
  jobTemplate:
    spec:
      {{- $pods := include "etcdmaint.renewPods" . | int }}
      {{- if gt $pods 1 }}
      # Each Pod measures its own node. Without `completions`, the Job succeeds if one of them does.
      parallelism: {{ $pods }}
      {{- end }}
      backoffLimit: {{ sub (mul 3 $pods) 1 }}
      activeDeadlineSeconds: 900
      template: {{- include "etcdmaint.connectPod" (list . "renew" (list "--renew")) | nindent 8 }}
{{- end }}
{{- end }}
