name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

# Each `check` job runs one stage of .ci/run, so a failure can be reproduced locally with the same command.
jobs:
  check:
    name: ${{ matrix.stage }}
    strategy:
      fail-fast: false
      matrix:
        stage: [lint, databases, unit, interface, integration, examples, release]
    runs-on: ubuntu-latest
    timeout-minutes: 45
    container:
      image: swift:6.3-bookworm
      # The tests kill the parents of some processes, and need an init process to reap the orphans.
      options: --init
    steps:
      - uses: actions/checkout@v7
        with:
          # The rolling-update test builds an earlier release from the history.
          fetch-depth: 0
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update -q && apt-get install -qy --no-install-recommends python3 python3-venv
      - name: Check the workflows
        if: matrix.stage == 'lint'
        uses: docker://rhysd/actionlint:1.7.12
      - run: .ci/run ${{ matrix.stage }}

  # The repository has no Package.resolved and this job has no cache, so it uses the newest allowed dependencies.
  extended:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: swift:6.3-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update -q && apt-get install -qy --no-install-recommends python3 python3-venv
      - run: .ci/run extended

  arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 45
    container:
      image: swift:6.3-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v7
      - run: apt-get update -q && apt-get install -qy --no-install-recommends python3
      - run: ./zk-config/setup && ZOOKEEPER_LOCKS_WARNINGS_AS_ERRORS=1 swift test -debug-info-format none
      - run: .ci/run unit

  # The oldest supported compiler.
  swift-6-2:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    container:
      image: swift:6.2.3-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v7
        with:
          # SwiftPM cannot depend on a shallow clone.
          fetch-depth: 0
      - name: Prepare the container
        run: |
          git config --global --add safe.directory '*'
          apt-get update -q && apt-get install -qy --no-install-recommends python3
      - run: Tests/Checks/new-package -c release
      - run: ZOOKEEPER_LOCKS_TESTS=thorough swift test
      - run: swift build --enable-all-traits

  # These jobs use the compiler's default build system, and do not treat warnings as errors.
  swift-6-4:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: swift:6.4-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - name: Prepare the container
        run: |
          git config --global --add safe.directory '*'
          apt-get update -q && apt-get install -qy --no-install-recommends python3
      - run: Tests/Checks/new-package -c release
      - run: swift run fair-queue
      - run: ZOOKEEPER_LOCKS_TESTS=thorough swift test
      - run: swift build --enable-all-traits
      - run: examples/zklock/build-deb

  swift-nightly:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: swiftlang/swift:nightly-main-noble
      options: --init
    steps:
      - uses: actions/checkout@v7
      - run: apt-get update -q && apt-get install -qy --no-install-recommends python3
      - run: ./zk-config/setup && swift test
      - run: swift test -c release --filter BindingProbeTests
      - run: swift build --enable-all-traits

  # These platforms have no usable C client, so each job takes a lock over the SwiftNIO transport.
  ubuntu-22-04:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    container: swift:6.3-jammy
    services:
      zookeeper:
        image: zookeeper:3.9
    steps:
      - uses: actions/checkout@v7
      - run: ZOOKEEPER_SERVERS=zookeeper:2181 swift run -c release --package-path Tests/Programs/Platforms

  static-linux-sdk:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    container: swift:6.3.1-bookworm
    services:
      zookeeper:
        image: zookeeper:3.9
    steps:
      - uses: actions/checkout@v7
      - name: Install the SDK that matches the toolchain
        run: |
          apt-get update -q && apt-get install -qy --no-install-recommends curl jq
          sdk=$(curl -fsSL https://www.swift.org/api/v1/install/releases.json |
            jq -c '.[] | select(.name == "6.3.1") | .platforms[] | select(.platform == "static-sdk")')
          version=$(echo "$sdk" | jq -r '.version // "0.0.1"')
          swift sdk install --checksum "$(echo "$sdk" | jq -r .checksum)" \
            "https://download.swift.org/swift-6.3.1-release/static-sdk/swift-6.3.1-RELEASE/swift-6.3.1-RELEASE_static-linux-$version.artifactbundle.tar.gz"
      - run: swift build --swift-sdk x86_64-swift-linux-musl --enable-all-traits --target ZooKeeperTestKit
      - run: swift build --package-path Tests/Programs/Platforms --swift-sdk x86_64-swift-linux-musl
      - run: ZOOKEEPER_SERVERS=zookeeper:2181 Tests/Programs/Platforms/.build/x86_64-swift-linux-musl/debug/take-lock

  macos:
    runs-on: macos-26
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - run: swift test
      - run: brew install zookeeper && zkServer start
      - run: swift run --package-path Tests/Programs/Platforms
