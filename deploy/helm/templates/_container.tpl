{{/* What the containers of the node and of the restore have in common. Takes the `root` context and the `set`. */}}
{{- define "myelin.container" -}}
{{- $set := .set -}}
{{- with .root -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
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
  {{- range $name, $value := dict "AWS_REGION" .Values.s3.region "AWS_ENDPOINT_URL" .Values.s3.endpoint }}
  {{- with $value }}
  - { name: {{ $name }}, value: {{ quote . }} }
  {{- end }}
  {{- end }}
  {{- with $secret := .Values.s3.existingSecret }}
  {{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
  - name: {{ . }}
    valueFrom:
      secretKeyRef: { name: {{ quote $secret }}, key: {{ . }} }
  {{- end }}
  {{- end }}
  {{- with (.Values.backupKey).existingSecret }}
  - name: MYELIN_BACKUP_KEY
    valueFrom:
      secretKeyRef: { name: {{ quote . }}, key: backup-key }
  - name: MYELIN_BACKUP_FORMER_KEYS
    valueFrom:
      secretKeyRef: { name: {{ quote . }}, key: former-backup-keys, optional: true }
  {{- end }}
  {{- with .Values.extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
resources:
  {{- toYaml $set.resources | nindent 2 }}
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
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
{{- end }}
