{{/*
The rules of deploy/prometheus, adapted to the targets that this Helm release deploys. The plain rules cannot tell a
target that has vanished from one that was removed on purpose.
*/}}
{{- define "secagg.alerts" -}}
{{- $alerts := .Files.Get "files/rules.yml" | fromYaml }}
{{- $rules := dict }}
{{- range $alerts.groups }}{{ range .rules }}{{ $_ := set $rules .alert . }}{{ end }}{{ end }}
{{- /* The Prometheus Operator gives every target the labels `namespace` and `service`. */}}
{{- $target := "up{job=%q, namespace=%q, service=%q}" }}
{{- if .Values.coordinator.enabled }}
{{- $up := printf $target "secagg-coordinator" .Release.Namespace (printf "%s-coordinator" .Release.Name) }}
{{- $_ := set $rules.SecaggCoordinatorDown "expr" (printf "absent(sum(%s) > 0)" $up) }}
{{- end }}
{{- range .Values.nodes }}
{{- $name := include "secagg.nodeName" (dict "root" $ "node" .) }}
{{- $up := printf $target "secagg-router-node" $.Release.Namespace $name }}
{{- $absent := printf `label_replace(absent(%s), "instance", %q, "", "")` $up $name }}
{{- $_ := set $rules.SecaggInstanceDown "expr" (printf "%s\nor %s" $rules.SecaggInstanceDown.expr $absent) }}
{{- end }}
{{- toYaml $alerts }}
{{- end }}
