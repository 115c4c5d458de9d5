name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: Debian ${{ matrix.debian }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        debian: [12, 13]
    container:
      image: debian:${{ matrix.debian }}
      # The tests create network and mount namespaces, loop devices and cgroups, and skip those cases without
      # --privileged. --init reaps the processes that they orphan.
      options: --privileged --init
    env:
      CCACHE_DIR: /var/cache/ccache
      CCACHE_MAXSIZE: 500M
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          fetch-depth: 0 # real.release_upgrade builds an earlier commit
      - uses: actions/cache@v4
        with:
          path: /var/cache/ccache
          key: ccache-debian-${{ matrix.debian }}-${{ github.sha }}
          restore-keys: ccache-debian-${{ matrix.debian }}-
      - name: Install packages, build and test
        run: .ci/run
