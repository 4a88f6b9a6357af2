{{- if and .Values.tls.enabled .Values.tls.certManager.issuerRef }}
{{- $name := include "myelin.fullname" . }}
{{- $names := list
  (printf "*.%s" (include "myelin.internalDomain" .))
  (printf "*.%s" (include "myelin.clientDomain" .))
  (include "myelin.serviceHost" .)
  (printf "%s.%s.svc" $name .Release.Namespace)
  (printf "%s.%s" $name .Release.Namespace)
  $name }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "myelin.labels" . | nindent 4 }}
spec:
  secretName: {{ include "myelin.tlsSecret" . }}
  issuerRef:
    {{- toYaml .Values.tls.certManager.issuerRef | nindent 4 }}
  commonName: {{ $name }}
  dnsNames:
    {{- concat $names .Values.tls.certManager.extraDnsNames | uniq | toYaml | nindent 4 }}
  # Nodes present the same certificate to each other as clients.
  usages: [digital signature, server auth, client auth]
  # Renews before the last 30 days, during which the nodes warn.
  duration: 2160h
  renewBefore: 960h
  privateKey:
    algorithm: ECDSA
    size: 256
    encoding: PKCS8
    rotationPolicy: Always
{{- end }}
