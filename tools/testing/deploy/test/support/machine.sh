#!/bin/bash
# Boots disposable Debian machines with a real systemd. It needs root, debootstrap, systemd-container and iproute2.
#
#   machine.sh build ROOT                 installs Debian in ROOT, with the software that the guides require
#   machine.sh create DIR ROOT NODE       gives the machine a disk on top of ROOT, and the Node.js binary NODE
#   machine.sh install DIR PACKAGE...     adds Debian packages to that disk, with the host's network, before the start
#   machine.sh start DIR SHARED           boots the machine, with the directory SHARED at /mnt
#   machine.sh run DIR COMMAND...         runs a command there as root
#   machine.sh stop DIR                   shuts the machine down, and retains its disk
#   machine.sh destroy DIR                shuts the machine down, and deletes it
#
# The last part of DIR names the machine and its network namespace, which has only a loopback interface at first. The
# machine's files are in DIR/root, and ROOT stays unchanged.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin
directory=$2
name=${directory##*/}

# systemd uses the unified hierarchy, and its own named one if the host has cgroup v1.
list_hierarchies() { findmnt -rn -o TARGET,FSTYPE,OPTIONS | awk '$2 == "cgroup2" || $3 ~ /name=systemd/ { print $1 }'; }

enter() {
  local init
  init=$(pgrep -n -P "$(cat "$directory/pid")") || return
  env -i HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin nsenter --target "$init" --all "$@"
}

stop() {
  [ -f "$directory/pid" ] || return 0
  # systemd-nspawn turns SIGTERM into an orderly shutdown.
  if kill "$(cat "$directory/pid")"; then
    while ps -o stat= -p "$(cat "$directory/pid")" | grep -qv Z; do sleep 0.2; done
  fi
  for hierarchy in $(list_hierarchies); do find "$hierarchy/$name" -depth -type d -exec rmdir {} +; done
  rm "$directory/pid"
}

case $1 in
  build)
    # If apt has no Debian mirror, debootstrap uses its default.
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
    # Only the recipe of 0.15.0 needs jq.
    debootstrap --variant=minbase --include=systemd,systemd-sysv,dbus,curl,jq,libatomic1,libstdc++6,nginx-light,postgresql \
      bookworm "$directory" ${mirror:+"$mirror"} >/dev/null
    systemctl --root "$directory" disable postgresql
    ;;
  create)
    mkdir "$directory"
    # The upper layer of an overlay cannot be on another overlay, as a container's files are.
    mount -t tmpfs "$name" "$directory"
    mkdir "$directory"/{root,upper,work}
    mount -t overlay "$name" -o "lowerdir=$3,upperdir=$directory/upper,workdir=$directory/work" "$directory/root"
    cp "$4" "$directory/root/usr/bin/node"
    ip netns add "$name"
    ip -n "$name" link set lo up
    ;;
  install)
    # Without this policy, a package would start its service on the host's network.
    install -m 755 <(printf '#!/bin/sh\nexit 101\n') "$directory/root/usr/sbin/policy-rc.d"
    cp --remove-destination /etc/resolv.conf "$directory/root/etc/resolv.conf"
    # The package lists are as old as ROOT, so they may name versions that the mirror has dropped.
    TMPDIR=/tmp LC_ALL=C DEBIAN_FRONTEND=noninteractive chroot "$directory/root" sh -ec \
      'add() { apt-get install -qq --no-install-recommends "$@"; }; add "$@" || { apt-get update -qq && add "$@"; }' sh "${@:3}" >/dev/null
    rm "$directory/root/usr/sbin/policy-rc.d"
    ;;
  start)
    (
      for hierarchy in $(list_hierarchies); do
        mkdir "$hierarchy/$name"
        echo $BASHPID >"$hierarchy/$name/cgroup.procs"
      done
      echo $BASHPID >"$directory/pid"
      SYSTEMD_NSPAWN_LOCK=0 exec setsid systemd-nspawn --quiet --boot --directory "$directory/root" --machine "$name" \
        --register=no --keep-unit --link-journal=no --resolv-conf=off --console=pipe \
        --network-namespace-path "/run/netns/$name" --bind-ro "$3:/mnt"
    ) >"$directory/log" 2>&1 </dev/null &
    while kill -0 $! 2>/dev/null; do
      sleep 1
      # Before systemd-nspawn has isolated its child, this command would query the host.
      [ "$(enter cat /proc/1/comm 2>/dev/null)" = systemd ] && enter test -f /run/host/container-manager || continue
      case $(enter systemctl is-system-running 2>/dev/null) in running | degraded) exit ;; esac
    done
    cat "$directory/log" >&2
    exit 1
    ;;
  run) enter "${@:3}" ;;
  stop) stop ;;
  destroy)
    stop
    ip netns delete "$name"
    umount --recursive "$directory"
    rmdir "$directory"
    ;;
esac
