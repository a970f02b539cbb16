#!/usr/bin/env bash
# Starts a Firesteel master on this machine, waits until it answers, and prints its URL.
#
# usage: scripts/start-master.sh [--name NAME] [--host HOST] [--port PORT] [--webui-port PORT] [--raft-port PORT]
#                                [--connect-port PORT] [--data-dir DIR] [--warehouse DIR|URL] [--join HOST:RAFT_PORT,...]
#                                [--bootstrap-expect N] ...
#
# Without more it is a cluster's only master. Three masters survive the loss of one; on each of three machines:
#   scripts/start-master.sh --host H1 --join H1,H2,H3 --bootstrap-expect 3        (and --host H2 and H3)
# One more joins a cluster that runs:  scripts/start-master.sh --host H4 --join H1,H2,H3
#
# --name NAME tells several masters on one machine apart. The other options are those of firesteel-master
# (target/release/firesteel-master --help); port 0 takes any free port.
# conf/firesteel-env.sh, if there is one, may set FIRESTEEL_* variables.
set -eu
. "$(dirname "$0")/common.sh"

name=""
data_dir=${FIRESTEEL_MASTER_DATA_DIR:-}
security_dir=${FIRESTEEL_SECURITY_DIR:-}
next=""
arguments=()
while [ $# -gt 0 ]; do
    # The value of the option before.
    case "$next" in
        data) data_dir=$1 ;;
        security) security_dir=$1 ;;
    esac
    next=""
    case "$1" in
        -h | --help) print_help && exit 0 ;;
        --name)
            [ $# -ge 2 ] || fail "--name needs a value" "" 2
            name=$2
            shift
            ;;
        --name=*) name=${1#*=} ;;
        --ready-file | --ready-file=*) fail "$1 is set by this script" "start firesteel-master itself to choose the file" 2 ;;
        *)
            case "$1" in
                --data-dir) next=data ;;
                --data-dir=*) data_dir=${1#*=} ;;
                --security-dir) next=security ;;
                --security-dir=*) security_dir=${1#*=} ;;
            esac
            arguments+=("$1")
            ;;
    esac
    shift
done
case "$name" in
    *[!A-Za-z0-9._-]* | .*) fail "--name $name: use letters, digits, '.', '_' and '-'" "" 2 ;;
esac
daemon=master${name:+-$name}
if [ -n "$name" ] && [ -z "$data_dir" ]; then
    data_dir=$masters_dir/$name
    # Where it was kept before.
    [ ! -d "$state_dir/$daemon" ] || data_dir=$state_dir/$daemon
    arguments+=(--data-dir "$data_dir")
fi

if pid=$(live_pid "$daemon"); then
    fail "a master is already running: $(ready_field "$daemon" master) (pid $pid)" \
        "${typed}stop-master.sh${name:+ --name $name} stops it; --name OTHER starts another one on this machine" 1
fi
ensure_built firesteel-master
make_private_dir "$run_dir"
for directory in "$data_dir" "$security_dir"; do
    [ -z "$directory" ] || absolute "$directory"
done >"$run_dir/$daemon.hide" || fail "cannot write to $run_dir" "is the disk full?"
start_daemon "$daemon" firesteel-master ${arguments[@]+"${arguments[@]}"}

url=$(ready_field "$daemon" master)
echo "master   $url"
echo "web page $(ready_field "$daemon" ui)"
connect=$(ready_field "$daemon" connect)
[ -z "$connect" ] || echo "notebook $connect"
echo "logs     $log_dir/$daemon.log"
if [ "$(ready_field "$daemon" forming)" = true ]; then
    echo "waits    for the other masters; its log says for which"
else
    security=${security_dir:+ --security-dir DIR/worker}
    case "$url" in
        *//127.* | *//localhost:*) echo "next     ${typed}start-worker.sh $url$security" ;;
        *) echo "next     ${typed}start-worker.sh $url --host NAME${security:- --insecure-bind}    on each machine, with its own name" ;;
    esac
fi
echo "stop     ${typed}stop-master.sh${name:+ --name $name}"
