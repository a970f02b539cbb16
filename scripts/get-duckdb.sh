#!/usr/bin/env bash
# Puts DuckDB's Python package into the build directory, for the tests to compare results with. It comes from the configured
# Python registry, is under the MIT licence and no part of Firesteel. Without it those tests go on and say what they have not compared.
#
# usage: scripts/get-duckdb.sh     quiet when it is there already
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in -h | --help) sed -n '2,5s/^# \{0,1\}//p' "$0" && exit 0 ;; esac
version=2.0.1
# Where tests/src/duckdb.rs looks for it.
dir="${CARGO_TARGET_DIR:-target}/duckdb"

fail() { echo "get-duckdb: $*" >&2 && exit 1; }

[ ! -d "$dir/duckdb-$version.dist-info" ] || exit 0
# That environment has the pip which Debian's python3 lacks.
scripts/get-pyspark.sh client
echo "get-duckdb: DuckDB $version"
rm -rf "$dir" "$dir.part"
timeout 300 "${dir%/*}/pyspark/bin/python" -m pip install --quiet --no-deps --only-binary :all: --target "$dir.part" "duckdb==$version" ||
    fail "it could not be installed"
mv "$dir.part" "$dir"
