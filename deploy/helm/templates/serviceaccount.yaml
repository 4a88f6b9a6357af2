{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "myelin.serviceAccountName" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "myelin.labels" . | nindent 4 }}
  annotations: {{ toJson .Values.serviceAccount.annotations }}
# Nodes do not use the Kubernetes API. Web identity has a token of its own.
automountServiceAccountToken: false
{{- end }}
