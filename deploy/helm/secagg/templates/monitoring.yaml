{{- $roles := list }}
{{- if .Values.coordinator.enabled }}
{{- $roles = append $roles (dict "component" "secagg-coordinator" "secret" (include "secagg.monitorSecret" $)) }}
{{- end }}
{{- if .Values.nodes }}
{{- $roles = append $roles (dict "component" "secagg-router-node" "secret" (include "secagg.nodeMonitorSecret" $)) }}
{{- end }}
{{- range $index, $role := $roles }}
{{- /* Helm refuses to replace a Secret that was created by hand, so the pods use such a Secret as it is. */}}
{{- $existing := lookup "v1" "Secret" $.Release.Namespace $role.secret }}
{{- $isForeign := and $existing (ne (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $existing) $.Release.Name) }}
{{- if not (or $.Values.monitoring.tokenSecret $isForeign) }}
---
{{ include "secagg.tokenSecret" (dict "root" $ "name" $role.secret) }}
{{- end }}
{{- if $.Values.monitoring.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $.Release.Name }}{{ if $index }}-node{{ end }}
  labels:
    {{- include "secagg.labels" $ | nindent 4 }}
    {{- with $.Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  # Names the jobs secagg-coordinator and secagg-router-node, as the alert rules expect.
  jobLabel: app.kubernetes.io/component
  selector:
    matchLabels:
      {{- include "secagg.labels" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $role.component }}
  endpoints:
    - port: monitor
      interval: 30s
      authorization: { credentials: { name: {{ $role.secret }}, key: token } }
{{- end }}
{{- end }}
{{- if .Values.monitoring.enabled }}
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
