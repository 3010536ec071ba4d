# Two LiteLLM replicas that share one node, with or without a fleet.
# See docs/reference/deploy.md, "Several proxy replicas".
name: secagg-shared

x-proxy: &proxy # docs/features/litellm.md lists the versions with which the hook is tested.
  image: ghcr.io/berriai/litellm:v1.114.1
  command: [--config, /etc/litellm/config.yaml]
  restart: unless-stopped
  logging: &logging { driver: local, options: { max-size: 10m } }
  depends_on: [node]
  env_file: ['${LITELLM_DIR:?set it to the absolute path of the directory with config.yaml}/.env']
  volumes: ['${LITELLM_DIR}:/etc/litellm:ro', 'judge:/var/lib/secagg-judge']
  environment:
    ROUTER_NODE_URL: http://node:8500
    ROUTER_NODE_TOKEN: &token ${ROUTER_NODE_TOKEN:?set it to a secret of at least 16 characters}
    # The replicas share this file, so the judge's daily cap applies to their total.
    ROUTER_NODE_JUDGE_SPEND_FILE: /var/lib/secagg-judge/spend.db

services:
  node:
    build: { context: ../.., dockerfile: deploy/docker/Dockerfile, target: secagg }
    image: secagg/secagg
    # Otherwise, Compose would first try Docker Hub, where Secagg publishes no images.
    pull_policy: build
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ['no-new-privileges:true']
    logging: *logging
    ports: ['127.0.0.1:8500:8500']
    volumes: ['node:/var/lib/secagg']
    working_dir: /var/lib/secagg
    command: [start]
    environment:
      SECAGG_TOKEN: *token
      SECAGG_HOST: '::'
      SECAGG_ALLOWED_HOSTS: node

  proxy-0:
    <<: *proxy
    ports: ['127.0.0.1:4000:4000']

  proxy-1:
    <<: *proxy
    ports: ['127.0.0.1:4001:4000']

volumes:
  node:
  judge:
