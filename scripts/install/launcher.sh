#!/bin/sh
# pip installs this into PREFIX/bin under the name of each script that starts or stops Firesteel. uv and pipx link to it from elsewhere.
set -eu
me=$(readlink -f "$0")
export FIRESTEEL_PREFIX="${me%/*/*}"
exec "$FIRESTEEL_PREFIX/share/firesteel/scripts/${me##*/}" "$@"
