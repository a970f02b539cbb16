#!/usr/bin/env bash
# Installs what tests/kubernetes needs for a cluster of one node. Kubernetes, etcd, CoreDNS and Helm come from conda-forge, into the
# build directory. The container runtime and buildah are packages of the system. debootstrap makes the base of the image.
#
# usage: scripts/get-kubernetes.sh     as root, on Debian; quiet when all is there already
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in -h | --help) sed -n '2,5s/^# \{0,1\}//p' "$0" && exit 0 ;; esac
fail() { echo "get-kubernetes: $*" >&2 && exit 1; }

[ "$(id -u)" = 0 ] || fail "only root can install packages, and run the tests that need them"
command -v apt-get >/dev/null || fail "there is no apt-get: the tests of Kubernetes need Debian"
# Where tests/kubernetes/paths.py looks.
dir=${CARGO_TARGET_DIR:-target}/kubernetes
mkdir -p "$dir"
log=$(mktemp)
trap 'rm -f "$log"' EXIT

missing=()
# need PROGRAM PACKAGE
need() { command -v "$1" >/dev/null || missing+=("$2"); }
for program in buildah containerd debootstrap iptables openssl runc; do need "$program" "$program"; done
need ip iproute2
need /usr/lib/cni/bridge containernetworking-plugins
if [ ${#missing[@]} -gt 0 ]; then
    echo "get-kubernetes: ${missing[*]} from the configured Debian mirror"
    export DEBIAN_FRONTEND=noninteractive
    { timeout 120 apt-get update && timeout 600 apt-get install --yes --no-install-recommends "${missing[@]}"; } >"$log" 2>&1 ||
        fail "they could not be installed: $(tail -n 1 "$log")"
fi

scripts/get-conda.sh etcd 3.4.16
scripts/get-conda.sh kubernetes-helm 4.2.0
scripts/get-conda.sh coredns 1.8.4
scripts/get-conda.sh kubernetes-client 1.34.3
# This one brings the kubelet and kube-proxy, too.
scripts/get-conda.sh kubernetes-server 1.34.3

# The release is this machine's, so that programs which are built here find their glibc.
release=$(. /etc/os-release && echo "$VERSION_CODENAME")
if [ "$(cat "$dir/base.release" 2>/dev/null)" != "$release" ]; then
    echo "get-kubernetes: Debian $release with Python, as the base of the image"
    rm -rf "$dir/base" "$dir/base.release"
    timeout 900 debootstrap --variant=minbase --include=python3-venv,ca-certificates,tzdata,busybox-static "$release" "$dir/base" \
        >"$log" 2>&1 || fail "debootstrap has failed: $(tail -n 1 "$log")"
    rm -f "$dir"/base/var/cache/apt/archives/*.deb
    # pip trusts in the image what it trusts here.
    cp /etc/ssl/certs/ca-certificates.crt "$dir/base/etc/ssl/certs/"
    printf '[global]\ncert = /etc/ssl/certs/ca-certificates.crt\n' >"$dir/base/etc/pip.conf"
    echo "$release" >"$dir/base.release"
fi
