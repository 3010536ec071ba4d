# Example values for two LiteLLM replicas that share one node. See docs/reference/deploy.md, "Several proxy replicas".
coordinator: { enabled: false }

nodes:
  - id: router-0
    # In a fleet, omit `standalone` and `identity`, and set `node.coordinatorUrl` and `node.invitationsSecret`.
    standalone: true
    identity: shared-identity
    shared: { tokenSecret: shared-token, replicas: 2 }
    # This ConfigMap contains config.yaml and secagg_router.py. LiteLLM loads the hook from the directory of config.yaml.
    extraVolumes: [{ name: litellm, configMap: { name: litellm } }]
    app:
      - name: litellm
        # docs/features/litellm.md lists the versions with which the hook is tested.
        image: ghcr.io/berriai/litellm:v1.114.1
        args: [--config, /etc/litellm/config.yaml]
        ports: [{ containerPort: 4000 }]
        readinessProbe: { httpGet: { path: /health/liveliness, port: 4000 } }
        volumeMounts: [{ name: litellm, mountPath: /etc/litellm, readOnly: true }]
        # Required in namespaces that enforce the restricted Pod Security Standard.
        securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
