# Terminates TLS for a coordinator. Run it with `envoy -c envoy.yaml`. Set SECAGG_COORDINATOR_URL=https://secagg.example
# on the nodes. Set SECAGG_LIMITS_TRUSTED_PROXIES=1 on the coordinator, or it will treat all clients as one address.
static_resources:
  listeners:
    - name: secagg
      address: { socket_address: { address: '::', port_value: 443, ipv4_compat: true } }
      filter_chains:
        - transport_socket:
            name: envoy.transport_sockets.tls
            typed_config:
              '@type': type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext
              common_tls_context:
                alpn_protocols: [h2, http/1.1]
                tls_certificates:
                  - certificate_chain: { filename: /etc/envoy/tls/secagg.example.pem }
                    private_key: { filename: /etc/envoy/tls/secagg.example.key }
          filters:
            - name: envoy.filters.network.http_connection_manager
              typed_config:
                '@type': type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: secagg
                # Appends the caller's address to X-Forwarded-For.
                use_remote_address: true
                route_config:
                  # Match the host name on ports other than 443 too.
                  ignore_port_in_host_matching: true
                  virtual_hosts:
                    - name: secagg
                      domains: [secagg.example]
                      routes:
                        # Do not expose metrics or readiness details publicly.
                        - match: { path: /metrics }
                          direct_response: { status: 404 }
                        - match: { prefix: /readyz }
                          direct_response: { status: 404 }
                        # Long polls last up to 55 s and large bodies can take longer, so only use an idle timeout.
                        - match: { prefix: / }
                          route: { cluster: coordinator, timeout: 0s, idle_timeout: 90s }
                http_filters:
                  - name: envoy.filters.http.router
                    typed_config:
                      '@type': type.googleapis.com/envoy.extensions.filters.http.router.v3.Router

  clusters:
    - name: coordinator
      type: STRICT_DNS
      connect_timeout: 5s
      # Every long poll holds a request and a connection, and each limit defaults to 1,024. These limits match the
      # coordinator's limits.connections. Envoy needs two open files for each, so raise its `ulimit -n` too.
      circuit_breakers:
        thresholds:
          - { priority: DEFAULT, max_connections: 20000, max_pending_requests: 20000, max_requests: 20000 }
      load_assignment:
        cluster_name: coordinator
        endpoints:
          - lb_endpoints:
              # List every replica here if several coordinators share a PostgreSQL database.
              - endpoint: { address: { socket_address: { address: 127.0.0.1, port_value: 8400 } } }
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          '@type': type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          # The idle timeout must be shorter than the coordinator's, which is 620 s (limits.keepAliveMs).
          common_http_protocol_options: { idle_timeout: 600s }
          explicit_http_config: { http_protocol_options: {} }
