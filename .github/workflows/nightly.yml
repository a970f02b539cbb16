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
  # Each suite has a new machine, which shows that it installs all that it needs.
  suite:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        suite: [core, platform, sql, pyspark, releases, hosts, lakes, databases, streams, hadoop, jvm, ml]
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
      - run: scripts/test.sh --suite ${{ matrix.suite }} --seed ${{ github.run_number }}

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
