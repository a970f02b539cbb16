"""Which columns get statistics in the log."""

import json
import sys
from pathlib import Path

from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
ROWS = """SELECT id % 1 AS p, id, CAST(id + 0.5 AS DECIMAL(9, 2)) AS small, CAST(id AS DECIMAL(25, 3)) AS wide,
    if(id = 0, NULL, named_struct('a', id, 'in', named_struct('t', string(id), 'n', int(NULL)))) AS s, id * 2 AS last
    FROM range(0, 3, 1, 1)"""

for number, properties in enumerate(
    [
        "'k' = 'v'",
        "'delta.dataSkippingNumIndexedCols' = '4'",
        "'delta.dataSkippingStatsColumns' = 'LAST, s.`in`'",
        "'delta.dataSkippingStatsColumns' = 's.a,small', 'delta.dataSkippingNumIndexedCols' = '1'",
    ]
):
    table = Path(sys.argv[1], str(number))
    spark.sql(f"CREATE TABLE delta.`{table}` USING delta PARTITIONED BY (p) TBLPROPERTIES ({properties}) AS {ROWS}")
    actions = map(json.loads, (table / "_delta_log" / f"{0:020}.json").read_text().splitlines())
    print(properties, [json.loads(action["add"]["stats"]) for action in actions if "add" in action])
    print(spark.sql(f"SELECT id FROM delta.`{table}` WHERE small > 2 AND wide = 2 AND s.a = 2").collect())
