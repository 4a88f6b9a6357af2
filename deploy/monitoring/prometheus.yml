# Scrapes a cluster of three nodes. See docs/how-to/monitor-a-cluster.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # Use one job per cluster. The rules and the dashboard expect its name to start with "myelin".
  - job_name: myelin
    metrics_path: /actuator/prometheus
    # The token of an application with the role MONITOR. Remove these two lines if access control is off.
    authorization:
      credentials_file: myelin.token
    # With TLS:
    # scheme: https
    # tls_config:
    #   ca_file: ca.crt
    static_configs:
      - targets: [node-1:8024, node-2:8024, node-3:8024]
