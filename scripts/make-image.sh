#!/usr/bin/env bash
# Makes the container image for masters, workers and submit, with buildah, podman or docker.
#
# usage: scripts/make-image.sh [--save FILE] TAG [BASE]     BASE is an image with Python [python:3.15-slim]
#
# It builds the programs, unless FIRESTEEL_BIN_DIR names ready ones. --save also writes the image into a file for `docker load`.
set -eu
. "$(dirname "$0")/common.sh"

file=""
if [ "${1:-}" = --save ] && [ $# -ge 2 ]; then
    file=$2
    shift 2
fi
case "${1:-}" in
    -h | --help) print_help && exit 0 ;;
    "" | -*) fail "expected the image's tag" "scripts/make-image.sh firesteel:latest" 2 ;;
esac
builder=$(image_builder) || fail "nothing here builds images" "install buildah, podman or docker"

context=$(mktemp -d)
trap 'rm -rf "$context"' EXIT
"$root/scripts/make-wheel.sh" "$context" >/dev/null

machine=$(machine_of_programs)
platform=""
[ "$machine" = "$(uname -m)" ] || platform=linux/$(sed 's/x86_64/amd64/; s/aarch64/arm64/' <<<"$machine")
"$builder" build --file "$root/scripts/Containerfile" --build-context "wheel=$context" --tag "$1" ${2:+--build-arg "BASE=$2"} \
    ${platform:+--platform "$platform"} "$context" ||
    fail "the image could not be built" "an image for another processor needs its emulation: apt-get install qemu-user-static"

[ -n "$file" ] || exit 0
case "$builder" in
    */buildah) "$builder" push --quiet "$1" "docker-archive:$file:$1" ;;
    *) "$builder" save --output "$file" "$1" ;;
esac
