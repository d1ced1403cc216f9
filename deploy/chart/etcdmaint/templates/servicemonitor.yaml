{{- include "etcdmaint.defaults" . -}}
{{- if include "etcdmaint.makesMonitor" . }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "etcdmaint.fullname" . | quote }}
  namespace: {{ include "etcdmaint.namespace" . | quote }}
  labels: {{- include "etcdmaint.labelsWith" (list . .Values.serviceMonitor.labels) | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "etcdmaint.selectorLabels" . | nindent 6 }}
  endpoints:
  - port: http
    path: /metrics
    interval: {{ .Values.serviceMonitor.interval }}
    scrapeTimeout: {{ .Values.serviceMonitor.scrapeTimeout }}
    # namespace and name are those of the etcd cluster, not of the Pod that is scraped.
    honorLabels: true
    relabelings:
    - action: replace
      targetLabel: job
      replacement: {{ include "etcdmaint.job" . | quote }}
    {{- with .Values.serviceMonitor.relabelings }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- if .Values.serviceMonitor.renameClusterLabel }}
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
    {{- end }}
{{- end }}
