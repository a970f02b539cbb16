#!/usr/bin/env bash
# Puts moto, which answers as S3 and Glue do, into the build directory, for the tests of object stores. It comes from the configured Python
# registry, is under Apache-2.0 and no part of Firesteel. Without it those tests say that they have not looked.
#
# usage: scripts/get-moto.sh     quiet when it is there already
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in -h | --help) sed -n '2,6s/^# \{0,1\}//p' "$0" && exit 0 ;; esac
version=5.2.7
# Where tests/src/s3.rs looks for it.
target="${CARGO_TARGET_DIR:-target}"

fail() { echo "get-moto: $*" >&2 && exit 1; }

[ ! -d "$target/moto/moto-$version.dist-info" ] || [ ! -d "$target/moto/pyparsing" ] || exit 0
# That environment has the pip which Debian's python3 lacks.
scripts/get-pyspark.sh client
echo "get-moto: moto $version from the Python registry"
mkdir -p "$target"
temp="$(mktemp -d "$target/moto.XXXXXX")"
trap 'rm -rf "$temp"' EXIT
timeout 300 "$target/pyspark/bin/python" -m pip install --quiet --no-input --disable-pip-version-check --only-binary :all: --target "$temp/moto" \
    "moto[glue,s3]==$version" flask flask-cors >"$temp/log" 2>&1 || fail "the registry has not sent it: $(tail -n 1 "$temp/log")"
rm -rf "$target/moto"
mv "$temp/moto" "$target/moto"
