#!/bin/sh
# Zig as the C or C++ compiler of librdkafka's configure script: zig-cc.sh cc|c++ ARGUMENT…
#
# That script takes the machine's own gcc, without a word, unless `$CC --version` succeeds. Zig refuses the question beside a target
# that names a glibc.
language=$1
shift
[ "$*" != --version ] || exec cargo-zigbuild zig "$language" -- --version
exec cargo-zigbuild zig "$language" -- -target "$FIRESTEEL_ZIG_TARGET" -fno-sanitize=all "$@"
