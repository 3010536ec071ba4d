apiVersion: v2
name: secagg
description: Secure aggregation of reward signals across LLM routers, with sidecar nodes and one coordinator
type: application
version: 0.20.0
appVersion: 0.20.0
kubeVersion: '>=1.29.0-0'
