#!/usr/bin/env bash
# Runs one test for nextest, with a temporary directory of its own. When the test is out of time or
# interrupted, this shows its processes and logs, and leaves none of them behind.
#
# usage: scripts/testing/guard.sh TEST_BINARY [ARGUMENT...]
set -u

# The name is short because sockets lie below it. Sandboxes and databases run as other users.
dir=$(mktemp -d "${TMPDIR:-/tmp}/t.XXXXXX") || exit 1
chmod 1777 "$dir"
trap 'rm -rf "$dir"' EXIT

# What the test has started. Supervisors and their payloads leave its process group, but use its directory.
started() {
    {
        pgrep --pgroup "$test" --runstates D,R,S,T,t
        pgrep --full -- "$dir/"
        find /proc/[0-9]*/{cwd,fd} -maxdepth 1 -lname "$dir/*" | cut -d / -f 3
    } 2>/dev/null | sort -nu | grep -vx "$test"
}

has_ended() {
    ! kill -0 "$test" 2>/dev/null && [ -z "$(started)" ]
}

show_processes_and_logs() {
    echo "--- the test is out of time; its processes:"
    # shellcheck disable=SC2046
    ps -ww --forest -o pid,stat,etime,time,wchan:20,args "$test" $(started) | cut -c 1-300

    echo "--- the ends of its newest logs:"
    find "$dir" -type f -size +0 \( -name '*.log' -o -name log -o -name '*stderr' \) -printf '%T@ %p\n' |
        sort -n | tail -n 20 | cut -d ' ' -f 2- | xargs -r -d '\n' tail -v -n 30 | cut -c 1-500
}

# The test itself is killed last. Without its processes it mostly fails by itself, prints their output,
# and removes its mounts and network namespaces. Supervisors get that time to remove their control groups.
stop() {
    local pid
    for pid in $(started); do
        grep -qs '^firesteel-super' "/proc/$pid/comm" || kill -KILL "$pid"
    done

    local deadline=$((SECONDS + 5))
    until has_ended || [ "$SECONDS" -ge "$deadline" ]; do sleep 0.1; done

    kill -KILL "$test"
    started | xargs -r kill -KILL
    wait "$test"
} 2>/dev/null

trap 'test=$!; show_processes_and_logs >&2; stop; exit 124' TERM
trap 'test=$!; stop; exit 130' INT HUP QUIT

# nextest adds a dozen directories that hold no shared library, and each start of a program would search them.
LD_LIBRARY_PATH=${FIRESTEEL_TEST_LIBRARY_PATH:-}
[ -n "$LD_LIBRARY_PATH" ] || unset LD_LIBRARY_PATH

# scripts/test.sh --record
[ -z "${FIRESTEEL_TEST_COSTS:-}" ] || set -- "$FIRESTEEL_TEST_PYTHON" -I -S "${0%/*}/measure.py" "$@"

# In a process group of its own, so that nextest's signal comes here alone.
set -m
TMPDIR=$dir "$@" &
set +m
wait $!
