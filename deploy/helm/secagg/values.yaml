# The fleet operator runs the coordinator, and each gateway owner runs nodes in a separate Helm release. Create the
# fleet with `secagg fleet init` first (docs/reference/deploy.md, "On Kubernetes").

image:
  # The registry that contains the images. Never let Kubernetes use Docker Hub, where Secagg publishes none.
  registry: ''
  # Defaults to the chart's appVersion.
  tag: ''
  pullPolicy: IfNotPresent

# Credentials for private registries, used by every pod. For example: [{ name: registry-login }]
imagePullSecrets: []

# Set this to true if the platform assigns the user and the fsGroup, as OpenShift does. Otherwise, both are 10001.
platformUser: false

# Name of the ConfigMap that contains authority.pub and, for the coordinator, policy.cbor, roster.cbor and
# freshness.cbor. Only services with an `identity` Secret use it.
documents: secagg-documents

coordinator:
  enabled: true
  image: secagg/coordinator
  id: coordinator
  # Replicas share one PostgreSQL database and need no leader election.
  replicas: 2
  # Name of the Secret with the files in fleet/parties/coordinator. It replaces `identity`, `config` and `documents`.
  directorySecret: ''
  # Name of the Secret that contains identity.key, any identity.key.next, and store.key if `sealed` is true.
  identity: secagg-coordinator
  sealed: false
  # The Secret and key that contain the postgres:// URL of an existing database. The URL must have an sslmode.
  # The network policy allows `port`. If a Service maps the URL's port to another, state the port of the database's pod.
  database: { secret: secagg-database, key: url, port: 5432 }
  # Contents of the configuration file. See docs/reference/configuration.md, "Configuration".
  config: { clusters: [] }
  # Lets nodes outside this Kubernetes cluster reach the coordinator over TLS.
  ingress:
    enabled: false
    # The host name in the fleet's URL.
    host: ''
    # Defaults to the cluster's default IngressClass.
    className: ''
    # Name of the Secret with the certificate. Leave it empty if your controller gets the certificate elsewhere.
    tlsSecret: ''
    # Number of proxies that append to X-Forwarded-For, including the controller. It overrides limits.trustedProxies.
    trustedProxies: 1
    # The chart allows large bodies and long polls in ingress-nginx (docs/reference/deploy.md, "TLS"). Add the
    # equivalents for another controller here. These annotations override the chart's.
    annotations: {}
  resources: { requests: { cpu: 250m, memory: 384Mi }, limits: { memory: 1Gi } }
  # Additional volumes for the pod, and additional mounts for the coordinator's container.
  extraVolumes: []
  extraVolumeMounts: []
  # Every workload accepts the following pod settings.
  nodeSelector: {}
  tolerations: []
  affinity: {}
  # Name of an existing ServiceAccount. The chart does not mount its API token.
  serviceAccountName: ''
  podAnnotations: {}
  podLabels: {}
  terminationGracePeriodSeconds: 30
  # Additional environment variables, which override the chart's. For example:
  # { SECAGG_LOG_LEVEL: debug, HTTPS_PROXY: { valueFrom: { secretKeyRef: { name: proxy, key: url } } } }
  env: {}

# Runs `secagg fleet maintain`. It holds the authority's key, so it cannot share a Helm release with the coordinator.
maintainer:
  enabled: false
  image: secagg/secagg
  # Name of the Secret whose key fleet.tgz contains the fleet directory. Delete it after the first start.
  seedSecret: secagg-fleet
  storage: { size: 1Gi, className: '' }
  resources: { requests: { cpu: 50m, memory: 128Mi }, limits: { memory: 512Mi } }
  # Pod settings, as for the coordinator. A podAntiAffinity replaces the chart's, which avoids the coordinator's machines.
  nodeSelector: {}
  tolerations: []
  affinity: {}
  serviceAccountName: ''
  podAnnotations: {}
  podLabels: {}
  terminationGracePeriodSeconds: 30
  env: {}

