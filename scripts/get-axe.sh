#!/usr/bin/env bash
# Puts axe-core into the build directory, for the browser tests to look for barriers with. It comes from the configured npm
# registry, is under MPL-2.0 and no part of Firesteel. Without it those tests go on and say that they have not looked.
#
# usage: scripts/get-axe.sh     quiet when it is there already
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in -h | --help) sed -n '2,5s/^# \{0,1\}//p' "$0" && exit 0 ;; esac
version=4.14.1
sha256=29348999450cdf2849a8e70b7912fc2da85a849da39c0d0d5394f51d4a9ed95c
# Where master/tests/master/axe.rs looks for it.
file="${CARGO_TARGET_DIR:-target}/axe-core/axe.min.js"

is_right() { echo "$sha256  $1" | sha256sum --check --status 2>/dev/null; }
fail() { echo "get-axe: $*" >&2 && exit 1; }

is_right "$file" && exit 0
command -v npm >/dev/null || fail "npm is not installed"
echo "get-axe: axe-core $version from $(npm config get registry 2>/dev/null)"
temp="$(mktemp -d)"
trap 'rm -rf "$temp"' EXIT
timeout 120 npm pack --silent --fetch-retries=1 --pack-destination "$temp" "axe-core@$version" >/dev/null 2>&1 ||
    fail "the registry has not sent it"
tar -xzf "$temp/axe-core-$version.tgz" -C "$temp" package/axe.min.js || fail "it is no such package"
is_right "$temp/package/axe.min.js" || fail "its SHA-256 is not the expected one: it is not used"
mkdir -p "$(dirname "$file")"
mv "$temp/package/axe.min.js" "$file"
