#!/usr/bin/env bash
# Puts MinIO, an S3 server with conditional puts, into the build directory, for the tests of concurrent writes. It comes from conda-forge,
# is under the AGPL and no part of Firesteel. Without it those tests say that they have not looked.
#
# usage: scripts/get-minio.sh     quiet when it is there already
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in -h | --help) sed -n '2,5s/^# \{0,1\}//p' "$0" && exit 0 ;; esac
exec scripts/get-conda.sh minio-server 2025.01.20.14.49.07
