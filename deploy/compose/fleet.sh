#!/bin/sh
# Creates a local fleet with invitations for four nodes. For production, see docs/reference/deploy.md.
#   deploy/compose/fleet.sh DIRECTORY [COORDINATOR_URL [EXPORT_DIRECTORY]]
# EXPORT_DIRECTORY receives the files for the other services, which must not see the authority's key.
# The URL uses plain HTTP, so it must lead to this machine or to a private network between its containers.
# Set SECAGG to the command if `secagg` is not on PATH.
set -eu
: "${SECAGG:=secagg}"
directory=$1
url=${2:-http://127.0.0.1:8400}
coordinator=$directory/parties/coordinator
umask 077

# Reuse the existing fleet after a restart.
if [ ! -d "$directory/invitations" ] && [ ! -e "$directory/invitations.txt" ]; then
  # A round every two minutes fits the default budget at this epsilon. At that noise, the minimum of routers per pair
  # needs about 4,600 requests from each of three routers, which exceeds the default limit per pair.
  $SECAGG fleet init trial --dev --dir "$directory" --cluster trial --salt trial \
    --coordinator "$url" --allow-http --nodes router-0,router-1,router-2,router-3 \
    --models small,large --tasks writing,general --every-s 120 --epsilon 0.034 --requests-per-pair 5000
fi

# Create a login for the coordinator's dashboard.
if [ ! -e "$coordinator/logins" ]; then
  $SECAGG login add trial --role operator --file "$coordinator/logins" > "$directory/login.json"
fi

create_token() { [ -s "$1" ] || od -An -N32 -tx1 /dev/urandom | tr -d ' \n' > "$1"; }

# Prometheus scrapes the coordinator with the first token, and the nodes with the second.
create_token "$coordinator/monitor.key"
create_token "$directory/monitor.key"

if [ $# -ge 3 ]; then
  mkdir -p "$3/coordinator" "$3/invitations" "$3/prometheus"
  cp "$directory/monitor.key" "$3/invitations"
  cp "$directory/monitor.key" "$3/prometheus"
  cp "$coordinator/monitor.key" "$3/prometheus/coordinator-monitor.key"
  # Prometheus runs as another user. No other running service mounts its volume.
  chmod 644 "$3"/prometheus/*.key
  # The nodes share a token, because the traffic generator cannot read their volumes.
  create_token "$directory/token.key"
  cp "$directory/token.key" "$3/invitations"
  cp "$coordinator"/* "$3/coordinator"
  cp -R "$directory"/invitations* "$3/invitations"
fi
