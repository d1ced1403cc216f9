{{- include "etcdmaint.defaults" . -}}
{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "etcdmaint.fullname" . | quote }}
  namespace: {{ include "etcdmaint.namespace" . | quote }}
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "etcdmaint.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
  - ports:
    - port: http
    {{- with .Values.networkPolicy.metricsFrom }}
    from: {{- toYaml . | nindent 4 }}
    {{- end }}
  egress: {{- include "etcdmaint.egress" . | nindent 2 }}
{{- end }}
