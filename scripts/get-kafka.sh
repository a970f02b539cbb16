#!/usr/bin/env bash
# Puts Apache Kafka's jars into the build directory, for the tests of streams. Firesteel itself needs neither them nor Java.
# It needs Java 17 or later and Maven; as root on Debian or Ubuntu it installs them.
#
# usage: scripts/get-kafka.sh     quiet when the jars are there already
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in -h | --help) sed -n '2,5s/^# \{0,1\}//p' "$0" && exit 0 ;; esac
fail() { echo "get-kafka: $*" >&2 && exit 1; }

version=4.4.0
mkdir -p "${CARGO_TARGET_DIR:-target}"
# Where tests/src/kafka.rs looks.
jars=$(cd "${CARGO_TARGET_DIR:-target}" && pwd)/kafka

scripts/get-java.sh
[ ! -e "$jars/kafka_2.13-$version.jar" ] || exit 0
scripts/get-java.sh --maven

echo "get-kafka: Apache Kafka $version from the configured Maven repository"
temp=$(mktemp -d "$jars.XXXXXX")
trap 'rm -rf "$temp"' EXIT
dependency() { echo "<dependency><groupId>$1</groupId><artifactId>$2</artifactId><version>$3</version></dependency>"; }
cat >"$temp/pom.xml" <<POM
<project>
  <modelVersion>4.0.0</modelVersion><groupId>firesteel</groupId><artifactId>broker</artifactId><version>1</version>
  <dependencies>
    $(dependency org.apache.kafka kafka_2.13 $version)
    $(dependency org.slf4j slf4j-simple 1.7.36)
  </dependencies>
</project>
POM
timeout 900 mvn --batch-mode --quiet --file "$temp/pom.xml" dependency:copy-dependencies -DoutputDirectory="$temp/jars" >"$temp/log" 2>&1 ||
    fail "Maven has failed: $(grep -m 1 ERROR "$temp/log")"
rm -rf "$jars"
mv "$temp/jars" "$jars"
