# Shared by the scripts beside it; sourced, not run.
# Settings come from the environment and from conf/firesteel-env.sh:
#   FIRESTEEL_BIN_DIR      where the programs are                  [bin in a package or wheel, else target/release, built when absent]
#   FIRESTEEL_RUN_DIR      pid files of what the scripts started   [~/.firesteel/run/HOST]
#   FIRESTEEL_LOG_DIR      logs                                    [~/.firesteel/logs/HOST]
#   FIRESTEEL_WORKER_DIR   one directory per worker is made here   [~/.firesteel/work/HOST]
#                          (applications see none of these three: keep no tables there)
#   FIRESTEEL_CONF_DIR     where firesteel-env.sh is               [conf; of a wheel PREFIX/etc/firesteel]
#   FIRESTEEL_START_TIMEOUT, FIRESTEEL_STOP_TIMEOUT  seconds       [30, 45: a driver has 30 to end]
# shellcheck shell=bash

# With it, cd may print where it goes.
unset CDPATH
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
# Where pip has installed the wheel, if its launcher has started this script. Messages name scripts as they are typed.
prefix=${FIRESTEEL_PREFIX:-}
typed=scripts/
conf_dir=$root/conf
if [ -n "$prefix" ]; then
    typed=""
    conf_dir=$prefix/etc/firesteel
fi
conf_dir=${FIRESTEEL_CONF_DIR:-$conf_dir}
if [ -f "$conf_dir/firesteel-env.sh" ]; then
    set -a
    # shellcheck source=/dev/null
    . "$conf_dir/firesteel-env.sh"
    set +a
fi

