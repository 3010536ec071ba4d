{{/* The gateway's containers, with the settings of the LiteLLM hook that their own `env` lacks. */}}
{{- define "secagg.gateway" -}}
{{- $directory := "/var/lib/secagg-judge" }}
{{- $defaults := list (dict "name" "ROUTER_NODE_JUDGE_SPEND_FILE" "value" (printf "%s/spend.db" $directory)) }}
{{- $mount := dict "name" "data" "mountPath" $directory }}
{{- if .node.shared }}
{{- $url := printf "http://%s:8500" (include "secagg.nodeName" .) }}
{{- $defaults = append $defaults (dict "name" "ROUTER_NODE_URL" "value" $url) }}
{{- else }}
{{- /* An upgrade cannot add a volume claim to a StatefulSet, so use a subdirectory of the node's volume. */}}
{{- $_ := set $mount "subPath" "judge" }}
{{- end }}
{{- with include "secagg.nodeTokenSecret" . }}
{{- $token := dict "secretKeyRef" (dict "name" . "key" "token") }}
{{- $defaults = append $defaults (dict "name" "ROUTER_NODE_TOKEN" "valueFrom" $token) }}
{{- end }}
{{- $containers := deepCopy .node.app }}
{{- range $container := $containers }}
{{- $own := $container.env | default list }}
{{- $names := list }}
{{- range $own }}{{ $names = append $names .name }}{{ end }}
{{- /* The chart's variables come first, so that the container's own can refer to $(ROUTER_NODE_TOKEN). */}}
{{- $env := list }}
{{- range $defaults }}{{ if not (has .name $names) }}{{ $env = append $env . }}{{ end }}{{ end }}
{{- $_ := set $container "env" (concat $env $own) }}
{{- $_ := set $container "volumeMounts" (append ($container.volumeMounts | default list) $mount) }}
{{- end }}
{{- toYaml $containers }}
{{- end }}

{{/* The name of the StatefulSet and Service of a shared node's gateway. */}}
{{- define "secagg.gatewayName" -}}
{{- $name := printf "%s-gateway" (include "secagg.nodeName" .) }}
{{- if le (len $name) 52 }}{{ $name }}{{ else }}{{ include "secagg.hashedName" $name }}{{ end }}
{{- end }}
