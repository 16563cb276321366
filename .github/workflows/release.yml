# Publishes a GitHub release for a tag such as `v1.2.3`: binaries in the layout that `cargo binstall`
# expects, the container image, the crates and the clients. It pushes nothing to a registry.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

env:
  CARGO_TERM_COLOR: never
  RUSTUP_TOOLCHAIN: 1.100.1

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  archive:
    strategy:
      matrix:
        include:
          # The Linux binaries are statically linked.
          - { target: x86_64-unknown-linux-musl, runner: ubuntu-24.04 }
          - { target: aarch64-unknown-linux-musl, runner: ubuntu-24.04-arm }
          - { target: aarch64-apple-darwin, runner: macos-15 }
          - { target: x86_64-apple-darwin, runner: macos-15-intel }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v6
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --target ${{ matrix.target }}
      - name: Check that the tag matches the version
        run: |
          version="$(cargo pkgid --package lamport-seq-cli | sed 's/.*[#@]//')"
          [[ $GITHUB_REF_NAME == "v$version" ]] || { echo "$GITHUB_REF_NAME does not match version $version"; exit 1; }
      - name: Install the musl toolchain
        if: runner.os == 'Linux'
        run: sudo apt-get update && sudo apt-get install --yes musl-tools
      - run: .github/archive ${{ matrix.target }}
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.target }}
          path: target/archives/lseq-*.tgz*
          if-no-files-found: error

  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v6
      - name: Build and test the image that the manifests name
        run: |
          version="${GITHUB_REF_NAME#v}"
          for manifest in packaging/kubernetes*.yaml; do
            grep -qF "image: lseq:$version" "$manifest" || { echo "$manifest does not use lseq:$version"; exit 1; }
          done
          docker build -f packaging/Dockerfile -t "lseq:$version" .
          docker run --rm "lseq:$version" --store sqlite:/var/lib/lseq/ids.db alloc orders --create | cmp - <(echo 1)
          docker save --output "lseq-$version-image-amd64.tar" "lseq:$version"
          gzip "lseq-$version-image-amd64.tar"
      - uses: actions/upload-artifact@v7
        with:
          name: image
          path: lseq-*-image-amd64.tar.gz
          if-no-files-found: error

  packages:
    needs: archive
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
      - uses: actions/download-artifact@v7
        with:
          name: x86_64-unknown-linux-musl
          path: target/archives
      - uses: ./.github/actions/languages
      - run: cargo xtask check packages --archive target/archives/lseq-*.tgz
      - uses: actions/upload-artifact@v7
        with:
          name: packages
          path: target/packages/*
          if-no-files-found: error

  release:
    needs: [ci, archive, image, packages]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          path: archives
          merge-multiple: true
      - name: Publish all archives
        run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --title "$GITHUB_REF_NAME" --generate-notes archives/*
        env:
          GH_TOKEN: ${{ github.token }}
