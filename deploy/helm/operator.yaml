# Values for the operator of a fleet with several owners. See docs/reference/deploy.md, "Several owners".
coordinator:
  directorySecret: secagg-coordinator
  ingress: { enabled: true, tlsSecret: secagg-tls }
