#!/usr/bin/env bash
# Builds Firesteel, installs what its tests need into the build directory, and runs them.
#
# usage: scripts/test.sh [OPTION...] [FILTER...]    a filter is a part of a test's name, such as sql::
#
#   --case NAME   of the scripts, queries or pytest cases in these tests, only those with NAME in their names
#   --long        more seeds and rounds, and every case in every configuration
#   --lint        also clippy, Ruff, mypy and cargo-deny
#   --release     tests optimised programs
#
# Other options go to `cargo nextest run`, or to `cargo test` where nextest cannot be installed.
set -eu
# conf/firesteel-env.sh describes the user's cluster, and must not reach those of the tests.
FIRESTEEL_CONF_DIR=/nonexistent . "$(dirname "$0")/common.sh"
cd "$root"

cargo_flags=(--locked --workspace)
runner_args=()
is_long=
has_lints=
while [ $# -gt 0 ]; do
    case "$1" in
        -h | --help) print_help && exit 0 ;;
        --case)
            [ $# -ge 2 ] || fail "--case needs a name" "scripts/test.sh answers:: --case joins" 2
            export FIRESTEEL_TEST_CASE=$2
            shift
            ;;
        --long) is_long=1 ;;
        --lint) has_lints=1 ;;
        --release) cargo_flags+=(--release) ;;
        --workspace) ;;
        *) runner_args+=("$1") ;;
    esac
    shift
done

times=()

# phase NAME COMMAND...
phase() {
    local name=$1 begin=$SECONDS code=0
    shift
    printf '\n== %s\n' "$name"
    "$@" || code=$?
    times+=("$(printf '%6d s  %s' $((SECONDS - begin)) "$name")")
    return "$code"
}

print_times() {
    printf '\n'
    printf '%s\n' "${times[@]}"
    printf '%6d s  in all\n' "$SECONDS"
}

# get TOOL [ARGUMENT...]
get() {
    "scripts/get-$1.sh" "${@:2}" && return 0
    [ -z "${FIRESTEEL_REQUIRE_TOOLS:-}" ] || fail "the tests need $1, and it cannot be installed"
    echo "test: going on without $1"
}

get_tools() {
    get nextest
    # It is a package of the system, which only a run that must be complete installs unasked.
    [ -z "${FIRESTEEL_REQUIRE_TOOLS:-}" ] || get browser
    for tool in axe databases duckdb kafka minio moto; do get "$tool"; done
    get pyspark ${is_long:+--all}
    get hadoop ${is_long:+--all}
}

# Always the whole workspace, because tests start the programs of other crates. The downloads run beside
# it in a pipeline: behind &, they would not get Ctrl-C.
build_and_get_tools() (
    set -o pipefail
    get_tools >&2 | cargo test "${cargo_flags[@]}" --no-run
)

lint() {
    scripts/check-python.sh && scripts/check-dependencies.sh && scripts/check-chart.sh &&
        cargo clippy --locked --workspace --all-targets --keep-going -- --deny warnings
}

run_tests() {
    local nextest=$target_dir/conda/cargo-nextest/bin/cargo-nextest
    [ -x "$nextest" ] || nextest=$(command -v cargo-nextest) || nextest=
    # Many tests wait, for an election or a timeout.
    export RUST_TEST_THREADS=${RUST_TEST_THREADS:-$(($(nproc) + 2))}

    # The threads of NumPy spin for a while in each Python that imports it.
    export OPENBLAS_NUM_THREADS=1

    if [ -z "$nextest" ]; then
        echo "test: without cargo-nextest, no test is timed or has a time limit" >&2
        cargo test "${cargo_flags[@]}" --no-fail-fast "${runner_args[@]}"
        return
    fi

    local profile=default code=0
    [ -z "$is_long" ] || profile=long
    # nextest keeps its reports here, whatever CARGO_TARGET_DIR says.
    local junit=target/nextest/$profile/junit.xml
    rm -f "$junit"

    NEXTEST_TEST_THREADS=${NEXTEST_TEST_THREADS:-$RUST_TEST_THREADS} \
        "$nextest" nextest run "${cargo_flags[@]}" --profile "$profile" "${runner_args[@]}" || code=$?
    [ ! -f "$junit" ] || python3 scripts/testing/report.py "$junit"
    return "$code"
}

require_toolchain
require_program python3 "the tests need" python3-venv
require_program pgrep "the tests need" procps
[ -z "$is_long" ] || export FIRESTEEL_TEST_LONG=1 PROPTEST_CASES=${PROPTEST_CASES:-10000}
trap print_times EXIT

[ ${#runner_args[@]} -gt 0 ] || phase "format" cargo fmt --all --check
phase "build" build_and_get_tools
[ -z "$has_lints" ] || phase "lints" lint
phase "tests" run_tests
