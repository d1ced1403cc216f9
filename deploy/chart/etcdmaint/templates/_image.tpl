{{/*
The image without its tag or digest. A host in image.repository, or else global.imageRegistry, replaces the default
of image.registry, and no registry that the user has chosen. `make publish` changes that default, and adds the annotation.
*/}}
{{- define "etcdmaint.imageName" -}}
{{- $registry := .Values.image.registry | default "" -}}
{{- $repository := .Values.image.repository -}}
{{- $published := index .Chart.Annotations "etcdmaint.io/published-image" -}}
{{- if has $registry (list "" "ghcr.io" (splitList "/" $published | first)) -}}
{{- $isPublished := eq (print $registry "/" $repository) $published -}}
{{- /* The first of several parts is a host if it is localhost, or has a dot or a colon. A runtime also takes a capital for one, but that is likelier a mistyped account. */ -}}
{{- if and (regexMatch "^(localhost|[^/]*[.:][^/]*)/" $repository) (not $isPublished) -}}
{{- $registry = "" -}}
{{- else if or $isPublished (not (hasPrefix "etcdmaint/" $repository)) -}}
{{- /* A mirror would fetch an unpublished name from that account. */ -}}
{{- with (.Values.global).imageRegistry -}}
{{- $registry = toString . -}}
{{- if not (regexMatch "^(localhost|[^/ ]*[.][^/ ]*|[^/ ]+:[0-9]+)(/|$)" $registry) -}}
{{- fail "global.imageRegistry must begin with a host, such as registry.example.com. Otherwise the image could come from a stranger's account on Docker Hub. Correct it, or put the host into image.repository." -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- list (trimSuffix "/" $registry) $repository | compact | join "/" -}}
{{- end -}}

{{/* The whole name of the image. A digest wins over a tag. */}}
{{- define "etcdmaint.image" -}}
{{- if .Values.image.digest -}}
{{- printf "%s@%s" (include "etcdmaint.imageName" .) .Values.image.digest -}}
{{- else -}}
{{- printf "%s:%s" (include "etcdmaint.imageName" .) (default .Chart.AppVersion .Values.image.tag) -}}
{{- end -}}
{{- end -}}

{{/* Not empty if the image is in a registry account that this project does not hold. */}}
{{- define "etcdmaint.unpublished" -}}
{{- $name := include "etcdmaint.imageName" . -}}
{{- if ne $name (index .Chart.Annotations "etcdmaint.io/published-image") -}}
{{- regexFind "(?i)^((ghcr[.]io|([a-z0-9-]+[.])*docker[.](io|com))(:[0-9]+)?/)?etcdmaint/" $name -}}
{{- end -}}
{{- end -}}

{{/*
The pull policy: Never for an unpublished image. The Pods get etcd's keys, so whoever registers that account must
not be able to supply their image.
*/}}
{{- define "etcdmaint.pullPolicy" -}}
{{- if include "etcdmaint.unpublished" . }}Never{{ else }}{{ .Values.image.pullPolicy }}{{ end -}}
{{- end -}}

{{/* imagePullSecrets, and then the others of global.imagePullSecrets, as a YAML list. Other charts share those, so an entry without a name is left out. */}}
{{- define "etcdmaint.pullSecrets" -}}
{{- $secrets := .Values.imagePullSecrets | default list -}}
{{- $global := (.Values.global).imagePullSecrets | default list -}}
{{- range ternary $global (list $global) (kindIs "slice" $global) | compact -}}
{{- $name := . -}}
{{- if kindIs "map" . }}{{ $name = .name }}{{ end -}}
{{- $secret := dict "name" (toString $name) -}}
{{- if and $name (not (has $secret $secrets)) }}{{ $secrets = append $secrets $secret }}{{ end -}}
{{- end -}}
{{- toYaml $secrets -}}
{{- end -}}
