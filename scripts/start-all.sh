#!/usr/bin/env bash
# Starts a cluster on this machine alone: a master and a worker, unless they are running.
#
# usage: scripts/start-all.sh [--warehouse DIR|URL] [--security-dir DIR] [-c CORES] [-m MEMORY] ...
#        scripts/start-all.sh --print-master
#
# --warehouse says where the cluster's tables are, and is remembered [default: ~/.firesteel/warehouse; none with --run-as].
# --security-dir takes the directory that `firesteel-master init-security` has made.
# --trust-accounts names other accounts of this machine that may use a cluster without security.
# --print-master starts nothing: it prints the master's URL, and fails if none is running.
# The other options are those of scripts/start-worker.sh. The master takes its own from the environment, such as FIRESTEEL_MASTER_PORT and
# FIRESTEEL_MASTER_WEBUI_PORT.
set -eu
. "$(dirname "$0")/common.sh"

stop=${typed}stop-all.sh
[ -z "$one_command" ] || stop="firesteel stop"
security_dir=""
warehouse=""
default_warehouse=$state_dir/warehouse
has_data_dirs=""
# They cannot enter this user's directories, so they get no default.
application_users=${FIRESTEEL_WORKER_RUN_AS:-}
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
        --security-dir)
            [ $# -ge 2 ] || fail "--security-dir needs a value" "" 2
            security_dir=$2
            shift
            ;;
        --security-dir=*) security_dir=${1#*=} ;;
        --trust-accounts)
            [ $# -ge 2 ] || fail "--trust-accounts needs a value" "" 2
            export FIRESTEEL_TRUST_ACCOUNTS=$2
            shift
            ;;
        --trust-accounts=*) export FIRESTEEL_TRUST_ACCOUNTS=${1#*=} ;;
        --print-master)
            live_pid master >/dev/null || exit 1
            ready_field master master
            exit
            ;;
        --name | --name=* | *://*) fail "unexpected argument $1" "${typed}start-worker.sh starts further workers" 2 ;;
        *)
            case "$1" in
                --data-dir | --data-dir=*) has_data_dirs=yes ;;
                --run-as) application_users=${2:-} ;;
                --run-as=*) application_users=${1#*=} ;;
            esac
            arguments+=("$1")
            ;;
    esac
    shift
done

options=()
if [ -n "$security_dir" ] && [ -d "$security_dir/master" ]; then
    options=(--security-dir "$security_dir/master")
    arguments+=(--security-dir "$security_dir/worker")
elif [ -n "$security_dir" ]; then
    # The worker's own; the master's comes from the environment.
    arguments+=(--security-dir "$security_dir")
fi
set -- ${arguments[@]+"${arguments[@]}"}

master_is_new=""
if live_pid master >/dev/null; then
    [ -z "$warehouse" ] || fail "the master is running already, with the options that it was started with" "$stop stops it"
else
    if [ -n "$warehouse" ]; then
        options+=(--warehouse "$warehouse")
    elif [ -z "$application_users" ]; then
        make_private_dir "$default_warehouse"
        options+=(--default-warehouse "$default_warehouse")
    fi
    # Drivers call the master under their own user.
    [ -z "$application_users" ] || export FIRESTEEL_TRUST_ACCOUNTS=${FIRESTEEL_TRUST_ACCOUNTS:-},$application_users
    "$root/scripts/start-master.sh" ${options[@]+"${options[@]}"} >/dev/null
    master_is_new=yes
fi
url=$(ready_field master master)
if live_pid worker-1 >/dev/null; then
    [ $# -eq 0 ] || fail "the worker is running already, with the options that it was started with" "$stop stops it"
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
next="$submit --master $url"
[ -z "$one_command" ] || next="firesteel run"
[ -z "$security_dir" ] || [ ! -d "$security_dir/operate" ] || next="$next --security-dir $security_dir/operate"
echo "next     $next job.py"
echo "stop     $stop"
