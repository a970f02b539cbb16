"""A job that changes all kinds of entries in a Hive Metastore or in Glue, and its tables before it."""

from typing import Any

SETUP = """
    sql("CREATE DATABASE shop LOCATION '{root}/shop'")
    for name in ("kept", "dropped", "replaced"):
        numbers(0, 4).write.partitionBy("k").saveAsTable("shop." + name)
    sql("CREATE TABLE ice.shop.orders USING iceberg AS SELECT id, 0 AS k FROM range(2)")
"""
JOB = """
    sql("INSERT INTO shop.kept PARTITION (k = 5) VALUES (7)")
    sql("ALTER TABLE shop.kept DROP PARTITION (k = 0)")
    sql("ALTER TABLE shop.kept SET TBLPROPERTIES (checked = 'yes')")
    sql("DROP TABLE shop.dropped")
    numbers(8, 9).write.mode("overwrite").saveAsTable("shop.replaced")
    sql("CREATE DATABASE fresh LOCATION '{root}/fresh'")
    sql("CREATE TABLE fresh.copied USING orc AS TABLE shop.kept")
    sql("UPDATE ice.shop.orders SET k = 1 WHERE id = 1")
    for query in ("SHOW TABLES IN shop", "SHOW PARTITIONS shop.kept", "TABLE fresh.copied", "TABLE ice.shop.orders"):
        rows(query)
    stalling(numbers(20, 22)).write.insertInto("shop.kept")
"""
STATE = """
    for what in ("DATABASES", "TABLES IN shop", "PARTITIONS shop.kept", "TBLPROPERTIES shop.kept"):
        rows("SHOW " + what)
    for name in ("shop.kept", "shop.replaced", "ice.shop.orders"):
        rows("TABLE " + name)
    Path = spark._jvm.org.apache.hadoop.fs.Path
    files = Path("{root}").getFileSystem(spark._jsc.hadoopConfiguration())
    def walk(path):
        for entry in files.listStatus(path):
            print(entry.getPath(), entry.getModificationTime())
            entry.isDirectory() and walk(entry.getPath())
    walk(Path("{root}"))
"""


def prove(team: Any, root: str) -> None:
    team.flags.append("--conf=spark.sql.catalog.ice=org.apache.iceberg.spark.SparkCatalog")
    team.run(SETUP.format(root=root))
    outputs = ["kept", "replaced", "copied", "ice.shop.orders"]
    team.prove(JOB.format(root=root), outputs, lambda: team.run(STATE.format(root=root), name="state.py"))
