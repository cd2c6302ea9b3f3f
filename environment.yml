# What builds, runs and tests Parajoule on any Linux, without root: the counterparts of .ci/packages.
# ./quickstart and ./check install it. Libraries have their newest releases that fit together.
name: parajoule
channels:
  - conda-forge
  - nodefaults
dependencies:
  - gxx>=16
  - conda-gcc-specs  # the compiler and what it builds find these libraries without activation
  - binutils
  - sysroot_linux-64=2.28  # .ci/conda names the machine's own processor
  - cmake>=4.4
  - ninja
  - ccache
  - libtorch>=2.14
  - openmpi>=5
  - openssh
  - ucx
  - openssl
  - libjpeg-turbo
  - libpng
  - zlib
  - minizip=1  # for tests; version 4 is another library, minizip-ng
  - expat
  - libnetcdf
  - hdf5
  - libmatio
  - tomlplusplus
  - cli11
  - fmt
  - nlohmann_json
  - rapidjson
  - libsqlite
  - libboost-devel
  - eigen
  - gnuplot
  - fonts-conda-forge
  - tzdata
  - gtest
  - gmock
  - python
  - pytorch-cpu
  - numpy
  - pillow
  - procps-ng
