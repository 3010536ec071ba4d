#!/bin/sh
# Creates a trial fleet with invitations for four nodes. For production, see docs/reference/deploy.md.
#   deploy/compose/fleet.sh DIRECTORY [COORDINATOR_URL [EXPORT_DIRECTORY]]
# EXPORT_DIRECTORY receives the files for the coordinator and the nodes, which must not see the authority's key.
# Set SECAGG to the command if `secagg` is not on PATH.
set -eu
: "${SECAGG:=secagg}"
directory=$1
coordinator=$directory/parties/coordinator
umask 077

if [ -e "$directory/parties/router-0/store.key" ]; then
  echo "$directory contains a trial from an earlier release; run it with that release's deploy directory, or" \
    'delete it and its data (in Compose: docker compose down --volumes)' >&2
  exit 78
fi

# Reuse the existing fleet after a restart. A round every two minutes fits the default budget at this epsilon.
if [ ! -e "$directory/invitations.txt" ]; then
  $SECAGG fleet init trial --dev --dir "$directory" --cluster trial --salt trial \
    --coordinator "${2:-http://127.0.0.1:8400}" --nodes router-0,router-1,router-2,router-3 \
    --models small,large --tasks writing,general --every-s 120 --epsilon 0.034
fi

# Create a login for the coordinator's dashboard.
if [ ! -e "$coordinator/logins" ]; then
  $SECAGG login add trial --role operator --file "$coordinator/logins" > "$directory/login.json"
fi

if [ $# -ge 3 ]; then
  mkdir -p "$3/coordinator" "$3/invitations"
  cp "$coordinator"/* "$3/coordinator"
  cp "$directory/invitations.txt" "$3/invitations"
fi
