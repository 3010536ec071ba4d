#!/bin/sh
# Runs the node SECAGG_ID of a local fleet. The node joins the fleet on its first start.
#   deploy/compose/node.sh COORDINATOR_URL FLEET_FILES DIRECTORY [JOIN_OPTION...]
# FLEET_FILES is the directory that fleet.sh wrote for the nodes, and DIRECTORY holds the node's own state.
# Set SECAGG to the command if `secagg` is not on PATH.
set -eu
secagg=${SECAGG:-secagg}
url=$1 files=$2 directory=$3
shift 3
keys=$files/parties/$SECAGG_ID

# A fleet from before version 0.6 has issued keys instead of invitations, and continues with its original settings.
if [ -e "$keys/store.key" ]; then
  unset SECAGG_PREPARE_MS
  export SECAGG_COORDINATOR_URL="$url" SECAGG_DATA_DIR="$directory" SECAGG_AUTHORITY_KEY_FILE="$keys/authority.pub" \
    SECAGG_IDENTITY_KEY_FILE="$keys/identity.key" SECAGG_STORE_KEY_FILE="$keys/store.key" \
    SECAGG_CLUSTER=128c8605f9adf78804d41607bbf54e7c614fd40b5b54e2fc5e241a0aa6bd762c
  exec $secagg router-node
fi

# A fleet with one owner has a single file for all invitations.
invitation=$files/invitations.txt
[ -e "$invitation" ] || invitation=$files/invitations/$SECAGG_ID.txt

exec $secagg join "$url" "@$invitation" --dir "$directory/node" --start "$@"
