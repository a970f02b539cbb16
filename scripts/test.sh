#!/usr/bin/env bash
# Runs every test.
#
# usage: scripts/test.sh [ARGUMENT...]     the arguments go to cargo test, for instance: --workspace sql::
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in -h | --help) sed -n '2,4s/^# \{0,1\}//p' "$0" && exit 0 ;; esac
cargo fmt --all --check
scripts/get-axe.sh || echo "test: going on without axe-core" >&2
scripts/get-duckdb.sh || echo "test: going on without DuckDB" >&2
scripts/get-moto.sh || echo "test: going on without moto" >&2
scripts/get-pyspark.sh || echo "test: going on without PySpark" >&2
# Many tests wait, for an election or a timeout.
export RUST_TEST_THREADS=${RUST_TEST_THREADS:-$(($(nproc) + 2))}
# The whole workspace is built before the first test runs: tests start programs of other crates, too.
[ $# -gt 0 ] || set -- --workspace
cargo test --locked "$@"
