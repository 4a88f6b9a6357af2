# Alert rules for Myelin. Each `runbook` is the page of the manual that has the remedy.
# Adjust the thresholds of lag, latency and backup age to your service levels.
groups:
  - name: myelin-availability
    rules:
      - alert: MyelinNodeDown
        expr: up{job=~"myelin.*"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} does not respond"
          runbook: "docs/how-to/handle-node-failures.md"
      - alert: MyelinQuorumLost
        expr: max by (job, context) (myelin_status_finding{kind=~"noMajority|copiesLost"})
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "Context {{ $labels.context }} has lost its quorum, and cannot store events"
          runbook: "docs/reference/findings.md#nomajority"
      - alert: MyelinDiskFull
        expr: max by (job, node) (myelin_status_finding{kind="disksFull"})
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.node }} rejects writes because its disk is full"
          runbook: "docs/how-to/handle-a-failing-volume.md#free-a-full-disk"
      - alert: MyelinDiskSpaceLow
        expr: disk_free_bytes{job=~"myelin.*"} / disk_total_bytes < 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Only {{ $value | humanizePercentage }} of {{ $labels.path }} is free on {{ $labels.axonserver }}"
          runbook: "docs/how-to/handle-a-failing-volume.md#free-a-full-disk"
      - alert: MyelinCriticalFinding
        expr: max by (job, kind, node) (myelin_status_finding{severity="critical", kind!~"noMajority|copiesLost|disksFull|quotaLow"})
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "myelin status reports {{ $labels.kind }} {{ $labels.node }}"
          runbook: "docs/reference/findings.md#{{ $labels.kind | toLower }}"
      - alert: MyelinWarningFinding
        expr: max by (job, kind, node) (myelin_status_finding{severity="warning", kind!~"disksFull|quotaLow|backupFailed"})
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "myelin status reports {{ $labels.kind }} {{ $labels.node }}"
          runbook: "docs/reference/findings.md#{{ $labels.kind | toLower }}"
      - alert: MyelinNotInitialized
        expr: myelin_status == 2 unless on (job, instance) myelin_status_finding
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.axonserver }} is not in a cluster"
          runbook: "docs/how-to/form-a-cluster.md"
      - alert: MyelinReplicasMissing
        expr: max by (job, context) (myelin_replicas_desired - myelin_replicas_intact) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Context {{ $labels.context }} lacks {{ $value }} of its replicas"
          runbook: "docs/how-to/handle-node-failures.md"
      - alert: MyelinBackupFailed
        expr: max by (job, node) (myelin_status_finding{kind="backupFailed"})
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A backup of {{ $labels.node }} failed, was missed or is not current"
          runbook: "docs/how-to/back-up.md#monitor-backups"
      - alert: MyelinBackupOld
        expr: min by (job) (myelin_backup_age_seconds) > 2 * 24 * 3600
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "A context has had no current backup for {{ $value | humanizeDuration }}"
          runbook: "docs/how-to/back-up.md#monitor-backups"

  - name: myelin-applications
    rules:
      - alert: MyelinQuotaReached
        expr: max by (job, context) (myelin_status_finding{kind="quotaLow", severity="critical"})
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Context {{ $labels.context }} has reached its storage quota, and rejects appends"
          runbook: "docs/how-to/isolate-tenants.md#monitor-the-quota"
      - alert: MyelinQuotaNearlyReached
        expr: max by (job, context) (myelin_status_finding{kind="quotaLow", severity="warning"})
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Context {{ $labels.context }} uses at least 90% of its storage quota"
          runbook: "docs/how-to/isolate-tenants.md#monitor-the-quota"
      - alert: MyelinMessagesFailing
        expr: sum by (job, context, name, reason) (rate(myelin_messages_failed_total[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.name }} keeps failing in context {{ $labels.context }}: {{ $labels.reason }}"
          runbook: "docs/how-to/monitor-a-cluster.md#messages-fail"
      - alert: MyelinProcessorLagging
        expr: max by (job, context, processor) (myelin_processors_lag) > 10000
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Event processor {{ $labels.processor }} in context {{ $labels.context }} is {{ $value }} events behind"
          runbook: "docs/how-to/monitor-a-cluster.md#a-projection-lags"
      - alert: MyelinStreamLagging
        expr: max by (job, context, stream) (myelin_streams_lag unless myelin_streams_paused == 1) > 10000
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Persistent stream {{ $labels.stream }} in context {{ $labels.context }} is {{ $value }} events behind"
          runbook: "docs/how-to/monitor-a-cluster.md#a-projection-lags"

  - name: myelin-latency
    rules:
      - alert: MyelinAppendsSlow
        expr: histogram_quantile(0.99, sum by (job, axonserver, le) (rate(myelin_append_duration_seconds_bucket[5m]))) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "One in a hundred appends on {{ $labels.axonserver }} takes {{ $value | humanizeDuration }}"
          runbook: "docs/how-to/monitor-a-cluster.md#a-node-is-slow"
      - alert: MyelinFsyncSlow
        expr: histogram_quantile(0.99, sum by (job, axonserver, le) (rate(myelin_journal_fsync_duration_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "One in a hundred fsyncs on {{ $labels.axonserver }} takes {{ $value | humanizeDuration }}"
          runbook: "docs/how-to/monitor-a-cluster.md#a-node-is-slow"
      - alert: MyelinEventLoopBlocked
        expr: histogram_quantile(0.99, sum by (job, axonserver, le) (rate(myelin_loop_delay_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The event loop of {{ $labels.axonserver }} stalls for {{ $value | humanizeDuration }}"
          runbook: "docs/how-to/monitor-a-cluster.md#a-node-is-slow"

  - name: myelin-monitoring
    rules:
      - alert: MyelinScrapeRestricted
        expr: myelin_metrics_restricted == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus has no valid token for all contexts on {{ $labels.instance }}"
          runbook: "docs/how-to/monitor-a-cluster.md#set-up-prometheus-and-grafana"
      - alert: MyelinSeriesDropped
        expr: max by (job, context, metric) (myelin_metrics_series_dropped) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Context {{ $labels.context }} has too many series of {{ $labels.metric }}"
          runbook: "docs/reference/limits.md#metrics-and-health"
