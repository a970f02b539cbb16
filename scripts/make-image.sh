#!/usr/bin/env bash
# Makes the container image for masters, workers and submit, with buildah, podman or docker.
#
# usage: scripts/make-image.sh TAG [BASE]     BASE is an image with Python [python:3.12-slim]
#
# It builds the programs, unless FIRESTEEL_BIN_DIR names ready ones.
set -eu
. "$(dirname "$0")/common.sh"

case "${1:-}" in
    -h | --help) print_help && exit 0 ;;
    "" | -*) fail "expected the image's tag" "scripts/make-image.sh firesteel:latest" 2 ;;
esac
builder=$(command -v buildah || command -v podman || command -v docker) ||
    fail "nothing here builds images" "install buildah, podman or docker"

context=$(mktemp -d)
trap 'rm -rf "$context"' EXIT
"$root/scripts/make-wheel.sh" "$context" >/dev/null
"$builder" build --file "$root/scripts/Containerfile" --tag "$1" ${2:+--build-arg "BASE=$2"} "$context"
