name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

# Each job runs one stage of .ci/run, so a failure can be reproduced locally with the same command.
jobs:
  check:
    name: ${{ matrix.stage }}
    strategy:
      fail-fast: false
      matrix:
        stage: [lint, unit, interface, integration, examples, release]
    runs-on: ubuntu-latest
    timeout-minutes: 45
    container:
      image: swift:6.3-bookworm
      # The tests kill the parents of some processes, and need an init process to reap the orphans.
      options: --init
    steps:
      - uses: actions/checkout@v4
        with:
          # The rolling-update test builds an earlier release from the history.
          fetch-depth: 0
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update -q && apt-get install -qy --no-install-recommends python3 python3-venv
      - name: Check the workflows
        if: matrix.stage == 'lint'
        uses: docker://rhysd/actionlint:1.7.7
      - run: .ci/run ${{ matrix.stage }}
