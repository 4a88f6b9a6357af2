{{/* The pod template of a set of nodes. Takes the `root` context and the `set`. */}}
{{- define "myelin.pod" -}}
{{- $set := .set -}}
{{- $checksum := include "myelin.configuration" . | sha256sum -}}
{{- with .root -}}
{{- $scheme := ternary "HTTPS" "HTTP" .Values.tls.enabled -}}
metadata:
  labels:
    {{- merge (dict "app.kubernetes.io/component" $set.component) (include "myelin.selectorLabels" . | fromYaml) .Values.podLabels .Values.commonLabels | toYaml | nindent 4 }}
  annotations:
    # Restarts the pods if a property changes. It leaves out the first node and the peers, so scaling restarts nothing.
    checksum/configuration: {{ $checksum | quote }}
    {{- with .Values.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # A service named myelin would add variables such as MYELIN_PORT, which the server reads as properties.
  enableServiceLinks: false
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 60
  {{- with include "myelin.serviceAccountName" . }}
  serviceAccountName: {{ quote . }}
  {{- end }}
  {{- with .Values.priorityClassName }}
  priorityClassName: {{ quote . }}
  {{- end }}
  {{- with .Values.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ quote . }}
    {{- end }}
  {{- end }}
  securityContext:
    runAsNonRoot: true
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
    {{- if .Values.podSecurityContext.enabled }}
    {{- range $name, $id := omit .Values.podSecurityContext "enabled" }}
    {{ $name }}: {{ int $id }}
    {{- end }}
    {{- end }}
  {{- with $set.nodeSelector }}
  nodeSelector:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $set.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  affinity:
    {{- with $set.nodeAffinity }}
    nodeAffinity:
      {{- toYaml . | nindent 6 }}
    {{- end }}
    {{- $selector := dict "matchLabels" (include "myelin.selectorLabels" . | fromYaml) }}
    {{- $machine := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector }}
    podAntiAffinity:
      {{- if eq .Values.antiAffinity "required" }}
      requiredDuringSchedulingIgnoredDuringExecution:
        - {{ toJson $machine }}
      {{- end }}
      preferredDuringSchedulingIgnoredDuringExecution:
        {{- if eq .Values.antiAffinity "preferred" }}
        - weight: 100
          podAffinityTerm: {{ toJson $machine }}
        {{- end }}
        - weight: 100
          podAffinityTerm:
            topologyKey: topology.kubernetes.io/zone
            labelSelector:
              matchLabels:
                {{- include "myelin.selectorLabels" . | nindent 16 }}
                app.kubernetes.io/component: {{ $set.component }}
  {{- with .Values.topologySpreadConstraints }}
  {{- $labels := merge (dict "app.kubernetes.io/component" $set.component) $selector.matchLabels }}
  topologySpreadConstraints:
    {{- range . }}
    - {{ set (deepCopy .) "labelSelector" (.labelSelector | default (dict "matchLabels" $labels)) | toJson }}
    {{- end }}
  {{- end }}
  {{- if and .Values.restore.from (not $set.role) }}
  initContainers:
    # Does nothing, except on an empty pod 0 whose peers are all empty too.
    - name: restore
      {{- with .Values.restore }}
      args: {{ list "backup" "restore" .from "--bootstrap" (ternary "--latest" "" .latest) (ternary "--allow-incomplete" "" .allowDeletedEvents) (and .allowUnsealed "--allow-unsealed") | compact | toJson }}
      {{- end }}
      {{- include "myelin.container" $ | nindent 6 }}
  {{- end }}
  containers:
    - name: myelin
      args: [start]
      {{- include "myelin.container" $ | nindent 6 }}
      ports:
        - { name: http, containerPort: 8024 }
        - { name: grpc, containerPort: 8124 }
        - { name: internal, containerPort: 8224 }
        - { name: management, containerPort: 8081 }
      # Neither of the first two depends on other nodes, because restarting a node never restores a quorum.
      startupProbe:
        httpGet: { path: /actuator/health/liveness, port: management, scheme: {{ $scheme }} }
        periodSeconds: 2
        timeoutSeconds: 2
        failureThreshold: {{ div .Values.probes.startupTimeoutSeconds 2 }}
      livenessProbe:
        httpGet: { path: /actuator/health/liveness, port: management, scheme: {{ $scheme }} }
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        httpGet: { path: /actuator/health/readiness, port: management, scheme: {{ $scheme }} }
        periodSeconds: 5
        timeoutSeconds: 5
        failureThreshold: 3
  volumes:
    {{- if not $set.persistence.enabled }}
    - name: data
      emptyDir: {}
    {{- end }}
    - name: config
      configMap:
        name: {{ $set.name }}
    {{- if .Values.tls.enabled }}
    - name: tls
      secret:
        secretName: {{ include "myelin.tlsSecret" . | quote }}
        # Octal 440.
        defaultMode: 288
    {{- end }}
    - name: tmp
      emptyDir: {}
    {{- with .Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
{{- end }}
