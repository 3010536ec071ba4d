# The example values of an earlier release, with keys in Secrets.
coordinator:
  config:
    clusters:
      - cluster: &cluster 128c8605f9adf78804d41607bbf54e7c614fd40b5b54e2fc5e241a0aa6bd762c
        models: [small, large]
        minParticipantsPerGroup: 3
        maxParticipants: 4
        privacy: { epsilon: 1 }
        trigger: { kind: interval, everyMs: 21600000 }

nodes:
  - id: router-0
    cluster: *cluster
    identity: router-0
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
  - { id: router-1, cluster: *cluster, identity: router-1 }
  - { id: router-2, cluster: *cluster, identity: router-2 }
  - { id: router-3, cluster: *cluster, identity: router-3 }
