# Sample Prometheus configuration for one fleet whose services set monitorPort. Replace the targets with your own. Each
# owner should scrape only their own nodes (docs/reference/monitoring.md, "Metrics").
#
# For targets on other machines, add the token in their monitorTokenFile to each job:
#   authorization: { credentials_file: /etc/prometheus/monitor.key }
global:
  scrape_interval: 30s
  evaluation_interval: 30s

rule_files: [rules.yml]

# Prometheus notifies no one by itself. See docs/guide/deploy-and-monitor.md, "Receive alerts".
alerting:
  alertmanagers: [{ static_configs: [{ targets: ['127.0.0.1:9093'] }] }]

scrape_configs:
  - job_name: secagg-coordinator
    static_configs: [{ targets: ['127.0.0.1:9400'] }]

  - job_name: secagg-router-node
    static_configs: [{ targets: ['127.0.0.1:9500', '127.0.0.1:9501', '127.0.0.1:9502', '127.0.0.1:9503'] }]
