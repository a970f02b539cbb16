#!/usr/bin/env bash
# Starts a master and two workers on this machine, makes TPC-H sample data, and runs SQL and PySpark on it.
#
# usage: scripts/quickstart.sh [--scale N]   sample data of TPC-H scale N [default: 0.1, about 100 MB before compression]
#        scripts/quickstart.sh --release     builds optimised programs first, which takes long
#        scripts/quickstart.sh --any-port    leaves the ports 7077 and 8080 to another cluster
#        scripts/quickstart.sh --once        stops everything at the end (FIRESTEEL_QUICKSTART_EXIT=1 does the same)
#        scripts/quickstart.sh --stop        stops what an earlier run left running
#
# It takes optimised programs where they are built, and otherwise shares the unoptimised build of scripts/run.sh.
# It may be run again: what runs is used, what is built is not built again. Everything it writes outside the build
# directory is under ~/.firesteel/quickstart (FIRESTEEL_QUICKSTART_DIR).
set -eu -o pipefail

here=${FIRESTEEL_QUICKSTART_DIR:-${HOME:?HOME is not set}/.firesteel/quickstart}
# A cluster of its own, whatever else the scripts have started here.
# FIRESTEEL_CONF_DIR: conf/firesteel-env.sh describes another cluster.
export FIRESTEEL_CONF_DIR=$here/conf FIRESTEEL_RUN_DIR=$here/run FIRESTEEL_LOG_DIR=$here/logs FIRESTEEL_WORKER_DIR=$here/work
unset FIRESTEEL_MASTER FIRESTEEL_MASTER_PORT FIRESTEEL_MASTER_WEBUI_PORT FIRESTEEL_MASTER_HOST FIRESTEEL_MASTER_DATA_DIR
unset CDPATH
scripts=$(cd "$(dirname "$0")" && pwd)
. "$scripts/common.sh"

scale=0.1
once=${FIRESTEEL_QUICKSTART_EXIT:-}
wants_release=
wants_any_port=
while [ $# -gt 0 ]; do
    case "$1" in
        -h | --help) print_help && exit 0 ;;
        --stop) exec "$scripts/stop-all.sh" ;;
        --once) once=1 ;;
        --any-port) wants_any_port=1 ;;
        --release) wants_release=1 ;;
        --scale)
            [ $# -ge 2 ] || fail "--scale needs a value" "" 2
            scale=$2
            shift
            ;;
        --scale=*) scale=${1#*=} ;;
        *) fail "unexpected argument $1" "scripts/quickstart.sh --help" 2 ;;
    esac
    shift
done
case "$scale" in
    "" | . | *[!0-9.]* | *.*.*) fail "--scale $scale: expected a number like 0.1" "" 2 ;;
esac

step() {
    printf '\n== %s\n' "$1"
}

finish() {
    if [ -n "$once" ]; then
        step "stopping"
        "$scripts/stop-all.sh" || true
    fi
}
trap finish EXIT

# port_or_any PORT: the port, or 0 (any free one) when something answers there.
port_or_any() {
    if [ -n "$wants_any_port" ] || (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; then echo 0; else echo "$1"; fi
}

if [ -n "$wants_release" ] && [ -z "${FIRESTEEL_BIN_DIR:-}" ]; then
    step "optimised programs"
    build
elif fall_back_to_dev_build; then
    step "the programs in $bin_dir"
    echo "They are hardly optimised. For large data or timings: scripts/quickstart.sh --stop; scripts/quickstart.sh --release"
fi
for program in submit firesteel-{master,worker,supervisor,engine}; do ensure_built "$program"; done
# For the scripts that start the master and the workers.
export FIRESTEEL_BIN_DIR=$bin_dir

# The user's own PySpark, or else the one that scripts/run.sh or scripts/test.sh has installed.
python=${PYSPARK_DRIVER_PYTHON:-${PYSPARK_PYTHON:-python3}}
python_flags=()
if [ "$python" = python3 ] && ! has_pyspark python3; then
    for installed in "$target_dir"/{pyspark,python}/bin/python; do
        ! has_pyspark "$installed" || python=$installed
    done
    [ "$python" = python3 ] || python_flags=(--python "$python")
fi

step "sample data: TPC-H at scale $scale"
data=$here/data/scale-$scale
make_private_dir "$here"
make_private_dir "$here/warehouse"
"$bin_dir/firesteel-engine" sample-data --scale "$scale" "$data" >/dev/null
du -sh "$data" | sed 's/\t/  /'

step "a master and two workers"
if live_pid master >/dev/null; then
    echo "the master is running already"
else
    "$scripts/start-master.sh" --host 127.0.0.1 --port "$(port_or_any 7077)" --webui-port "$(port_or_any 8080)" \
        --data-dir "$here/master" --warehouse "$here/warehouse" | sed -n '1,3p'
fi
url=$(ready_field master master)
cores=$(($(nproc) / 2))
[ "$cores" -ge 1 ] || cores=1
for name in 1 2; do
    if live_pid "worker-$name" >/dev/null; then
        echo "worker $name is running already"
    else
        "$scripts/start-worker.sh" --name "$name" "$url" -c "$cores" -m 2g "${python_flags[@]}" | sed -n '1p'
    fi
done

script=$scripts/examples/pricing-summary.sql
step "submit --master $url --deploy-mode cluster ${script#"$root/"}"
(cd "$data" && "$bin_dir/submit" --master "$url" --deploy-mode cluster "$script")

script=$scripts/examples/top-customers.py
if has_pyspark "$python"; then
    step "submit --master $url ${script#"$root/"}"
    (cd "$data" && "$bin_dir/submit" --master "$url" "${python_flags[@]}" "$script")
else
    step "PySpark"
    cat <<END
$python has no client of PySpark 4. To see ${script#"$root/"} run, too (it needs no Java):
  python3 -m venv ~/pyspark && . ~/pyspark/bin/activate && pip install pyspark-client 'pandas<3.1' && scripts/quickstart.sh
END
fi

if [ -z "$once" ]; then
    step "running"
    cat <<END
web page   $(ready_field master ui)
your turn  export PATH="$bin_dir:\$PATH" FIRESTEEL_MASTER=$url
           cd $data
           submit -e "SELECT count(*) FROM 'lineitem/'"
           submit sql
logs       $log_dir
stop       scripts/quickstart.sh --stop
END
fi
