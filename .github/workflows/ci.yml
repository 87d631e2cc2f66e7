name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      long:
        description: Whether to add the long random runs, the repetitions and the check of the public crates
        type: boolean
        default: false

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    # .ci/run installs Debian's packages, and its tests make network namespaces and mount file systems.
    container:
      image: rust:1.100-bookworm
      options: --privileged --init --shm-size 2g --volume /dev:/dev
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
      - name: Install Python and the linters
        run: |
          apt-get update && apt-get install -y python3-dev python3-venv
          python3 -m venv /opt/python && echo /opt/python/bin >> "$GITHUB_PATH"
          rustup component add clippy rustfmt
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
      - run: LOCKSTEP_TEST_NO_SKIPS=1 scripts/test long
        if: inputs.long

  public-crates:
    if: inputs.long
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: cargo install --locked cargo-semver-checks
      - run: scripts/semver
