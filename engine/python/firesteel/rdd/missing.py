"""What RDDs and `SparkContext` do not offer, and what to use instead."""

from __future__ import annotations

HADOOP = "Hadoop's formats are classes of a JVM; spark.read and df.write have Parquet, ORC, Avro, JSON and CSV"
REASONS = {
    "hadoop": HADOOP,
    "sequencefile": HADOOP,
    "barrier": "the tasks of a stage do not start together; a program may ask for executors of its own",
    "statustracker": "`submit status` and the application's page show how far jobs are",
    "profiles": "functions are not profiled; the application's page shows where the time has gone",
    "systemproperty": "there is no JVM; settings go into SparkConf or submit --conf",
}


def attribute(owner: str, name: str) -> AttributeError:
    if name.startswith("_j"):
        return AttributeError(f"there is no JVM here, and so no {name}; settings go into SparkSession.builder.config")
    for word, reason in REASONS.items():
        if word in name.lower():
            return AttributeError(f"{owner}.{name} is not offered here: {reason}")
    return AttributeError(f"{owner!r} object has no attribute {name!r}")
