#!/usr/bin/env bash
# Checks the format of all Python in the repository and the types of what is no test, with Ruff and mypy in the build directory.
# Their settings are in pyproject.toml.
#
# usage: scripts/check-python.sh
set -eu
cd "$(dirname "$0")/.."
case "${1:-}" in -h | --help) sed -n '2,5s/^# \{0,1\}//p' "$0" && exit 0 ;; esac
dir="${CARGO_TARGET_DIR:-target}/python-tools"
tools="ruff==0.17.9 mypy==2.5.0"

if [ "$(cat "$dir/tools" 2>/dev/null)" != "$tools" ]; then
    echo "check-python: $tools"
    rm -rf "$dir"
    python3 -m venv "$dir"
    # shellcheck disable=SC2086
    timeout 300 "$dir/bin/pip" install --quiet --only-binary :all: $tools
    echo "$tools" >"$dir/tools"
fi
git ls-files -z '*.py' | xargs -0 "$dir/bin/ruff" format --quiet --check
git ls-files -z '*.py' | xargs -0 "$dir/bin/ruff" check --quiet
{ git ls-files -z '*.py' ':!:tests/*' ':!:*/tests/*' && git ls-files -z 'tests/pyspark/programs/*.py' 'tests/pyspark/readers/*.py' ':!:*/test_*.py'; } |
    xargs -0 "$dir/bin/mypy" --no-error-summary --cache-dir "$dir/cache"
