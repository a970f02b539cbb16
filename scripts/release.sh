#!/usr/bin/env bash
# Makes the files of a release for Linux with glibc 2.28 or later: the wheel, the archive, the container image, the licences of the
# dependencies, and SHA256SUMS. CONTRIBUTING.md has the steps around it.
#
# usage: scripts/release.sh [OPTION...] [DIR]     where the files go [target/dist]
#
#   --target MACHINE    x86_64 or aarch64 [this machine's]
#   --no-image          leaves the image out, which needs buildah, podman or docker
#   --base IMAGE        the image's base [python:3.15-slim]
#   --profile NAME      Cargo's profile [release]; dev is for trying this script
#
# It builds the programs, unless FIRESTEEL_BIN_DIR names ready ones.
set -eu -o pipefail
. "$(dirname "$0")/common.sh"

# That of RHEL 8, the oldest system that current wheels of pyarrow and pandas serve.
glibc_minor=28
machine=$(uname -m)
has_image=yes
base=""
to=$target_dir/dist
while [ $# -gt 0 ]; do
    case "$1" in
        -h | --help) print_help && exit 0 ;;
        --target=* | --base=* | --profile=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" && continue ;;
        --target | --base | --profile) [ $# -ge 2 ] || fail "$1 needs a value" "scripts/release.sh --help" 2 ;;
    esac
    case "$1" in
        --target) machine=${2%-unknown-linux-gnu} && shift ;;
        --base) base=$2 && shift ;;
        --profile) cargo_profile=$2 && shift ;;
        --no-image) has_image="" ;;
        -*) fail "unexpected argument $1" "scripts/release.sh --help" 2 ;;
        *) to=$1 ;;
    esac
    shift
done
case "$machine" in
    x86_64 | aarch64) triple=$machine-unknown-linux-gnu ;;
    *) fail "there is no release for $machine" "--target takes x86_64 or aarch64" 2 ;;
esac
name=firesteel-$(version)-$machine

build_for_old_glibc() {
    [ -d "$(cd "$root" && rustc --print target-libdir --target "$triple")" ] ||
        fail "Rust's standard library for $machine is not installed" "rustup target add $triple"
    CARGO_TARGET_DIR=$target_dir "$root/scripts/get-zig.sh" >&2
    # That environment also has the pip which Debian's python3 lacks.
    PATH=$target_dir/zig/bin:$PATH

    echo "building for $machine; the first time takes a while (docs/start/installing.md says how long) ..." >&2
    # Zig forbids 512-bit registers even in OpenSSL's functions that ask for AVX-512. The flag changes no other function.
    export CFLAGS_x86_64_unknown_linux_gnu=-mevex512
    # cargo-zigbuild names the compiler in CC_<target>, but librdkafka's configure script reads only CC.
    (cd "$root" && PATH=$root/scripts/install:$PATH CC="zig-cc.sh cc" CXX="zig-cc.sh c++" HOST_CC=cc HOST_CXX=c++ \
        FIRESTEEL_ZIG_TARGET=$machine-linux-gnu.2.$glibc_minor OPENSSL_NO_VENDOR=0 \
        cargo-zigbuild zigbuild --locked --package firesteel --profile "$cargo_profile" --target "$triple.2.$glibc_minor") ||
        fail "the build failed"
    bin_dir=$target_dir/$triple/${cargo_profile/#dev/debug}
}

# What is missing shows before the long build, not after it.
require_linux "making a release needs"
require_rust
require_python
[ -n "${FIRESTEEL_BIN_DIR:-}" ] || require_toolchain
[ -z "$has_image" ] || image_builder >/dev/null ||
    fail "nothing here builds images" "install buildah, podman or docker, or pass --no-image"
mkdir -p "$to" || fail "cannot create the directory $to"

[ -n "${FIRESTEEL_BIN_DIR:-}" ] || build_for_old_glibc
has_programs || fail "$bin_dir lacks some of the five programs"
[ "$(machine_of_programs)" = "$machine" ] || fail "the programs in $bin_dir are not for $machine" "--target names their machine"

# Files reach DIR only when all of them are made.
staging=$(mktemp -d "$to/.release.XXXXXX")
staging=$(absolute "$staging")
trap 'rm -rf "$staging"' EXIT
export FIRESTEEL_BIN_DIR=$bin_dir FIRESTEEL_LICENSES=$staging/$name-licenses.txt
python3 -B "$root/scripts/install/licenses.py" "$triple" >"$FIRESTEEL_LICENSES"

wheel=$("$root/scripts/make-wheel.sh" "$staging")
if [[ $wheel =~ -manylinux_2_([0-9]+)_[^/]*$ ]] && [ "${BASH_REMATCH[1]}" -gt "$glibc_minor" ]; then
    fail "the programs need glibc 2.${BASH_REMATCH[1]}, and a release at most 2.$glibc_minor" \
        "without FIRESTEEL_BIN_DIR they are linked against 2.$glibc_minor"
fi
"$root/scripts/package.sh" "$staging" >/dev/null
if [ -n "$has_image" ]; then
    "$root/scripts/make-image.sh" --save "$staging/$name-image.tar" "firesteel:$(version)-$machine" ${base:+"$base"} >&2
    gzip "$staging/$name-image.tar"
fi

for file in "$staging"/*; do
    mv "$file" "$to/"
    echo "$to/${file##*/}"
done
# Also of the other machine's files, if they are in the same directory. A wheel spells a version such as 1.0.0-rc.1 its own way.
wheel_prefix=$(basename "${wheel%-py3-*}")
(cd "$to" && sha256sum "firesteel-$(version)"-* "$wheel_prefix"-* | sort --unique --key=2 >SHA256SUMS)
echo "$to/SHA256SUMS"
