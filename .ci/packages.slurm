# Debian packages, one a line: what only the stages `slurm` and `gpu` of `./check long` need.
slurm-wlm
munge
