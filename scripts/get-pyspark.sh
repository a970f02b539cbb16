#!/usr/bin/env bash
# Puts PySpark's client into the build directory, for the tests to submit scripts with: the newest and the oldest version that Firesteel
# serves. It comes from the configured Python registry, is under the Apache licence and needs no Java.
#
# usage: scripts/get-pyspark.sh     quiet when it is there already
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in -h | --help) sed -n '2,5s/^# \{0,1\}//p' "$0" && exit 0 ;; esac
newest=4.3.0
oldest=4.0.0
# Where tests/src/pyspark.rs looks for it.
dir="${CARGO_TARGET_DIR:-target}/pyspark"

fail() { echo "get-pyspark: $*" >&2 && exit 1; }

[ "$(cat "$dir/versions" 2>/dev/null)" != "$newest $oldest" ] || exit 0
echo "get-pyspark: pyspark-client $newest and $oldest"
rm -rf "$dir"
python3 -m venv "$dir" || fail "Python cannot make a virtual environment"
timeout 600 "$dir/bin/pip" install --quiet "pyspark-client==$newest" "pandas<3" || fail "it could not be installed"
timeout 600 "$dir/bin/pip" install --quiet --no-deps --target "$dir/oldest" "pyspark-client==$oldest" || fail "$oldest could not be installed"
echo "$newest $oldest" >"$dir/versions"
