#!/usr/bin/env bash
# Puts PyHive, SQLAlchemy and the JDBC drivers of H2 and PostgreSQL into the build directory, for tests/gateways. With --hudi also
# Hudi's bundle for Spark 3.5. They come from the configured Python and Maven registries, and are no part of Firesteel.
#
# usage: scripts/get-gateway-clients.sh [--hudi]     quiet when they are there already
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in -h | --help) sed -n '2,5s/^# \{0,1\}//p' "$0" && exit 0 ;; esac
fail() { echo "get-gateway-clients: $*" >&2 && exit 1; }
case "$*" in "" | --hudi) ;; *) fail "unexpected argument $*" ;; esac

dir="${CARGO_TARGET_DIR:-target}/gateway-clients"
mkdir -p "$dir"
dir=$(cd "$dir" && pwd)

# get_jar GROUP ARTIFACT VERSION NAME
get_jar() {
    [ ! -e "$dir/$4.jar" ] || return 0
    scripts/get-java.sh --maven
    echo "get-gateway-clients: $2 $3 from the configured Maven repository"
    (cd "$dir" && timeout 900 mvn --batch-mode --quiet dependency:copy "-Dartifact=$1:$2:$3" -DoutputDirectory="$dir") >"$dir/log" 2>&1 ||
        fail "Maven has failed: $(grep -m 1 ERROR "$dir/log")"
    mv "$dir/$2-$3.jar" "$dir/$4.jar"
}

get_jar com.h2database h2 2.5.252 h2
get_jar org.postgresql postgresql 42.7.15 postgresql
[ $# -eq 0 ] || get_jar org.apache.hudi hudi-spark3.5-bundle_2.12 1.1.1 hudi

[ ! -e "$dir/python" ] || exit 0
scripts/get-pyspark.sh client
echo "get-gateway-clients: PyHive and SQLAlchemy from the Python registry"
rm -rf "$dir/unfinished"
timeout 900 "${CARGO_TARGET_DIR:-target}/pyspark/bin/pip" install --quiet --no-input --disable-pip-version-check --target "$dir/unfinished" \
    "PyHive[hive_pure_sasl]==0.7.0" "SQLAlchemy>=2.1,<3" || fail "PyHive could not be installed"
mv "$dir/unfinished" "$dir/python"
