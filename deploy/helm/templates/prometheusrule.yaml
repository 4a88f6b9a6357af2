{{- $rule := .Values.monitoring.prometheusRule }}
{{- if $rule.enabled }}
{{- $alerts := .Files.Get "files/alerts.yml" | fromYaml }}
{{- with $rule.runbookBaseUrl }}
{{- $base := trimSuffix "/" . }}
{{- range $alerts.groups }}{{ range .rules }}
{{- $_ := set .annotations "runbook" (printf "%s/%s" $base .annotations.runbook) }}
{{- end }}{{ end }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "myelin.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- merge (include "myelin.labels" . | fromYaml) $rule.labels | toYaml | nindent 4 }}
spec:
  {{- toYaml $alerts | nindent 2 }}
{{- end }}
