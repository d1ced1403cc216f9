{{/* The egress rules of the operator and of the uninstall Job. */}}
{{- define "etcdmaint.egress" -}}
- ports:
  - {port: 53, protocol: UDP}
  - {port: 53, protocol: TCP}
- ports:
  {{- $ports := (include "etcdmaint.profile" . | fromYaml).ports | default list }}
  {{- range concat .Values.networkPolicy.apiServerPorts .Values.networkPolicy.etcdPorts $ports | uniq }}
  - port: {{ . }}
  {{- end }}
{{- with .Values.networkPolicy.extraEgress }}
{{- toYaml . | nindent 0 }}
{{- end }}
{{- end -}}
