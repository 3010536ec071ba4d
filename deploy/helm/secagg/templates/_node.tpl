{{- define "secagg.coordinatorUrl" -}}
{{ .Values.node.coordinatorUrl | default (printf "http://%s-coordinator:8400" .Release.Name) | quote }}
{{- end }}

{{/*
The name of the Secret with the token that a node and its gateway share, if any. The chart generates one for an invited
sidecar, unless the node's `env` has a token.
*/}}
{{- define "secagg.nodeTokenSecret" -}}
{{- if .node.shared }}{{ .node.shared.tokenSecret }}
{{- else if and .node.app (not (or .node.identity .node.env.SECAGG_TOKEN .node.env.SECAGG_TOKEN_FILE)) }}
{{- include "secagg.nodeName" . }}-sidecar-token
{{- end }}
{{- end }}

{{/* The node's environment variables. Its own `env` overrides them. */}}
{{- define "secagg.nodeEnv" -}}
{{- with include "secagg.string" .node.id }}
SECAGG_ID: {{ quote . }}
{{- end }}
{{- if .node.standalone }}
{{- if .node.cluster }}{{ fail "nodes[].cluster must not be set if standalone is true" }}{{ end }}
SECAGG_STANDALONE: 'true'
{{- else if .node.identity }}
SECAGG_CLUSTER: {{ required "nodes[].cluster is required: set it to the cluster hash, or set standalone to true" .node.cluster | quote }}
SECAGG_COORDINATOR_URL: {{ include "secagg.coordinatorUrl" .root }}
SECAGG_AUTHORITY_KEY_FILE: /etc/secagg/documents/authority.pub
{{- end }}
{{- if .node.shared }}
SECAGG_HOST: '::'
SECAGG_TOKEN_FILE: /etc/secagg/token/token
# A Service has several names, and the token already protects against DNS rebinding.
SECAGG_ALLOWED_HOSTS: '*'
{{- else }}
# Only a gateway in the same pod needs the API.
SECAGG_HOST: 127.0.0.1
{{- end }}
# The kubelet sends its probes to the pod's address.
SECAGG_MONITOR_HOST: '::'
SECAGG_MONITOR_PORT: '9500'
SECAGG_MONITOR_TOKEN_FILE: /etc/secagg/monitor/token
SECAGG_GROUP_ACCESS: 'true'
{{- if .node.identity }}
SECAGG_IDENTITY_KEY_FILE: /etc/secagg/identity/identity.key
SECAGG_STORE_KEY_FILE: /etc/secagg/identity/store.key
{{- else }}
SECAGG_DATA_DIR: /var/lib/secagg/node/data
{{- end }}
# These variables would override the operator's own configuration file. The node ignores an empty variable.
{{- if not (hasKey .node.env "SECAGG_CONFIG") }}
SECAGG_MAX_COST_RATIO: {{ include "secagg.string" .root.Values.node.maxCostRatio | quote }}
SECAGG_FLEET_ADVICE: {{ include "secagg.string" .root.Values.node.fleetAdvice | quote }}
{{- end }}
{{- end }}

{{/* The node's container, used either as a pod's main container or as a sidecar. */}}
{{- define "secagg.node" -}}
{{- $isSidecar := and .node.app (not .node.shared) -}}
name: router-node
image: {{ include "secagg.image" (dict "root" .root "image" .root.Values.node.image) }}
imagePullPolicy: {{ .root.Values.image.pullPolicy }}
{{- if not .node.identity }}
{{- /* Without an id, `secagg join` uses the name of the invitation file, which the chart does not know. */}}
{{- $hasId := ne (include "secagg.string" .node.id) "" }}
{{- $args := ternary `"$@"` `"$@" "@$(echo /etc/secagg/invitations/*.txt)"` $hasId }}
# Kubernetes can make a volume's files group-writable when it mounts them, and the node rejects such keys.
{{- if $isSidecar }}
# The loop retries inside the container, because a pod whose sidecar has exited is not ready.
command:
  - sh
  - -c
  - |
    chmod -fR go= /var/lib/secagg/node
    # A new node links to this copy of the gateway's token. Like the gateway's variable, it changes only at a start.
    if [ -s /etc/secagg/token/token ]; then
      install -m 600 /etc/secagg/token/token /var/lib/secagg/token.key
      if [ ! -e /var/lib/secagg/node/router-node.json ]; then
        mkdir -p -m 700 /var/lib/secagg/node
        ln -sf ../token.key /var/lib/secagg/node/token.key
      fi
    fi
    trap 'kill $!; wait $!; exit $?' TERM INT
    while :; do
      node /app/dist/tools/cli/main.js {{ $args }} &
      wait $!
      echo "the node exited with status $?; retrying in 10 s" >&2
      sleep 10 &
      wait $!
    done
  - secagg
{{- else }}
command: [sh, -c, 'chmod -fR go= /var/lib/secagg/node; exec node /app/dist/tools/cli/main.js {{ $args }}', secagg]
{{- end }}
args:
  - join
  - {{ include "secagg.coordinatorUrl" .root }}
  {{- if $hasId }}
  - '@/etc/secagg/invitations/invitations.txt'
  {{- end }}
  - --dir
  - /var/lib/secagg/node
  - --start
  {{- range .node.joinArgs }}
  - {{ include "secagg.string" . | quote }}
  {{- end }}
{{- end }}
ports:
  - { name: monitor, containerPort: 9500 }
  {{- if .node.shared }}
  - { name: api, containerPort: 8500 }
  {{- end }}
env: {{- include "secagg.env" (dict "defaults" (include "secagg.nodeEnv" . | fromYaml) "env" .node.env) | nindent 2 }}
{{- /* A sidecar's startup probe would keep the gateway from starting, and its readiness probe would remove the gateway
from its Services. An invited node has no liveness probe either, because it does not listen until it has joined. The
alerts report these problems instead. */}}
{{- if $isSidecar }}
{{ include "secagg.restrictions" .root }}
{{- if .node.identity }}
livenessProbe: { httpGet: { path: /healthz, port: monitor }, initialDelaySeconds: 300, periodSeconds: 20, timeoutSeconds: 5 }
{{- end }}
{{- else }}
{{ include "secagg.container" .root }}
{{ include "secagg.readiness" .root }}
{{- end }}
resources: {{- toYaml .root.Values.node.resources | nindent 2 }}
volumeMounts:
  {{- if .node.identity }}
  - { name: identity, mountPath: /etc/secagg/identity, readOnly: true }
  {{- else }}
  - { name: secagg-invitations, mountPath: /etc/secagg/invitations, readOnly: true }
  {{- end }}
  {{- if and .node.identity (not .node.standalone) }}
  - { name: documents, mountPath: /etc/secagg/documents, readOnly: true }
  {{- end }}
  {{- if include "secagg.nodeTokenSecret" . }}
  - { name: secagg-token, mountPath: /etc/secagg/token, readOnly: true }
  {{- end }}
  - { name: secagg-monitor, mountPath: /etc/secagg/monitor, readOnly: true }
  - { name: data, mountPath: /var/lib/secagg }
  {{- with concat (.root.Values.node.extraVolumeMounts | default list) (.node.extraVolumeMounts | default list) }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
