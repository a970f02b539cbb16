#!/usr/bin/env bash
# Puts Zig and cargo-zigbuild into the build directory, from the configured Python registry. Zig's C compiler and linker build for
# another processor and for an older glibc than this machine's.
#
# usage: scripts/get-zig.sh     quiet when they are there already
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in -h | --help) sed -n '2,5s/^# \{0,1\}//p' "$0" && exit 0 ;; esac
dir="${CARGO_TARGET_DIR:-target}/zig"
tools="ziglang==0.15.2 cargo-zigbuild==0.24.1"

fail() { echo "get-zig: $*" >&2 && exit 1; }

[ "$(cat "$dir/tools" 2>/dev/null)" != "$tools" ] || exit 0
echo "get-zig: $tools"
rm -rf "$dir"
python3 -m venv "$dir" || fail "Python cannot make a virtual environment: apt-get install python3-venv"
# shellcheck disable=SC2086
timeout 600 "$dir/bin/pip" install --quiet --disable-pip-version-check --only-binary :all: $tools || fail "they could not be installed"
echo "$tools" >"$dir/tools"
