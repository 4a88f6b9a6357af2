{{- range $set := include "myelin.nodeSets" . | fromJsonArray }}
{{- /* A budget cannot keep a single node available. */}}
{{- if gt (int $set.replicaCount) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $set.name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "myelin.labels" $ | nindent 4 }}
spec:
  # One even in a cluster of five, because a context may have only three primaries.
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "myelin.selectorLabels" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $set.component }}
{{- end }}
{{- end }}
