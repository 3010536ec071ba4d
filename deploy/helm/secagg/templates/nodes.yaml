{{- $hasInvitedNodeWithoutId := false }}
{{- range $node := deepCopy (.Values.nodes | default list) }}
{{- include "secagg.inherit" (dict "node" $node "defaults" $.Values.node) }}
{{- if not (include "secagg.nodeKey" $node) }}
{{- fail "nodes[].id is required: set it to the node's name in the fleet, or set nodes[].name if the invitation's file name supplies the id" }}
{{- end }}
{{- if not (or $node.identity (include "secagg.string" $node.id)) }}
{{- if $hasInvitedNodeWithoutId }}
{{- fail "only one invited node can omit nodes[].id, because all nodes read the same Secret: set each id, and concatenate the invitations as invitations.txt" }}
{{- end }}
{{- $hasInvitedNodeWithoutId = true }}
{{- end }}
{{- $name := include "secagg.nodeName" (dict "root" $ "node" $node) }}
{{- if and $node.shared (not (and (kindIs "map" $node.shared) $node.shared.tokenSecret)) }}
{{- fail "nodes[].shared.tokenSecret is required: set it to the name of a Secret with the key `token`" }}
{{- end }}
{{- if $node.identity }}
{{- if $node.joinArgs }}{{ fail "nodes[].joinArgs does not apply to a node with an identity Secret: use nodes[].env" }}{{ end }}
{{- else if or $node.standalone $node.cluster (not $.Values.node.invitationsSecret) }}
{{- fail "nodes[].identity is required, unless node.invitationsSecret is set and the node has neither cluster nor standalone" }}
{{- else if hasKey $node.env "SECAGG_CONFIG" }}
{{- fail "an invited node cannot use SECAGG_CONFIG, because `secagg join` writes its configuration: set each variable in nodes[].env" }}
{{- end }}
{{- $tokenSecret := include "secagg.nodeTokenSecret" (dict "root" $ "node" $node) }}
{{- if and $tokenSecret (or (not $node.shared) $node.shared.generateToken) }}
---
{{ include "secagg.tokenSecret" (dict "root" $ "name" $tokenSecret) }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "secagg.setName" (dict "root" $ "name" $name) }}
  labels: {{- include "secagg.labels" $ | nindent 4 }}
spec:
  serviceName: {{ $name }}
  # Never run two replicas: two processes with the same identity would be treated as misbehaviour.
  replicas: 1
  selector:
    matchLabels:
      {{- include "secagg.labels" $ | nindent 6 }}
      secagg/id: {{ include "secagg.nodeLabel" $node | quote }}
  template:
    metadata:
      {{- $labels := dict "secagg/id" (include "secagg.nodeLabel" $node) }}
      {{- include "secagg.podMetadata" (dict "root" $ "workload" $node "component" "secagg-router-node" "labels" $labels) | nindent 6 }}
    spec:
      {{- include "secagg.pod" $ | nindent 6 }}
      {{- with include "secagg.podOptions" $node }}{{ trim . | nindent 6 }}{{ end }}
      # A committee of four tolerates one unavailable member. Its members can belong to different Helm releases.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/component: secagg-router-node } }
      {{- if and $node.app (not $node.shared) }}
      initContainers:
        - {{- include "secagg.node" (dict "root" $ "node" $node) | nindent 10 }}
          # Makes this a native sidecar, which starts before the other containers and stops after them.
          restartPolicy: Always
      containers: {{- include "secagg.gateway" (dict "root" $ "node" $node) | nindent 8 }}
      {{- else }}
      containers:
        - {{- include "secagg.node" (dict "root" $ "node" $node) | nindent 10 }}
      {{- end }}
      volumes:
        {{- if $node.identity }}
        - { name: identity, secret: { secretName: {{ $node.identity }}, defaultMode: 0400 } }
        {{- else }}
        # The Secret is optional, because a node that has joined starts without it.
        - name: secagg-invitations
          secret: { secretName: {{ $.Values.node.invitationsSecret }}, defaultMode: 0400, optional: true }
        {{- end }}
        {{- if and $node.identity (not $node.standalone) }}
        - { name: documents, configMap: { name: {{ $.Values.documents }} } }
        {{- end }}
        {{- with $tokenSecret }}
        - { name: secagg-token, secret: { secretName: {{ . }}, defaultMode: 0400 } }
        {{- end }}
        - {{ include "secagg.monitorVolume" (include "secagg.nodeMonitorSecret" $) }}
        {{- with concat ($.Values.node.extraVolumes | default list) ($node.extraVolumes | default list) }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.node.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources: { requests: { storage: {{ $.Values.node.storage.size }} } }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "secagg.labels" $ | nindent 4 }}
    app.kubernetes.io/component: secagg-router-node
spec:
  clusterIP: None
  selector:
    {{- include "secagg.labels" $ | nindent 4 }}
    secagg/id: {{ include "secagg.nodeLabel" $node | quote }}
  ports:
    # Kubernetes 1.31 does not resolve the name of a sidecar's port.
    - { name: monitor, port: 9500, targetPort: 9500 }
    {{- if $node.shared }}
    - { name: api, port: 8500, targetPort: api }
    {{- end }}
{{- end }}
{{- if .Values.nodes }}
---
# A committee of four tolerates one unavailable member.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{- include "secagg.labels" $ | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "secagg.labels" $ | nindent 6 }}
      app.kubernetes.io/component: secagg-router-node
{{- end }}
