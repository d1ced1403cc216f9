{{- include "etcdmaint.defaults" . -}}
{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "etcdmaint.fullname" . }}
  namespace: {{ include "etcdmaint.namespace" . }}
  labels:
    {{- include "etcdmaint.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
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
{{- end }}
