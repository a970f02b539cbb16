#!/usr/bin/env bash
# Starts the HiveServer2 gateway on this machine, for dbt, Beeline and BI tools, and waits until it listens.
#
# usage: scripts/start-thriftserver.sh [--master MASTER_URL] [--hiveconf KEY=VALUE] [--conf KEY=VALUE] ...
#
# It takes the usual options of Spark's script of this name. `submit thrift-server --help` lists them all.
set -eu
. "$(dirname "$0")/common.sh"

for argument in "$@"; do
    case "$argument" in -h | --help) print_help && exit 0 ;; esac
done
if pid=$(live_pid thriftserver); then
    fail "the Thrift server is already running (pid $pid)" "${typed}stop-thriftserver.sh stops it"
fi
ensure_built submit
ensure_built firesteel-engine
start_daemon thriftserver submit thrift-server "$@"

echo "address  $(ready_field thriftserver address)"
echo "logs     $log_dir/thriftserver.log"
echo "stop     ${typed}stop-thriftserver.sh"
