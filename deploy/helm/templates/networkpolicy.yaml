{{- $policy := .Values.networkPolicy }}
{{- if $policy.enabled }}
{{- $pods := dict "matchLabels" (include "myelin.selectorLabels" . | fromYaml) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "myelin.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "myelin.labels" . | nindent 4 }}
spec:
  podSelector: {{ toJson $pods }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {{ toJson $pods }}
    {{- range $source, $ports := dict "clients" (list 8024 8124) "monitoring" (list 8081) "peers" (list 8224) }}
    {{- /* A rule with an empty list would admit everyone. */}}
    {{- with get $policy $source }}
    - from: {{ toJson . }}
      ports:
        {{- range $ports }}
        - port: {{ . }}
        {{- end }}
    {{- end }}
    {{- end }}
{{- end }}
