{{- include "myelin.checkBackupKey" . }}
{{- range $set := include "myelin.nodeSets" . | fromJsonArray }}
{{- if $set.replicaCount }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $set.name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "myelin.labels" $ | nindent 4 }}
data:
  axonserver.yml: |
    {{- include "myelin.formation" $ | nindent 4 }}
    {{- include "myelin.configuration" (dict "root" $ "set" $set) | nindent 4 }}
{{- end }}
{{- end }}
