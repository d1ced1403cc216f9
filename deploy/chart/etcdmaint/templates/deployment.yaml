{{- include "etcdmaint.defaults" . -}}
{{- $drain := include "etcdmaint.seconds" .Values.operator.drain | int }}
{{- $grace := int .Values.terminationGracePeriodSeconds }}
{{- if lt $grace (add $drain 25 | int) }}
{{- fail "terminationGracePeriodSeconds must be at least 25 more than operator.drain: else the Pod may be killed while a member is being defragmented, or before it has given its Lease back" }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "etcdmaint.fullname" . | quote }}
  namespace: {{ include "etcdmaint.namespace" . | quote }}
  labels: {{- include "etcdmaint.labels" . | nindent 4 }}
    {{- if .Values.connect.profile }}
    etcdmaint.io/connect-hash: {{ include "etcdmaint.connectHash" . | quote }}
    {{- end }}
spec:
  replicas: {{ .Values.replicaCount }}
  # The new replica stands by until the old one has let go of the Lease.
  strategy:
    type: RollingUpdate
    rollingUpdate:
      {{- if .Values.hostNetwork }}
      # Two replicas cannot share a node's port, and there may be no further node.
      maxSurge: 0
      maxUnavailable: 1
      {{- else }}
      maxSurge: 1
      maxUnavailable: 0
      {{- end }}
  selector:
    matchLabels: {{- include "etcdmaint.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "etcdmaint.labelsWith" (list . .Values.podLabels (include "etcdmaint.selectorLabels" . | fromYaml)) | nindent 8 }}
      {{- $annotations := dict "kubectl.kubernetes.io/default-container" "operator" }}
      {{- with .Values.operator.etcdAddressMap }}
      {{- $_ := set $annotations "checksum/address-map" (sha256sum .) }}
      {{- end }}
      annotations: {{- include "etcdmaint.merged" (list $annotations .Values.podAnnotations) | nindent 8 }}
    spec:
      serviceAccountName: {{ include "etcdmaint.serviceAccountName" . | quote }}
      automountServiceAccountToken: true
      enableServiceLinks: false
      {{- if .Values.hostNetwork }}
      hostNetwork: true
      {{- end }}
      dnsPolicy: {{ .Values.dnsPolicy | default (ternary "ClusterFirstWithHostNet" "ClusterFirst" .Values.hostNetwork) }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- with include "etcdmaint.pullSecrets" . | fromYamlArray }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      securityContext: {{- include "etcdmaint.podSecurityContext" . | nindent 8 }}
      containers:
      - name: operator
        image: {{ include "etcdmaint.image" . | quote }}
        imagePullPolicy: {{ include "etcdmaint.pullPolicy" . }}
        args:
        - operator
        - --listen-address={{ .Values.operator.listenAddress }}
        - --log-format={{ .Values.operator.logFormat }}
        - --log-level={{ .Values.operator.logLevel }}
        - --lease-name={{ include "etcdmaint.leaseName" . }}
        - --lease-namespace={{ include "etcdmaint.namespace" . }}
        - --lease-duration={{ .Values.leaderElection.leaseDuration }}
        - --renew-deadline={{ .Values.leaderElection.renewDeadline }}
        - --retry-period={{ .Values.leaderElection.retryPeriod }}
        - --max-concurrent-runs={{ .Values.operator.maxConcurrentRuns }}
        - --drain={{ .Values.operator.drain }}
        {{- range .Values.watchNamespaces }}
        - --namespace={{ . }}
        {{- end }}
        {{- range .Values.controlPlaneNamespaces }}
        - --control-plane-namespace={{ . }}
        {{- end }}
        {{- if .Values.operator.etcdAddressMap }}
        - --etcd-address-map=/etc/etcdmaint/address-map
        {{- end }}
        {{- if .Values.operator.takeOver }}
        - --take-over
        {{- end }}
        {{- if .Values.operator.acceptOlderCRD }}
        - --accept-older-crd
        {{- end }}
        {{- if and .Values.features.storageCompression .Values.compression.migrationObject }}
        - --migration-object={{ .Values.compression.migrationObject }}
        {{- end }}
        {{- with .Values.operator.extraArgs }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        {{- with .Values.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        ports:
        - name: http
          containerPort: {{ regexFind "[0-9]+$" .Values.operator.listenAddress }}
        startupProbe:
          httpGet: {path: /healthz, port: http}
          # Until Python has loaded everything nothing listens, and each probe before that is a Warning.
          initialDelaySeconds: 5
          periodSeconds: 2
          timeoutSeconds: 15
          # Ten minutes. On a saturated node, a restart only loses the work that was done.
          failureThreshold: 300
        livenessProbe:
          httpGet: {path: /healthz, port: http}
          periodSeconds: 20
          timeoutSeconds: 15
          failureThreshold: 3
        readinessProbe:
          httpGet: {path: /readyz, port: http}
          periodSeconds: 5
          timeoutSeconds: 15
        securityContext: {{- toYaml .Values.securityContext | nindent 10 }}
        resources: {{- toYaml .Values.resources | nindent 10 }}
        volumeMounts:
        - name: tmp
          mountPath: /tmp
        {{- if .Values.operator.etcdAddressMap }}
        - name: address-map
          mountPath: /etc/etcdmaint
          readOnly: true
        {{- end }}
      volumes:
      - name: tmp
        emptyDir: {}
      {{- if .Values.operator.etcdAddressMap }}
      - name: address-map
        configMap:
          name: {{ include "etcdmaint.fullname" . }}-address-map
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
      {{- if .Values.topologySpreadConstraints }}
      {{- toYaml .Values.topologySpreadConstraints | nindent 6 }}
      {{- else }}
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels: {{- include "etcdmaint.selectorLabels" . | nindent 12 }}
      {{- end }}
