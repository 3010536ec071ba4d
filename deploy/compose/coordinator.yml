# The coordinator of a production fleet, behind a TLS proxy on the same server. Copy this file to the server as
# compose.yml, next to the directory `coordinator`. See docs/reference/deploy.md, "Run a fleet with Compose".
name: secagg-coordinator

x-service: &service
  image: registry.example/secagg/coordinator:VERSION
  # An empty entry point lets `docker compose run` start any command.
  entrypoint: []
  working_dir: /var/lib/secagg
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  logging: { driver: local, options: { max-size: 10m } }

services:
  coordinator:
    <<: *service
    command: [secagg, coordinator]
    # The TLS proxy connects to the first port, and Prometheus to the second.
    ports: ['127.0.0.1:8400:8400', '127.0.0.1:9400:9400']
    volumes:
      # A copy of fleet/parties/coordinator, which belongs to uid 10001. Never copy the rest of `fleet` to the server.
      - ./coordinator:/etc/secagg:ro
      - coordinator:/var/lib/secagg
      # The coordinator reports a failed or overdue backup in its status and metrics.
      - backups:/var/lib/secagg-backup:ro
    environment:
      SECAGG_CONFIG: /etc/secagg/coordinator.json
      SECAGG_DATA_DIR: /var/lib/secagg/data
      SECAGG_MONITOR_TOKEN_FILE: /etc/secagg/monitor.key
      # The number of proxies in front of the coordinator.
      SECAGG_LIMITS_TRUSTED_PROXIES: '1'

  # Backs up the database once a day, and retains the latest seven files.
  # It supports only SQLite. With PostgreSQL, remove this service and the coordinator's mount of `backups`.
  backup:
    <<: *service
    command: [secagg, --back-up-daily, /var/lib/secagg/data, /var/lib/secagg-backup]
    depends_on:
      coordinator: { condition: service_healthy }
    network_mode: none
    healthcheck:
      test: [CMD, grep, -q, '"hasFailed":false', /var/lib/secagg-backup/service.json]
      interval: 10s
    volumes: ['coordinator:/var/lib/secagg:ro', 'backups:/var/lib/secagg-backup']

volumes:
  coordinator:
  backups:
