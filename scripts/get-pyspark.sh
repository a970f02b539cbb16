#!/usr/bin/env bash
# Puts PySpark and other Python packages into the build directory, for the tests to submit scripts with. All comes from the
# configured Python registry and needs no Java. It is quiet about what is there already.
#
# usage: scripts/get-pyspark.sh [PART...]     without a part, all but --all
#
#   client          an environment with the newest pyspark-client, and pytest. Every part brings it
#   delta, iceberg, paimon, graphframes, kafka, excel, drivers, wheel     the libraries that tests of these use
#   full            the newest full PySpark, with Spark's jars
#   releases        the client of each release that Firesteel serves, and the full PySpark 3.5. They get a second
#                   environment, with Python 3.14 and pandas 2
#   pyspark==4.1.0  this version of pyspark or pyspark-client
#   --all           all of these, and the full PySpark of each release, 2 GB
set -eu
cd "$(dirname "$0")/.."
newest=4.3.0
oldest=4.0.0
releases="$oldest 4.1.3 4.2.1 $newest"
# As in pyproject.toml.
pandas=('pandas<3; python_version < "3.15"' 'pandas<3.1')
usual_parts=(client delta iceberg paimon graphframes kafka excel drivers wheel full releases)
# Where tests/src/pyspark.rs looks for it.
dir="${CARGO_TARGET_DIR:-target}/pyspark"

fail() { echo "get-pyspark: $*" >&2 && exit 1; }

parts=()
[ $# -gt 0 ] || parts=("${usual_parts[@]}")
for argument in "$@"; do
    case "$argument" in
        -h | --help) sed -n '2,13s/^# \{0,1\}//p' "$0" && exit 0 ;;
        --all)
            parts+=("${usual_parts[@]}")
            for version in $releases; do parts+=("pyspark==$version"); done
            ;;
        pyspark==3.5.* | pyspark==4.* | pyspark-client==4.*) parts+=("$argument") ;;
        *)
            [[ " ${usual_parts[*]} " == *" $argument "* ]] || fail "unexpected argument $argument; --help lists the parts"
            parts+=("$argument")
            ;;
    esac
done

pip() { timeout 900 "$dir/bin/python" -m pip --quiet --disable-pip-version-check "$@"; }

# fill DIRECTORY PIP_ARGUMENT...: the last argument of pip is the directory, which appears whole or not at all.
fill() {
    local to=$1
    shift
    [ ! -d "$to" ] || return 0
    echo "get-pyspark: ${to##*/}"
    rm -rf "$dir/unfinished"
    pip "$@" "$dir/unfinished" || fail "${to##*/} could not be installed"
    mkdir -p "${to%/*}"
    mv "$dir/unfinished" "$to"
}

# A release is put before the environment's own on the path, and uses its pandas, pyarrow and gRPC. The full PySpark brings only py4j.
get_release() {
    # Without bytecode, each Python process of a test may compile the client again.
    local option=--no-deps
    [ "${1%%==*}" != pyspark ] || option=--compile
    fill "$dir/releases/${1/==/-}" install "$option" "$1" --target
}

get_client() {
    local versions
    versions="$newest $oldest $(python3 -c 'import sys; print(*sys.version_info[:2], sep=".")')"
    if [ "$(cat "$dir/versions" 2>/dev/null)" != "$versions" ]; then
        echo "get-pyspark: an environment with pyspark-client $newest"
        rm -rf "$dir"
        python3 -m venv "$dir" || fail "Python cannot make a virtual environment"
        pip install "pyspark-client==$newest" "${pandas[@]}" || fail "it could not be installed"
        echo "$versions" >"$dir/versions"
    fi
    fill "$dir/pytest" install "pytest>=8,<10" "pytest-xdist>=3,<4" --target
}

get_pandas_2() {
    local environment=$dir/pandas-2
    [ ! -e "$environment/complete" ] || return 0
    scripts/get-older-python.sh
    echo "get-pyspark: an environment with pandas 2"
    "${dir%/*}/conda/python/bin/python" -m venv --clear "$environment" || fail "Python cannot make a virtual environment"
    pip --python "$environment/bin/python" install "pyspark-client==$newest" "${pandas[@]}" || fail "it could not be installed"
    touch "$environment/complete"
}

get_part() {
    case "$1" in
        client) ;;
        # Delta's Python API, and a second implementation of the format. With its dependencies, delta-spark would bring a full PySpark.
        delta) fill "$dir/delta" install --no-deps delta-spark==4.4.1 importlib_metadata zipp deltalake==1.8.0 arro3-core Deprecated wrapt --target ;;
        # Second implementations of Iceberg and Paimon. Both use the environment's pyarrow, of which pypaimon would bring an older one.
        # pyiceberg has no wheel for Python 3.15, and runs in the scripts' own process, so pip compiles its one C file.
        iceberg) fill "$dir/iceberg" install "pyiceberg[sql-sqlite,pyiceberg-core]==0.12.0" --target ;;
        paimon)
            fill "$dir/paimon" install --no-deps pypaimon==2.1.0 polars==1.44.2 polars-runtime-32==1.44.2 "cachetools<6" \
                cramjam fastavro fsspec isal packaging pyroaring readerwriterlock requests certifi charset-normalizer idna urllib3 --target
            ;;
        graphframes) fill "$dir/graphframes" install --no-deps graphframes-py==0.12.3 --target ;;
        # A client of Kafka, with which scripts make topics and messages.
        kafka) fill "$dir/kafka" install confluent-kafka==2.16.2 --target ;;
        # Writers of the workbooks that tests read.
        excel) fill "$dir/excel" install xlsxwriter==3.3.8 xlwt==1.3.0 odfpy==1.4.1 --target ;;
        # Clients of PostgreSQL and MariaDB, with which scripts check what Firesteel has written.
        drivers)
            ! "$dir/bin/python" -c 'import psycopg, pymysql' 2>/dev/null || return 0
            echo "get-pyspark: psycopg and pymysql"
            pip install "psycopg[binary]>=3.2,<4" "pymysql>=1.1,<2" || fail "they could not be installed"
            ;;
        # The test of the wheel makes and installs it without a registry.
        wheel)
            fill "$dir/py4j" install py4j --target
            fill "$dir/hatchling" download "hatchling>=1.27,<2" --dest
            ;;
        full) get_release "pyspark==$newest" ;;
        releases)
            get_pandas_2
            for version in $releases; do get_release "pyspark-client==$version"; done
            get_release pyspark==3.5.10
            fill "$dir/delta-3" install --no-deps delta-spark==3.3.3 importlib_metadata zipp --target
            [ -e "$dir/oldest" ] || ln -s "releases/pyspark-client-$oldest" "$dir/oldest"
            ;;
        *) get_release "$1" ;;
    esac
}

get_client
for part in "${parts[@]}"; do get_part "$part"; done
