#!/bin/bash
# Runs a local fleet on this machine until it is stopped: a coordinator, a maintainer, four nodes, synthetic traffic and
# Prometheus. Keys, data and logs are written to the working directory. See docs/guide/deploy-and-monitor.md.
set -eu
deploy=$(dirname "$0")
"$deploy/compose/fleet.sh" fleet http://127.0.0.1:8400 > fleet.log
trap 'kill $(jobs -p); wait' EXIT

export SECAGG_MONITOR_HOST=127.0.0.1

# The coordinator would otherwise reject its `data` directory as ambiguous, because there is also one here.
data=fleet/parties/coordinator/data
mkdir -p -m 700 $data
SECAGG_CONFIG=fleet/parties/coordinator/coordinator.json SECAGG_LOGINS_FILE=fleet/parties/coordinator/logins \
  SECAGG_MONITOR_TOKEN_FILE=fleet/parties/coordinator/monitor.key \
  SECAGG_DATA_DIR=$data SECAGG_PORT=8400 SECAGG_MONITOR_PORT=9400 secagg coordinator > coordinator.log &

# The nodes share one machine, so they need more time to prepare their contributions.
prepare_ms=6000
nodes=()
# Arguments: the router's id, its port and its port for metrics.
start_node() {
  SECAGG_ID=$1 SECAGG_PORT=$2 SECAGG_MONITOR_PORT=$3 SECAGG_PREPARE_MS=$prepare_ms \
    SECAGG_MONITOR_TOKEN_FILE=$PWD/fleet/monitor.key \
    "$deploy/compose/node.sh" http://127.0.0.1:8400 fleet "data/$1" --port "$2" > "$1.log" 2>&1 &
  nodes+=("http://127.0.0.1:$2=data/$1/node/token.key")
}
start_node router-0 8500 9500
start_node router-1 8501 9501
start_node router-2 8502 9502
start_node router-3 8503 9503

READY_FILE=data/traffic-ready node "$deploy/compose/traffic.mjs" "${nodes[@]}" 2> traffic.log &
# The first round starts as soon as the maintainer has admitted the nodes, so they must already have their requests.
{
  until [ -e data/traffic-ready ]; do sleep 1; done
  exec secagg fleet maintain
} > maintainer.log 2>&1 &

mkdir -p data
cat > data/prometheus.yml <<CONFIG
global: { scrape_interval: 30s, evaluation_interval: 30s }
rule_files: [rules.yml]
alerting:
  alertmanagers: [{ static_configs: [{ targets: ['127.0.0.1:9093'] }] }]
scrape_configs:
  - job_name: secagg-coordinator
    authorization: { credentials_file: ../fleet/parties/coordinator/monitor.key }
    static_configs: [{ targets: ['127.0.0.1:9400'] }]
  - job_name: secagg-router-node
    authorization: { credentials_file: ../fleet/monitor.key }
    static_configs: [{ targets: ['127.0.0.1:9500', '127.0.0.1:9501', '127.0.0.1:9502', '127.0.0.1:9503'] }]
CONFIG
cp "$deploy/prometheus/rules.yml" data
prometheus --config.file=data/prometheus.yml --storage.tsdb.path=data/prometheus \
  --web.listen-address=127.0.0.1:9090 2> prometheus.log &
wait
