#!/usr/bin/env bash
# Puts the jars of HDFS, S3A and Hive Metastore 2.3 into the build directory, for the tests. They are under Apache-2.0 and no part of
# Firesteel. Most are the full PySpark's. It needs a JDK 17 and Maven; as root on Debian or Ubuntu it installs them.
#
# usage: scripts/get-hadoop.sh           quiet when the jars are there already
#        scripts/get-hadoop.sh --all     also Hive Metastore 4.0, Unity Catalog, MIT Kerberos, MinIO, and a Spark with Delta and Iceberg
set -eu
cd "$(dirname "$0")/.."
fail() { echo "get-hadoop: $*" >&2 && exit 1; }
case "$*" in
    -h | --help) sed -n '2,6s/^# \{0,1\}//p' "$0" && exit 0 ;;
    "" | --all) ;;
    *) fail "unexpected argument $*" ;;
esac

pyspark=4.3.0
# The version of that PySpark's Hadoop client.
hadoop=3.5.0
aws_sdk=2.35.4
mkdir -p "${CARGO_TARGET_DIR:-target}/hadoop"
# Where tests/pyspark/hadoop/servers.py looks.
dir=$(cd "${CARGO_TARGET_DIR:-target}/hadoop" && pwd)
temp=$(mktemp -d "$dir/.download.XXXXXX")
trap 'rm -rf "$temp"' EXIT

maven() {
    scripts/get-java.sh --maven
    timeout 900 mvn --batch-mode --quiet "$@" >"$temp/log" 2>&1 || fail "Maven has failed: $(grep -m 1 ERROR "$temp/log")"
}

# dependency GROUP ARTIFACT VERSION [EXCLUDED_GROUP...]
dependency() {
    local group
    echo "<dependency><groupId>$1</groupId><artifactId>$2</artifactId><version>$3</version><exclusions>"
    for group in "${@:4}"; do echo "<exclusion><groupId>$group</groupId><artifactId>*</artifactId></exclusion>"; done
    echo "</exclusions></dependency>"
}

# fill NAME DEPENDENCIES: the directory appears whole or not at all, and anew when the dependencies change.
fill() {
    mkdir "$temp/$1"
    cat >"$temp/$1/pom.xml" <<POM
<project>
  <modelVersion>4.0.0</modelVersion><groupId>firesteel</groupId><artifactId>$1</artifactId><version>1</version>
  <dependencies>$2</dependencies>
</project>
POM
    ! cmp --silent "$temp/$1/pom.xml" "$dir/$1/pom.xml" || return 0
    echo "get-hadoop: $1 from the configured Maven repository"
    maven --file "$temp/$1/pom.xml" dependency:copy-dependencies -DoutputDirectory="$temp/$1"
    rm -rf "${dir:?}/$1"
    mv "$temp/$1" "$dir/$1"
}

# compile FILE JARS_DIRECTORY
compile() {
    local source=tests/pyspark/hadoop/$1
    ! cmp --silent "$source" "$dir/loopback/$1" || return 0
    javac -proc:none -cp "$dir/$2/*" -d "$dir/loopback" "$source" || fail "$source cannot be compiled"
    cp "$source" "$dir/loopback"
}

scripts/get-java.sh
ln -sfn "../pyspark/releases/pyspark-$pyspark/pyspark/jars" "$dir/spark"
[ -d "$dir/spark" ] || scripts/get-pyspark.sh "pyspark==$pyspark"

fill hdfs "$(dependency org.apache.hadoop hadoop-client-minicluster $hadoop '*')"
# Otherwise Jetty inflates the whole jar at each start, to find the web UI.
if [ ! -d "$dir/hdfs/web" ]; then
    (mkdir "$temp/web" && cd "$temp/web" && jar --extract --file "$dir/hdfs/hadoop-client-minicluster-$hadoop.jar" webapps)
    mv "$temp/web" "$dir/hdfs"
fi
# A few modules of the AWS SDK replace its bundle, which has hundreds of megabytes.
fill s3a "$(
    dependency org.apache.hadoop hadoop-aws $hadoop software.amazon.awssdk
    for module in s3-transfer-manager sts; do dependency software.amazon.awssdk $module $aws_sdk io.netty org.slf4j; done
)"
compile HiveAuthUtils.java spark

[ $# -gt 0 ] || exit 0
scripts/get-conda.sh krb5 1.22.2
scripts/get-minio.sh

# 4.0.0 is the last to have get_table, which Spark's own client and Iceberg call. 4.0.1 borrows its dependencies.
fill metastore-4.0.0 "$(dependency org.apache.hive hive-standalone-metastore-server 4.0.0 jdk.tools org.apache.hadoop)"
fill metastore-4.0.1 "$(for part in common server; do dependency org.apache.hive hive-standalone-metastore-$part 4.0.1 '*'; done)"
# An empty database with the tables for locks, whose definitions are in no jar.
if [ ! -d "$dir/metastore-4.0.0/database" ]; then
    maven dependency:copy -Dartifact=org.apache.hive:hive-standalone-metastore-server:4.0.0:tar.gz:bin -DoutputDirectory="$temp"
    tar --extract --to-stdout --file "$temp"/*-bin.tar.gz --wildcards '*/hive-schema-4.0.0.derby.sql' >"$temp/schema.sql"
    (cd "$temp" && java -cp "$dir/spark/*" '-Dij.database=jdbc:derby:database;create=true' org.apache.derby.tools.ij schema.sql >log)
    ! grep '^ERROR ' "$temp/log" || fail "Derby refuses the metastore's schema"
    mv "$temp/database" "$dir/metastore-4.0.0"
fi

# This Armeria takes the place of the one that the server names.
fill unity "$(dependency com.linecorp.armeria armeria 1.35.0 && dependency io.unitycatalog unitycatalog-server 0.8.0)"
compile LoopbackUnity.java unity

# The connectors are built for one release of Spark.
if [ ! -d "$dir/pyspark-4.1" ]; then
    scripts/get-pyspark.sh pyspark==4.1.3
    ln -sfn ../pyspark/releases/pyspark-4.1.3 "$dir/pyspark-4.1"
fi
fill lakes "$(
    for part in spark_4.1_2.13 storage kernel-{api,defaults,unitycatalog}; do dependency io.delta "delta-$part" 4.4.1 '*'; done
    for part in client hadoop; do dependency io.unitycatalog unitycatalog-$part 0.6.0 '*'; done
    dependency org.apache.iceberg iceberg-spark-runtime-4.1_2.13 1.12.0 '*'
)"
