"""DataFrameWriter, DataFrameReader and DeltaTable."""

import random
import sys

from delta.tables import DeltaTable
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
path = f"{sys.argv[1]}/t"


def show(title, frame):
    print(title, frame.schema.simpleString(), sorted(map(tuple, frame.collect()), key=str))


def read(**options):
    return spark.read.format("delta").options(**options).load(path)


def attempt(title, action):
    try:
        action()
    except Exception as error:  # noqa: BLE001 (classic PySpark raises Py4J's)
        print(title, "fails")
        print(title, str(error)[:300], file=sys.stderr)
    show(title, read())


def write(title, rows, schema="id int, p string", mode="append", **options):
    writer = spark.createDataFrame(rows, schema).coalesce(1).write.format("delta").mode(mode).options(**options)
    attempt(title, lambda: writer.save(path))


print(DeltaTable.isDeltaTable(spark, path))
spark.createDataFrame([(1, "a"), (2, "b")], "id int, p string").write.format("delta").partitionBy("p").save(path)
print(DeltaTable.isDeltaTable(spark, path))
write("exists", [(3, "a")], mode="error")
write("ignore", [(3, "a")], mode="ignore")
write("by name", [("a", 3)], "P string, ID int")
write("fewer columns", [("c",)], "p string")
write("another type", [("x", "a")], "id string, p string")
write("more columns", [(4, "a", 1.5)], "id int, p string, x double")
write("mergeSchema", [(4, "a", 1.5)], "id int, p string, x double", mergeSchema=True)
write("replaceWhere", [(5, "b")], mode="overwrite", replaceWhere="p = 'b'")
write("outside of replaceWhere", [(6, "a")], mode="overwrite", replaceWhere="p = 'b'")
write("dynamic", [(7, "c"), (8, "d")], mode="overwrite", partitionOverwriteMode="dynamic")
for version in (1, 1, 0, 2):
    write("txnVersion", [(10 + version, "e")], txnAppId="loader", txnVersion=version, userMetadata="nightly")
show("versionAsOf", read(versionAsOf=1))

table = DeltaTable.forPath(spark, path)
table.update(F.col("id") > 10, {"x": F.col("id") / 2})
table.update(condition="p = 'c'", set={"id": "id + 100"})
table.delete("id = 3")
show("changed", table.toDF())
source = spark.createDataFrame([(1, "a", 9.0), (20, "f", 8.0), (5, "b", None)], "id int, p string, x double")
merge = table.alias("t").merge(source.alias("s"), "t.id = s.id").whenMatchedDelete("s.x IS NULL")
merge.whenMatchedUpdateAll().whenNotMatchedInsertAll().whenNotMatchedBySourceDelete("t.id = 8").execute()
show("merged", read())
merge = table.alias("t").merge(source, F.col("t.id") == source.id)
merge.whenMatchedUpdate(set={"x": source.x + 1}).whenNotMatchedInsert(
    values={"id": source.id, "p": F.lit("g")}
).execute()
show("merged by columns", read())
table.delete("id = 1000")
table.delete("p = 'nowhere'")
table.update("id = 1000", {"x": "0"})
table.alias("t").merge(
    source.limit(0).alias("s"), "t.id = s.id"
).whenMatchedDelete().whenNotMatchedInsertAll().execute()
write("no rows", [])
show("history", table.history().select("version", "operation", "userMetadata"))
show("last", table.history(1).select("version"))

table.optimize().where("p = 'e'").executeCompaction()
show("one file", read().where("p = 'e'").select(F.count_distinct("_metadata.file_path").alias("files")))
table.optimize().executeZOrderBy("id")
show("optimized", read())
table.restoreToVersion(1)
show("restored", read())
attempt("too short a retention", lambda: table.vacuum(0))
spark.conf.set("spark.databricks.delta.retentionDurationCheck.enabled", "false")
attempt("vacuum", lambda: table.vacuum(0))
show("detail", table.detail().select("format", "partitionColumns", "minReaderVersion", "minWriterVersion"))
write("overwrite", [(1, "z")], mode="overwrite")
write("overwriteSchema", [("new", "z")], "id string, p string", mode="overwrite", overwriteSchema=True)

DeltaTable.createIfNotExists(spark).tableName("built").addColumn("id", "INT", nullable=False).addColumn(
    "v", "STRING"
).execute()
rows = spark.createDataFrame([(1, "a"), (2, "b")], "id int, v string")
rows.write.format("delta").mode("append").saveAsTable("built")
rows.select(F.col("id") + 2, "v").write.insertInto("built")
rows.where("id = 1").writeTo("built").overwrite(F.col("v") == "a")
changes = spark.createDataFrame([(2, "B"), (9, "I")], "id int, v string").alias("s")
changes.mergeInto("built", F.expr("built.id = s.id")).whenMatched().updateAll().whenNotMatched().insertAll().merge()
show("built", DeltaTable.forName(spark, "built").toDF())
spark.table("built").where("id > 1").write.format("delta").mode("overwrite").saveAsTable("built")
show("from itself", spark.table("built"))
show("before", spark.read.option("versionAsOf", 1).table("built"))
rows.writeTo("made").using("delta").tableProperty("delta.enableChangeDataFeed", "true").create()
spark.sql("UPDATE made SET v = 'c' WHERE id = 2")
show("properties", spark.sql("SHOW TBLPROPERTIES made").where("key LIKE '%enable%'"))
show("feed", spark.read.options(readChangeFeed=True, startingVersion=1).table("made").drop("_commit_timestamp"))

# A source that has other rows each time it is computed.
spark.range(20).withColumn("v", F.lit(0)).write.format("delta").partitionBy("id").saveAsTable("drawn")
drawn = (
    spark.range(20)
    .withColumn("v", F.lit(1))
    .where(F.udf(lambda: random.random() < 0.5, "boolean").asNondeterministic()())
)
merge = DeltaTable.forName(spark, "drawn").merge(drawn.alias("s"), "drawn.id = s.id")
merge.whenMatchedUpdateAll().whenNotMatchedInsertAll().execute()
show("drawn", spark.table("drawn").select("id"))
