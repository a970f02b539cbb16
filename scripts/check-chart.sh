#!/usr/bin/env bash
# Lints the Helm chart, and renders it for one master and for three.
#
# usage: scripts/check-chart.sh
set -eu
. "$(dirname "$0")/common.sh"
case "${1:-}" in -h | --help) print_help && exit 0 ;; esac

"$root/scripts/get-conda.sh" kubernetes-helm 4.2.0
helm=$target_dir/conda/kubernetes-helm/bin/helm
for replicas in 1 3; do
    values=(--set "image=firesteel,master.replicas=$replicas,warehouse=s3://bucket/warehouse")
    "$helm" lint --quiet --strict "${values[@]}" "$root/scripts/chart"
    "$helm" template "${values[@]}" "$root/scripts/chart" >/dev/null
done
