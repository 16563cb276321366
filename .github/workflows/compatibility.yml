name: compatibility

on:
  push:
    branches: [main]
  pull_request:
    paths:
      - .github/workflows/compatibility.yml
      - Cargo.lock
      - cli/src/commands/init.rs
      - cli/tests/**
      - cql/**
      - doctor/**
      - src/server/**
      - src/store/cql/**
      - tests/live/**
      - tests/support/**
      - xtask/**
  workflow_dispatch:

permissions:
  contents: read

env:
  CARGO_TERM_COLOR: never
  RUSTUP_TOOLCHAIN: 1.100.1

jobs:
  cassandra:
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix:
        task: [matrix 3.11, matrix 4.0, matrix 4.1, matrix 5.0, matrix 6.0, upgrade]
    # xtask installs its prerequisites as root on Debian.
    container:
      image: rust:1.100.1-bookworm
      options: --init
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v6
      - uses: mamba-org/setup-micromamba@v2
      - run: cargo xtask check ${{ matrix.task }}

  scylladb:
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix:
        mode: [tablets, vnodes]
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v6
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      # Some live tests migrate from a SQL server.
      - uses: mamba-org/setup-micromamba@v2
      - run: >-
          sudo apt-get update && sudo apt-get install --yes --no-install-recommends
          mariadb-client-core mariadb-server-core pgbouncer postgresql-client sqlite3
      # The nodes share the host's limit on asynchronous I/O requests.
      - run: sudo sysctl -w fs.aio-max-nr=1048576
      - run: cargo xtask check scylladb ${{ matrix.mode }}
