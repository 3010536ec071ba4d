# Example values for one node that serves all replicas of an existing Deployment.
# See docs/reference/deploy.md, "An existing Deployment".
coordinator: { enabled: false }

node:
  coordinatorUrl: http://fleet-coordinator:8400
  invitationsSecret: secagg-invitations

nodes:
  - id: web
    shared: { tokenSecret: secagg-token }
    # Declares that no request is counted in two signals, so that the replicas can send theirs in any order.
    joinArgs: [--several-senders]
