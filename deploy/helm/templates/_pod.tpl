{{/* The pod template of a set of nodes. Takes the `root` context and the `set`. */}}
{{- define "myelin.pod" -}}
{{- $set := .set -}}
{{- $checksum := include "myelin.configuration" . | sha256sum -}}
{{- with .root -}}
{{- $scheme := ternary "HTTPS" "HTTP" .Values.tls.enabled -}}
metadata:
  labels:
    {{- merge (dict "app.kubernetes.io/component" $set.component) (include "myelin.selectorLabels" . | fromYaml) .Values.podLabels | toYaml | nindent 4 }}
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
  {{- with .Values.serviceAccountName }}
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
    {{- range $name, $id := .Values.podSecurityContext }}
    {{ $name }}: {{ int $id }}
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
  containers:
    - name: myelin
      image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args: [start]
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      env:
        - name: AXONIQ_AXONSERVER_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: AXONIQ_AXONSERVER_HOSTNAME
          value: $(AXONIQ_AXONSERVER_NAME)
        {{- if .Values.accessControl.enabled }}
        - name: AXONIQ_AXONSERVER_ACCESSCONTROL_INTERNAL_TOKEN
          valueFrom:
            secretKeyRef:
              name: {{ quote .Values.accessControl.existingSecret }}
              key: internal-token
        - name: MYELIN_ACCESSCONTROL_PREVIOUS_INTERNAL_TOKEN
          valueFrom:
            secretKeyRef:
              name: {{ quote .Values.accessControl.existingSecret }}
              key: previous-internal-token
              optional: true
        {{- end }}
        {{- if .Values.tls.enabled }}
        # With these, `kubectl exec POD -- myelin status` needs no options.
        - name: MYELIN_SERVER
          value: https://$(AXONIQ_AXONSERVER_NAME).{{ include "myelin.internalDomain" . }}:8024
        - name: MYELIN_CACERT
          value: /axonserver/tls/ca.crt
        {{- end }}
        {{- with .Values.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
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
      resources:
        {{- toYaml $set.resources | nindent 8 }}
      volumeMounts:
        - { name: data, mountPath: /axonserver/data }
        {{- if $set.backups.enabled }}
        - { name: backups, mountPath: /axonserver/backups }
        {{- end }}
        - { name: config, mountPath: /axonserver/config, readOnly: true }
        {{- if .Values.tls.enabled }}
        - { name: tls, mountPath: /axonserver/tls, readOnly: true }
        {{- end }}
        - { name: tmp, mountPath: /tmp }
        {{- with .Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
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
