name: CI

on: [push, pull_request]

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  checks:
    name: ${{ matrix.steps }}
    strategy:
      fail-fast: false
      matrix:
        # The steps of .ci/run. Those in one job share a build.
        steps:
          - lint
          - clippy
          - first-run python dashboard
          - tests unprivileged
          - system
          - simulation chaos
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    # .ci/run needs root and Debian's packages; Ubuntu ships Chromium only as a snap.
    container:
      image: rust:1.100-bookworm
      # The tests create namespaces, cgroups and FUSE mounts, leave orphans to reap, and keep their files in /dev/shm.
      options: --privileged --init --tmpfs /dev/shm:rw,exec,size=12g
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2 # .ci/run installs SeaweedFS with it
        with:
          init-shell: none
      - name: Prepare the container
        run: |
          rustup component add clippy rustfmt
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: Swatinem/rust-cache@v2 # the registry and the compiled dependencies
        with:
          key: ${{ matrix.steps }}
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/pip
            ~/.npm
            ~/micromamba/pkgs
          key: tools-${{ matrix.steps }}-${{ hashFiles('.ci/common', '.ci/tools', 'python/requirements-dev.txt', 'dashboard/package-lock.json') }}
      - run: bash .ci/run ${{ matrix.steps }}
