#!/usr/bin/env bash
# What only real GPUs can tell, in a few minutes and without a network.
#
#   bench/gpu.sh pack FILE.tar.gz     where parajoule is built: all that the next command needs
#   bench/gpu.sh python [PYTHON [METHOD...]]
#                                     on a machine with NVIDIA GPUs and PyTorch, in the unpacked
#                                     archive or in a checkout: PyTorch programs on all its GPUs
#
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

pack() {
  mkdir -p "$work"/parajoule-gpu/{bench,bin,lib,python,test/python}
  cp "$top"/bench/gpu.{sh,py} "$work/parajoule-gpu/bench"
  cp "$top/test/python/traces.py" "$work/parajoule-gpu/test/python"
  cp -r "$top/python/parajoule" "$work/parajoule-gpu/python"
  cp "$build/bin/parajoule" "$work/parajoule-gpu/bin"
  for library in meter method; do
    cp -L "$libraries/libparajoule_$library.so.1" "$work/parajoule-gpu/lib"
  done
  tar -czf "$1" -C "$work" --exclude=__pycache__ parajoule-gpu
  echo "$1: unpack it on a machine with GPUs and run parajoule-gpu/bench/gpu.sh python"
}

# part NAME COMMAND...: one that fails or hangs does not keep the next from running.
part() {
  timeout 600 "${@:2}" || failed+=("$1")
}

for file in bin/parajoule lib/libparajoule_{meter,method}.so.1; do
  [ -e "$build/$file" ] || refuse "$build has no $file; build first"
done
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

case ${1:-} in
  pack)
    [ $# -eq 2 ] || refuse "pack needs the name of a file" 2
    pack "$2"
    ;;
  python)
    python=${2:-python3}
    export PYTHONPATH=$top/python:$top/test/python PYTHONDONTWRITEBYTECODE=1
    export PARAJOULE_LIBRARY=$libraries/libparajoule_meter.so.1
    export PARAJOULE_METHOD_LIBRARY=$libraries/libparajoule_method.so.1
    gpus=$("$python" -c 'import torch; print(torch.cuda.device_count())') ||
      refuse "$python has no PyTorch; name one that has: bench/gpu.sh python /path/to/python3"
    [ "${GPU_TEST:-}" = cpu ] && gpus=2
    [ "$gpus" -gt 0 ] || refuse "PyTorch finds no NVIDIA GPU here (nvidia-smi shows them)"
    failed=()
    for name in correct programs fast; do
      part "$name" "$python" "$top/bench/gpu.py" "$name" "$gpus" "${@:3}"
    done
    printf '\nparajoule measure --torch, of 24 steps on the last GPU:\n'
    part measure "$build/bin/parajoule" measure --torch --records "$work" --json "$work/told.json" \
      -- "$python" "$top/bench/gpu.py" plain "$gpus"
    part phases "$python" -c 'import json, sys
sys.exit((json.load(open(sys.argv[1]))["training"] or {}).get("steps") != 24)' "$work/told.json"
    [ ${#failed[@]} -eq 0 ] || refuse "FAILED: ${failed[*]}" 1
    echo "gpu.sh: passed"
    ;;
  *) refuse "pack FILE.tar.gz, or python [PYTHON [METHOD...]]" 2 ;;
esac
