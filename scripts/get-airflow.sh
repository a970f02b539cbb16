#!/usr/bin/env bash
# Puts an environment with Airflow and its providers for Spark and Livy into the build directory, for the tests of their operators. It comes from
# the configured Python registry, is under Apache-2.0 and no part of Firesteel.
#
# usage: scripts/get-airflow.sh     quiet when it is there already
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in -h | --help) sed -n '2,5s/^# \{0,1\}//p' "$0" && exit 0 ;; esac
fail() { echo "get-airflow: $*" >&2 && exit 1; }
[ $# -eq 0 ] || fail "unexpected argument $*"

airflow=3.4.1
provider=6.4.1
livy=4.6.4
dir="${CARGO_TARGET_DIR:-target}/airflow"
# .python-version chooses the Python. This Airflow refuses 3.15.
scripts/get-older-python.sh
python=${dir%/*}/conda/python/bin/python
versions="$airflow $provider $livy $("$python" --version)"

install() {
    timeout 900 "$dir/bin/pip" install --quiet --no-input --disable-pip-version-check --no-compile "$@" ||
        fail "Airflow could not be installed"
}

[ "$(cat "$dir/versions" 2>/dev/null)" != "$versions" ] || exit 0
echo "get-airflow: Airflow $airflow from the Python registry"
rm -rf "$dir"
"$python" -m venv "$dir" || fail "Python cannot make a virtual environment"
# These are the provider's dependencies, with its extra for Kubernetes. PySpark's client is left out: only other operators import it.
install "apache-airflow[cncf-kubernetes]==$airflow" apache-airflow-providers-common-compat requests tenacity \
    "apache-airflow-providers-apache-livy==$livy"
install --no-deps "apache-airflow-providers-apache-spark==$provider"
# This compiles only the modules that the tests use, which are a small part of all.
env -u PYTHONDONTWRITEBYTECODE AIRFLOW_HOME="$dir/home" "$dir/bin/python" -c 'import airflow.providers.apache.spark.operators.spark_submit' ||
    fail "the operator cannot be imported"
rm -rf "$dir/home"
# An environment cannot be moved, so a file says that it is whole.
echo "$versions" >"$dir/versions"
