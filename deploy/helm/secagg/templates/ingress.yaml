{{- if (.Values.coordinator.ingress).enabled }}
{{- if not .Values.coordinator.enabled }}{{ fail "coordinator.ingress requires coordinator.enabled" }}{{ end }}
{{- $name := printf "%s-coordinator" .Release.Name }}
{{- with .Values.coordinator.ingress }}
{{- $host := required "coordinator.ingress.host is required: set it to the host name in the fleet's URL" .host }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  labels: {{- include "secagg.labels" $ | nindent 4 }}
  {{- with .annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .className }}
  ingressClassName: {{ . }}
  {{- end }}
  tls:
    - hosts: [{{ quote $host }}]
      {{- with .tlsSecret }}
      secretName: {{ . }}
      {{- end }}
  rules:
    - host: {{ quote $host }}
      http:
        # Metrics and readiness details are not public.
        paths:
          {{- range $path, $type := dict "/" "Exact" "/healthz" "Exact" "/dashboard" "Prefix" "/v1" "Prefix" }}
          - { path: {{ $path }}, pathType: {{ $type }}, backend: { service: { name: {{ $name }}, port: { name: http } } } }
          {{- end }}
{{- end }}
{{- end }}
