name: ci

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

env:
  CARGO_TERM_COLOR: never
  # Each job builds once, and a runner has little disk space.
  CARGO_INCREMENTAL: 0
  CARGO_PROFILE_DEV_DEBUG: false
  # Must match release.yml and the Dockerfile, so that the gate tests the compiler that builds releases.
  RUSTUP_TOOLCHAIN: 1.100.1

jobs:
  gate:
    runs-on: ubuntu-24.04
    # The gate installs its prerequisites as root on Debian. Some tests mount file systems.
    container:
      image: rust:1.100.1-bookworm
      options: --init --privileged
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
      - uses: mamba-org/setup-micromamba@v2
      - run: git config --global --add safe.directory "$PWD"
      - uses: ./.github/actions/languages
      - run: .ci/run

  # The tests that the gate leaves out.
  long:
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix:
        suite: [features, optimized-all, exhaustive, operator, secured, data-loss, node-changes, moving-rows, compat, long]
        # The gate runs only one case of each kind in these.
        include:
          - suite: simulation sources
          - suite: crashes
          - suite: nodes
          - suite: live
          - suite: clients
    # The `crashes` suite drops packets with nftables.
    container:
      image: rust:1.100.1-bookworm
      options: --init --cap-add NET_ADMIN
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v6
      - uses: mamba-org/setup-micromamba@v2
      - run: git config --global --add safe.directory "$PWD"
      - run: rustup component add clippy
      - uses: ./.github/actions/languages
      - run: cargo xtask test ${{ matrix.suite }}

  # The manual's commands, on the official base images.
  containers:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v6
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: cargo xtask check containers

  packages:
    # For a tag, release.yml runs this check together with an archive.
    if: github.ref_type != 'tag'
    runs-on: ubuntu-24.04
    # xtask installs its prerequisites as root on Debian.
    container:
      image: rust:1.100.1-bookworm
      options: --init
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          # `cargo install --git` fetches the history from this clone.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      - uses: ./.github/actions/languages
      - run: cargo xtask check packages

  semver:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      # A later version may need a newer compiler.
      - run: cargo install --locked cargo-semver-checks@0.51.0
      - run: cargo xtask check semver

  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      # The version in .ci/tools.txt.
      - run: cargo install --locked cargo-deny@0.20.2
      - run: cargo deny check advisories
