#!/usr/bin/env bash
# Checks that a JDK is there, and with --maven also Maven, for the tests of jars and the servers that run on Java. Firesteel needs
# neither. As root on Debian or Ubuntu it installs them.
#
# usage: scripts/get-java.sh [--maven]     quiet when they are there already
set -eu
case "${1:-}" in -h | --help) sed -n '2,5s/^# \{0,1\}//p' "$0" && exit 0 ;; esac
fail() { echo "get-java: $*" >&2 && exit 1; }

# need PROGRAM PACKAGE
need() {
    ! command -v "$1" >/dev/null || return 0
    { [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; } || fail "there is no $1: install it, on Debian with apt-get install $2"
    echo "get-java: $2 from the configured Debian mirror"
    { apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends "$2"; } >/dev/null ||
        fail "$2 cannot be installed"
}

case "$*" in "" | --maven) ;; *) fail "unexpected argument $*" ;; esac
need javac default-jdk-headless
[ $# -eq 0 ] || need mvn maven
