{{- if .Values.coordinator.enabled }}
{{- $name := printf "%s-coordinator" .Release.Name }}
{{- with .Values.coordinator }}
{{- if not .directorySecret }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "secagg.labels" $ | nindent 4 }}
data:
  coordinator.json: {{ .config | toJson | quote }}
{{- else if or (.config).clusters (omit (.config | default dict) "clusters") }}
{{- fail "coordinator.config must not be set with coordinator.directorySecret: edit coordinator.json in that Secret" }}
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- include "secagg.labels" $ | nindent 4 }}
spec:
  replicas: {{ .replicas }}
  selector:
    matchLabels:
      {{- include "secagg.labels" $ | nindent 6 }}
      app.kubernetes.io/component: secagg-coordinator
  template:
    metadata:
      labels:
        {{- include "secagg.labels" $ | nindent 8 }}
        app.kubernetes.io/component: secagg-coordinator
      annotations:
        checksum/config: {{ .config | toJson | sha256sum }}
    spec:
      {{- include "secagg.pod" $ | nindent 6 }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "secagg.labels" $ | nindent 14 }}
              app.kubernetes.io/component: secagg-coordinator
      containers:
        - name: coordinator
          image: {{ include "secagg.image" (dict "root" $ "image" .image) }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          ports: [{ name: http, containerPort: 8400 }, { name: monitor, containerPort: 9400 }]
          env:
            - { name: SECAGG_ID, value: {{ include "secagg.string" .id | quote }} }
            - { name: SECAGG_CONFIG, value: /etc/secagg/config/coordinator.json }
            - { name: SECAGG_MONITOR_PORT, value: '9400' }
            - { name: SECAGG_MONITOR_TOKEN_FILE, value: /etc/secagg/monitor/token }
            - { name: SECAGG_GROUP_ACCESS, value: 'true' }
            {{- if (.ingress).enabled }}
            - { name: SECAGG_LIMITS_TRUSTED_PROXIES, value: {{ dig "trustedProxies" 1 .ingress | quote }} }
            {{- end }}
            {{- if .directorySecret }}
            {{- if .sealed }}
            - { name: SECAGG_STORE_KEY_FILE, value: /etc/secagg/config/store.key }
            {{- end }}
            {{- else }}
            - { name: SECAGG_IDENTITY_KEY_FILE, value: /etc/secagg/identity/identity.key }
            {{- if .sealed }}
            - { name: SECAGG_STORE_KEY_FILE, value: /etc/secagg/identity/store.key }
            {{- end }}
            - { name: SECAGG_AUTHORITY_KEY_FILE, value: /etc/secagg/documents/authority.pub }
            - { name: SECAGG_POLICY_FILE, value: /etc/secagg/documents/policy.cbor }
            - { name: SECAGG_ROSTER_FILE, value: /etc/secagg/documents/roster.cbor }
            - { name: SECAGG_FRESHNESS_FILE, value: /etc/secagg/documents/freshness.cbor }
            {{- end }}
            - name: DATABASE_URL
              valueFrom: { secretKeyRef: { name: {{ .database.secret }}, key: {{ .database.key }} } }
          {{- include "secagg.container" $ | nindent 10 }}
          {{- include "secagg.readiness" $ | nindent 10 }}
          resources: {{- toYaml .resources | nindent 12 }}
          volumeMounts:
            - { name: config, mountPath: /etc/secagg/config, readOnly: true }
            {{- if not .directorySecret }}
            - { name: identity, mountPath: /etc/secagg/identity, readOnly: true }
            - { name: documents, mountPath: /etc/secagg/documents, readOnly: true }
            {{- end }}
            - { name: secagg-monitor, mountPath: /etc/secagg/monitor, readOnly: true }
            {{- with .extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- if .directorySecret }}
        - { name: config, secret: { secretName: {{ .directorySecret }}, defaultMode: 0400 } }
        {{- else }}
        - { name: config, configMap: { name: {{ $name }} } }
        - { name: identity, secret: { secretName: {{ .identity }}, defaultMode: 0400 } }
        - { name: documents, configMap: { name: {{ $.Values.documents }} } }
        {{- end }}
        - {{ include "secagg.monitorVolume" $ }}
        {{- with .extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "secagg.labels" $ | nindent 4 }}
    app.kubernetes.io/component: secagg-coordinator
spec:
  selector:
    {{- include "secagg.labels" $ | nindent 4 }}
    app.kubernetes.io/component: secagg-coordinator
  ports: [{ name: http, port: 8400, targetPort: http }, { name: monitor, port: 9400, targetPort: monitor }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "secagg.labels" $ | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "secagg.labels" $ | nindent 6 }}
      app.kubernetes.io/component: secagg-coordinator
{{- end }}
{{- end }}
