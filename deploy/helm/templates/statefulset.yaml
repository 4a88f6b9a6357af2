{{- range $set := include "myelin.nodeSets" . | fromJsonArray }}
{{- $running := lookup "apps/v1" "StatefulSet" $.Release.Namespace $set.name | dig "spec" "replicas" 0 | int }}
{{- if and (lt (int $set.replicaCount) $running) (not $.Values.cluster.allowScaleDown) }}
{{- fail (printf "This would scale %s down from %d to %d pods, whose nodes would still be members of the cluster. Unregister them first, and then set cluster.allowScaleDown=true (see docs/how-to/run-on-kubernetes.md)" $set.name $running (int $set.replicaCount)) }}
{{- end }}
{{- if $set.replicaCount }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $set.name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "myelin.labels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $set.component }}
spec:
  replicas: {{ int $set.replicaCount }}
  serviceName: {{ include "myelin.fullname" $ }}-nodes
  podManagementPolicy: {{ $.Values.cluster.podManagementPolicy }}
  # Gives applications time to reconnect before the next pod is stopped.
  minReadySeconds: 10
  updateStrategy:
    type: RollingUpdate
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      {{- include "myelin.selectorLabels" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $set.component }}
  template:
    {{- include "myelin.pod" (dict "root" $ "set" $set) | nindent 4 }}
  {{- if or $set.persistence.enabled $set.backups.enabled }}
  # These cannot be updated, so they have no labels that change with the version.
  volumeClaimTemplates:
    {{- range $name, $volume := dict "data" $set.persistence "backups" $set.backups }}
    {{- if $volume.enabled }}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: {{ $name }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $volume.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $volume.size }}
    {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
