#!/usr/bin/env bash
# Stops the gateway that scripts/start-thriftserver.sh started, and its users' applications.
#
# usage: scripts/stop-thriftserver.sh
set -eu
. "$(dirname "$0")/common.sh"

case "${1:-}" in
    -h | --help) print_help && exit 0 ;;
    "") stop_daemon thriftserver || echo "the Thrift server is not running" ;;
    *) fail "unexpected argument $1" "" 2 ;;
esac
