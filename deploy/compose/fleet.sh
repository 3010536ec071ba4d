#!/bin/sh
# Creates a trial fleet: a coordinator and four nodes that also form the committee. All keys are stored in one
# directory, so only use it with a single owner and non-sensitive data. For production, see docs/reference/fleet.md.
#   deploy/compose/fleet.sh DIRECTORY
# Set SECAGG to the command if `secagg` is not on PATH.
set -eu
: "${SECAGG:=secagg}"
directory=$1

# Reuse the existing fleet if the container is restarted.
if [ -e "$directory/freshness.cbor" ]; then exit 0; fi

umask 077
# The salt is fixed because the other files contain the cluster hash derived from it.
# Make the freshness statement valid for a year, so that the trial needs no weekly renewal.
$SECAGG fleet init trial --dir "$directory" --cluster trial --salt trial --assumed-colluders 0 --min-participants 3 \
  --freshness-hours 8760
$SECAGG fleet issue coordinator --dir "$directory" --roles coordinator
$SECAGG fleet issue operator --dir "$directory" --roles operator
for router in 0 1 2 3; do
  $SECAGG fleet issue "router-$router" --dir "$directory" --roles router,committee
  head -c 32 /dev/urandom > "$directory/parties/router-$router/store.key"
done
# Create a login for the coordinator's dashboard.
$SECAGG login add trial --role operator --file "$directory/logins" > "$directory/login.json"
$SECAGG fleet roster --dir "$directory"
