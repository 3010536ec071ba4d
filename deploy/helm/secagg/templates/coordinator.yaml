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
      {{- $annotations := dict "checksum/config" (.config | toJson | sha256sum) }}
      {{- include "secagg.podMetadata" (dict "root" $ "workload" . "component" "secagg-coordinator" "annotations" $annotations) | nindent 6 }}
    spec:
      {{- include "secagg.pod" $ | nindent 6 }}
      {{- with include "secagg.podOptions" . }}{{ trim . | nindent 6 }}{{ end }}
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
          {{- $defaults := include "secagg.coordinatorEnv" . | fromYaml }}
          env: {{- include "secagg.env" (dict "defaults" $defaults "env" .env) | nindent 12 }}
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
        - {{ include "secagg.monitorVolume" (include "secagg.monitorSecret" $) }}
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
