# Each system runs ./quickstart and ./check. A tag also gets the files of a release, to upload to PyPI.
# Every week and for tags, the full check and the stage pytorch run, whatever the mark says.
name: CI
on:
  pull_request:
  push:
    tags: ["v*"]
  schedule:
    - cron: "17 3 * * 1"
permissions:
  contents: read

jobs:
  build:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-latest
    timeout-minutes: 150
    strategy:
      fail-fast: false
      matrix:
        image: ["debian:12", "debian:13", "ubuntu:22.04", "ubuntu:24.04"]
    container:
      image: ${{ matrix.image }}
      options: --init --privileged --shm-size=4g  # the tests make namespaces and share memory
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git libc6-dev
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0  # ./check compares with the commit in .ci/checked
      - run: git config --global safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/gcc /
      - run: ./quickstart
      - run: ./check
      - if: github.event_name == 'push' && matrix.image == 'debian:12'
        run: .ci/wheel dist
      - if: github.event_name == 'push' && matrix.image == 'debian:12'
        uses: actions/upload-artifact@v4
        with:
          name: dist
          path: dist
          if-no-files-found: error

  full:
    if: github.event_name != 'pull_request'
    runs-on: ubuntu-latest
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        check: ["full", "long pytorch"]
    container:
      image: debian:12  # only its formatter and linters count
      options: --init --privileged --shm-size=4g
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git libc6-dev python3-venv
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - run: git config --global safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/gcc /
      - run: ./quickstart build
      - run: ./check ${{ matrix.check }}
