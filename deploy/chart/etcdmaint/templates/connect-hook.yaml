{{- include "etcdmaint.defaults" . -}}
{{- /*
Helm prunes nothing when an upgrade fails. A rollback would then find its Job still there: Helm 3 fails at that, and
Helm 4 does not run it again. So Helm deletes the earlier Jobs before it upgrades. It does that for a hook of the same
name, which completes without a Pod. `helm template` renders none.
*/ -}}
{{- if and .Values.connect.profile .Release.IsUpgrade }}
{{- $present := include "etcdmaint.connectJobName" . }}
{{- $names := printf "^%s[0-9a-f]{8}$" (include "etcdmaint.connectJobPrefix" . | regexQuoteMeta) }}
{{- range (lookup "batch/v1" "Job" "kube-system" "").items }}
{{- $own := and (regexMatch $names .metadata.name) (eq (dig "labels" "app.kubernetes.io/instance" "" .metadata) $.Release.Name) }}
{{- /* The Job controller writes this field. Without that controller, the hook would never complete. */}}
{{- if and $own (ne .metadata.name $present) (hasKey (.status | default dict) "uncountedTerminatedPods") }}
{{- /* Helm 3 gives a post-renderer no hooks. So for admission policies, take the labels and the image that passed them. */}}
{{- $pod := include "etcdmaint.connectJobPod" $ | fromYaml }}
{{- $_ := unset $pod.spec "initContainers" }}
{{- $earlier := omit .spec.template.metadata.labels "controller-uid" "batch.kubernetes.io/controller-uid" }}
{{- $_ := set $pod.metadata "labels" (include "etcdmaint.merged" (list $earlier $pod.metadata.labels) | fromYaml) }}
{{- if hasPrefix "v3." $.Capabilities.HelmVersion.Version }}
{{- $_ := mergeOverwrite (first $pod.spec.containers) (pick (first .spec.template.spec.containers) "image" "imagePullPolicy") }}
{{- end }}
{{- $labels := include "etcdmaint.labelsWith" (list $ (dict "app.kubernetes.io/component" "prune")) | fromYaml }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .metadata.name }}
  namespace: kube-system
  labels: {{- include "etcdmaint.merged" (list .metadata.labels $labels) | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
spec:
  completions: 0
  parallelism: 0
  backoffLimit: 0
  template: {{- toYaml $pod | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
