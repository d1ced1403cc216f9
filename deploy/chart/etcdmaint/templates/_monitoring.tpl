{{/* Whether the chart makes its PrometheusRule: "true" or nothing. */}}
{{- define "etcdmaint.makesRules" -}}
{{- if and .Values.prometheusRule.enabled (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1/PrometheusRule") }}true{{ end -}}
{{- end -}}

{{/*
Whether the chart makes its ServiceMonitor. Without a value, it does so to feed the rules. A monitor of the same name that
is not this release's is then left alone, because Helm would refuse the whole upgrade for it.
*/}}
{{- define "etcdmaint.makesMonitor" -}}
{{- if kindIs "bool" .Values.serviceMonitor.enabled -}}
{{- if .Values.serviceMonitor.enabled }}true{{ end -}}
{{- else if and (include "etcdmaint.makesRules" .) (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1/ServiceMonitor") -}}
{{- $found := lookup "monitoring.coreos.com/v1" "ServiceMonitor" (include "etcdmaint.namespace" .) (include "etcdmaint.fullname" .) -}}
{{- $owner := dig "metadata" "annotations" dict $found -}}
{{- $isOwn := and (eq (get $owner "meta.helm.sh/release-name") .Release.Name) (eq (get $owner "meta.helm.sh/release-namespace") .Release.Namespace) -}}
{{- if or (not $found) $isOwn }}true{{ end -}}
{{- end -}}
{{- end -}}

{{/*
The value of Prometheus' label job. By default, "etcd" is written "Etcd" in it, because etcd's own alerts take
every job that contains "etcd" for an etcd cluster. The name of a Service has no capitals, so two
Services never get the same job.
*/}}
{{- define "etcdmaint.job" -}}
{{- .Values.serviceMonitor.job | default (printf "%s-metrics" (include "etcdmaint.fullname" .) | replace "etcd" "Etcd") -}}
{{- end -}}

{{/* Takes the text of a rule file and a list of alerts, and returns the file without those. It fails on an unknown name. */}}
{{- define "etcdmaint.withoutAlerts" -}}
{{- $excluded := last . -}}
{{- $unknown := $excluded -}}
{{- $groups := list -}}
{{- range $group := (first . | fromYaml).groups -}}
{{- $rules := list -}}
{{- range $group.rules -}}
{{- $unknown = without $unknown .alert -}}
{{- if not (has .alert $excluded) }}{{ $rules = append $rules . }}{{ end -}}
{{- end -}}
{{- if $rules }}{{ $groups = append $groups (set $group "rules" $rules) }}{{ end -}}
{{- end -}}
{{- with $unknown -}}
{{- fail (printf "prometheusRule.excludeAlerts: there is no alert %s. The names are in files/alerts.yaml" (join ", " .)) -}}
{{- end -}}
{{- toYaml (dict "groups" $groups) -}}
{{- end -}}
