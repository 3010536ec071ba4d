apiVersion: v2
name: secagg
description: Secure aggregation of LLM routing metrics, with a PostgreSQL-backed coordinator and gateway sidecar nodes
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: '>=1.29.0-0'
