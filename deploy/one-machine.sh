#!/bin/bash
# Runs a trial fleet on this machine until it is stopped: a coordinator, four nodes, synthetic traffic and Prometheus.
# Keys, data and logs are written to the working directory. See docs/guide/deploy-and-monitor.md.
set -eu
deploy=$(dirname "$0")
"$deploy/compose/fleet.sh" fleet > fleet.log
trap 'kill $(jobs -p); wait' EXIT

export SECAGG_AUTHORITY_KEY_FILE=fleet/authority.pub SECAGG_MONITOR_HOST=127.0.0.1

SECAGG_CONFIG="$deploy/compose/coordinator.json" SECAGG_PORT=8400 SECAGG_MONITOR_PORT=9400 \
  SECAGG_DATA_DIR=data/coordinator SECAGG_IDENTITY_KEY_FILE=fleet/parties/coordinator/identity.key \
  SECAGG_POLICY_FILE=fleet/policy.cbor SECAGG_ROSTER_FILE=fleet/roster.cbor \
  SECAGG_FRESHNESS_FILE=fleet/freshness.cbor SECAGG_LOGINS_FILE=fleet/logins \
  secagg coordinator > coordinator.log &

nodes=()
# Arguments: the router's id, its port and its port for metrics.
start_node() {
  SECAGG_ID=$1 SECAGG_PORT=$2 SECAGG_MONITOR_PORT=$3 SECAGG_COORDINATOR_URL=http://127.0.0.1:8400 \
    SECAGG_CLUSTER=128c8605f9adf78804d41607bbf54e7c614fd40b5b54e2fc5e241a0aa6bd762c SECAGG_DATA_DIR=data/$1 \
    SECAGG_IDENTITY_KEY_FILE=fleet/parties/$1/identity.key SECAGG_STORE_KEY_FILE=fleet/parties/$1/store.key \
    SECAGG_MAX_COST_RATIO=2 SECAGG_FLEET_ADVICE=verify secagg router-node > "$1.log" &
  nodes+=("http://127.0.0.1:$2")
}
start_node router-0 8500 9500
start_node router-1 8501 9501
start_node router-2 8502 9502
start_node router-3 8503 9503

node "$deploy/compose/traffic.mjs" "${nodes[@]}" 2> traffic.log &
prometheus --config.file="$deploy/prometheus/prometheus.yml" --storage.tsdb.path=data/prometheus \
  --web.listen-address=127.0.0.1:9090 2> prometheus.log &
wait