fail() {
    printf 'error: %s\n' "$1" >&2
    [ $# -lt 2 ] || printf 'hint: %s\n' "$2" >&2
    exit "${3:-1}"
}

# absolute PATH [BASE]: a relative path starts from BASE [the current directory]
absolute() {
    case "$1" in
        /*) echo "$1" ;;
        *) echo "${2:-$PWD}/$1" ;;
    esac
}

# The comment at the top of a script is its help.
print_help() {
    sed -n '2,/^[^#]/{/^#/s/^# \{0,1\}//p;}' "$0" |
        if [ -n "$one_command" ]; then sed -E 's/scripts\/(start|stop)-all.sh/firesteel \1/'; else cat; fi |
        if [ -n "$prefix" ]; then sed "s|scripts/||g; s|target/release/||g; s|^conf/|PREFIX/etc/firesteel/|"; else cat; fi
}

[ -n "${HOME:-}" ] || fail "HOME is not set" "set it, or FIRESTEEL_RUN_DIR, FIRESTEEL_LOG_DIR and FIRESTEEL_WORKER_DIR and HOME=/nonexistent"
state_dir=$HOME/.firesteel
# Machines may share the home directory.
host=$(uname -n)
run_dir=${FIRESTEEL_RUN_DIR:-$state_dir/run/$host}
log_dir=${FIRESTEEL_LOG_DIR:-$state_dir/logs/$host}
worker_dir=${FIRESTEEL_WORKER_DIR:-$state_dir/work/$host}
# Of masters with a name.
masters_dir=$state_dir/masters
start_timeout=${FIRESTEEL_START_TIMEOUT:-30}
stop_timeout=${FIRESTEEL_STOP_TIMEOUT:-45}
# In a package (scripts/package.sh) and a wheel they are there, and nothing can be built.
if [ -z "${FIRESTEEL_BIN_DIR:-}" ] && [ -d "${prefix:-$root}/bin" ]; then
    FIRESTEEL_BIN_DIR=${prefix:-$root}/bin
fi
# Cargo takes a relative one from where it is run, which is the root here.
target_dir=$(absolute "${CARGO_TARGET_DIR:-target}" "$root")
cargo_profile=release
bin_dir=$(absolute "${FIRESTEEL_BIN_DIR:-$target_dir/release}" "$PWD")
submit=$bin_dir/submit
[ ! "$(command -v submit)" -ef "$submit" ] || submit=submit

# `firesteel start` and `firesteel stop` set it.
one_command=${FIRESTEEL_ONE_COMMAND:-}
unset FIRESTEEL_ONE_COMMAND

make_private_dir() {
    (umask 077 && mkdir -p "$1") || fail "cannot create the directory $1"
    [ -w "$1" ] || fail "cannot write to the directory $1"
}

# require_program PROGRAM WHO_NEEDS_IT DEBIAN_PACKAGE
require_program() {
    command -v "$1" >/dev/null || fail "there is no $1, which $2" "install it, for instance: apt-get install $3"
}

# require_linux WHO_NEEDS_IT
require_linux() {
    [ "$(uname -s)" = Linux ] || fail "$1 Linux" "local mode does not: docs/start/local-mode.md"
}

require_rust() {
    local needed found
    command -v cargo >/dev/null || fail "there is no cargo, which the build needs" "https://rustup.rs installs Rust"
    needed=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' "$root/Cargo.toml")
    found=$(cd "$root" && cargo --version) || fail "cargo does not run" "rustup default stable"
    printf '%s\n' "cargo $needed" "$found" | sort -C -V ||
        fail "the build needs Rust $needed or later, and this is $found" "rustup update, or see https://rustup.rs"
}

# Each check has a subshell, so that one run names all that is missing.
require_toolchain() {
    local code=0
    (require_rust) || code=1
    (require_program cc "the build needs" build-essential) || code=1
    # librdkafka's configure script insists on it.
    (require_program c++ "the build of Kafka's client needs" build-essential) || code=1
    (require_program make "the build of Kafka's client needs" make) || code=1
    (require_program perl "the build of Kafka's client needs" perl) || code=1
    [ "$code" = 0 ] || exit "$code"
}

# require_python [WHO_NEEDS_IT MINOR_VERSION]
require_python() {
    local who=${1:-PySpark scripts need} minor=${2:-10}
    require_program python3 "$who" python3-venv
    python3 -c "import sys; sys.exit(sys.version_info < (3, $minor))" ||
        fail "$who Python 3.$minor or later, and this is $(python3 --version)" "put a newer python3 first on the PATH"
}

# has_pyspark PYTHON: whether it has PySpark 4 and what its client imports. Importing them would take seconds.
has_pyspark() {
    "$1" -c '
from importlib.util import find_spec
from runpy import run_path
assert all(map(find_spec, ["pyspark", "grpc", "grpc_status", "pandas", "pyarrow"]))
version = run_path(find_spec("pyspark").submodule_search_locations[0] + "/version.py")["__version__"]
assert int(version.split(".")[0]) >= 4' 2>/dev/null
}

# Builds the five programs with $cargo_profile.
build() {
    require_toolchain
    echo "building; the first time takes a while (docs/start/installing.md says how long) ..." >&2
    (
        cd "$root"
        # These programs stay on this machine, so they need not wait for an OpenSSL of their own.
        if [ "$cargo_profile" = dev ] && pkg-config --atleast-version 3 openssl 2>/dev/null; then
            export OPENSSL_NO_VENDOR=${OPENSSL_NO_VENDOR:-1}
        fi
        cargo build --locked --package firesteel --profile "$cargo_profile"
    ) || fail "the build failed"
}

has_programs() {
    local program
    for program in submit firesteel-{master,worker,supervisor,engine}; do [ -x "$bin_dir/$program" ] || return 1; done
}

version() {
    sed -n 's/^version = "\(.*\)"/\1/p' "$root/Cargo.toml"
}

# The processor that the programs are built for, from their ELF header. They need not run here.
machine_of_programs() {
    case $(od -An -tx1 -j18 -N2 "$bin_dir/submit" | tr -d ' ') in
        3e00) echo x86_64 ;;
        b700) echo aarch64 ;;
        *) uname -m ;;
    esac
}

image_builder() {
    command -v buildah || command -v podman || command -v docker
}

# Chooses the unoptimised build, which the tests also leave, where no optimised one is there. Returns 1 if it does not.
fall_back_to_dev_build() {
    [ -z "${FIRESTEEL_BIN_DIR:-}" ] && ! has_programs || return 1
    cargo_profile=dev
    bin_dir=$target_dir/debug
}

# Builds all programs unless the named one is there.
ensure_built() {
    [ ! -x "$bin_dir/$1" ] || return 0
    [ -z "${FIRESTEEL_BIN_DIR:-}" ] || fail "there is no $1 in $bin_dir" "FIRESTEEL_BIN_DIR names the directory of the programs"
    build
    [ -x "$bin_dir/$1" ] || fail "the build made no $bin_dir/$1"
}

# When the process started, in clock ticks since boot: with the pid it names one process for ever.
start_time() {
    local stat
    { read -r stat <"/proc/$1/stat"; } 2>/dev/null || return 1
    # The name in parentheses may hold anything; the fields after it are counted.
    # shellcheck disable=SC2086
    set -- ${stat##*) }
    # A zombie has ended.
    [ "$1" != Z ] && echo "${20}"
}

# Prints the pid when the process of this pid file lives. A pid that was given to another process does not count.
live_pid() {
    local pid started
    { read -r pid started <"$run_dir/$1.pid"; } 2>/dev/null || return 1
    [ -n "$pid" ] && [ "$(start_time "$pid")" = "$started" ] && echo "$pid"
}

# A field of the small JSON document that a daemon writes when it is ready.
ready_field() {
    sed -n 's/.*"'"$2"'": *"\{0,1\}\([^",}]*\).*/\1/p' "$run_dir/$1.ready" 2>/dev/null
}

# Keeps the last logs: NAME.log, NAME.log.1 ... NAME.log.5. While a daemon runs that is for scripts/logrotate.conf to do.
rotate_log() {
    local n
    [ -s "$1" ] || return 0
    for n in 4 3 2 1; do
        [ ! -f "$1.$n" ] || mv -f "$1.$n" "$1.$((n + 1))"
    done
    mv -f "$1" "$1.1"
}

give_up() {
    kill -KILL "$1" 2>/dev/null || true
    # Collected here, or bash would tell about it.
    wait "$1" 2>/dev/null || true
    rm -f "$run_dir/$2.pid" "$run_dir/$2.ready"
}

# start_daemon NAME PROGRAM ARGUMENT...: starts it detached from this terminal and waits until it says that it is ready.
start_daemon() {
    local name=$1 program=$2 pid code log pid_file ready_file deadline
    shift 2
    require_linux "masters and workers need"
    make_private_dir "$run_dir"
    make_private_dir "$log_dir"
    log=$log_dir/$name.log
    pid_file=$run_dir/$name.pid
    ready_file=$run_dir/$name.ready
    if [ -e "$pid_file" ] && ! live_pid "$name" >/dev/null; then
        rm -f "$pid_file"
    fi
    # Only one of two scripts can create the file; it names this script until the daemon has a pid.
    if ! (set -C && echo "$$ $(start_time $$)" >"$pid_file") 2>/dev/null; then
        fail "$name is already running or starting (pid $(live_pid "$name" || echo '?'))"
    fi
    rm -f "$ready_file"
    rotate_log "$log"
    if ! echo "$(date '+%Y-%m-%d %H:%M:%S') $program $*" >"$log"; then
        rm -f "$pid_file"
        fail "cannot write the log $log" "is the disk full?"
    fi
    # In a process group of its own: Ctrl-C here is not for the daemon.
    set -m
    nohup "$bin_dir/$program" "$@" --ready-file "$ready_file" </dev/null >>"$log" 2>&1 &
    pid=$!
    set +m
    echo "$pid $(start_time "$pid" || true)" >"$pid_file.new" && mv -f "$pid_file.new" "$pid_file"
    deadline=$((SECONDS + start_timeout))
    while [ ! -s "$ready_file" ]; do
        if ! start_time "$pid" >/dev/null; then
            code=0
            wait "$pid" || code=$?
            rm -f "$pid_file"
            echo "$name ended with code $code; the end of $log:" >&2
            tail -n 15 "$log" | sed 's/^/  /' >&2
            exit 1
        fi
        if [ "$SECONDS" -ge "$deadline" ]; then
            give_up "$pid" "$name"
            echo "the end of $log:" >&2
            tail -n 15 "$log" | sed 's/^/  /' >&2
            fail "$name was not ready after $start_timeout s and was stopped" \
                "the log above says what it waits for; FIRESTEEL_START_TIMEOUT sets another limit"
        fi
        sleep 0.02
    done
    # The end of the job is nobody's business here any more.
    disown "$pid" 2>/dev/null || true
}

# Asks the process to end, waits, and insists. Says nothing and returns 1 when it does not run.
stop_daemon() {
    local name=$1 pid deadline
    if ! pid=$(live_pid "$name"); then
        rm -f "$run_dir/$name.pid" "$run_dir/$name.ready"
        return 1
    fi
    kill -TERM "$pid" 2>/dev/null || true
    deadline=$((SECONDS + stop_timeout))
    while live_pid "$name" >/dev/null; do
        if [ "$SECONDS" -ge "$deadline" ]; then
            echo "$name (pid $pid) does not end within $stop_timeout s: killing it" >&2
            kill -KILL "$pid" 2>/dev/null || true
            deadline=$((SECONDS + stop_timeout))
        fi
        sleep 0.02
    done
    rm -f "$run_dir/$name.pid" "$run_dir/$name.ready"
    echo "stopped $name (pid $pid)"
}

# The names of the masters that were started here.
master_names() {
    local file
    for file in "$run_dir"/master.pid "$run_dir"/master-*.pid; do
        [ -e "$file" ] || continue
        file=${file##*/}
        echo "${file%.pid}"
    done
}

# Directories of this user's daemons, which workers hide from applications: they have the same user. What a master keeps where is in
# NAME.hide, also when it does not run, or runs on another machine with this home directory.
hidden_dirs() {
    printf '%s\n' "$worker_dir" "$run_dir" "$log_dir" "$masters_dir"
    cat "$run_dir"/master*.hide "$state_dir"/run/*/master*.hide 2>/dev/null | sort -u
}

# The names of the workers that were started here.
worker_names() {
    local file
    for file in "$run_dir"/worker-*.pid; do
        [ -e "$file" ] || continue
        file=${file##*/}
        echo "${file%.pid}"
    done
}
