name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

env:
  CARGO_INCREMENTAL: 0
  FIRESTEEL_REQUIRE_TOOLS: 1

jobs:
  suites:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      names: ${{ steps.read.outputs.names }}
    steps:
      - uses: actions/checkout@v5
      - id: read
        run: |
          names=$(python3 -c 'import json, sys, tomllib; print(json.dumps([*tomllib.load(sys.stdin.buffer)]))' <tests/suites.toml)
          echo "names=$names" >>"$GITHUB_OUTPUT"

  # Each suite has a new machine, which shows that it installs all that it needs.
  suite:
    needs: suites
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(needs.suites.outputs.names) }}
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - run: scripts/test.sh --suite ${{ matrix.suite }}

  # Without the older programs, this test upgrades a build to itself.
  upgrade:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    env:
      PREVIOUS_RELEASE: 4a5bb4b
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - uses: ./.github/actions/setup
      - name: Build the previous release
        run: |
          git checkout --quiet "$PREVIOUS_RELEASE"
          cargo install --locked --debug --path scripts/install --target-dir target --root "$RUNNER_TEMP/previous"
          git checkout --quiet "$GITHUB_SHA"
      - run: FIRESTEEL_TEST_OLD_PROGRAMS="$RUNNER_TEMP/previous/bin" scripts/test.sh 'upgrade::'

  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
        with:
          cache: false
      - run: scripts/check-dependencies.sh advisories

  # Local mode alone: workers and the tests need Linux.
  macos:
    runs-on: macos-15
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - run: FIRESTEEL_BUILD_PROFILE=dev python3 -m pip wheel --no-deps --wheel-dir "$RUNNER_TEMP" .
      - run: scripts/check-wheel.sh "$RUNNER_TEMP"/firesteel-*.whl
