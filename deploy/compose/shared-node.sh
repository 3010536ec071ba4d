#!/bin/sh
# Writes the token to a file that only the node's user can read, and runs the given command. A file that is mounted
# from the host would belong to another user.
set -eu
umask 077
printf %s "$ROUTER_NODE_TOKEN" > "$SECAGG_TOKEN_FILE"
unset ROUTER_NODE_TOKEN
exec "$@"
