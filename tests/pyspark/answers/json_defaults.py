"""Records of another program in a table of JSON files whose columns have a DEFAULT."""

import sys
from pathlib import Path

from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
root = Path(sys.argv[1]) / "t"
root.mkdir()


def show(query="SELECT * FROM t"):
    spark.sql("REFRESH TABLE t")
    print(query, sorted(map(tuple, spark.sql(query).collect()), key=str))


(root / "early.json").write_text('{"id": 1}\n{"id": 2, "state": null}\n{"id": 3, "state": "paid", "n": 1}\n')
spark.sql(
    "CREATE TABLE t (id INT, state STRING DEFAULT 'new', n DECIMAL(5, 2) DEFAULT 1.5, r STRUCT<state: STRING>) "
    f"USING json LOCATION '{root}'"
)
show()
spark.sql("INSERT INTO t VALUES (4, NULL, NULL, named_struct('state', NULL))")
spark.sql("ALTER TABLE t ADD COLUMNS (day DATE DEFAULT DATE '2031-02-03', tags ARRAY<INT> DEFAULT array(1, 2))")
spark.sql("ALTER TABLE t ALTER COLUMN state SET DEFAULT 'later'")
spark.sql("INSERT INTO t (id, day, tags) VALUES (5, NULL, NULL)")
(root / "later.json").write_text('{"id": 6, "r": {}}\n{"id": 7, "day": null}\n')
show()
show("SELECT id FROM t WHERE state = 'new'")
show("SELECT count(day) FROM t")
(root / "bad.json").write_text('{"id": 8, "n": "many"}\n{"id": 9\n')
show("SELECT id, state, n FROM t WHERE id IS NULL OR id > 7")
spark.sql("DROP TABLE t")
