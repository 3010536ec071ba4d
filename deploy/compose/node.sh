#!/bin/sh
# Runs the node SECAGG_ID of a local fleet. The node joins the fleet on its first start.
#   deploy/compose/node.sh COORDINATOR_URL FLEET_FILES DIRECTORY [JOIN_OPTION...]
# FLEET_FILES is the directory that fleet.sh wrote for the nodes, and DIRECTORY holds the node's own state.
# Set SECAGG to the command if `secagg` is not on PATH.
set -eu
secagg=${SECAGG:-secagg}
url=$1 files=$2 directory=$3
shift 3

# A fleet with one owner has a single file for all invitations.
invitation=$files/invitations.txt
[ -e "$invitation" ] || invitation=$files/invitations/$SECAGG_ID.txt

exec $secagg join "$url" "@$invitation" --dir "$directory/node" --start "$@"
