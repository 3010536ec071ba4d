global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [rules.yml]

scrape_configs:
  - job_name: secagg-coordinator
    authorization: { credentials_file: /etc/secagg/coordinator-monitor.key }
    static_configs: [{ targets: ['coordinator:9400'] }]

  - job_name: secagg-router-node
    authorization: { credentials_file: /etc/secagg/monitor.key }
    static_configs: [{ targets: ['router-0:9500', 'router-1:9500', 'router-2:9500', 'router-3:9500'] }]
