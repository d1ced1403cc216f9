{{/*
The templates of the Jobs that run `etcdmaint connect` on a control-plane node. They read etcd's addresses and
certificates from the host, and measure it. The "connector" Job then applies the values below `connect`, and "renew"
copies renewed certificates. A profile says where one kind of installation, such as kubeadm, keeps those files.
*/}}

{{/* The entry of files/profiles.yaml for connect.profile, as YAML; empty without a profile. */}}
{{- define "etcdmaint.profile" -}}
{{- get (.Files.Get "files/profiles.yaml" | fromYaml) (.Values.connect.profile | default "") | default dict | toYaml -}}
{{- end -}}

{{/* The host's files that the Jobs mount, as a YAML list. */}}
{{- define "etcdmaint.hostFiles" -}}
{{- $connect := .Values.connect -}}
{{- range $connect.files | default (include "etcdmaint.profile" . | fromYaml).files }}
{{- if regexMatch "(?i)(^|[-_.])ca[-_.]key" (base .) }}
{{- fail (printf "connect.files: %s is named like the key of a CA, which connect does not need" .) }}
{{- end }}
{{- if and (contains "NODE" .) (not $connect.nodeName) }}
{{- fail (printf "set connect.nodeName to a control-plane node: %s is named after it" .) }}
{{- end }}
- {{ replace "NODE" ($connect.nodeName | default "") . | quote }}
{{- end }}
{{- end -}}

{{/* The host's folder whose volume the Jobs measure in an init container; empty if they mount none. */}}
{{- define "etcdmaint.dataDir" -}}
{{- $profile := include "etcdmaint.profile" . | fromYaml -}}
{{- if and .Values.connect.measure.enabled $profile.dataDir -}}
{{- .Values.connect.measure.dataDir | default $profile.dataDir | clean -}}
{{- end -}}
{{- end -}}

{{/* How many Pods a Job of the CronJob has. */}}
{{- define "etcdmaint.renewPods" -}}
{{- $connect := .Values.connect -}}
{{- $measures := and $connect.measure.enabled (not (has "memorySize" (include "etcdmaint.profile" . | fromYaml).unmeasured)) -}}
{{- if and $measures (not $connect.nodeName) }}{{ int $connect.measure.nodes }}{{ else }}1{{ end -}}
{{- end -}}

