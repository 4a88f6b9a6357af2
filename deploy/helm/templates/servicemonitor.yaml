{{- $monitor := .Values.monitoring.serviceMonitor }}
{{- if $monitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "myelin.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- merge (include "myelin.labels" . | fromYaml) $monitor.labels | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "myelin.selectorLabels" . | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: management
      path: /actuator/prometheus
      interval: {{ $monitor.interval }}
      # The alert rules and the Grafana dashboard expect one job per cluster, whose name starts with "myelin".
      relabelings:
        - action: replace
          targetLabel: job
          replacement: myelin/{{ .Release.Namespace }}/{{ include "myelin.fullname" . }}
        # A pod's address changes with each restart.
        - action: replace
          sourceLabels: [__meta_kubernetes_pod_name]
          targetLabel: instance
      {{- with $monitor.tokenSecret }}
      authorization:
        credentials:
          name: {{ quote . }}
          key: token
      {{- end }}
      {{- if .Values.tls.enabled }}
      scheme: https
      tlsConfig:
        # Prometheus connects to addresses, and all pods share one certificate.
        serverName: {{ include "myelin.fullname" . }}{{ ternary "" "-backup" (gt (int .Values.primaries.replicaCount) 0) }}-0.{{ include "myelin.internalDomain" . }}
        ca:
          secret:
            name: {{ include "myelin.tlsSecret" . | quote }}
            key: ca.crt
      {{- end }}
{{- end }}
