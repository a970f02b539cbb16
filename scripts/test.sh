#!/usr/bin/env bash
# Builds Firesteel and runs the core of its tests, which needs no Java, server, browser or root. The other tests are in
# the suites of tests/suites.toml. Each suite installs its own tools into the build directory.
#
# usage: scripts/test.sh [OPTION...] [FILTER...]    a filter is a part of a test's name, such as sql::, in any suite
#
#   --suite NAME    this suite instead of the core; may be repeated, and `core` is a name too
#   --changed       the core, and the suites whose paths have changes that are not pushed
#   --since COMMIT  the same for the changes since this commit
#   --all           every suite
#   --list          describes the suites, and runs nothing
#
#   --test NAME     only the tests of this test binary, such as engine
#   --case NAME     of the scripts, queries or pytest cases in these tests, only those with NAME in their names
#   --long          more seeds and rounds, and every case in every configuration
#   --seed N        shifts the shares of the cases that costly tests run [0; with --all it changes daily;
#                   with --suite, --changed or a filter they run all cases]
#   --lint          compiles with clippy, and also runs Ruff, mypy, cargo-deny, Helm's lint and actionlint
#   --record        writes the CPU time of each test that passes to tests/costs.tsv
#   --release       tests optimised programs
#
# Other options go to `cargo nextest run`, or to the tests where nextest cannot be installed. Join their values with =.
set -eu
# conf/firesteel-env.sh describes the user's cluster, and must not reach those of the tests.
FIRESTEEL_CONF_DIR=/nonexistent . "$(dirname "$0")/common.sh"
cd "$root"

for argument in "$@"; do
    case "$argument" in -h | --help) print_help && exit 0 ;; esac
done

require_linux "the tests start workers, which need"
code=0
(require_toolchain) || code=1
# The newest PySpark, whose answers they compare, takes no older one.
(require_python "the tests need" 11) || code=1
(require_program pgrep "the tests need" procps) || code=1
[ "$code" = 0 ] || exit "$code"

exec python3 -B scripts/testing/run_tests.py "$@"
