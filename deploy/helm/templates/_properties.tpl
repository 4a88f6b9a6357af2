{{/* The properties of a set of nodes, as YAML, except for "myelin.formation". Takes the `root` context and the `set`. */}}
{{- define "myelin.properties" -}}
{{- $set := .set -}}
{{- with .root -}}
{{- $cluster := .Values.cluster -}}
{{- $domain := include "myelin.internalDomain" . -}}
axoniq.axonserver.domain: {{ include "myelin.clientDomain" . | quote }}
axoniq.axonserver.internal-domain: {{ $domain | quote }}
{{- if $set.role }}
myelin.autocluster.role: {{ $set.role }}
{{- else }}
axoniq.axonserver.autocluster.contexts: {{ prepend $cluster.contexts "_admin" | join "," | quote }}
{{- with $cluster.dcbContexts }}
{{- range . }}
{{- if not (has . $cluster.contexts) }}{{ fail (printf "cluster.dcbContexts has %s, so add it to cluster.contexts too" .) }}{{ end }}
{{- end }}
axoniq.axonserver.autocluster.dcb: {{ join "," . | quote }}
{{- end }}
{{- end }}
# A pod that is not running has no DNS name, but its volume may hold the cluster.
myelin.autocluster.require-all-peers: true
{{- if and .Values.restore.from (not $set.role) }}
myelin.autocluster.require-restore: true
{{- end }}
{{- $isOrdered := eq $cluster.podManagementPolicy "OrderedReady" }}
myelin.readiness.timeout: {{ min .Values.probes.readinessTimeoutSeconds (ternary 30 .Values.probes.readinessTimeoutSeconds $isOrdered) }}s
# Stops a rolling update at the first pod that cannot reach the others. Pods that start in order would deadlock.
myelin.readiness.require-cluster: {{ not $isOrdered }}
# Probes and Prometheus use a port of their own, which the client service does not expose.
management.server.port: 8081
{{- if $set.backups.enabled }}
axoniq.axonserver.controldb-backup-location: /axonserver/backups
{{- end }}
{{- with $set.backups.destination }}
myelin.backup.destination: {{ quote . }}
{{- end }}
{{- if or $set.backups.enabled $set.backups.destination }}
{{- with $set.backups.schedule }}
myelin.backup.schedule: {{ quote . }}
myelin.backup.time-zone: {{ quote $set.backups.timeZone }}
myelin.backup.keep: {{ int $set.backups.keep }}
{{- range $period := list "Hourly" "Daily" "Monthly" }}
{{- with get $set.backups (print "keep" $period) }}
myelin.backup.keep-{{ lower $period }}: {{ int . }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.accessControl.enabled }}
axoniq.axonserver.accesscontrol.enabled: true
{{- end }}
{{- if .Values.tls.enabled }}
axoniq.axonserver.ssl.enabled: true
axoniq.axonserver.ssl.cert-chain-file: /axonserver/tls/tls.crt
axoniq.axonserver.ssl.private-key-file: /axonserver/tls/tls.key
axoniq.axonserver.ssl.internal-trust-manager-file: /axonserver/tls/ca.crt
axoniq.axonserver.ssl.internal-client-auth: require
security.require-ssl: true
server.ssl.certificate: /axonserver/tls/tls.crt
server.ssl.certificate-private-key: /axonserver/tls/tls.key
{{- if ne .Values.tls.clientAuth "none" }}
axoniq.axonserver.ssl.client-auth: {{ .Values.tls.clientAuth }}
axoniq.axonserver.ssl.trust-manager-file: /axonserver/tls/ca.crt
# Operators and browsers authenticate with tokens and passwords.
server.ssl.client-auth: none
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Adds the `properties` value to "myelin.properties", and refuses a property or variable that would override one of the chart's or break the pod. */}}
{{- define "myelin.configuration" -}}
{{- $own := include "myelin.properties" . -}}
{{- $reserved := list "myelin.autocluster.peers" "myelin.autocluster.role" "server.port" "myelin.journal.directory" -}}
{{- range list "autocluster.first" "name" "hostname" "internal-hostname" "port" "internal-port" "standalone" "standalone-dcb" "clustertemplate.path" "event.storage" "controldb-path" "replication.log-storage-folder" "accesscontrol.enabled" "ssl.enabled" -}}
{{- $reserved = append $reserved (printf "axoniq.axonserver.%s" .) -}}
{{- end -}}
{{- /* Without case and separators, the name of a property equals that of its environment variable. */ -}}
{{- $ids := regexReplaceAll "[-_.]" (concat $reserved (keys (fromYaml $own)) | join " ") "" | splitList " " -}}
{{- $names := keys .root.Values.properties -}}
{{- range .root.Values.extraEnv }}{{ $names = append $names (toString .name) }}{{ end -}}
{{- range $name := $names -}}
{{- $id := regexReplaceAll "[-_.]" (lower $name) "" -}}
{{- if eq $id "myelinclustercontinuealone" -}}
{{- fail (printf "With %s, every pod would recover a cluster of its own. Remove it, and run \"myelin continue-alone\" in one pod" $name) -}}
{{- else if has $id $ids -}}
{{- fail (printf "The chart controls the property %s. Remove it from properties or extraEnv, and see values.yaml for the value to set instead" $name) -}}
{{- end -}}
{{- end -}}
{{- range $name, $value := merge (fromYaml $own) .root.Values.properties -}}
{{- $id := regexReplaceAll "[-_.]" (lower $name) "" -}}
{{- if or (not $value) (regexMatch "^\\$\\{[^:}]+\\}$" (toString $value)) -}}
{{- /* A placeholder takes its value from the environment. */ -}}
{{- else if eq $id "myelinbackupschedule" -}}
{{- include "myelin.checkSchedule" (toString $value) -}}
{{- else if eq $id "myelinbackuptimezone" -}}
{{- include "myelin.checkTimeZone" (toString $value) -}}
{{- end -}}
{{- end -}}
{{ $own }}
{{- range $name, $value := .root.Values.properties }}
{{ toJson $name }}: {{ toJson $value }}
{{- end }}
{{- end }}

{{/* The properties with which an empty node finds its cluster. A single node has them too, so that it can be scaled up. */}}
{{- define "myelin.formation" -}}
{{- $domain := include "myelin.internalDomain" . -}}
{{- $peers := list -}}
{{- range $set := include "myelin.nodeSets" . | fromJsonArray -}}
{{- range until (int $set.replicaCount) -}}
{{- $peers = append $peers (printf "%s-%d.%s" $set.name . $domain) -}}
{{- end -}}
{{- end -}}
axoniq.axonserver.autocluster.first: {{ .Values.cluster.join | default (printf "%s-0.%s" (include "myelin.fullname" .) $domain) | quote }}
myelin.autocluster.peers: {{ concat $peers .Values.cluster.extraPeers | join "," | quote }}
{{- end }}
