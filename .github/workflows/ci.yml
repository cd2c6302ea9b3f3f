# Pull requests get ./check. A tag gets the files of a release, as an artifact to upload to PyPI.
name: CI
on:
  pull_request:
  push:
    tags: ["v*"]
permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 150
    container:
      image: debian:12
      options: --init --privileged --shm-size=4g  # the tests make namespaces and share memory
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0  # ./check compares with the commit in .ci/checked
      - run: git config --global safe.directory "$GITHUB_WORKSPACE"
      - if: github.event_name == 'pull_request'
        run: ./check
      - if: github.event_name == 'push'
        run: .ci/wheel dist
      - if: github.event_name == 'push'
        uses: actions/upload-artifact@v4
        with:
          name: dist
          path: dist
          if-no-files-found: error
