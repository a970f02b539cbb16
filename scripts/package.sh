#!/usr/bin/env bash
# Packs the programs and scripts, for machines of the same kind that need not build them.
#
# usage: scripts/package.sh [DIR]     where firesteel-VERSION-MACHINE.tar.gz goes [the current directory]
#
# Unpacked there, the scripts are called as here; the programs are in bin instead of target/release.
set -eu -o pipefail
. "$(dirname "$0")/common.sh"

case "${1:-}" in
    -h | --help) print_help && exit 0 ;;
    -*) fail "unexpected argument $1" "" 2 ;;
esac
to=${1:-.}
[ -d "$to" ] || fail "$to is not a directory"

staging=$(mktemp -d)
trap 'rm -rf "$staging"' EXIT
mkdir "$staging/bin"
for program in submit firesteel-{master,worker,supervisor,engine}; do
    ensure_built "$program"
    ln -s "$bin_dir/$program" "$staging/bin/"
done
name=firesteel-$(version)-$(machine_of_programs)
mkdir "$staging/$name"
mv "$staging/bin" "$staging/$name/"
ln -s "$root/scripts" "$root"/{LICENSE,README.md,CHANGELOG.md,docs} "$staging/$name/"
[ -z "${FIRESTEEL_LICENSES:-}" ] || cp "$FIRESTEEL_LICENSES" "$staging/$name/THIRD-PARTY-LICENSES.txt"
# Unpacked by root, the programs must not belong to whoever has the builder's user id there.
tar=(tar --owner=0 --group=0 --numeric-owner)
# What links lead to, without what needs the sources.
"${tar[@]}" -chf "$staging/all.tar" --exclude={package,release,run,test}.sh --exclude={check,get,make,test}'-*.sh' \
    --exclude=scripts/{Containerfile,install,testing} -C "$staging" "$name"
# Its other names stay links.
for command in firesteel spark-submit spark-sql spark-shell pyspark; do
    ln -s submit "$staging/$name/bin/$command"
    "${tar[@]}" -rf "$staging/all.tar" -C "$staging" "$name/bin/$command"
done
gzip <"$staging/all.tar" >"$to/$name.tar.gz.new"
mv "$to/$name.tar.gz.new" "$to/$name.tar.gz"
echo "$to/$name.tar.gz"
