#!/usr/bin/env bash
# A language model from nothing: a small GPT-2 learns English sayings with two ranks in a few
# minutes, and then writes its own. Options go to both commands: --set text.path=FILE.
set -euo pipefail
cd "$(dirname "$0")/.."
parajoule=build/release/bin/parajoule

echo "Training examples/text.toml"
"$parajoule" train examples/text.toml "$@"
echo
"$parajoule" generate examples/text.toml --prompt "The meaning of life is" "$@"
