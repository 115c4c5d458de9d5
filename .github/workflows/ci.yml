name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
  schedule:
    - cron: "17 2 * * *"

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}-${{ github.event_name }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: Debian ${{ matrix.debian }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        debian: [12, 13]
    container:
      image: debian:${{ matrix.debian }}
      # The tests create network and mount namespaces, loop devices and cgroups, which needs
      # --privileged. --init reaps the processes that they orphan.
      options: --privileged --init
    env:
      CCACHE_DIR: /var/cache/ccache
      CCACHE_MAXSIZE: 500M
    steps:
      # Without git, the checkout is an archive, from which no earlier release can be built.
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates ccache git
      - run: git config --global --add safe.directory "$PWD"
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          fetch-depth: 0 # real.release_upgrade builds an earlier commit
      - uses: actions/setup-node@v4 # Debian 12's is too old for the tests of the page
        with:
          node-version: 26
      - uses: actions/cache@v4
        with:
          path: /var/cache/ccache
          key: ccache-debian-${{ matrix.debian }}-${{ github.sha }}
          restore-keys: ccache-debian-${{ matrix.debian }}-
      - name: Install packages, build and test
        if: github.event_name != 'schedule'
        run: .ci/run
      - name: Run the nightly part
        if: github.event_name == 'schedule'
        run: tools/test --nightly --strict && tools/test --sanitize --no-release --strict -L real -L release

  unprivileged:
    name: Without root or network
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      image: debian:13
      options: --privileged --init # for the network namespace
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: tools/install-packages default && tools/checks/unprivileged
