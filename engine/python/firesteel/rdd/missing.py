"""What RDDs and `SparkContext` do not offer, and what to use instead."""

from __future__ import annotations

from firesteel.jvm.objects import WAY_OUT, no_jvm

HADOOP = "Hadoop's formats are classes of a JVM; spark.read and df.write have Parquet, ORC, Avro, JSON and CSV"
REASONS = {
    "hadoop": HADOOP,
    "statustracker": "`submit status` and the application's page show how far jobs are",
    "profiles": "functions are not profiled; the application's page shows where the time has gone",
}


def reason(name: str) -> str | None:
    return next((reason for word, reason in REASONS.items() if word in name.lower()), None)


def attribute(owner: str, name: str) -> AttributeError:
    if name.startswith("_j"):
        return no_jvm(f"{owner}.{name}")
    if why := reason(name):
        return AttributeError(f"{owner}.{name} is not offered here: {why}; or {WAY_OUT}")
    return AttributeError(f"{owner!r} object has no attribute {name!r}")
