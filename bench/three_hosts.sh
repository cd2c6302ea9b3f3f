#!/usr/bin/env bash
# Runs a command on the first of three hosts a, b and c (10.99.0.1 to 3) with a slow network between
# them. They are namespaces of this machine, and vanish with all their processes when it ends.
#
#   bench/three_hosts.sh [--rate 20mbit] FOLDER COMMAND [ARGUMENT...]
#
# Each host has its own name, /dev/shm and home folder: FOLDER/a is /mnt on a, and so on. As on
# Debian, a host's own name resolves to 127.0.1.1. The rate limits what each host sends, and what it
# receives. Within COMMAND, `on b COMMAND...` runs another one on b.
set -euo pipefail

refuse() {
  echo "three_hosts.sh: $1" >&2
  exit "${2:-3}"
}

[[ $(id -u) == 0 ]] || refuse "namespaces need root"
command -v tc >/dev/null || refuse "there is no tc; apt-get install iproute2"
[[ -v THREE_HOSTS_INSIDE ]] ||
  THREE_HOSTS_INSIDE=1 exec unshare --net --mount --pid --mount-proc --kill-child "$0" "$@"

rate=20mbit
if [[ ${1:-} == --rate && $# -ge 2 ]]; then
  rate=$2
  shift 2
fi
[[ $# -ge 2 ]] || refuse "name a folder and a command" 2
folder=$(realpath -m "$1")
shift

mount -t tmpfs none /run
mkdir /run/bin
ip link add switch up type bridge
number=0
for host in a b c; do
  number=$((number + 1))
  mkdir -p "$folder/$host" "/run/$host/shm"
  ln -s "$folder/$host" "/run/$host/home"
  printf '%s\n' "127.0.0.1 localhost" "10.99.0.1 a" "10.99.0.2 b" "10.99.0.3 c" |
    sed "s/.* $host\$/127.0.1.1 $host/" >"/run/$host/hosts"
  ip netns add "$host"
  ip link add "to-$host" up master switch type veth peer name eth0 netns "$host"
  ip -n "$host" address add "10.99.0.$number/24" dev eth0
  ip -n "$host" link set lo up
  ip -n "$host" link set eth0 up
  tc -n "$host" qdisc add dev eth0 root tbf rate "$rate" burst 32kb latency 50ms
  tc qdisc add dev "to-$host" root tbf rate "$rate" burst 32kb latency 50ms
done

cat >/run/bin/on <<'END'
#!/bin/sh
exec ip netns exec "$1" unshare --uts sh -ec '
  hostname "$0"
  mount --bind "/run/$0/hosts" /etc/hosts
  mount --bind "/run/$0/shm" /dev/shm
  mount --bind "/run/$0/home" /mnt
  cd /mnt
  exec env HOME=/mnt PARAJOULE_NODE="$0" "$@"' "$@"
END
chmod +x /run/bin/on
PATH=/run/bin:$PATH on a "$@"
