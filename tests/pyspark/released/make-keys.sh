#!/usr/bin/env bash
# Makes a security directory that opens the encrypted master of 71c85b1.tar.gz: make-keys.sh PROGRAMS DIRECTORY
# Certificates and tokens are new each time, so the repository holds no key. The storage key is all zeros.
set -eu
"$1/firesteel-master" init-security "$2"
printf '%064d\n' 0 >"$2/master/storage-key"
for user in ana ben; do "$1/firesteel-master" token add "$2" "$user" --access operate; done
