{{- include "etcdmaint.defaults" . -}}
{{- if include "etcdmaint.makesRules" . }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "etcdmaint.fullname" . | quote }}
  namespace: {{ include "etcdmaint.namespace" . | quote }}
  labels: {{- include "etcdmaint.labelsWith" (list . .Values.prometheusRule.labels) | nindent 4 }}
spec:
  {{- $alerts := .Files.Get "files/alerts.yaml" }}
  {{- /* This chart installs an operator, so it is not enough that `etcdmaint protect` is scraped. */}}
  {{- $alerts = regexReplaceAll ".* # only without an operator\\r?\\n" $alerts "" }}
  {{- with .Values.prometheusRule.runbooks }}
  {{- $alerts = replace "runbook: docs/runbooks" (printf "runbook_url: %s" (trimSuffix "/" .)) $alerts }}
  {{- end }}
  {{- with .Values.prometheusRule.clusterLabel }}
  {{- $alerts = regexReplaceAll "\\b(by|on) \\(cluster\\b" $alerts (printf "${1} (%s" .) }}
  {{- $alerts = $alerts | replace "{cluster=" (printf "{%s=" .) | replace "$labels.cluster " (printf "$labels.%s " .) }}
  {{- end }}
  {{- with .Values.prometheusRule.excludeAlerts }}
  {{- $alerts = include "etcdmaint.withoutAlerts" (list $alerts .) }}
  {{- end }}
  {{- $alerts | nindent 2 }}
{{- end }}
