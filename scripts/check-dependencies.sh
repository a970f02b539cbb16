#!/usr/bin/env bash
# Checks the crates in Cargo.lock against deny.toml, with cargo-deny from conda-forge in the build directory.
#
# usage: scripts/check-dependencies.sh [CHECK...]     [default: bans licenses sources; advisories needs the internet]
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in -h | --help) sed -n '2,4s/^# \{0,1\}//p' "$0" && exit 0 ;; esac
[ $# -gt 0 ] || set -- bans licenses sources
scripts/get-conda.sh cargo-deny 0.19.0
"${CARGO_TARGET_DIR:-target}/conda/cargo-deny/bin/cargo-deny" --locked check "$@"
