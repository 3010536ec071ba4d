# Adds a node to every pod of an existing StatefulSet. See docs/reference/deploy.md, "An existing StatefulSet".
spec:
  template:
    spec:
      # Remove this if your pods already have an fsGroup, or if the platform assigns one.
      securityContext: { fsGroup: 10001 }
      initContainers:
        - name: router-node
          # Replace registry.example with the registry to which you pushed the image.
          image: registry.example/secagg/router-node:0.20.0
          # Makes this a native sidecar, which starts before the other containers and stops after them.
          restartPolicy: Always
          # Kubernetes can make a volume's files group-writable when it mounts them, and the node rejects such keys.
          # The loop retries inside the container, because a pod whose sidecar has exited is not ready.
          command:
            - sh
            - -c
            - |
              chmod -fR go= /var/lib/secagg/node
              # A new node links to this copy of the gateway's token. Like the gateway's variable, it changes only at a start.
              if [ -s /etc/secagg/token/token ]; then
                install -m 600 /etc/secagg/token/token /var/lib/secagg/token.key
                if [ ! -e /var/lib/secagg/node/router-node.json ]; then
                  mkdir -p -m 700 /var/lib/secagg/node
                  ln -sf ../token.key /var/lib/secagg/node/token.key
                fi
              fi
              trap 'kill $!; wait $!; exit $?' TERM INT
              while :; do
                node /app/dist/tools/cli/main.js "$@" &
                wait $!
                echo "the node exited with status $?; retrying in 10 s" >&2
                sleep 10 &
                wait $!
              done
            - secagg
          args:
            - join
            - http://fleet-coordinator:8400
            - '@/etc/secagg/invitations/invitations.txt'
            - --dir
            - /var/lib/secagg/node
            - --start
          env:
            - { name: SECAGG_ID, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: SECAGG_HOST, value: 127.0.0.1 }
            - { name: SECAGG_DATA_DIR, value: /var/lib/secagg/node/data }
            - { name: SECAGG_MONITOR_TOKEN_FILE, value: /etc/secagg/monitor/token }
            - { name: SECAGG_GROUP_ACCESS, value: 'true' }
          resources: { requests: { cpu: 600m, memory: 384Mi }, limits: { memory: 1Gi } }
          securityContext:
            runAsNonRoot: true
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
            seccompProfile: { type: RuntimeDefault }
          volumeMounts:
            - { name: secagg-invitations, mountPath: /etc/secagg/invitations, readOnly: true }
            - { name: secagg-token, mountPath: /etc/secagg/token, readOnly: true }
            - { name: secagg-monitor, mountPath: /etc/secagg/monitor, readOnly: true }
            # Replace `data` with the name of one of your volumeClaimTemplates. With quotas, the node needs up to 2.3 GB
            # of it (docs/reference/deploy.md, "Disk and memory of a node").
            - { name: data, mountPath: /var/lib/secagg, subPath: secagg }
      volumes:
        - { name: secagg-invitations, secret: { secretName: secagg-invitations, optional: true } }
        # The key `token` has the token that the gateway sends.
        - { name: secagg-token, secret: { secretName: gateway-token, defaultMode: 0400, optional: true } }
        # The key `token` has the monitor token, which Prometheus sends.
        - { name: secagg-monitor, secret: { secretName: secagg-monitor, defaultMode: 0400, optional: true } }
