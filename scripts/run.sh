#!/usr/bin/env bash
# Runs a PySpark script from a clone, and gets what that needs: the programs, and a Python environment with PySpark's client.
#
# usage: scripts/run.sh [--release] [OPTIONS OF SUBMIT] SCRIPT.py [ARGS]…     in local mode, unless --master names a cluster
#
# It takes optimised programs where they are built, and --release builds them. Otherwise it builds unoptimised
# ones, which are ready far sooner and run many times slower.
set -eu
. "$(dirname "$0")/common.sh"

case "${1:---help}" in
    -h | --help) print_help && exit 0 ;;
esac
if [ "$1" = --release ]; then
    shift
elif fall_back_to_dev_build; then
    echo "note: this build is hardly optimised; for large data or timings: scripts/run.sh --release …" >&2
fi

# What is missing shows before the long build, not after it.
case "${1:-}" in
    -*) ;;
    *.py) [ -e "$1" ] || fail "there is no $1" "scripts/run.sh scripts/examples/orders.py runs an example" 2 ;;
esac
code=0
[ -n "${FIRESTEEL_BIN_DIR:-}" ] || has_programs || (require_toolchain) || code=1
[ -n "${PYSPARK_PYTHON:-}" ] || (require_python) || code=1
[ "$code" = 0 ] || exit "$code"

if [ -z "${PYSPARK_PYTHON:-}" ] && ! has_pyspark python3; then
    environment=$target_dir/python
    if [ ! -e "$environment/complete" ]; then
        echo "installing PySpark's client into $environment ..." >&2
        python3 -m venv "$environment" >&2 || fail "Python cannot make a virtual environment" "apt-get install python3-venv"
        "$environment/bin/pip" install --disable-pip-version-check 'pyspark-client>=4.0,<4.4' \
            'pandas<3; python_version < "3.15"' 'pandas<3.1' >&2 ||
            fail "PySpark's client could not be installed" "PYSPARK_PYTHON may name a Python that has it"
        touch "$environment/complete"
    fi
    export PYSPARK_PYTHON=$environment/bin/python
fi

ensure_built submit
ensure_built firesteel-engine
exec "$bin_dir/submit" "$@"
