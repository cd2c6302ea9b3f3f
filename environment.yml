# What builds, runs and tests Parajoule on any Linux, without root: the counterparts of .ci/packages.
# ./quickstart and ./check install it. Pinned versions are Debian 12's, or the nearest that fit.
name: parajoule
channels:
  - conda-forge
  - nodefaults
dependencies:
  - gxx=12
  - conda-gcc-specs  # the compiler and what it builds find these libraries without activation
  - binutils
  - sysroot_linux-64=2.28  # .ci/conda names the machine's own processor
  - cmake=3
  - ninja
  - ccache
  - libtorch>=2.14
  - openmpi=4.1
  - openssh
  - ucx
  - openssl
  - libjpeg-turbo
  - libpng
  - zlib
  - minizip=1.2
  - expat
  - libnetcdf
  - hdf5=1.14
  - libmatio
  - tomlplusplus=3.3
  - cli11=2.3
  - fmt
  - nlohmann_json=3.11
  - rapidjson
  - libsqlite
  - libboost-devel
  - eigen=3.4
  - gnuplot=5.4
  - fonts-conda-forge
  - tzdata
  - gtest
  - gmock
  - python
  - pytorch-cpu
  - numpy
  - pillow
  - procps-ng
