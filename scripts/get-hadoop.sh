#!/usr/bin/env bash
# Puts the jars of HDFS, S3A and Hive Metastore 2.3 into the build directory, for the tests. They are under Apache-2.0 and no part of
# Firesteel. Most are the full PySpark's. It needs a JDK 17 and Maven; as root on Debian or Ubuntu it installs them.
#
# usage: scripts/get-hadoop.sh           quiet when the jars are there already
#        scripts/get-hadoop.sh --all     also Hive Metastore 4.0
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

# need PROGRAM PACKAGE
need() {
    ! command -v "$1" >/dev/null || return 0
    { [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; } || fail "there is no $1: install it, on Debian with apt-get install $2"
    echo "get-hadoop: $2 from the configured Debian mirror"
    { apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends "$2"; } >/dev/null ||
        fail "$2 cannot be installed"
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
    need mvn maven
    echo "get-hadoop: $1 from the configured Maven repository"
    timeout 900 mvn --batch-mode --quiet --file "$temp/$1/pom.xml" dependency:copy-dependencies -DoutputDirectory="$temp/$1" \
        >"$temp/log" 2>&1 || fail "Maven has failed: $(grep -m 1 ERROR "$temp/log")"
    rm -rf "${dir:?}/$1"
    mv "$temp/$1" "$dir/$1"
}

need java default-jre-headless
ln -sfn "../pyspark/releases/pyspark-$pyspark/pyspark/jars" "$dir/spark"
[ -d "$dir/spark" ] || scripts/get-pyspark.sh "pyspark==$pyspark"

fill hdfs "$(dependency org.apache.hadoop hadoop-client-minicluster $hadoop '*')"
# Otherwise Jetty inflates the whole jar at each start, to find the web UI.
if [ ! -d "$dir/hdfs/web" ]; then
    need jar default-jdk-headless
    (mkdir "$temp/web" && cd "$temp/web" && jar --extract --file "$dir/hdfs/hadoop-client-minicluster-$hadoop.jar" webapps)
    mv "$temp/web" "$dir/hdfs"
fi
# A few modules of the AWS SDK replace its bundle, which has hundreds of megabytes.
fill s3a "$(
    dependency org.apache.hadoop hadoop-aws $hadoop software.amazon.awssdk
    for module in s3-transfer-manager sts; do dependency software.amazon.awssdk $module $aws_sdk io.netty org.slf4j; done
)"
[ $# -eq 0 ] || fill metastore-4.0 "$(dependency org.apache.hive hive-standalone-metastore-server 4.0.1 jdk.tools org.apache.hadoop)"

patch=tests/pyspark/hadoop/HiveAuthUtils.java
if ! cmp --silent $patch "$dir/loopback/${patch##*/}"; then
    need javac default-jdk-headless
    javac -proc:none -cp "$dir/spark/*" -d "$dir/loopback" $patch || fail "$patch cannot be compiled"
    cp $patch "$dir/loopback"
fi
