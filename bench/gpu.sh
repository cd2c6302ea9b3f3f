#!/usr/bin/env bash
# What only real GPUs can tell, without the internet.
#
#   bench/gpu.sh pack FILE.tar.gz     where parajoule is built: all that the next commands need
#   bench/gpu.sh python [PYTHON [METHOD...]]
#                                     on a machine with NVIDIA GPUs and PyTorch, in the unpacked
#                                     archive or in a checkout: PyTorch programs on all its GPUs
#   bench/gpu.sh train [PYTHON [CASE...]]
#                                     the same for `parajoule train`, in at most 25 minutes. It
#                                     needs a build by `./quickstart --torch`, and the same version
#                                     of PyTorch; docs/gpus.md lists the cases
#   bench/gpu.sh saving [PYTHON [OPTION...]]
#                                     the claim of --save-energy beside a second run, in about ten
#                                     minutes. It needs root, or --set-limit-with COMMAND
#
# These three add their output to one file to send us: parajoule-gpu.txt, or GPU_REPORT.
# PYTHON has PyTorch (default: python3). To try the script, GPU_TEST=small times a tiny model, and
# GPU_TEST=cpu does that on CPUs. PARAJOULE_BUILD names another folder than build/release.
set -euo pipefail

refuse() {
  echo "gpu.sh: $1" >&2
  exit "${2:-3}"
}

top=$(cd "$(dirname "$0")/.." && pwd)
build=$top
[ -e "$build/lib" ] || build=${PARAJOULE_BUILD:-$top/build/release}
libraries=$build/lib
trainer=$build/libexec/parajoule/parajoule-train

has_python() {
  [ -e "$libraries/libparajoule_meter.so.1" ] && [ -e "$libraries/libparajoule_method.so.1" ]
}

# Only a trainer that is linked to a wheel's libtorch works with the PyTorch of another machine.
has_train() {
  [ -e "$trainer" ] && [[ $(ldd "$trainer") == */torch/lib/libtorch_cpu.so* ]]
}

libtorch_version() {
  "$trainer" --backend | sed -n 's/^libtorch //p'
}

pack_python() {
  mkdir -p "$1"/{python,test/python}
  cp "$top"/bench/gpu{,_report,_saving}.py "$1/bench"
  cp "$top/test/python/traces.py" "$1/test/python"
  cp -r "$top/python/parajoule" "$1/python"
  cp -L "$libraries"/libparajoule_{meter,method}.so.1 "$1/lib"
}

# The other machine has its own PyTorch, driver and glibc, which must match its dynamic loader.
pack_train() {
  mkdir -p "$1"/{examples,lib/train,libexec/parajoule}
  cp "$top"/bench/{ddp,gpu_*}.py "$1/bench"
  cp "$top"/examples/{read_checkpoint,torch_models}.py "$1/examples"
  strip --strip-debug "$trainer" -o "$1/libexec/parajoule/parajoule-train"
  cp "${trainer%-train}-spawn" "$1/libexec/parajoule"
  libtorch_version >"$1/libtorch-version"
  LD_PRELOAD='' ldd "$trainer" | sed -n 's/.* => \(.*\) (0x.*/\1/p' |
    grep -Ev '/torch/lib/|/nvidia/|/ld-linux|/lib(c|m|mvec|dl|rt|pthread|resolv|util|cuda)\.so' |
    xargs -d '\n' cp -L -t "$1/lib/train"
}

