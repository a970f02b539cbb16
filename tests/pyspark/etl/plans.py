"""After speed.py, with its DIRECTORY: the plans of some jobs have the steps that make them fast."""

import sys

from jobs import JOBS
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
STEPS = {
    "dropDuplicates": "WindowGroupLimitExec: limit=1",
    "h2o 8": "WindowGroupLimitExec: limit=2",
    "h2o join 4": "FastJoins",
    "lag": "FastSort",
    "moving average": "FastWindows",
    "share of total": "FastWindows",
    "get_json_object": "spark_json_paths",
    "nested field": "spark_with_pruned_fields",
}
for name, step in STEPS.items():
    plan = JOBS[name].frame(lambda table: spark.read.parquet(f"{sys.argv[1]}/{table}"))._explain_string()
    assert step in plan, (name, plan)
