#!/usr/bin/env bash
# Puts what YARN needs beside the jars of scripts/get-hadoop.sh into the build directory, for the tests: Bouncy Castle, MIT Kerberos and
# the program that starts the servers. They are no part of Firesteel. It needs a JDK 25, Maven and micromamba.
#
# usage: scripts/get-yarn.sh     quiet when they are there already
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in -h | --help) sed -n '2,5s/^# \{0,1\}//p' "$0" && exit 0 ;; esac
fail() { echo "get-yarn: $*" >&2 && exit 1; }
[ $# -eq 0 ] || fail "unexpected argument $*"

bouncy_castle=1.87
sources=(tests/yarn/*.java)

scripts/get-hadoop.sh
scripts/get-conda.sh krb5 1.22.2

hadoop=$(cd "${CARGO_TARGET_DIR:-target}/hadoop" && pwd)
# Where tests/yarn/bed.py looks.
dir=$hadoop/yarn
versions="$bouncy_castle $(cat "${sources[@]}" "$hadoop/hdfs/pom.xml" | cksum)"
[ "$(cat "$dir/versions" 2>/dev/null)" != "$versions" ] || exit 0

echo "get-yarn: Bouncy Castle $bouncy_castle from the configured Maven repository"
scripts/get-java.sh --maven
temp=$(mktemp -d "$hadoop/.download.XXXXXX")
trap 'rm -rf "$temp"' EXIT
mkdir -p "$temp/yarn/classes"
cat >"$temp/pom.xml" <<POM
<project>
  <modelVersion>4.0.0</modelVersion><groupId>firesteel</groupId><artifactId>yarn</artifactId><version>1</version>
  <dependencies>
    <dependency><groupId>org.bouncycastle</groupId><artifactId>bcpkix-jdk18on</artifactId><version>$bouncy_castle</version></dependency>
  </dependencies>
</project>
POM
timeout 900 mvn --batch-mode --quiet --file "$temp/pom.xml" dependency:copy-dependencies -DoutputDirectory="$temp/yarn" >"$temp/log" 2>&1 ||
    fail "Maven has failed: $(grep -m 1 ERROR "$temp/log")"

# Otherwise Jetty inflates the whole jar at each start, to find the web UI.
(cd "$temp/yarn/classes" && jar --extract --file "$hadoop"/spark/hadoop-client-api-*.jar webapps)
javac -proc:none -cp "$hadoop/spark/*:$hadoop/hdfs/*" -d "$temp/yarn/classes" "${sources[@]}" || fail "${sources[*]} cannot be compiled"

echo "$versions" >"$temp/yarn/versions"
rm -rf "$dir"
mv "$temp/yarn" "$dir"
