"""Builds the dbt project of this directory twice, with changed orders in between, and checks its tables.

It sends the statements that dbt has sent. With `--record`, and dbt-spark in its Python, it runs dbt itself and writes them anew.
"""

import re
import sys
import tempfile
from pathlib import Path

from pyspark.sql import SparkSession

HERE = Path(__file__).parent
spark = SparkSession.builder.enableHiveSupport().getOrCreate()


def run_dbt():
    from dbt.cli.main import dbtRunner

    sent, sql = [], type(spark).sql
    type(spark).sql = lambda session, statement: sent.append(statement) or sql(session, statement)
    with tempfile.TemporaryDirectory() as scratch:
        places = ["--project-dir", HERE, "--profiles-dir", HERE, "--target-path", scratch, "--log-path", scratch]
        assert dbtRunner().invoke(["--quiet", "build", *map(str, places)]).success
    type(spark).sql = sql
    return [" ".join(re.sub(r"/\*.*?\*/|--.*", "", statement).split()).rstrip("; ") for statement in sent]


def build(name, orders):
    spark.sql(f"INSERT OVERWRITE shop.orders VALUES {orders}")
    if "--record" in sys.argv:
        (HERE / name).write_text("".join(f"{statement};\n" for statement in run_dbt()))
        return
    for statement in (HERE / name).read_text().splitlines():
        spark.sql(statement).collect()


def check(query, expected):
    found = " ".join(sorted(",".join(map(str, row)) for row in spark.sql(query).collect()))
    assert found == expected, (query, found)


FIRST, SECOND = "TIMESTAMP '2026-01-01'", "TIMESTAMP '2026-01-02'"
spark.sql("CREATE DATABASE shop")
spark.sql("CREATE TABLE shop.orders (id INT, region STRING, status STRING, changed_at TIMESTAMP) USING delta")
build("first.sql", f"(1, 'n', 'new', {FIRST}), (2, 's', 'new', {FIRST}), (3, 's', 'new', {FIRST})")
# By this dbt finds that a model is there, and that it can merge into it.
for table in spark.sql("SHOW TABLE EXTENDED IN shop LIKE '*'").collect():
    assert "Provider: delta" in table.information, table
build("second.sql", f"(1, 'n', 'paid', {SECOND}), (2, 's', 'new', {FIRST}), (4, 's', 'new', {SECOND})")

check("SELECT id, status, first_status FROM shop.newest", "1,paid,new 2,new,new 3,new,new 4,new,new")
check("SELECT * FROM shop.widened", "1,paid,n 2,new,s 3,new,None 4,new,s")
check("SELECT * FROM shop.totals", "n,1 s,3")
check("SELECT id, status, day(dbt_valid_to) FROM shop.by_time", "1,new,2 1,paid,None 2,new,None 3,new,None 4,new,None")
current = "SELECT id, status, dbt_valid_to IS NULL FROM shop.by_status"
check(current, "1,new,False 1,paid,True 2,new,True 3,new,False 4,new,True")
print("both runs are right")
