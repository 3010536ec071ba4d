# A trial fleet: a coordinator, four nodes that also form the committee, synthetic traffic, Prometheus with the alert
# rules, and Grafana at http://127.0.0.1:3000. Run this from the repository root:
#   docker compose -f deploy/compose/compose.yml up --build
name: secagg-trial

x-service: &service
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  depends_on:
    fleet: { condition: service_completed_successfully }

x-router: &router
  <<: *service
  # Only router-0 builds this image, because concurrent builds of one tag can fail. It is never pulled from a registry.
  image: secagg/router-node
  pull_policy: never

x-router-environment: &router-environment
  SECAGG_CLUSTER: 128c8605f9adf78804d41607bbf54e7c614fd40b5b54e2fc5e241a0aa6bd762c
  SECAGG_COORDINATOR_URL: http://coordinator:8400
  SECAGG_AUTHORITY_KEY_FILE: /fleet/authority.pub
  SECAGG_MAX_COST_RATIO: '2'
  SECAGG_FLEET_ADVICE: verify

services:
  # Generates the keys, policy and roster on the first run, then exits.
  fleet:
    build: { context: ../.., dockerfile: deploy/docker/Dockerfile, target: secagg }
    image: secagg/secagg
    read_only: true
    cap_drop: [ALL]
    # Docker gives a new volume the owner of the mount point in the image.
    volumes: ['fleet:/var/lib/secagg', './fleet.sh:/fleet.sh:ro']
    environment: { SECAGG: node /app/main.js }
    entrypoint: [sh, /fleet.sh, /var/lib/secagg]

  coordinator:
    <<: *service
    build: { context: ../.., dockerfile: deploy/docker/Dockerfile, target: coordinator }
    image: secagg/coordinator
    # Start last, so that the first round has requests to aggregate.
    depends_on: [traffic]
    ports: ['127.0.0.1:8400:8400']
    volumes: ['fleet:/fleet:ro', 'coordinator:/var/lib/secagg', './coordinator.json:/etc/secagg/coordinator.json:ro']
    environment:
      SECAGG_CONFIG: /etc/secagg/coordinator.json
      SECAGG_IDENTITY_KEY_FILE: /fleet/parties/coordinator/identity.key
      SECAGG_AUTHORITY_KEY_FILE: /fleet/authority.pub
      SECAGG_POLICY_FILE: /fleet/policy.cbor
      SECAGG_ROSTER_FILE: /fleet/roster.cbor
      SECAGG_FRESHNESS_FILE: /fleet/freshness.cbor
      SECAGG_LOGINS_FILE: /fleet/logins

  router-0:
    <<: *router
    build: { context: ../.., dockerfile: deploy/docker/Dockerfile, target: router-node }
    ports: ['127.0.0.1:8500:8500']
    volumes: ['fleet:/fleet:ro', 'router-0:/var/lib/secagg']
    environment:
      <<: *router-environment
      SECAGG_ID: router-0
      SECAGG_ALLOWED_HOSTS: router-0
      SECAGG_IDENTITY_KEY_FILE: /fleet/parties/router-0/identity.key
      SECAGG_STORE_KEY_FILE: /fleet/parties/router-0/store.key

  router-1:
    <<: *router
    volumes: ['fleet:/fleet:ro', 'router-1:/var/lib/secagg']
    environment:
      <<: *router-environment
      SECAGG_ID: router-1
      SECAGG_ALLOWED_HOSTS: router-1
      SECAGG_IDENTITY_KEY_FILE: /fleet/parties/router-1/identity.key
      SECAGG_STORE_KEY_FILE: /fleet/parties/router-1/store.key

  router-2:
    <<: *router
    volumes: ['fleet:/fleet:ro', 'router-2:/var/lib/secagg']
    environment:
      <<: *router-environment
      SECAGG_ID: router-2
      SECAGG_ALLOWED_HOSTS: router-2
      SECAGG_IDENTITY_KEY_FILE: /fleet/parties/router-2/identity.key
      SECAGG_STORE_KEY_FILE: /fleet/parties/router-2/store.key

  router-3:
    <<: *router
    volumes: ['fleet:/fleet:ro', 'router-3:/var/lib/secagg']
    environment:
      <<: *router-environment
      SECAGG_ID: router-3
      SECAGG_ALLOWED_HOSTS: router-3
      SECAGG_IDENTITY_KEY_FILE: /fleet/parties/router-3/identity.key
      SECAGG_STORE_KEY_FILE: /fleet/parties/router-3/store.key

  traffic:
    image: secagg/router-node
    pull_policy: never
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    depends_on: [router-0, router-1, router-2, router-3]
    volumes: ['./traffic.mjs:/traffic.mjs:ro']
    entrypoint: [node, /traffic.mjs]
    command: ['http://router-0:8500', 'http://router-1:8500', 'http://router-2:8500', 'http://router-3:8500']
    healthcheck: { disable: true }

  prometheus:
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    ports: ['127.0.0.1:9090:9090']
    volumes:
      ['./prometheus.yml:/etc/prometheus/prometheus.yml:ro', '../prometheus/rules.yml:/etc/prometheus/rules.yml:ro']

  grafana:
    image: grafana/grafana:12.1.1
    restart: unless-stopped
    ports: ['127.0.0.1:3000:3000']
    environment:
      # For local trials only: allow viewing without a login.
      GF_AUTH_ANONYMOUS_ENABLED: 'true'
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /var/lib/grafana/dashboards/secagg.json
    volumes:
      - ./grafana.yml:/etc/grafana/provisioning/datasources/secagg.yml:ro
      - ./boards.yml:/etc/grafana/provisioning/dashboards/secagg.yml:ro
      - ../grafana:/var/lib/grafana/dashboards:ro

volumes:
  fleet:
  coordinator:
  router-0:
  router-1:
  router-2:
  router-3:
