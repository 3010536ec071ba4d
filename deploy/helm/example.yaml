# Example values for one cluster: a coordinator and four committee members, one of which runs next to a gateway.
# The plan of the rounds comes from `secagg fleet init`. See docs/reference/deploy.md, "On Kubernetes".
coordinator: { directorySecret: secagg-coordinator }

node: { invitationsSecret: secagg-invitations }

nodes:
  - id: router-0
    # This ConfigMap contains config.yaml and secagg_router.py. LiteLLM loads the hook from the directory of config.yaml.
    extraVolumes: [{ name: litellm, configMap: { name: litellm } }]
    app:
      - name: litellm
        # docs/features/litellm.md lists the versions with which the hook is tested.
        image: ghcr.io/berriai/litellm:v1.114.1
        args: [--config, /etc/litellm/config.yaml]
        ports: [{ containerPort: 4000 }]
        volumeMounts: [{ name: litellm, mountPath: /etc/litellm, readOnly: true }]
        # Required in namespaces that enforce the restricted Pod Security Standard.
        securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
  - id: router-1
  - id: router-2
  - id: router-3
