#!/usr/bin/env bash
# Puts PySpark into the build directory, for the tests to submit scripts with: the client of each release that Firesteel serves, and
# the full PySpark 3.5 and 4. All comes from the configured Python registry, is under the Apache licence and needs no Java.
#
# usage: scripts/get-pyspark.sh                    quiet when it is there already
#        scripts/get-pyspark.sh --all              also the full PySpark of each release, 2 GB
#        scripts/get-pyspark.sh pyspark==4.1.0 …   also these versions of pyspark or pyspark-client
set -eu
cd "$(dirname "$0")/.."
newest=4.3.0
oldest=4.0.0
releases="$oldest 4.1.3 4.2.1 $newest"
# Where tests/src/pyspark.rs looks for it.
dir="${CARGO_TARGET_DIR:-target}/pyspark"

fail() { echo "get-pyspark: $*" >&2 && exit 1; }

wanted=("pyspark==$newest" pyspark==3.5.10)
for version in $releases; do wanted+=("pyspark-client==$version"); done
for argument in "$@"; do
    case "$argument" in
        -h | --help) sed -n '2,7s/^# \{0,1\}//p' "$0" && exit 0 ;;
        --all) for version in $releases; do wanted+=("pyspark==$version"); done ;;
        pyspark==3.5.* | pyspark==4.* | pyspark-client==4.*) wanted+=("$argument") ;;
        *) fail "unexpected argument $argument" ;;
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

if [ "$(cat "$dir/versions" 2>/dev/null)" != "$newest $oldest" ]; then
    echo "get-pyspark: an environment with pyspark-client $newest"
    rm -rf "$dir"
    python3 -m venv "$dir" || fail "Python cannot make a virtual environment"
    pip install "pyspark-client==$newest" "pandas<3" || fail "it could not be installed"
    echo "$newest $oldest" >"$dir/versions"
fi
# A release is put before the environment's own on the path, and uses its pandas, pyarrow and gRPC. The full PySpark brings only py4j.
for package in "${wanted[@]}"; do
    # Without bytecode, each Python process of a test may compile the client again.
    option=--no-deps
    [ "${package%%==*}" != pyspark ] || option=--compile
    fill "$dir/releases/${package/==/-}" install "$option" "$package" --target
done
[ -e "$dir/oldest" ] || ln -s "releases/pyspark-client-$oldest" "$dir/oldest"
# The test of the wheel makes it without a registry.
fill "$dir/hatchling" download "hatchling>=1.27,<2" --dest
fill "$dir/py4j" install py4j --target
fill "$dir/pytest" install "pytest>=8,<10" "pytest-xdist>=3,<4" --target
# Delta's Python API, and a second implementation of the format. With its dependencies, delta-spark would bring a full PySpark.
fill "$dir/delta" install --no-deps delta-spark==4.4.1 importlib_metadata zipp deltalake==1.7.0 arro3-core Deprecated wrapt --target
fill "$dir/delta-3" install --no-deps delta-spark==3.3.3 importlib_metadata zipp --target
# Second implementations of Iceberg and Paimon. Both use the environment's pyarrow, of which pypaimon would bring an older one.
fill "$dir/iceberg" install "pyiceberg[sql-sqlite,pyiceberg-core]==0.12.0" --target
fill "$dir/paimon" install --no-deps pypaimon==2.1.0 polars==1.44.2 polars-runtime-32==1.44.2 backports.zstd "cachetools<6" cramjam \
    fastavro fsspec isal packaging pyroaring readerwriterlock requests certifi charset-normalizer idna urllib3 --target
# GraphFrames' Python API.
fill "$dir/graphframes" install --no-deps graphframes-py==0.12.3 --target
# A client of Kafka, with which scripts make topics and messages.
fill "$dir/kafka" install confluent-kafka==2.16.2 --target
# Writers of the workbooks that tests read.
fill "$dir/excel" install xlsxwriter==3.2.5 xlwt==1.3.0 odfpy==1.4.1 --target
# Clients of PostgreSQL and MariaDB, with which scripts check what Firesteel has written.
if ! "$dir/bin/python" -c 'import psycopg, pymysql' 2>/dev/null; then
    echo "get-pyspark: psycopg and pymysql"
    pip install "psycopg[binary]>=3.2,<4" "pymysql>=1.1,<2" || fail "they could not be installed"
fi