# One entry per node, including committee members. For example:
# - id: router-0
#   # Omit `id` if node.invitationsSecret contains only this node's own file, ID.txt. The chart then uses this value in
#   # the names of the node's resources, which it must create before the node reads its invitation. Only one invited
#   # node in a Helm release can omit `id`.
#   name: node
#   # Additional options for `secagg join`, such as [--several-senders].
#   joinArgs: []
#   # An invited node omits `cluster` and `identity`. A node without a fleet replaces `cluster` with `standalone: true`.
#   cluster: <hash>
#   # Name of the Secret that contains identity.key, any identity.key.next, and store.key.
#   identity: router-0
#   # The gateway's containers. They do not wait for the node, which is at http://127.0.0.1:8500. They also run as user
#   # 10001 unless their securityContext overrides it.
#   # The chart gives them an invited node's token as ROUTER_NODE_TOKEN, and ROUTER_NODE_JUDGE_SPEND_FILE on a
#   # persistent volume, unless their `env` sets these variables.
#   app: []
#   # Set this to share the node between several replicas of a gateway. Other pods then reach the node at
#   # http://RELEASE-ID:8500, and `app` runs in its own pods, with ROUTER_NODE_URL and ROUTER_NODE_TOKEN.
#   shared:
#     # Name of the Secret whose key `token` contains the node's token (at least 16 characters).
#     tokenSecret: router-0-token
#     # Creates that Secret with a random token. Do not use this with `helm template`, which cannot retain a token.
#     generateToken: false
#     # Number of pods that run `app`.
#     replicas: 2
#     # Those pods accept every pod setting except `env` here. They do not inherit the node's settings.
#     nodeSelector: {}
#   # Any pod setting overrides the one in `node`. The keys of env, nodeSelector, podAnnotations and podLabels are
#   # merged, and the other settings are replaced.
#   env: {}
#   # Additional volumes for this pod. Containers in `app` can mount them with their own volumeMounts.
#   extraVolumes: []
#   # Additional mounts for this node's container.
#   extraVolumeMounts: []
nodes: []

node:
  image: secagg/router-node
  # Name of the Secret that contains invitations.txt. Nodes without `identity` join with it, and generate their keys.
  invitationsSecret: ''
  # Defaults to the URL of the coordinator in this Helm release.
  coordinatorUrl: ''
  # The spending ceiling and the fleet advice, with the node's own defaults. A node's `env` overrides these values, and
  # they do not apply to a node whose `env` sets SECAGG_CONFIG.
  maxCostRatio: 2
  fleetAdvice: verify
  # This covers the largest quotas that a policy can sign (docs/reference/deploy.md, "Disk and memory of a node").
  storage: { size: 5Gi, className: '' }
  # With less CPU, a full store can make a node miss its send time, which reveals that it is busy.
  resources: { requests: { cpu: 600m, memory: 384Mi }, limits: { memory: 1Gi } }
  # Additional volumes and mounts for every node. A node's own entries in `nodes` are appended to these.
  extraVolumes: []
  extraVolumeMounts: []
  # Pod settings for every node, as for the coordinator. The containers in `app` do not receive `env`.
  nodeSelector: {}
  tolerations: []
  affinity: {}
  serviceAccountName: ''
  podAnnotations: {}
  podLabels: {}
  terminationGracePeriodSeconds: 30
  env: {}

networkPolicy:
  enabled: true
  # NetworkPolicy peers that are allowed to scrape metrics. An empty list admits no one.
  monitoring: [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } } }]
  # NetworkPolicy peers that are allowed to reach a shared node's API. The default is every pod in the namespace.
  gateways: [{ podSelector: {} }]

monitoring:
  # Creates a ServiceMonitor for each role, and a PrometheusRule, for the Prometheus Operator.
  enabled: false
  labels: {}
  # Name of your own Secret whose key `token` has the monitor token, which /metrics requires. By default, the chart
  # generates RELEASE-monitor, and RELEASE-node-monitor for nodes next to a coordinator. Set it if you use
  # `helm template`, which cannot retain a token.
  tokenSecret: ''
