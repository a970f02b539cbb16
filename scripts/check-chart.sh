#!/usr/bin/env bash
# Lints the Helm chart, and renders it for one master, for three, and with the optional values of its test.
#
# usage: scripts/check-chart.sh
set -eu
. "$(dirname "$0")/common.sh"
case "${1:-}" in -h | --help) print_help && exit 0 ;; esac

"$root/scripts/get-conda.sh" kubernetes-helm 4.2.0
helm=$target_dir/conda/kubernetes-helm/bin/helm

check() {
    set -- --set image=firesteel,warehouse=s3://bucket/warehouse "$@" "$root/scripts/chart"
    "$helm" lint --quiet --strict "$@"
    "$helm" template "$@" >/dev/null
}

check --set master.replicas=1
check --set master.replicas=3
check --values "$root/tests/kubernetes/chart-values.yaml"
