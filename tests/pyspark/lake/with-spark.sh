#!/usr/bin/env bash
# Real Spark and Firesteel each make tables, which the other reads and changes. This needs Java, and `submit` with a master.
#
# usage: with-spark.sh PYTHON JARS [--record]     PYTHON has PySpark and delta-spark; JARS is a directory with Delta's jars
set -eu
here=$(cd "$(dirname "$0")" && pwd)
python=$1
jars=$(printf '%s:' "$2"/*.jar)
tables=$(mktemp -d)
trap 'rm -rf "$tables"' EXIT
export TZ=UTC

spark() {
    PYSPARK_SUBMIT_ARGS="--master local[2] --driver-class-path $jars --conf spark.ui.showConsoleProgress=false \
        --conf spark.databricks.delta.snapshotPartitions=1 --conf spark.sql.extensions=io.delta.sql.DeltaSparkSessionExtension \
        --conf spark.sql.catalog.spark_catalog=org.apache.spark.sql.delta.catalog.DeltaCatalog pyspark-shell" \
        "$python" "$here/exchange.py" "$@"
}
firesteel() { submit "$here/exchange.py" "$@"; }

if [ "${3:-}" = --record ]; then
    spark "$tables/recorded" make show >"$here/made.txt"
    tar -czf "$here/made.tar.gz" --exclude='*.crc' --owner=0 --group=0 -C "$tables/recorded" .
    spark "$tables/recorded" change show >"$here/changed.txt"
fi
mkdir "$tables/spark"
tar -xzf "$here/made.tar.gz" -C "$tables/spark"
firesteel "$tables/spark" change
spark "$tables/spark" show | diff "$here/changed.txt" -
firesteel "$tables/firesteel" make
spark "$tables/firesteel" show change show | diff <(cat "$here/made.txt" "$here/changed.txt") -
firesteel "$tables/firesteel" show | diff "$here/changed.txt" -
echo "Spark and Firesteel agree"
