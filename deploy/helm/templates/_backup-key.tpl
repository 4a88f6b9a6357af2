{{/* Names a bucket that the release uses with neither a backup key nor the permission to do without one. Empty if there is none. */}}
{{- define "myelin.bucketWithoutKey" -}}
{{- /* Without case and separators, the name of a property equals that of its environment variable. */ -}}
{{- $given := dict -}}
{{- range $name, $value := .Values.properties -}}
  {{- $_ := set $given (regexReplaceAll "[-_.]" (lower $name) "") $value -}}
{{- end -}}
{{- range .Values.extraEnv -}}
  {{- $_ := set $given (regexReplaceAll "[-_.]" (toString .name | lower) "") (.valueFrom | default .value) -}}
{{- end -}}
{{- $allowsUnsealed := ne ($given.myelinbackupallowunsealed | default "false" | toString | lower) "false" -}}
{{- if not (or (.Values.backupKey).existingSecret $given.myelinbackupkey $allowsUnsealed) -}}
  {{- $urls := list (and $given.myelinbackupdestination "myelin.backup.destination") -}}
  {{- range include "myelin.nodeSets" . | fromJsonArray -}}
    {{- $urls = append $urls (and .replicaCount .backups.destination) -}}
  {{- end -}}
  {{- with .Values.restore -}}
    {{- $urls = append $urls (and (hasPrefix "s3:" .from) (not .allowUnsealed) .from) -}}
  {{- end -}}
  {{- compact $urls | first | default "" -}}
{{- end -}}
{{- end }}

{{/* Fails if a new release lacks a backup key. An upgrade only gets a warning in NOTES.txt, because release 0.5 had no such key. */}}
{{- define "myelin.checkBackupKey" -}}
{{- with and .Release.IsInstall (include "myelin.bucketWithoutKey" .) -}}
{{- fail (printf "The backups in %s need a backup key. Put one into a secret as backup-key, and set backupKey.existingSecret (see docs/how-to/run-on-kubernetes.md). To do without encryption and authentication, set myelin.backup.allow-unsealed to true in properties, or for a restore alone, restore.allowUnsealed" .) -}}
{{- end -}}
{{- end }}
