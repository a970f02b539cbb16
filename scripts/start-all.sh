#!/usr/bin/env bash
# Starts a cluster on this machine alone: a master and a worker, unless they are running.
#
# usage: scripts/start-all.sh [--warehouse DIR|URL] [-c CORES] [-m MEMORY] ...
#
# --warehouse says where the cluster's tables are, and is remembered [default: ~/.firesteel/warehouse; none with --run-as].
# The other options are those of scripts/start-worker.sh. The master takes its own from the environment, such as FIRESTEEL_MASTER_PORT and
# FIRESTEEL_MASTER_WEBUI_PORT.
set -eu
. "$(dirname "$0")/common.sh"

warehouse=""
default_warehouse=$state_dir/warehouse
has_data_dirs=""
# They cannot enter this user's directories, so they get no default.
has_other_users=${FIRESTEEL_WORKER_RUN_AS:-}
arguments=()
while [ $# -gt 0 ]; do
    case "$1" in
        -h | --help) print_help && exit 0 ;;
        --warehouse)
            [ $# -ge 2 ] || fail "--warehouse needs a value" "" 2
            warehouse=$2
            shift
            ;;
        --warehouse=*) warehouse=${1#*=} ;;
        --name | --name=* | *://*) fail "unexpected argument $1" "${typed}start-worker.sh starts further workers" 2 ;;
        *)
            case "$1" in
                --data-dir | --data-dir=*) has_data_dirs=yes ;;
                --run-as | --run-as=*) has_other_users=yes ;;
            esac
            arguments+=("$1")
            ;;
    esac
    shift
done
set -- ${arguments[@]+"${arguments[@]}"}

master_is_new=""
if live_pid master >/dev/null; then
    [ -z "$warehouse" ] || fail "the master is running already, with the options that it was started with" "${typed}stop-all.sh stops it"
else
    options=()
    if [ -n "$warehouse" ]; then
        options=(--warehouse "$warehouse")
    elif [ -z "$has_other_users" ]; then
        make_private_dir "$default_warehouse"
        options=(--default-warehouse "$default_warehouse")
    fi
    "$root/scripts/start-master.sh" ${options[@]+"${options[@]}"} >/dev/null
    master_is_new=yes
fi
url=$(ready_field master master)
if live_pid worker-1 >/dev/null; then
    [ $# -eq 0 ] || fail "the worker is running already, with the options that it was started with" "${typed}stop-all.sh stops it"
else
    # A worker with data directories lets applications write nowhere else.
    if [ -d "$default_warehouse" ] && [ -z "$warehouse" ]; then
        [ -z "$has_data_dirs" ] || set -- "$@" --data-dir "$default_warehouse"
        [ -z "${FIRESTEEL_WORKER_DATA_DIR:-}" ] || export FIRESTEEL_WORKER_DATA_DIR=$FIRESTEEL_WORKER_DATA_DIR,$default_warehouse
    fi
    if ! "$root/scripts/start-worker.sh" "$url" "$@" >/dev/null; then
        [ -z "$master_is_new" ] || stop_daemon master >/dev/null
        exit 1
    fi
fi

echo "master   $url"
echo "web page $(ready_field master ui)"
connect=$(ready_field master connect)
[ -z "$connect" ] || echo "notebook $connect"
echo "logs     $log_dir"
echo "next     $submit --master $url job.py"
echo "stop     ${typed}stop-all.sh"
