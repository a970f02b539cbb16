#!/usr/bin/env bash
# Builds the image, has a real kube-apiserver admit the chart, and runs its pods under runc in a network of their own.
#
# usage: scripts/test-kubernetes.sh     as root
#
# It builds the programs, unless FIRESTEEL_BIN_DIR names ready ones. The base image is made once, with debootstrap.
set -eu
. "$(dirname "$0")/common.sh"
case "${1:-}" in -h | --help) print_help && exit 0 ;; esac

[ "$(id -u)" = 0 ] || fail "this test makes namespaces and containers" "run it as root"
for program in buildah runc debootstrap openssl; do require_program "$program" "this test needs" "$program"; done
require_program ip "this test needs" iproute2

"$root/scripts/check-chart.sh"
"$root/scripts/get-conda.sh" etcd 3.4.16
for package in kubernetes-server kubernetes-client; do "$root/scripts/get-conda.sh" "$package" 1.34.3; done
for package in etcd kubernetes-{server,client,helm}; do PATH=$PATH:$target_dir/conda/$package/bin; done

dir=$target_dir/kubernetes
mkdir -p "$dir"
printf '[storage]\ndriver = "vfs"\ngraphroot = "%s"\nrunroot = "%s"\n' "$dir/images" "$dir/run" >"$dir/storage.conf"
export CONTAINERS_STORAGE_CONF=$dir/storage.conf BUILDAH_ISOLATION=chroot

if ! buildah inspect --type image localhost/base >/dev/null 2>&1; then
    base=$(buildah from scratch)
    files=$(buildah mount "$base")
    debootstrap --variant=minbase --include=python3-venv,ca-certificates,tzdata bookworm "$files" >"$dir/debootstrap.log"
    # pip trusts in the image what it trusts here.
    cp /etc/ssl/certs/ca-certificates.crt "$files/etc/ssl/certs/"
    printf '[global]\ncert = /etc/ssl/certs/ca-certificates.crt\n' >"$files/etc/pip.conf"
    buildah commit --quiet --rm "$base" localhost/base
fi

"$root/scripts/make-image.sh" localhost/firesteel localhost/base
trap 'buildah rmi --force localhost/firesteel >/dev/null' EXIT
unshare --net --mount --pid --fork --mount-proc python3 -B "$root/tests/kubernetes/main.py" localhost/firesteel
