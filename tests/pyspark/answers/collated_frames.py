"""Collations in DataFrames and in Parquet files."""

import sys

from pyspark.sql import SparkSession
from pyspark.sql import functions as F
from pyspark.sql.types import IntegerType, StringType, StructType

spark = SparkSession.builder.getOrCreate()
schema = StructType().add("id", IntegerType()).add("name", StringType("UTF8_LCASE"))
df = spark.createDataFrame([(1, "Ada"), (2, "ADA"), (3, "bob"), (4, None), (5, "Cy")], schema).coalesce(1)

df.printSchema()
print(df.schema.json())
df.orderBy(F.desc("name"), "id").show()
print(df.groupBy("name").count().orderBy("name").collect())
print(df.dropDuplicates(["name"]).orderBy("id").collect())
print(df.select("name").distinct().count(), df.where(df.name.isin("ada", "CY")).count())
print(df.unionByName(df.select("name", "id")).where("name = 'BOB'").count())
print(df.join(df.withColumnRenamed("id", "other"), "name", "outer").where("name = 'ada'").count())
print(df.fillna("none").where("name = 'NONE'").collect())
print(df.select(F.udf(lambda name: name and name[::-1])("name").alias("back")).collect())
print(df.withColumnRenamed("name", "called").localCheckpoint().where("called = 'ada'").count())
print(df.toPandas().name.fillna("").tolist())

df.write.parquet(f"{sys.argv[1]}/people")
read = spark.read.parquet(f"{sys.argv[1]}/people")
print(read.dtypes, read.where("name = 'ada'").count())
df.write.csv(f"{sys.argv[1]}/texts")
print(spark.read.csv(f"{sys.argv[1]}/texts", "id INT, name STRING COLLATE UTF8_LCASE").where("name > 'B'").count())

print(df.describe().where("summary = 'count'").collect())
print(df.repartition(5, "name").where("name = 'ada'").select(F.spark_partition_id()).distinct().count())
names = StructType().add("name", StringType("UTF8_LCASE"))
print(df.selectExpr("upper(name) AS name").to(names).where("name = 'ada'").count())
spark.sql("CREATE TABLE shown (name STRING COLLATE UTF8_LCASE) USING parquet")
print("COLLATE UTF8_LCASE" in spark.sql("SHOW CREATE TABLE shown").first()[0])
spark.sql("DROP TABLE shown")
digests = [F.md5("name"), F.sha2("name", 256), F.crc32("name"), F.base64("name"), F.ascii("name"), F.initcap("name")]
digested = df.where("id = 2").select(digests)
print([tuple(row) for row in digested.collect()], digested.schema.fields[0].dataType)
print(df.sampleBy("name", {"Ada": 1.0}, 1).count())
