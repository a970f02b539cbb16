#!/usr/bin/env bash
# Restarts workers that scripts/start-worker.sh started, with the programs that are there now: new ones belong where the old ones
# were. What runs under them goes on.
#
# usage: scripts/restart-worker.sh [--name NAME]     one worker; all of this machine without a name
set -eu
. "$(dirname "$0")/common.sh"

case "${1:-}" in
    -h | --help) print_help && exit 0 ;;
    --name) workers=worker-${2:?--name needs a value} ;;
    --name=*) workers=worker-${1#*=} ;;
    "") workers=$(worker_names) ;;
    *) fail "unexpected argument $1" "" 2 ;;
esac
[ -n "$workers" ] || fail "no worker is running"
for worker in $workers; do
    pid=$(live_pid "$worker") || fail "$worker is not running"
    # It executes again what it was started as.
    IFS= read -r -d '' program <"/proc/$pid/cmdline" || fail "cannot see what $worker was started as"
    [ "$program" -ef "$bin_dir/firesteel-worker" ] ||
        fail "$worker would start $program again, and not $bin_dir/firesteel-worker" \
            "put the new programs where the old ones are (docs/operate/operations.md), or use the scripts there"
    # The process stays the same, and says anew that it is ready.
    rm -f "$run_dir/$worker.ready"
    kill -HUP "$pid"
    deadline=$((SECONDS + start_timeout))
    while [ ! -s "$run_dir/$worker.ready" ]; do
        live_pid "$worker" >/dev/null || fail "$worker has ended" "its log says why: $log_dir/$worker.log"
        [ "$SECONDS" -lt "$deadline" ] || fail "$worker was not ready after $start_timeout s" "its log: $log_dir/$worker.log"
        sleep 0.02
    done
    echo "restarted $worker (pid $pid)"
done
