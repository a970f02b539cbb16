#!/usr/bin/env bash
# Makes the wheel, which pip installs on machines of the same kind without a build: the programs, the scripts that start them, and the
# Python package.
#
# usage: scripts/make-wheel.sh [DIR]     where firesteel-VERSION-py3-none-PLATFORM.whl goes [the current directory]
#
# It builds the programs, unless FIRESTEEL_BIN_DIR names ready ones. pip fetches hatchling from the configured Python registry.
set -eu
. "$(dirname "$0")/common.sh"

case "${1:-}" in
    -h | --help) print_help && exit 0 ;;
    -*) fail "unexpected argument $1" "" 2 ;;
esac
to=${1:-.}
[ -d "$to" ] || fail "$to is not a directory"
python3 -m pip --version >/dev/null 2>&1 ||
    fail "there is no python3 with pip" "python3 -m venv ~/firesteel-env && . ~/firesteel-env/bin/activate"

# Here, because pip hides the progress of a build.
[ -n "${FIRESTEEL_BIN_DIR:-}" ] || build
staging=$(mktemp -d)
trap 'rm -rf "$staging"' EXIT
FIRESTEEL_BIN_DIR=$bin_dir python3 -m pip wheel --quiet --disable-pip-version-check --no-deps --wheel-dir "$staging" "$root"
wheel=$(basename "$staging"/*.whl)
mv "$staging/$wheel" "$to/"
echo "$to/$wheel"
