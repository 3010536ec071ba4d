#!/bin/bash
# Runs a disposable Docker engine on a Debian machine that has none. It needs root, iproute2 and micromamba.
#
#   engine.sh install PROGRAMS               unpacks Debian's Docker and conda-forge's Compose in PROGRAMS
#   engine.sh start-builder PROGRAMS DIR     starts an engine that can only build, and that uses the machine's network
#   engine.sh start PROGRAMS DIR             starts an engine in a network namespace that reaches nothing else
#   engine.sh run PROGRAMS DIR COMMAND...    runs a command in the engine's network, with a client for that engine
#   engine.sh stop PROGRAMS DIR              stops the engine and its containers
#
# Both engines store their images in DIR, so only one can run at a time. Neither changes the machine's interfaces or
# firewall rules.
set -euo pipefail
programs=$2 directory=${3:-}
name=${directory##*/}
export PATH=$programs/bin:$programs/debian/usr/bin:$programs/debian/usr/sbin:$PATH:/usr/sbin
export DOCKER_HOST=unix://$directory/socket DOCKER_CONFIG=$directory/client DOCKER_BUILDKIT=1
unset DOCKER_CONTEXT

# Arguments: the options of `unshare` and of `dockerd`. The engine gets its own /run and /opt, to which it writes.
start() {
  mkdir -p "$DOCKER_CONFIG/cli-plugins"
  ln -sf "$(find "$programs/conda" -type f -name docker-compose -size +1M | sed -n 1p)" "$DOCKER_CONFIG/cli-plugins"
  echo "{ \"deprecated-key-path\": \"$directory/key.json\" }" >"$directory/daemon.json"
  setsid unshare --mount $1 sh -ec 'mount -t tmpfs none /run; mount -t tmpfs none /opt; exec "$@"' sh \
    dockerd --config-file "$directory/daemon.json" --data-root "$directory/data" --pidfile "$directory/pid" \
    --host "$DOCKER_HOST" --cgroup-parent "/$name" $2 >>"$directory/log" 2>&1 </dev/null &
  while kill -0 $! 2>/dev/null; do
    docker version &>/dev/null && return
    sleep 0.5
  done
  tail "$directory/log" >&2
  exit 1
}

enter() { nsenter --target "$(cat "$directory/pid")" --net "$@"; }

case $1 in
  install)
    mkdir -p "$programs/bin"
    cd "$programs"
    packages=(docker.io containerd runc tini iptables libip{4,6}tc2 libxtables12 libnetfilter-conntrack3 libnfnetlink0 libnftnl11)
    apt-get download -qq "${packages[@]}" || { apt-get update -qq && apt-get download -qq "${packages[@]}"; }
    for package in *.deb; do dpkg -x "$package" debian && rm "$package"; done
    libraries=$(echo "$programs"/debian/usr/lib/*-linux-gnu)
    printf '#!/bin/sh\nLD_LIBRARY_PATH="%s" XTABLES_LIBDIR="%s/xtables" exec "%s" iptables "$@"\n' \
      "$libraries" "$libraries" "$programs/debian/usr/sbin/xtables-nft-multi" >bin/iptables
    chmod +x bin/iptables
    micromamba create --yes --quiet --prefix "$programs/conda" --override-channels --channel conda-forge docker-compose=2
    touch installed
    ;;
  start-builder) start '' '--bridge none --iptables=false --ip-forward=false --ip-masq=false' ;;
  start)
    start --net ''
    enter ip link set lo up
    ;;
  run) enter "${@:4}" ;;
  stop)
    [ -f "$directory/pid" ] || exit 0
    pid=$(cat "$directory/pid")
    kill "$pid"
    while ps -o stat= -p "$pid" | grep -qv Z; do sleep 0.2; done
    for group in /sys/fs/cgroup{,/*}/"$name"; do [ ! -d "$group" ] || find "$group" -depth -type d -exec rmdir {} +; done
    ;;
esac
