# Gives each pod its DNS name.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "myelin.fullname" . }}-nodes
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "myelin.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  # A node needs the others in order to become ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "myelin.selectorLabels" . | nindent 4 }}
  ports:
    - { name: http, port: 8024, targetPort: http }
    # A service mesh must pass these two through unchanged.
    - { name: internal, port: 8224, targetPort: internal, appProtocol: tcp }
    - { name: grpc, port: 8124, targetPort: grpc, appProtocol: tcp }
    - { name: management, port: 8081, targetPort: management }
{{- if .Values.primaries.replicaCount }}
---
# The address for applications and operators.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "myelin.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "myelin.labels" . | nindent 4 }}
    app.kubernetes.io/component: primary
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  # A dashboard session is valid only on the node that created it.
  sessionAffinity: ClientIP
  selector:
    {{- include "myelin.selectorLabels" . | nindent 4 }}
    app.kubernetes.io/component: primary
  ports:
    - { name: http, port: 8024, targetPort: http }
    - { name: grpc, port: 8124, targetPort: grpc, appProtocol: tcp }
{{- end }}
