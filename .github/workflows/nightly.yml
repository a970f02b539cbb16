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
        suite: [core, platform, sql, pyspark, releases, lakes, databases, streams, hadoop, jvm, ml]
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
      - run: scripts/check-dependencies.sh advisories
