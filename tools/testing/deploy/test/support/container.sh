#!/bin/sh
# Runs a command in an emulated container: with its own read-only root, the given mounts, another user and no
# capabilities. The command shares the host's network.
#   container.sh ROOT NODE UID:GID WORKDIR MOUNTS COMMAND...
# MOUNTS has one line per mount: source target ro|rw
set -eu
root=$1 node=$2 user=$3 workdir=$4 mounts=$5
shift 5

mount -t tmpfs tmpfs "$root"
for name in usr etc proc dev; do
  mkdir "$root/$name"
  mount --rbind "/$name" "$root/$name"
done
for name in bin sbin lib lib64; do
  if [ -L "/$name" ]; then cp -P "/$name" "$root/$name"; elif [ -d "/$name" ]; then mkdir "$root/$name"; mount --bind "/$name" "$root/$name"; fi
done
mkdir "$root/opt"
cp "$node" "$root/opt/node"
echo "$mounts" | while read -r source target access; do
  if [ -z "$source" ]; then continue; fi
  if [ -d "$source" ]; then mkdir -p "$root$target"; else mkdir -p "$(dirname "$root$target")"; [ -e "$root$target" ] || touch "$root$target"; fi
  mount --bind "$source" "$root$target"
  if [ "$access" = ro ]; then mount -o remount,ro,bind "$root$target"; fi
done
for name in usr etc; do mount -o remount,ro,bind "$root/$name"; done
mount -o remount,ro "$root"
exec chroot "$root" /usr/bin/setpriv --reuid "${user%:*}" --regid "${user#*:}" --clear-groups --no-new-privs \
  --inh-caps=-all --bounding-set=-all /usr/bin/env -C "$workdir" "PATH=/opt:/usr/bin:/bin" "$@"
