# shellcheck shell=bash
# What the scenes of scenes.toml are made of. The reader's shell reads this file, with its own mounts and network:
#
#   . props.sh ROOT BUILD

root=$1 build=$2 props=$1/test/manual/props
set -o pipefail
ip link set lo up
cp -r "$root/examples" "$root/published" "$root/machines" .
export PATH=$props/bin:$PATH HF_HUB_OFFLINE=1 GLOO_SOCKET_IFNAME=lo OMP_NUM_THREADS=1

# made_up KIND ARGUMENT...: writes data; made_up.py has the kinds.
made_up() { python3 "$props/made_up.py" "$@"; }

# fragment PROGRAM FILE: runs the file's Python within that program of fragments.py.
fragment() { python3 "$props/fragments.py" "$@"; }
fragment_on_gpus() { LD_PRELOAD=$build/test/standin/libcuda.so.1 fragment "$@"; }

# unpack: the programs of the downloaded Debian packages are on PATH from now on.
unpack() {
  local package
  for package in *.deb; do dpkg-deb --extract "$package" .packages || return; done
  PATH=$PWD/.packages/usr/bin:$PWD/.packages/bin:$PATH
}

# new_environment: Python has no packages from now on, and pip finds the downloaded ones.
new_environment() {
  python3 -m venv .venv && export PATH=$PWD/.venv/bin:$PATH PIP_NO_INDEX=1 PIP_FIND_LINKS=$PWD/.wheels
}

# as_nobody COMMAND...: runs it without privileges.
as_nobody() { setpriv --reuid=nobody --regid=nogroup --clear-groups "$@"; }

# program: the reader's own train.py.
program() { cp "$props/train.py" .; }

# few_images: Fashion-MNIST has only its first images from now on.
few_images() {
  local folder=/usr/share/datasets/fashion-mnist
  made_up first_images $folder .fashion && mount --bind .fashion $folder
}

# experiment: the file of `train --example`, with few images.
experiment() { few_images && parajoule train --example >experiment.toml; }

# book: a text of the reader's.
book() { cp "$root/LICENSE" book.txt; }

# shrink FILE KEY=VALUE...: changes each key on all lines that set it.
shrink() {
  local file=$1 setting
  for setting in "${@:2}"; do
    grep -q "^${setting%%=*} = " "$file" || return
    sed -i "s|^${setting%%=*} = .*|${setting%%=*} = ${setting#*=}|" "$file"
  done
}

# hosts NAME...: each has an address on loopback, and a home folder for the stand-ins of ssh and scp.
hosts() {
  local name number=1
  echo "127.0.0.1 localhost $HOSTNAME" >.addresses
  for name in "$@"; do
    ip address add 10.0.0.$number/32 dev lo && mkdir -p ".hosts/$name" || return
    echo "10.0.0.$((number++)) $name" >>.addresses
  done
  export HOSTS=$PWD/.hosts
  mount --bind .addresses /etc/hosts
}

# study FILE...: study.toml has the keys of the files, and two seeds of a tiny experiment.
study() {
  printf '%s\n' 'version = 1' 'seeds = [0, 1]' 'experiment = "examples/mlp.toml"' | cat - "$@" >study.toml
  rm -rf studies
}

# until_true COMMAND...: waits for up to a minute.
until_true() {
  for _ in {1..600}; do
    "$@" && return
    sleep 0.1
  done
  return 1
}

# last_run MEMBER: of the newest record.
last_run() { parajoule runs list --json --newest 1 | jq -r ".runs[0].$1"; }

# on_two_nodes COMMAND...: measures it as one job, whose nodes have the records folders `first` and `second`.
on_two_nodes() {
  local node folders=(first second) started=() step=$SECONDS
  rm -rf first second
  for node in 0 1; do
    echo 00000000-0000-0000-0000-00000000000$node >.boot_id.$node
    # shellcheck disable=SC2016
    SLURM_JOB_ID=$$ SLURM_STEP_ID=$step SLURM_PROCID=$node SLURM_STEP_NUM_TASKS=2 SLURM_STEP_NUM_NODES=2 unshare --mount \
      sh -c 'mount --bind "$0" /proc/sys/kernel/random/boot_id && mount -t tmpfs none /dev/shm && exec "$@"' \
      .boot_id.$node parajoule measure --records "${folders[node]}" -- "$@" &
    started+=($!)
  done
  wait "${started[0]}" && wait "${started[1]}"
}
