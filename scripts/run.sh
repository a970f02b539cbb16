#!/usr/bin/env bash
# Runs a PySpark script from a clone, and gets what that needs: the programs, and a Python environment with PySpark's client.
#
# usage: scripts/run.sh [--release] [OPTIONS OF SUBMIT] SCRIPT.py [ARGS]…     in local mode, unless --master names a cluster
#
# It takes optimised programs where they are built, and --release builds them. Otherwise it shares the build of
# scripts/test.sh, which is ready sooner and runs several times slower.
set -eu
. "$(dirname "$0")/common.sh"

case "${1:---help}" in
    -h | --help) print_help && exit 0 ;;
esac
if [ "$1" = --release ]; then
    shift
elif [ -z "${FIRESTEEL_BIN_DIR:-}" ] && ! [[ -x $bin_dir/submit && -x $bin_dir/firesteel-engine ]]; then
    echo "note: this build is hardly optimised; for large data or timings: scripts/run.sh --release …" >&2
    cargo_profile=dev
    bin_dir=$target_dir/debug
fi

# What is missing shows before the long build, not after it.
[ -n "${FIRESTEEL_BIN_DIR:-}" ] || [ -x "$bin_dir/submit" ] || require_toolchain
[ -n "${PYSPARK_PYTHON:-}" ] || require_program python3 "PySpark scripts need" python3-venv
if [ -z "${PYSPARK_PYTHON:-}" ] && ! python3 -c 'import importlib.util as u; assert u.find_spec("pyspark")' 2>/dev/null; then
    environment=$target_dir/python
    if [ ! -e "$environment/complete" ]; then
        echo "installing PySpark's client into $environment ..." >&2
        python3 -m venv "$environment" || fail "Python cannot make a virtual environment" "apt-get install python3-venv"
        "$environment/bin/pip" install --quiet --disable-pip-version-check 'pyspark-client>=4.0,<4.4' 'pandas<3' ||
            fail "PySpark's client could not be installed"
        touch "$environment/complete"
    fi
    export PYSPARK_PYTHON=$environment/bin/python
fi

ensure_built submit
ensure_built firesteel-engine
exec "$bin_dir/submit" "$@"
