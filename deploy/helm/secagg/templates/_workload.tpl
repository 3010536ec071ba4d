{{/* The values that every workload accepts. Each may be missing, because `--reuse-values` omits new defaults. */}}

{{/* Renders a map with string values, because Kubernetes rejects a label or annotation such as `true` or 9500. */}}
{{- define "secagg.stringMap" -}}
{{- $strings := dict }}
{{- range $key, $value := . }}
{{- if not (kindIs "invalid" $value) }}{{ $_ := set $strings $key (include "secagg.string" $value) }}{{ end }}
{{- end }}
{{- toYaml $strings }}
{{- end }}

{{/* A pod's metadata: the chart's `component`, `labels` and `annotations`, and those in the values of `workload`. */}}
{{- define "secagg.podMetadata" -}}
{{- range $key, $_ := .workload.podLabels | default dict }}
{{- if regexMatch "^(app\\.kubernetes\\.io/(name|instance|component)|secagg/(id|gateway))$" $key }}
{{- fail (printf "podLabels cannot set %s, because the chart selects pods by that label: use another key" $key) }}
{{- end }}
{{- end }}
{{- $labels := set (include "secagg.labels" .root | fromYaml) "app.kubernetes.io/component" .component }}
{{- $labels = merge $labels (.labels | default dict) (.workload.podLabels | default dict) -}}
labels: {{- include "secagg.stringMap" $labels | nindent 2 }}
{{- with merge (.annotations | default dict) (.workload.podAnnotations | default dict) }}
annotations: {{- include "secagg.stringMap" . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The fields of a pod's spec that come from a workload's values. */}}
{{- define "secagg.podOptions" -}}
{{- with .nodeSelector }}
nodeSelector: {{- include "secagg.stringMap" . | nindent 2 }}
{{- end }}
{{- with .tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .affinity }}
affinity: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .serviceAccountName }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- with include "secagg.string" .terminationGracePeriodSeconds }}
terminationGracePeriodSeconds: {{ . }}
{{- end }}
{{- end }}

{{/*
A container's variables: the map `defaults`, followed by the map `env`, which overrides it. The entries with `valueFrom`
come first, because Kubernetes expands $(NAME) only if NAME is defined earlier in the list.
*/}}
{{- define "secagg.env" -}}
{{- $env := .env | default dict }}
{{- $defaults := .defaults | default dict }}
{{- range $name, $_ := $env }}{{ $defaults = omit $defaults $name }}{{ end }}
{{- $references := list }}
{{- $variables := list }}
{{- range list $defaults $env }}
{{- range $name, $value := . }}
{{- if kindIs "map" $value }}
{{- $references = append $references (dict "name" $name "valueFrom" $value.valueFrom) }}
{{- else }}
{{- $variables = append $variables (dict "name" $name "value" (include "secagg.string" $value)) }}
{{- end }}
{{- end }}
{{- end }}
{{- toYaml (concat $references $variables) }}
{{- end }}

{{/*
Adds the workload values of `defaults` to `node`, in place. Helm's `merge` would ignore an override of 0, false or [].
*/}}
{{- define "secagg.inherit" -}}
{{- range $field := list "tolerations" "affinity" "serviceAccountName" "terminationGracePeriodSeconds" }}
{{- if not (hasKey $.node $field) }}{{ $_ := set $.node $field (get $.defaults $field) }}{{ end }}
{{- end }}
{{- range $field := list "nodeSelector" "podAnnotations" "podLabels" "env" }}
{{- $merged := dict }}
{{- range list $.defaults $.node }}
{{- range $key, $value := get . $field | default dict }}{{ $_ := set $merged $key $value }}{{ end }}
{{- end }}
{{- $_ := set $.node $field $merged }}
{{- end }}
{{- end }}
