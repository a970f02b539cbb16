#!/usr/bin/env bash
# Starts a cluster on this machine alone: a master and a worker, unless they are running.
#
# usage: scripts/start-all.sh [-c CORES] [-m MEMORY] ...
#
# The options are those of scripts/start-worker.sh. The master takes its own from the environment, such as FIRESTEEL_MASTER_PORT and
# FIRESTEEL_MASTER_WEBUI_PORT.
set -eu
. "$(dirname "$0")/common.sh"

for argument in "$@"; do
    case "$argument" in
        -h | --help) print_help && exit 0 ;;
        --name | --name=* | *://*) fail "unexpected argument $argument" "${typed}start-worker.sh starts further workers" 2 ;;
    esac
done

master_is_new=""
if ! live_pid master >/dev/null; then
    "$root/scripts/start-master.sh" >/dev/null
    master_is_new=yes
fi
url=$(ready_field master master)
if live_pid worker-1 >/dev/null; then
    [ $# -eq 0 ] || fail "the worker is running already, with the options that it was started with" "${typed}stop-all.sh stops it"
elif ! "$root/scripts/start-worker.sh" "$url" "$@" >/dev/null; then
    [ -z "$master_is_new" ] || stop_daemon master >/dev/null
    exit 1
fi

echo "master   $url"
echo "web page $(ready_field master ui)"
connect=$(ready_field master connect)
[ -z "$connect" ] || echo "notebook $connect"
echo "logs     $log_dir"
echo "next     $submit --master $url job.py"
echo "stop     ${typed}stop-all.sh"