{{/* The Pod template of a Job that runs `etcdmaint connect`. Takes the chart's context, "connector" or "renew", and flags. */}}
{{- define "etcdmaint.connectPod" -}}
{{- $task := index . 1 -}}
{{- $flags := index . 2 -}}
{{- with first . -}}
{{- $connect := .Values.connect -}}
{{- $profile := include "etcdmaint.profile" . | fromYaml -}}
{{- $files := include "etcdmaint.hostFiles" . | fromYamlArray -}}
{{- $security := dict "runAsUser" 0 "runAsGroup" 0 "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true -}}
{{- $_ := set $security "capabilities" (dict "drop" (list "ALL")) -}}
{{- $_ = set $security "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- $security = mergeOverwrite $security ($profile.securityContext | default dict) ($connect.securityContext | default dict) -}}
{{- $name := printf "%s-%s" (include "etcdmaint.fullname" .) $task -}}
{{- $dataDir := include "etcdmaint.dataDir" . -}}
{{- $report := dict "name" "ETCDMAINT_VOLUME_REPORT" "value" "/tmp/volume.json" -}}
{{- $spreads := and (eq $task "renew") (ne (include "etcdmaint.renewPods" .) "1") -}}
metadata: {{- include "etcdmaint.jobPodMetadata" (list . "connect" $name) | nindent 2 }}
spec:
  restartPolicy: Never
  {{- if $spreads }}
  # A Pod that cannot start on its node ends before its Job does, which then succeeds by the others.
  activeDeadlineSeconds: 600
  {{- end }}
  serviceAccountName: {{ include "etcdmaint.fullname" . }}-{{ $task }}
  automountServiceAccountToken: true
  enableServiceLinks: false
  {{- with .Values.priorityClassName }}
  priorityClassName: {{ . | quote }}
  {{- end }}
  # The host's configuration names etcd by a loopback address.
  hostNetwork: true
  {{- with include "etcdmaint.pullSecrets" . | fromYamlArray }}
  imagePullSecrets: {{- toYaml . | nindent 2 }}
  {{- end }}
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms:
        {{- if $connect.nodeName }}
        - matchFields:
          - {key: metadata.name, operator: In, values: [{{ quote $connect.nodeName }}]}
        {{- else }}
        - matchExpressions:
          - {key: node-role.kubernetes.io/{{ $profile.role }}, operator: Exists}
        {{- end }}
    {{- if $spreads }}
    # With fewer nodes than Pods, a Pod waits until another has ended.
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: {{ $name | quote }}
            app.kubernetes.io/instance: {{ .Release.Name | quote }}
    {{- end }}
  tolerations:
  - {key: node-role.kubernetes.io/control-plane, operator: Exists}
  - {key: node-role.kubernetes.io/etcd, operator: Exists}
  - {key: CriticalAddonsOnly, operator: Exists}
  {{- with .Values.tolerations }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  {{- if $dataDir }}
  {{- $nobody := dict "runAsUser" 65534 "runAsGroup" 65534 "runAsNonRoot" true "allowPrivilegeEscalation" false
    "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
  # Only this container has etcd's folder. Its user may ask for the free space there, but not read the data.
  initContainers:
  - name: measure
    image: {{ include "etcdmaint.image" . | quote }}
    imagePullPolicy: {{ include "etcdmaint.pullPolicy" . }}
    {{- /* The variables ask for the measurement. A pinned image of the last release knows them, and would refuse a new command. */}}
    args: [--version]
    env: {{- list (dict "name" "ETCDMAINT_VOLUME_FOLDER" "value" $dataDir) $report | toYaml | nindent 4 }}
    securityContext: {{- merge $nobody (pick $security "seccompProfile" "seLinuxOptions" "appArmorProfile") | toYaml | nindent 6 }}
    resources: {{- toYaml .Values.resources | nindent 6 }}
    volumeMounts:
    - {name: tmp, mountPath: /tmp}
    - {name: data, mountPath: /volume, readOnly: true}
  {{- end }}
  containers:
  - name: connect
    image: {{ include "etcdmaint.image" . | quote }}
    imagePullPolicy: {{ include "etcdmaint.pullPolicy" . }}
    args:
    - connect
    - --profile={{ $profile.flag | default $connect.profile }}
    - --root=/host
    {{- /* The defaults are too short on a saturated node. A flag in extraArgs wins. */}}
    - --dial-timeout=15s
    - --command-timeout=15s
    {{- range concat $flags ($connect.extraArgs | default list) }}
    - {{ quote . }}
    {{- end }}
    {{- /* A Secret or ConfigMap of the release's namespace may be missing in kube-system. */}}
    {{- $env := .Values.extraEnv | default list | deepCopy }}
    {{- range $env }}
    {{- range pick (.valueFrom | default dict) "secretKeyRef" "configMapKeyRef" }}
    {{- $_ := set . "optional" true }}
    {{- end }}
    {{- end }}
    {{- if $dataDir }}{{ $env = prepend $env $report }}{{ end }}
    {{- if not $connect.measure.enabled }}{{ $env = prepend $env (dict "name" "ETCDMAINT_MEASURE" "value" "off") }}{{ end }}
    {{- with $env }}
    env: {{- toYaml . | nindent 4 }}
    {{- end }}
    terminationMessagePolicy: FallbackToLogsOnError
    securityContext: {{- toYaml $security | nindent 6 }}
    resources: {{- toYaml .Values.resources | nindent 6 }}
    volumeMounts:
    - {name: tmp, mountPath: /tmp}
    {{- range $index, $file := $files }}
    - {name: host-{{ $index }}, mountPath: {{ print "/host" $file | quote }}, readOnly: true}
    {{- end }}
  volumes:
  - name: tmp
    emptyDir: {medium: Memory}
  {{- with $dataDir }}
  # Without a type, so that a missing folder does not keep the Pod from starting.
  - name: data
    hostPath: {path: {{ quote . }}}
  {{- end }}
  {{- range $index, $file := $files }}
  - name: host-{{ $index }}
    hostPath:
      path: {{ quote $file }}
      {{- if not (and $profile.hiddenFromKubelet (has $file $profile.files)) }}
      type: File
      {{- end }}
  {{- end }}
{{- end -}}
{{- end -}}

{{/* connect.mode as text. YAML reads an unquoted off as false. */}}
{{- define "etcdmaint.mode" -}}
{{- if kindIs "bool" .Values.connect.mode }}off{{ else }}{{ .Values.connect.mode | default "" }}{{ end -}}
{{- end -}}

{{/*
Whether the values leave a part of quota protection on, for the main etcd or that for Events: "true" or nothing.
The mode is not considered. A part is on unless it is false, or "" removes it or the whole field. null removes nothing.
*/}}
{{- define "etcdmaint.asksForQuotaProtection" -}}
{{- $main := (.Values.connect.connection).quotaProtection -}}
{{- $events := (.Values.connect.eventsConnection).quotaProtection | default dict -}}
{{- $asks := false -}}
{{- range $part := list "earlyCompaction" "rescue" -}}
{{- $isOff := or (kindIs "string" $main) (has (dig $part true ($main | default dict)) (list false "")) -}}
{{- if or (not $isOff) (get $events $part) }}{{ $asks = true }}{{ end -}}
{{- end -}}
{{- if $asks }}true{{ end -}}
{{- end -}}

{{/*
The connections that lack a size, as a YAML list of lines for the notes.

The chart's own connections are judged by the profile and the values. A failed `lookup` would fail the release, so
the others are listed only if the kind is served, and if the chart makes the operator's roles: Kubernetes lets a
user grant only the rights that this user has.
*/}}
{{- define "etcdmaint.unknownSizes" -}}
{{- $connect := .Values.connect -}}
{{- $sizes := list "memorySize" "volumeSize" -}}
{{- $live := dict -}}
{{- if and .Values.rbac.create (.Capabilities.APIVersions.Has "etcdmaint.io/v1alpha1/EtcdConnection") -}}
{{- range $namespace := .Values.watchNamespaces | default (list "") -}}
{{- range (lookup "etcdmaint.io/v1alpha1" "EtcdConnection" $namespace "").items -}}
{{- $_ := set $live (printf "%s/%s" .metadata.namespace .metadata.name) . -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $own := dict -}}
{{- if $connect.profile -}}
{{- $unmeasured := (include "etcdmaint.profile" . | fromYaml).unmeasured | default list -}}
{{- $withoutEnvFile := and (eq $connect.profile "kubespray") $connect.files (not (has "/etc/etcd.env" $connect.files)) -}}
{{- if or $withoutEnvFile (not $connect.measure.enabled) }}{{ $unmeasured = $sizes }}{{ end -}}
{{- $_ := set $own "kube-system/kube-etcd" (dict "value" "connection" "unmeasured" $unmeasured) -}}
{{- if or (eq $connect.profile "kops") (hasKey $live "kube-system/kube-etcd-events") -}}
{{- /* Only the files of kops say where the etcd for Events runs, and no profile mounts its folder. */ -}}
{{- $ofEvents := ternary $unmeasured $sizes (eq $connect.profile "kops") -}}
{{- $_ := set $own "kube-system/kube-etcd-events" (dict "value" "eventsConnection" "unmeasured" $ofEvents) -}}
{{- end -}}
{{- end -}}
{{- range $name := keys $own $live | uniq | sortAlpha }}
{{- $connection := get $live $name | default dict }}
{{- $spec := $connection.spec | default dict }}
{{- $chart := get $own $name | default dict }}
{{- $missing := list }}
{{- range $field := ternary $chart.unmeasured $sizes (hasKey $own $name) }}
{{- $isShown := false }}
{{- range dig "status" "hosts" list $connection }}
{{- $source := get . (replace "Size" "Source" $field) }}
{{- if and $connect.measure.enabled $source (ne $source "Stated") }}{{ $isShown = true }}{{ end }}
{{- end }}
{{- $values := get $connect ($chart.value | default "") | default dict }}
{{- $isStated := ternary (get $values $field) (get $spec $field) (hasKey $values $field) }}
{{- if not (or $isStated $isShown) }}
{{- $missing = append $missing (ternary (printf "connect.%v.%s" $chart.value $field) (print "spec." $field) (hasKey $own $name)) }}
{{- end }}
{{- end }}
{{- if and $missing $chart }}
- {{ printf "%s: set %s" $name (join " and " $missing) | quote }}
{{- else if and $missing (or ($spec.quotaProtection).earlyCompaction ($spec.quotaProtection).rescue $spec.compaction) }}
- {{ printf "%s: set %s, unless the operator finds that in etcd's Pods" $name (join " and " $missing) | quote }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The values that the Job applies, as JSON, without those that are unset. */}}
{{- define "etcdmaint.connectValues" -}}
{{- $values := pick .Values.connect "connection" "eventsConnection" "defragPolicy" "forceConflicts" -}}
{{- range $key, $value := set $values "mode" (include "etcdmaint.mode" .) -}}
{{- if not $value }}{{ $_ := unset $values $key }}{{ end -}}
{{- end -}}
{{- toJson $values -}}
{{- end -}}

{{/*
A hash of all that the Job does, so that a change gets a new Job. It also covers the values for which the API server
may refuse the Deployment: the Job then gives up, and a correction of those values needs a new Job too.
*/}}
{{- define "etcdmaint.connectHash" -}}
{{- $flags := list (include "etcdmaint.connectValues" .) (dig "policy" true .Values.connect) .Values.rbac.create (include "etcdmaint.namespace" .) -}}
{{- $deployment := pick .Values "nodeSelector" "affinity" "topologySpreadConstraints" "podSecurityContext" "securityContext"
  "podAnnotations" "podLabels" "openshift" "hostNetwork" "dnsPolicy" "nameOverride" "serviceAccount" -}}
{{- print (include "etcdmaint.connectPod" (list . "connector" $flags)) (toJson $deployment) | sha256sum | trunc 8 -}}
{{- end -}}

{{/* The Pod template of the Job that applies the values. It gets the hash, to see whether a later upgrade has superseded it. */}}
{{- define "etcdmaint.connectJobPod" -}}
{{- $revision := dict "namespace" (include "etcdmaint.namespace" .) "name" (include "etcdmaint.fullname" .) "hash" (include "etcdmaint.connectHash" .) -}}
{{- if not .Values.rbac.create }}{{ $_ := set $revision "customRoles" true }}{{ end -}}
{{- $values := include "etcdmaint.connectValues" . | fromJson -}}
{{- $_ := set $values "revision" $revision -}}
{{- $flags := list (print "--values=" (toJson $values)) -}}
{{- /* Beside --values, this flag turns nothing on. It lets the Job make a policy, which values of earlier releases can forbid. */ -}}
{{- if dig "policy" true .Values.connect }}{{ $flags = append $flags "--policy" }}{{ end -}}
{{- include "etcdmaint.connectPod" (list . "connector" $flags) -}}
{{- end -}}

{{/* The RBAC rules with which the Job finds other objects that would change etcd in the modes observe and off. */}}
{{- define "etcdmaint.otherObjectRules" -}}
- apiGroups: [etcdmaint.io]
  resources: [etcdconnections, storagecompressionconfigurations]
  verbs: [list]
- apiGroups: [etcd-operator.cozystack.io]
  resources: [etcddefragpolicies]
  verbs: [list]
{{- end -}}

{{/* The beginning of the Job's name. With a hash of 8 characters, the name has at most 63. */}}
{{- define "etcdmaint.connectJobPrefix" -}}
{{- include "etcdmaint.fullname" . | trunc 46 }}-connect-
{{- end -}}

{{/* The Job's name. It is chosen once for all templates, because a Job can fail between two lookups. */}}
{{- define "etcdmaint.connectJobName" -}}
{{- if not (hasKey . "connectJobName") }}{{ $_ := set . "connectJobName" (include "etcdmaint.chooseJobName" .) }}{{ end -}}
{{- .connectJobName -}}
{{- end -}}

{{/*
Chooses the Job's name: that of the last Job if its values are in effect, and else a new one. A Job runs once, and
its Pod template cannot be changed. A Job that has failed is replaced too, also while it still backs off: that can
take longer than Helm waits.
*/}}
{{- define "etcdmaint.chooseJobName" -}}
{{- $prefix := include "etcdmaint.connectJobPrefix" . -}}
{{- $hash := include "etcdmaint.connectHash" . -}}
{{- $namespace := include "etcdmaint.namespace" . -}}
{{- $fullname := include "etcdmaint.fullname" . -}}
{{- $last := (lookup "v1" "ConfigMap" $namespace (print $fullname "-connect")).data | default dict -}}
{{- $deployed := lookup "apps/v1" "Deployment" $namespace $fullname | dig "metadata" "labels" "etcdmaint.io/connect-hash" "" -}}
{{- $inEffect := and (eq (get $last "hash") $hash) (eq $deployed $hash) -}}
{{- $name := ternary (get $last "job") "" $inEffect | default (print $prefix $hash) -}}
{{- with lookup "batch/v1" "Job" "kube-system" $name -}}
{{- $failed := and (dig "status" "failed" 0 .) (not (dig "status" "succeeded" 0 .)) -}}
{{- range dig "status" "conditions" list . -}}
{{- if and (eq .type "Failed") (eq .status "True") }}{{ $failed = true }}{{ end -}}
{{- end -}}
{{- if or $failed (not $inEffect) (dig "metadata" "annotations" "helm.sh/hook" "" .) -}}
{{- $name = print $prefix (print $name $.Release.Revision | sha256sum | trunc 8) -}}
{{- end -}}
{{- end -}}
{{- $name -}}
{{- end -}}
