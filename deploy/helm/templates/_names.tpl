{{/* The prefix of all resource names. */}}
{{- define "myelin.fullname" -}}
{{- $name := .Values.fullnameOverride | default (ternary .Release.Name (printf "%s-myelin" .Release.Name) (contains "myelin" .Release.Name)) -}}
{{- /* A StatefulSet's name may have 52 characters, including "-backup". Truncating could give two releases the same node names. */ -}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,43}[a-z0-9])?$" $name) -}}
{{- fail (printf "The name %s must start with a letter, and have at most 45 letters, digits and dashes. Rename the release, or set fullnameOverride" $name) -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{- define "myelin.selectorLabels" -}}
app.kubernetes.io/name: myelin
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "myelin.labels" -}}
{{- /* The component is left out because selectors depend on it. */ -}}
{{ merge (include "myelin.ownLabels" . | fromYaml) (omit .Values.commonLabels "app.kubernetes.io/component") | toYaml }}
{{- end }}

{{- define "myelin.ownLabels" -}}
{{ include "myelin.selectorLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{- define "myelin.serviceAccountName" -}}
{{ .Values.serviceAccountName | default (ternary (include "myelin.fullname" .) "" .Values.serviceAccount.create) }}
{{- end }}

{{- define "myelin.serviceHost" -}}
{{ include "myelin.fullname" . }}.{{ .Release.Namespace }}.svc.{{ .Values.cluster.dnsSuffix }}
{{- end }}

{{- define "myelin.internalDomain" -}}
{{ .Values.cluster.internalDomain | default (printf "%s-nodes.%s.svc.%s" (include "myelin.fullname" .) .Release.Namespace .Values.cluster.dnsSuffix) }}
{{- end }}

{{- define "myelin.clientDomain" -}}
{{ .Values.cluster.clientDomain | default (include "myelin.internalDomain" .) }}
{{- end }}

{{- define "myelin.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "myelin.fullname" .)) }}
{{- end }}

{{/* The values of the primaries and of the backup nodes, each with its `name` and `component`, as a JSON array. Each is a StatefulSet. */}}
{{- define "myelin.nodeSets" -}}
{{- $name := include "myelin.fullname" . -}}
{{- list
  (merge (dict "name" $name "component" "primary") .Values.primaries)
  (merge (dict "name" (printf "%s-backup" $name) "component" "backup") .Values.backupNodes)
  | toJson -}}
{{- end }}
