{{- define "secagg.labels" -}}
app.kubernetes.io/name: secagg
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "secagg.image" -}}
{{- with .root.Values.image.registry }}{{ . }}/{{ end }}{{ .image }}:{{ include "secagg.string" (.root.Values.image.tag | default .root.Chart.AppVersion) }}
{{- end }}

{{/* Runs as a dedicated user and group. Kubernetes makes Secrets and volumes readable by that group. */}}
{{- define "secagg.pod" -}}
enableServiceLinks: false
automountServiceAccountToken: false
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  runAsNonRoot: true
  {{- if not .Values.platformUser }}
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- end }}

{{- define "secagg.monitorSecret" -}}
{{ .Values.monitoring.tokenSecret | default (printf "%s-monitor" .Release.Name) }}
{{- end }}

{{/* Next to a coordinator, the nodes have their own token, so that an intruder there cannot read their traffic. */}}
{{- define "secagg.nodeMonitorSecret" -}}
{{- if and .Values.coordinator.enabled (not .Values.monitoring.tokenSecret) }}{{ .Release.Name }}-node-monitor
{{- else }}{{ include "secagg.monitorSecret" . }}{{ end }}
{{- end }}

{{/* A Secret with a random token, which an upgrade retains. */}}
{{- define "secagg.tokenSecret" -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .name }}
  labels: {{- include "secagg.labels" .root | nindent 4 }}
data:
  token: {{ dig "data" "token" (randAlphaNum 43 | b64enc) (lookup "v1" "Secret" .root.Release.Namespace .name) | quote }}
{{- end }}

{{/* The argument is the Secret's name. Without that Secret, the pod starts, but rejects every scrape. */}}
{{- define "secagg.monitorVolume" -}}
{ name: secagg-monitor, secret: { secretName: {{ . }}, defaultMode: 0400, optional: true } }
{{- end }}

{{- define "secagg.restrictions" -}}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: { drop: [ALL] }
{{- end }}

{{- define "secagg.container" -}}
{{ include "secagg.restrictions" . }}
startupProbe: { httpGet: { path: /healthz, port: monitor }, periodSeconds: 2, failureThreshold: 150 }
livenessProbe: { httpGet: { path: /healthz, port: monitor }, periodSeconds: 20, timeoutSeconds: 5 }
{{- end }}

{{/* Only checks storage. To monitor whether the service can participate in rounds, use /readyz. */}}
{{- define "secagg.readiness" -}}
readinessProbe: { httpGet: { path: /readyz/store, port: monitor }, periodSeconds: 10, timeoutSeconds: 5 }
{{- end }}

{{/* Formats a scalar. Helm reads numbers as floats, and would print 268435456 as 2.68435456e+08. */}}
{{- define "secagg.string" -}}
{{- if kindIs "float64" . }}{{ toJson . }}{{ else if not (kindIs "invalid" .) }}{{ . }}{{ end }}
{{- end }}

{{/*
Converts any text to a DNS label. The hash keeps ids such as a.b and a_b distinct. The result has at most 52
characters, because Kubernetes appends 11 to the name of a StatefulSet to form a label value.
*/}}
{{- define "secagg.hashedName" -}}
{{ regexReplaceAll "[^a-z0-9]+" (lower .) "-" | trunc 43 | trimAll "-" }}-{{ sha256sum . | trunc 8 }}
{{- end }}

{{/* Shortens the name of a StatefulSet if Kubernetes could not create its pods. */}}
{{- define "secagg.setName" -}}
{{- if regexMatch "^[a-z0-9][-a-z0-9]{0,50}[a-z0-9]$" .name }}{{ .name }}
{{- else }}
{{- /* Kubernetes sometimes appends fewer characters, so a longer name can have a pod and a volume with keys. */}}
{{- if dig "status" "replicas" 0 (lookup "apps/v1" "StatefulSet" .root.Release.Namespace .name) }}
{{- fail (printf "the StatefulSet %s needs a name of at most 52 characters, and the new name has an empty volume: back up its data, delete the StatefulSet, upgrade, and restore the data" .name) }}
{{- end }}
{{- include "secagg.hashedName" .name }}
{{- end }}
{{- end }}

{{/* A node's id, or its `name` if its invitation supplies the id. */}}
{{- define "secagg.nodeKey" -}}
{{ include "secagg.string" .id | default (include "secagg.string" .name) }}
{{- end }}

{{/* The name of a node's Service, from which its other names derive. Valid names must not change, because they identify the volume. */}}
{{- define "secagg.nodeName" -}}
{{- $name := printf "%s-%s" .root.Release.Name (include "secagg.nodeKey" .node) }}
{{- if regexMatch "^[a-z0-9][-a-z0-9]{0,61}[a-z0-9]$" $name }}{{ $name }}
{{- else }}{{ include "secagg.hashedName" $name }}
{{- end }}
{{- end }}

{{/* A node's id as a label value, which must end with a letter or digit and have at most 63 characters. */}}
{{- define "secagg.nodeLabel" -}}
{{- $id := include "secagg.nodeKey" . }}
{{- if regexMatch "^[A-Za-z0-9]([-_.A-Za-z0-9]{0,61}[A-Za-z0-9])?$" $id }}{{ $id }}
{{- else }}{{ include "secagg.hashedName" $id }}
{{- end }}
{{- end }}