pack() {
  local to=$work/parajoule-gpu command commands=()
  mkdir -p "$to"/{bench,bin,lib}
  for command in python train; do
    if "has_$command"; then
      "pack_$command" "$to"
      commands+=("$command")
    else
      echo "gpu.sh: $command is left out: ${lacking[$command]}" >&2
    fi
  done
  [ ${#commands[@]} -gt 0 ] || refuse "there is nothing to pack"
  cp "$top/bench/gpu.sh" "$to/bench"
  strip --strip-debug "$build/bin/parajoule" -o "$to/bin/parajoule"
  tar -cf "$1" -I 'gzip -1' -C "$work" --exclude=__pycache__ parajoule-gpu
  echo "$1: unpack it on a machine with GPUs and run"
  printf '  parajoule-gpu/bench/gpu.sh %s\n' "${commands[@]}" saving
}

# part NAME COMMAND...: one that fails or hangs does not keep the next from running.
part() {
  timeout 600 "${@:2}" && return
  echo "$1 FAILED with status $?"
  failed+=("$1")
}

python_parts() {
  failed=()
  for name in correct programs fast; do
    part "$name" "$python" "$top/bench/gpu.py" "$name" "$gpus" "$@"
  done
  printf '\nparajoule measure --torch, of 24 steps on the last GPU:\n'
  part measure "$build/bin/parajoule" measure --torch --records "$work" --json "$work/told.json" \
    -- "$python" "$top/bench/gpu.py" plain "$gpus"
  part phases "$python" -c 'import json, sys
sys.exit((json.load(open(sys.argv[1]))["training"] or {}).get("steps") != 24)' "$work/told.json"
  [ ${#failed[@]} -eq 0 ] || refuse "FAILED: ${failed[*]}" 1
  echo "gpu.sh: passed"
}

# reported COMMAND...: its output also goes into the file to send, unless it has none.
reported() {
  local file=${GPU_REPORT:-parajoule-gpu.txt} status=0
  "$@" | tee "$work/output" || status=$?
  if [ -s "$work/output" ]; then
    "$python" "$top/bench/gpu_report.py" <"$work/output" >>"$file" ||
      refuse "cannot write $file; GPU_REPORT names another file"
    echo "Please read $file and send it to us: it has this output without names, addresses and paths."
  fi
  return "$status"
}

find_python() {
  python=${2:-python3}
  command -v "$python" >/dev/null ||
    refuse "there is no program $python; after $1 comes a Python that has PyTorch"
}

declare -A lacking=(
  [python]="$libraries lacks libparajoule_meter.so.1 or libparajoule_method.so.1; build first"
  [train]="$build has no trainer for a PyTorch from pip; build with ./quickstart --torch python3"
)
[ -e "$build/bin/parajoule" ] || refuse "$build has no bin/parajoule; build first"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

case ${1:-} in
  pack)
    [ $# -eq 2 ] || refuse "pack needs the name of a file" 2
    pack "$2"
    ;;
  python)
    has_python || refuse "${lacking[python]}"
    python=${2:-python3}
    export PYTHONPATH=$top/python:$top/test/python PYTHONDONTWRITEBYTECODE=1
    export PARAJOULE_LIBRARY=$libraries/libparajoule_meter.so.1
    export PARAJOULE_METHOD_LIBRARY=$libraries/libparajoule_method.so.1
    gpus=$("$python" -c 'import torch; print(torch.cuda.device_count())') ||
      refuse "$python has no PyTorch; name one that has: bench/gpu.sh python /path/to/python3"
    [ "${GPU_TEST:-}" = cpu ] && gpus=2
    [ "$gpus" -gt 0 ] || refuse "PyTorch finds no NVIDIA GPU here (nvidia-smi shows them)"
    reported python_parts "${@:3}"
    ;;
  train)
    find_python "$@"
    if [ -e "$build/libtorch-version" ]; then
      version=$(<"$build/libtorch-version")
    else
      has_train || refuse "${lacking[train]}"
      version=$(libtorch_version)
    fi
    export PYTHONPATH=$top/examples${PYTHONPATH:+:$PYTHONPATH} PYTHONDONTWRITEBYTECODE=1
    reported "$python" "$top/bench/gpu_train.py" "$build" "$version" "$work" "${@:3}"
    ;;
  saving)
    find_python "$@"
    reported "$python" "$top/bench/gpu_saving.py" "$build" "${@:3}"
    ;;
  *) refuse "the commands are pack, python, train and saving; the top of this file explains them" 2 ;;
esac
