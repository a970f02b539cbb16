#!/usr/bin/env bash
# Finds PostgreSQL, PgBouncer and MariaDB for the tests, or unpacks Debian's packages; MySQL is conda-forge's. It starts no service.
# MariaDB and MySQL are under the GPL and no part of Firesteel. Without the servers their tests say that they have not looked.
#
# usage: scripts/get-databases.sh     on Debian or Ubuntu, as any user; quiet when they are there already
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in -h | --help) sed -n '2,5s/^# \{0,1\}//p' "$0" && exit 0 ;; esac
fail() { echo "get-databases: $*" >&2 && exit 1; }

# Where tests/src/databases.rs looks: NAME is a link to the directory that has the server's usr/.
mkdir -p "${CARGO_TARGET_DIR:-target}/databases"
links=$(cd "${CARGO_TARGET_DIR:-target}/databases" && pwd)
trees=$links/unpacked
# PostgreSQL refuses to run as root, and the user who runs it instead cannot look into root's home.
[ "$(id -u)" != 0 ] || trees=/opt/firesteel-test-databases
temp=
trap 'rm -rf "$temp"' EXIT

# has ROOT PATTERN...
has() {
    local root=$1 pattern
    shift
    for pattern in "$@"; do compgen -G "$root/$pattern" >/dev/null || return 1; done
}

# With lists and a cache of its own, apt needs no rights.
apt() {
    timeout 600 apt-get -o "Dir::State::Lists=$temp/lists" -o "Dir::Cache=$temp/cache" -o Debug::NoLocking=1 \
        -o "APT::Sandbox::User=$(id -un)" "$@" >"$temp/log" 2>&1 || fail "apt-get $1 has failed: $(tail -n 1 "$temp/log")"
}

# unpack NAME PACKAGE...: the packages, and what this machine lacks of their dependencies. The tree appears whole or not at all.
unpack() {
    local name=$1 package
    shift
    command -v apt-get >/dev/null || fail "there is no apt-get, and $name is not where Debian has it"
    echo "get-databases: $* from the configured Debian mirror"
    if [ -z "$temp" ]; then
        mkdir -p "$trees"
        temp=$(mktemp -d "$trees/.download.XXXXXX")
        mkdir -p "$temp/lists/partial" "$temp/cache/archives/partial"
        apt update
    fi
    apt install --download-only --reinstall --yes --no-install-recommends "$@"
    for package in "$temp"/cache/archives/*.deb; do dpkg-deb --extract "$package" "$temp/tree" && rm "$package"; done
    rm -rf "${trees:?}/$name"
    mv "$temp/tree" "$trees/$name"
}

# provide NAME PACKAGES PATTERN...
provide() {
    local name=$1 packages=$2 root=/
    shift 2
    ! has "$links/$name" "$@" || return 0
    if ! has / "$@"; then
        root=$trees/$name
        # shellcheck disable=SC2086
        has "$root" "$@" || unpack "$name" $packages
        has "$root" "$@" || fail "the packages of $name lack one of $*: install them with apt-get install $packages"
    fi
    ln -sfn "$root" "$links/$name"
}

umask 022
provide postgresql "postgresql postgresql-client" 'usr/lib/postgresql/*/bin/postgres' 'usr/lib/postgresql/*/bin/psql'
provide mariadb "mariadb-server-core mariadb-client-core" usr/sbin/mariadbd usr/bin/mariadb-install-db usr/bin/mariadb
provide pgbouncer pgbouncer usr/sbin/pgbouncer
scripts/get-conda.sh mysql-server 9.6.0
