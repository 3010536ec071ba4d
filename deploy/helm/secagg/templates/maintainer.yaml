{{- if (.Values.maintainer).enabled }}
{{- if .Values.coordinator.enabled }}
{{- fail "the maintainer holds the authority's key, so it must run apart from the coordinator: install it as its own Helm release, with coordinator.enabled=false" }}
{{- end }}
{{- $name := include "secagg.setName" (dict "root" $ "name" (printf "%s-maintainer" .Release.Name)) }}
{{- with .Values.maintainer }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "secagg.labels" $ | nindent 4 }}
spec:
  serviceName: {{ $name }}
  # Never run two replicas: two copies of the fleet directory would sign conflicting rosters.
  replicas: 1
  selector:
    matchLabels:
      {{- include "secagg.labels" $ | nindent 6 }}
      app.kubernetes.io/component: secagg-maintainer
  template:
    metadata:
      {{- include "secagg.podMetadata" (dict "root" $ "workload" . "component" "secagg-maintainer") | nindent 6 }}
    spec:
      {{- include "secagg.pod" $ | nindent 6 }}
      {{- with include "secagg.podOptions" (omit . "affinity") }}{{ trim . | nindent 6 }}{{ end }}
      affinity:
        {{- with .affinity }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- if not (hasKey (.affinity | default dict) "podAntiAffinity") }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                namespaceSelector: {}
                labelSelector: { matchLabels: { app.kubernetes.io/component: secagg-coordinator } }
        {{- end }}
      containers:
        - name: maintainer
          image: {{ include "secagg.image" (dict "root" $ "image" .image) }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          workingDir: /var/lib/secagg
          command:
            - sh
            - -ec
            - |
              # Unpack the archive only once, because it lacks later admissions and revocations.
              if [ ! -d fleet ]; then
                mkdir -p fleet.new
                tar -xzf /etc/secagg/seed/fleet.tgz -C fleet.new
                sync -f fleet.new
                mv fleet.new fleet
              fi
              # Kubernetes can make a volume's files group-writable when it mounts them.
              chmod -R go= fleet
              exec node /app/main.js fleet maintain
          {{- with .env }}
          env: {{- include "secagg.env" (dict "env" .) | nindent 12 }}
          {{- end }}
          {{- include "secagg.restrictions" $ | nindent 10 }}
          resources: {{- toYaml .resources | nindent 12 }}
          volumeMounts:
            - { name: seed, mountPath: /etc/secagg/seed, readOnly: true }
            - { name: data, mountPath: /var/lib/secagg }
      volumes:
        - { name: seed, secret: { secretName: {{ .seedSecret }}, defaultMode: 0400, optional: true } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources: { requests: { storage: {{ .storage.size }} } }
{{- end }}
{{- end }}
