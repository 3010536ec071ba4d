# A local fleet: a coordinator, a maintainer, four nodes that also form the committee, synthetic traffic, Prometheus
# with the alert rules, and Grafana at http://127.0.0.1:3000. Run this from the repository root:
#   docker compose -f deploy/compose/compose.yml up --build
name: secagg-trial

x-service: &service
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  logging: &logging { driver: local, options: { max-size: 10m } }
  depends_on:
    fleet: { condition: service_completed_successfully }

x-router: &router
  <<: *service
  # Only router-0 builds this image, because concurrent builds of one tag can fail. It is never pulled from a registry.
  image: secagg/router-node
  pull_policy: never
  entrypoint: [sh, /node.sh, 'http://coordinator:8400', /etc/secagg, /var/lib/secagg]

x-router-environment: &router-environment
  SECAGG: node /app/dist/tools/cli/main.js
  SECAGG_DATA_DIR: /var/lib/secagg/node/data
  SECAGG_TOKEN_FILE: /etc/secagg/token.key
  SECAGG_MONITOR_TOKEN_FILE: /etc/secagg/monitor.key
  # The nodes share one machine, so they need more time to prepare their contributions.
  SECAGG_PREPARE_MS: '6000'

services:
  # Creates the fleet and its invitations on the first run, then exits.
  fleet:
    build: { context: ../.., dockerfile: deploy/docker/Dockerfile, target: secagg }
    image: secagg/secagg
    # Otherwise, Compose would first try Docker Hub, where Secagg publishes no images.
    pull_policy: build
    read_only: true
    cap_drop: [ALL]
    # Docker gives a new volume the owner of the mount point in the image.
    volumes:
      - fleet:/var/lib/secagg
      - coordinator-files:/export/coordinator
      - invitations:/export/invitations
      - prometheus-files:/export/prometheus
      - ./fleet.sh:/fleet.sh:ro
    environment: { SECAGG: node /app/main.js }
    entrypoint: [sh, /fleet.sh, /var/lib/secagg, 'http://coordinator:8400', /export]

  # Admits the nodes and renews the documents. No other running service can read the authority's key.
  maintainer:
    <<: *service
    image: secagg/secagg
    pull_policy: never
    # The first round starts as soon as the nodes are admitted, so they must already have their requests.
    depends_on:
      traffic: { condition: service_healthy }
    volumes: ['fleet:/var/lib/secagg']
    # Lets `docker compose exec maintainer secagg status` find the fleet.
    environment: { SECAGG_FLEET_DIR: /var/lib/secagg }
    command: [fleet, maintain, --dir, /var/lib/secagg]

  coordinator:
    <<: *service
    build: { context: ../.., dockerfile: deploy/docker/Dockerfile, target: coordinator }
    image: secagg/coordinator
    pull_policy: build
    ports: ['127.0.0.1:8400:8400']
    volumes: ['coordinator-files:/etc/secagg:ro', 'coordinator:/var/lib/secagg']
    environment:
      SECAGG_CONFIG: /etc/secagg/coordinator.json
      SECAGG_LOGINS_FILE: /etc/secagg/logins
      SECAGG_MONITOR_TOKEN_FILE: /etc/secagg/monitor.key

  router-0:
    <<: *router
    build: { context: ../.., dockerfile: deploy/docker/Dockerfile, target: router-node }
    ports: ['127.0.0.1:8500:8500']
    volumes: ['invitations:/etc/secagg:ro', 'router-0:/var/lib/secagg', './node.sh:/node.sh:ro']
    environment:
      <<: *router-environment
      SECAGG_ID: router-0
      SECAGG_ALLOWED_HOSTS: router-0

  router-1:
    <<: *router
    volumes: ['invitations:/etc/secagg:ro', 'router-1:/var/lib/secagg', './node.sh:/node.sh:ro']
    environment:
      <<: *router-environment
      SECAGG_ID: router-1
      SECAGG_ALLOWED_HOSTS: router-1

  router-2:
    <<: *router
    volumes: ['invitations:/etc/secagg:ro', 'router-2:/var/lib/secagg', './node.sh:/node.sh:ro']
    environment:
      <<: *router-environment
      SECAGG_ID: router-2
      SECAGG_ALLOWED_HOSTS: router-2

  router-3:
    <<: *router
    volumes: ['invitations:/etc/secagg:ro', 'router-3:/var/lib/secagg', './node.sh:/node.sh:ro']
    environment:
      <<: *router-environment
      SECAGG_ID: router-3
      SECAGG_ALLOWED_HOSTS: router-3

  traffic:
    image: secagg/router-node
    pull_policy: never
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    logging: *logging
    depends_on: [router-0, router-1, router-2, router-3]
    volumes: ['invitations:/etc/secagg:ro', './traffic.mjs:/traffic.mjs:ro']
    entrypoint: [node, /traffic.mjs]
    command:
      - http://router-0:8500=/etc/secagg/token.key
      - http://router-1:8500=/etc/secagg/token.key
      - http://router-2:8500=/etc/secagg/token.key
      - http://router-3:8500=/etc/secagg/token.key
    environment: { READY_FILE: /var/lib/secagg/ready }
    healthcheck: { test: [CMD, test, -e, /var/lib/secagg/ready], interval: 5s, start_period: 10m }

  prometheus:
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    logging: *logging
    ports: ['127.0.0.1:9090:9090']
    depends_on:
      fleet: { condition: service_completed_successfully }
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../prometheus/rules.yml:/etc/prometheus/rules.yml:ro
      - prometheus-files:/etc/secagg:ro

  grafana:
    image: grafana/grafana:12.1.1
    restart: unless-stopped
    logging: *logging
    ports: ['127.0.0.1:3000:3000']
    environment:
      # For evaluation only: allow viewing without a login.
      GF_AUTH_ANONYMOUS_ENABLED: 'true'
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /var/lib/grafana/dashboards/secagg.json
    volumes:
      - ./grafana.yml:/etc/grafana/provisioning/datasources/secagg.yml:ro
      - ./boards.yml:/etc/grafana/provisioning/dashboards/secagg.yml:ro
      - ../grafana:/var/lib/grafana/dashboards:ro

volumes:
  fleet:
  invitations:
  coordinator-files:
  prometheus-files:
  coordinator:
  router-0:
  router-1:
  router-2:
  router-3:
