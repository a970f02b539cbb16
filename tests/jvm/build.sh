#!/usr/bin/env bash
# Compiles the programs against a full Spark, and prints the path of their jar.
#
# usage: tests/jvm/build.sh SPARK_HOME DIRECTORY     the jar stays in DIRECTORY, for as long as the sources do not change
set -euo pipefail
jars=$(realpath "$1")/jars
mkdir -p "$2"
directory=$(realpath "$2")
cd "$(dirname "$0")"
scala=(src/*.scala ../../scripts/examples/*.scala)

exec 9>"$directory/lock"
flock 9
jar=$directory/programs-$(cat src/*.java "${scala[@]}" | sha256sum | cut -c 1-16).jar
if [ ! -e "$jar" ]; then
    rm -rf "$directory/classes" "$directory"/programs-*.jar
    mkdir "$directory/classes"
    javac -J-XX:TieredStopAtLevel=1 -encoding UTF-8 -proc:none -Xlint:all,-path,-serial,-classfile -Werror -cp "$jars/*" -d "$directory/classes" src/*.java
    java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$jars/*" scala.tools.nsc.Main -usejavacp -classpath "$directory/classes" -deprecation -Werror -d "$directory/classes" "${scala[@]}" >&2
    jar --create --file "$jar" --main-class Several -C "$directory/classes" .
fi
echo "$jar"
