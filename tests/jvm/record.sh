#!/usr/bin/env bash
# Records what Spark prints for programs of src/. Each file in expected/ is a case of tests/tests/cluster/jars.rs.
#
# usage: tests/jvm/record.sh SPARK_HOME PROGRAM...
set -euo pipefail
here=$(realpath "$(dirname "$0")")
SPARK_HOME=$(realpath "$1")
export SPARK_HOME TZ=UTC LANG=C.UTF-8 SPARK_LOCAL_IP=127.0.0.1
jar=$("$here/build.sh" "$SPARK_HOME" "${CARGO_TARGET_DIR:-target}/jvm-programs")

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
"$SPARK_HOME/bin/spark-submit" --master 'local[2]' --conf spark.ui.enabled=false --conf spark.sql.shuffle.partitions=2 "$jar" "${@:2}" >printed
awk -v to="$here/expected" '/^== / { file = to "/" $2 ".txt"; next } { print > file }' printed
