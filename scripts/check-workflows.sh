#!/usr/bin/env bash
# Checks the GitHub workflows, with actionlint from conda-forge in the build directory.
#
# usage: scripts/check-workflows.sh
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in -h | --help) sed -n '2,4s/^# \{0,1\}//p' "$0" && exit 0 ;; esac
scripts/get-conda.sh actionlint 1.7.12
"${CARGO_TARGET_DIR:-target}/conda/actionlint/bin/actionlint" .github/workflows/*.yml
