name: mutations

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

env:
  CARGO_TERM_COLOR: never
  RUSTUP_TOOLCHAIN: 1.100.1

jobs:
  mutations:
    runs-on: ubuntu-24.04
    # xtask installs the SQL servers as root on Debian.
    container:
      image: rust:1.100.1-bookworm
      options: --init
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v6
      - uses: mamba-org/setup-micromamba@v2
      - run: git config --global --add safe.directory "$PWD"
      - run: cargo xtask check mutations
