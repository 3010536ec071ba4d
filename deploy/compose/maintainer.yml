# The maintainer of a production fleet. Its volume holds the authority's key, so never run it on the coordinator's
# server. Copy this file to its machine as compose.yml. See docs/reference/deploy.md, "Run a fleet with Compose".
name: secagg-maintainer

services:
  maintainer:
    image: registry.example/secagg/secagg:VERSION
    # An empty entry point lets `docker compose run` start any command.
    entrypoint: []
    command: [secagg, fleet, maintain]
    # Every command finds the directory `fleet` here.
    working_dir: /var/lib/secagg
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ['no-new-privileges:true']
    logging: { driver: local, options: { max-size: 10m } }
    volumes:
      - maintainer:/var/lib/secagg
      # - ./ca.pem:/etc/secagg/ca.pem:ro
    environment:
      # To trust a private certificate authority, enable both lines that name ca.pem. The file needs mode 0644.
      # NODE_EXTRA_CA_CERTS: /etc/secagg/ca.pem
      # HTTPS_PROXY: http://proxy.example:3128
      SECAGG_FLEET_DIR: /var/lib/secagg/fleet

volumes:
  maintainer:
