#!/usr/bin/env bash
# Real Spark and Firesteel each make tables, which the other reads and changes. This needs Java, and `submit` with a master.
#
# usage: with-spark.sh FORMAT PYTHON JARS [--record]     PYTHON has PySpark; JARS is a directory with the format's connector
set -eu
format=$1
python=$2
jars=$(printf '%s:' "$3"/*.jar)
here=$(cd "$(dirname "$0")/../$format/checks" && pwd)
tables=$(mktemp -d)
trap 'rm -rf "$tables"' EXIT
export TZ=UTC PYSPARK_PYTHON=${PYSPARK_PYTHON:-$python}

recorded=$tables/recorded
case $format in
    delta)
        settings=(spark.sql.extensions=io.delta.sql.DeltaSparkSessionExtension spark.databricks.delta.snapshotPartitions=1
            spark.sql.catalog.spark_catalog=org.apache.spark.sql.delta.catalog.DeltaCatalog)
        ;;
    iceberg)
        # Its metadata has absolute paths. So the recorded tables lie in a bucket, which for Spark is a view of a directory.
        recorded=s3://lake/made
        settings=(spark.sql.extensions=org.apache.iceberg.spark.extensions.IcebergSparkSessionExtensions
            spark.hadoop.fs.s3.impl=org.apache.hadoop.fs.viewfs.ViewFileSystemOverloadScheme
            spark.hadoop.fs.viewfs.overload.scheme.target.file.impl=org.apache.hadoop.fs.RawLocalFileSystem
            "spark.hadoop.fs.viewfs.mounttable.lake.link./made=file://$tables/recorded")
        ;;
    paimon) settings=(spark.sql.extensions=org.apache.paimon.spark.extensions.PaimonSparkSessionExtensions) ;;
esac

spark() {
    PYSPARK_PYTHON=$python PYSPARK_SUBMIT_ARGS="--master local[2] --driver-class-path $jars --conf spark.ui.showConsoleProgress=false \
        $(printf -- '--conf %s ' "${settings[@]}") pyspark-shell" "$python" "$here/exchange.py" "$@"
}
firesteel() { submit "$here/exchange.py" "$@"; }

if [ "${4:-}" = --record ]; then
    mkdir "$tables/recorded"
    spark "$recorded" make show >"$here/made.txt"
    tar -czf "$here/made.tar.gz" --exclude='*.crc' --owner=0 --group=0 -C "$tables/recorded" .
    spark "$recorded" change show >"$here/changed.txt"
fi
spark "$tables/spark" make
firesteel "$tables/spark" show change | diff "$here/made.txt" -
spark "$tables/spark" show | diff "$here/changed.txt" -
firesteel "$tables/firesteel" make
spark "$tables/firesteel" show change show | diff <(cat "$here/made.txt" "$here/changed.txt") -
firesteel "$tables/firesteel" show | diff "$here/changed.txt" -
echo "Spark and Firesteel agree"
