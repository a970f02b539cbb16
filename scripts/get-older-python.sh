#!/usr/bin/env bash
# Puts Python 3.14 from conda-forge into the build directory, as conda/python. Airflow and pandas 2 have no build for 3.15.
#
# usage: scripts/get-older-python.sh     quiet when it is there already
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in -h | --help) sed -n '2,4s/^# \{0,1\}//p' "$0" && exit 0 ;; esac
# The other build of this version has no global lock.
exec scripts/get-conda.sh python '3.14.6=*_cp314'
