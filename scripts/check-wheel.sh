#!/usr/bin/env bash
# Installs a wheel into a new environment outside the checkout, as a user does, and runs a job with a shuffle, a UDF and an RDD.
#
# usage: scripts/check-wheel.sh WHEEL     pip fetches PySpark's client from the configured Python registry
set -eu
case "${1:-}" in -h | --help) sed -n '2,4s/^# \{0,1\}//p' "$0" && exit 0 ;; esac
[ -f "${1:-}" ] || { echo "error: expected the file of a wheel; --help says more" >&2 && exit 2; }

home=$(mktemp -d)
trap 'rm -rf "$home"' EXIT
python3 -m venv "$home/env"
"$home/env/bin/pip" install --quiet --disable-pip-version-check "$1[spark]"

cd "$home"
cat >job.py <<'JOB'
from pyspark.sql import SparkSession, functions as F

spark = SparkSession.builder.getOrCreate()
parity = F.udf(lambda n: "odd" if n % 2 else "even")
sums = dict(spark.range(1000).groupBy(parity("id")).sum("id").collect())
assert sums == {"even": 249500, "odd": 250000}, sums

pairs = spark.sparkContext.parallelize(range(100), 3).map(lambda n: (n % 2, n))
assert dict(pairs.groupByKey().mapValues(sum).collect()) == {0: 2450, 1: 2500}
JOB
env -i HOME="$home" PATH=/usr/bin:/bin env/bin/python job.py
echo "$1 runs a job with a UDF"
