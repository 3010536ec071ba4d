{{- if .Values.networkPolicy.enabled }}
{{- if .Values.coordinator.enabled }}
# The coordinator accepts all ingress because it authenticates by signature. Egress is limited to its database and DNS.
# The policy cannot admit only the Ingress controller, because the chart does not know that controller's labels.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}-coordinator
  labels: {{- include "secagg.labels" $ | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "secagg.labels" $ | nindent 6 }}
      app.kubernetes.io/component: secagg-coordinator
  policyTypes: [Ingress, Egress]
  ingress:
    - ports: [{ port: http }]
    {{- /* A rule with an empty list of peers admits everyone, so it must be omitted. */}}
    {{- with .Values.networkPolicy.monitoring }}
    - from: {{- toYaml . | nindent 8 }}
      ports: [{ port: monitor }]
    {{- end }}
  egress:
    - ports: [{ port: {{ .Values.coordinator.database.port }} }]
    # A policy applies to the port of the receiving pod, and OpenShift's name servers listen on 5353.
    - ports: [{ port: 53, protocol: UDP }, { port: 53, protocol: TCP }]
    - ports: [{ port: 5353, protocol: UDP }, { port: 5353, protocol: TCP }]
{{- end }}
{{- if .Values.nodes }}
---
# A node's API is limited to its pod, unless the node is shared. Prometheus may scrape its metrics.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{- include "secagg.labels" $ | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "secagg.labels" $ | nindent 6 }}
      app.kubernetes.io/component: secagg-router-node
  policyTypes: [Ingress]
  ingress:
    {{- with .Values.networkPolicy.monitoring }}
    - from: {{- toYaml . | nindent 8 }}
      # A network plugin may not resolve the name of a sidecar's port.
      ports: [{ port: 9500 }]
    {{- end }}
    # All other ports belong to the gateway.
    - ports: [{ port: 1, endPort: 8499 }, { port: 8501, endPort: 9499 }, { port: 9501, endPort: 65535 }]
{{- end }}
{{- range $node := .Values.nodes }}
{{- if $node.shared }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "secagg.nodeName" (dict "root" $ "node" $node) }}-api
  labels: {{- include "secagg.labels" $ | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "secagg.labels" $ | nindent 6 }}
      secagg/id: {{ include "secagg.nodeLabel" $node | quote }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: { matchLabels: { secagg/gateway: {{ include "secagg.nodeLabel" $node | quote }} } }
        {{- with $.Values.networkPolicy.gateways }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports: [{ port: api }]
{{- end }}
{{- end }}
{{- end }}
