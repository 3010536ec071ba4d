{{/* The coordinator's environment variables. `coordinator.env` overrides them. */}}
{{- define "secagg.coordinatorEnv" -}}
SECAGG_ID: {{ include "secagg.string" .id | quote }}
SECAGG_CONFIG: /etc/secagg/config/coordinator.json
# The kubelet sends its probes to the pod's address.
SECAGG_MONITOR_HOST: '::'
SECAGG_MONITOR_PORT: '9400'
SECAGG_MONITOR_TOKEN_FILE: /etc/secagg/monitor/token
SECAGG_GROUP_ACCESS: 'true'
{{- if (.ingress).enabled }}
SECAGG_LIMITS_TRUSTED_PROXIES: {{ dig "trustedProxies" 1 .ingress | quote }}
{{- end }}
{{- if .directorySecret }}
{{- if .sealed }}
SECAGG_STORE_KEY_FILE: /etc/secagg/config/store.key
{{- end }}
{{- else }}
SECAGG_IDENTITY_KEY_FILE: /etc/secagg/identity/identity.key
{{- if .sealed }}
SECAGG_STORE_KEY_FILE: /etc/secagg/identity/store.key
{{- end }}
SECAGG_AUTHORITY_KEY_FILE: /etc/secagg/documents/authority.pub
SECAGG_POLICY_FILE: /etc/secagg/documents/policy.cbor
SECAGG_ROSTER_FILE: /etc/secagg/documents/roster.cbor
SECAGG_FRESHNESS_FILE: /etc/secagg/documents/freshness.cbor
{{- end }}
DATABASE_URL:
  valueFrom: { secretKeyRef: { name: {{ quote .database.secret }}, key: {{ quote .database.key }} } }
{{- end }}
