#!/usr/bin/env bash
# Stops every worker and every master that the scripts started on this machine.
#
# usage: scripts/stop-all.sh
set -eu
scripts=$(dirname "$0")
. "$scripts/common.sh"
case "${1:-}" in -h | --help) print_help && exit 0 ;; esac
# Workers first, so that they can say goodbye.
"$scripts/stop-worker.sh"
"$scripts/stop-master.sh"
