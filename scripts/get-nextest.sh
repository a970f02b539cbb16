#!/usr/bin/env bash
# Puts cargo-nextest from conda-forge into the build directory. It gives each test a process, a time and a limit.
#
# usage: scripts/get-nextest.sh     quiet when it is there already
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in -h | --help) sed -n '2,4s/^# \{0,1\}//p' "$0" && exit 0 ;; esac
exec scripts/get-conda.sh cargo-nextest 0.9.132
