name: languages
description: Installs the toolchains of the clients, which are newer than Debian's.

runs:
  using: composite
  steps:
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    - uses: actions/setup-go@v6
      with:
        go-version-file: xtask/clients/go/go.mod
        cache: false
    - uses: actions/setup-node@v6
      with:
        node-version-file: xtask/clients/node/package.json
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: 25
    - shell: bash
      env:
        REPOSITORY: https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven
        VERSION: 3.10.3
      run: |
        curl --fail --silent --show-error "$REPOSITORY/$VERSION/apache-maven-$VERSION-bin.tar.gz" |
          tar --extract --gzip --directory "$RUNNER_TEMP"
        echo "$RUNNER_TEMP/apache-maven-$VERSION/bin" >> "$GITHUB_PATH"
