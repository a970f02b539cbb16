"""Each kind of effect on files, on a disk or, with BUCKET_DIRECTORY, in MinIO."""

import os
import uuid

import pytest


@pytest.fixture
def root(team):
    """Also the warehouse and an Iceberg catalog are there."""
    root = f"s3a://tables/{uuid.uuid4().hex}" if "BUCKET_DIRECTORY" in os.environ else str(team.work)
    team.flags += [
        f"--conf=spark.sql.warehouse.dir={root}/warehouse",
        "--conf=spark.sql.catalog.ice=org.apache.iceberg.spark.SparkCatalog",
        "--conf=spark.sql.catalog.ice.type=hadoop",
        f"--conf=spark.sql.catalog.ice.warehouse={root}/ice",
    ]
    return root


def test_files_and_the_warehouse(team, root):
    team.run(f"""
        for name in ("replaced", "appended", "dynamic", "deleted", "moved"):
            numbers(0, 4).write.partitionBy("k").parquet("{root}/" + name)
        for name in ("kept", "dropped", "old_name"):
            numbers(0, 4).write.partitionBy("k").saveAsTable(name)
    """)
    job = f"""
        numbers(10, 13).write.mode("overwrite").partitionBy("k").parquet("{root}/replaced")
        numbers(10, 13).write.mode("append").partitionBy("k").parquet("{root}//appended/")
        numbers(10, 11).write.option("partitionOverwriteMode", "dynamic").parquet("{root}/dynamic", "overwrite", "k")
        numbers(0, 0).write.csv("{root}/empty", header=True)
        spark.sparkContext.parallelize(["a", "b"], 2).saveAsTextFile("{root}/lines")

        sql("INSERT OVERWRITE kept PARTITION (k = 1) VALUES (7)")
        sql("DROP TABLE dropped")
        sql("ALTER TABLE old_name RENAME TO new_name")
        sql("CREATE VIEW seen AS SELECT * FROM kept")

        Path = spark._jvm.org.apache.hadoop.fs.Path
        files = Path("{root}").getFileSystem(spark._jsc.hadoopConfiguration())
        print(files.delete(Path("{root}/deleted"), True), files.rename(Path("{root}/moved"), Path("{root}/archive")))
        print(sorted(entry.getPath().getName() for entry in files.listStatus(Path("{root}")) if entry.isDirectory()))

        for name in ("replaced", "appended", "dynamic", "archive"):
            rows(spark.read.parquet("{root}/" + name))
        for query in ("SHOW TABLES", "TABLE seen", "TABLE new_name"):
            rows(query)
        stalling(numbers(20, 22)).write.mode("overwrite").insertInto("new_name")
    """
    team.prove(job, ["replaced", "appended", "dynamic", "empty", "lines", "kept", "new_name", "archive"])


def test_lake_tables(team, root):
    team.run("""
        sql("CREATE NAMESPACE ice.shop")
        for table, format in [("orders", "delta"), ("ice.shop.orders", "iceberg")]:
            sql(f"CREATE TABLE {table} USING {format} AS SELECT id, 0 AS k FROM range(4)")
            sql(f"DELETE FROM {table} WHERE id = 0")
    """)
    job = """
        numbers(3, 6).createTempView("changes")
        clauses = "WHEN MATCHED THEN UPDATE SET * WHEN NOT MATCHED THEN INSERT *"
        for table in ("orders", "ice.shop.orders"):
            sql(f"MERGE INTO {table} t USING changes c ON t.id = c.id {clauses}")
        sql("OPTIMIZE orders")
        sql("SET spark.databricks.delta.retentionDurationCheck.enabled = false")
        sql("VACUUM orders RETAIN 0 HOURS")
        sql("CALL ice.system.expire_snapshots('shop.orders', TIMESTAMP '2999-01-01', 1)")
        rows("TABLE orders")
        rows("TABLE ice.shop.orders")
        stalling(numbers(8, 9)).writeTo("orders").append()
    """
    team.prove(job, ["orders", "ice.shop.orders"])


def test_a_stream_that_deletes_its_inputs(team, root):
    stream = f"""
        reader = spark.readStream.schema("id long, k int").options(cleanSource="delete", maxFilesPerTrigger=1)
        writer = reader.json("{root}/in").writeStream.option("checkpointLocation", "{root}/checkpoint")
        # Only the real run has to be told to end.
        is_in_shadow = "- overlay shadow " in open("/proc/self/mountinfo").read()
        (writer if is_in_shadow else writer.trigger(availableNow=True)).start("{root}/copied").awaitTermination()
    """
    arrival = f"""
        numbers(0, 4).repartition(2).write.json("{root}/in", "append")
    """
    team.run(arrival + stream + arrival)

    rest = f"""
        rows(spark.read.parquet("{root}/copied"))
        stalling(numbers(0, 1)).write.parquet("{root}/last")
    """
    team.prove(stream + rest, ["copied", "last"])


def test_tables_that_change_without_a_write_are_compared(team, root):
    team.run("""
        for name in ("sales", "dropped_from", "truncated", "doomed"):
            numbers(0, 4).write.partitionBy("k").saveAsTable(name)
    """)
    job = """
        n = int(open("n").read())
        numbers(0, 9 + n).write.saveAsTable("sales_new")
        sql("DROP TABLE sales")
        sql("ALTER TABLE sales_new RENAME TO sales")
        spark.table("sales").count()
        sql(f"ALTER TABLE dropped_from DROP PARTITION (k = {n})")
        sql(f"TRUNCATE TABLE truncated PARTITION (k = {n})")
        n and sql("DROP TABLE doomed")
    """
    (team.work / "n").write_text("1")
    team.shadow(job)
    (team.work / "n").write_text("0")
    team.run(job)

    report = team.compare()

    verdicts = {output["name"].rpartition("/")[2]: output["verdict"] for output in report["outputs"]}
    assert verdicts == dict.fromkeys(["sales", "dropped_from", "truncated", "doomed"], "different")
    assert [job["verdict"] for job in report["jobs"]] == ["different"]
