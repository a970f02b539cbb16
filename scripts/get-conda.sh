#!/usr/bin/env bash
# Puts a program from conda-forge into the build directory, as conda/PACKAGE/bin/PROGRAM. It needs micromamba, and touches nothing in
# the home directory.
#
# usage: scripts/get-conda.sh PACKAGE VERSION     quiet when it is there already
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in -h | --help) sed -n '2,5s/^# \{0,1\}//p' "$0" && exit 0 ;; esac

fail() { echo "get-conda: $*" >&2 && exit 1; }

[ $# -eq 2 ] || fail "expected PACKAGE VERSION"
package=$1
version=$2
mkdir -p "${CARGO_TARGET_DIR:-target}/conda"
conda=$(cd "${CARGO_TARGET_DIR:-target}/conda" && pwd)
dir=$conda/$package

[ "$(cat "$dir/installed" 2>/dev/null)" != "$version" ] || exit 0
command -v micromamba >/dev/null ||
    fail "$package comes from conda-forge, and micromamba is not installed: https://mamba.readthedocs.io says how to get it"
echo "get-conda: $package $version from conda-forge"
temp=$(mktemp -d "$conda/.download.XXXXXX")
trap 'rm -rf "$temp"' EXIT
rm -rf "$dir"
# An environment cannot be moved, so a file says that it is whole.
HOME=$temp timeout 600 micromamba create --yes --quiet --root-prefix "$temp/root" --prefix "$dir" --override-channels \
    --channel conda-forge "$package==$version" >"$temp/log" 2>&1 || fail "$package could not be installed: $(tail -n 3 "$temp/log")"
echo "$version" >"$dir/installed"
