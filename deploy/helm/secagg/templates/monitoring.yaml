{{- if .Values.monitoring.enabled }}
{{- $secret := include "secagg.monitorSecret" $ }}
{{- if not .Values.monitoring.tokenSecret }}
{{ include "secagg.tokenSecret" (dict "root" $ "name" $secret) }}
---
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels:
    {{- include "secagg.labels" $ | nindent 4 }}
    {{- with .Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  # Names the jobs secagg-coordinator and secagg-router-node, as the alert rules expect.
  jobLabel: app.kubernetes.io/component
  selector:
    matchLabels: {{- include "secagg.labels" $ | nindent 6 }}
  endpoints:
    - port: monitor
      interval: 30s
      authorization: { credentials: { name: {{ $secret }}, key: token } }
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  labels:
    {{- include "secagg.labels" $ | nindent 4 }}
    {{- with .Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec: {{- include "secagg.alerts" $ | nindent 2 }}
{{- end }}
