"""What PySpark's own tests ask of functions in Python."""

import pandas as pd
import pyarrow as pa
from pyspark.ml.feature import VectorAssembler
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
df = spark.range(4).withColumn("v", F.col("id") * 1.5)


@F.pandas_udf("double")
def total(values: pd.Series) -> float:
    return values.sum()


print("sorted by a key", df.groupBy(F.col("id") % 2 + 1).agg(total("v")).sort((df.id % 2 + 1).desc()).collect())

with_null = spark.createDataFrame([(1.0, 2.0), (None, 3.0)], "a DOUBLE, b DOUBLE").coalesce(1)
print("head", VectorAssembler(inputCols=["a", "b"], outputCol="both").transform(with_null).head())


def fail_late(number):
    if number == 3:
        raise ValueError("the last partition")
    return number


rows = spark.sparkContext.parallelize(range(4), 4).map(fail_late).toLocalIterator()
print("iterator", [next(rows) for _ in range(3)])
print("environment", isinstance(spark.sparkContext.environment, dict))


def described(batches):
    for batch in batches:
        yield pa.record_batch({"text": [", ".join(f"{field.type} {field.metadata}" for field in batch.schema)]})


texts = spark.createDataFrame([("a", b"b", ["c"])], "s STRING, b BINARY, l ARRAY<STRING>").withMetadata("s", {"x": 1})
for is_large in [False, True]:
    spark.conf.set("spark.sql.execution.arrow.useLargeVarTypes", is_large)
    print("arrow", [row.text for row in texts.mapInArrow(described, "text STRING").collect()])
    print("same", texts.mapInArrow(lambda batches: batches, texts.schema).collect())
    print("group", texts.groupBy("s").applyInArrow(lambda table: table, texts.schema).collect())

spark.conf.set("spark.sql.execution.arrow.useLargeVarTypes", False)
spark.conf.set("spark.sql.execution.arrow.pyspark.validateSchema.enabled", True)
for schema in ["id BIGINT, v DOUBLE", "v BIGINT, id DOUBLE", "id INT, v DOUBLE"]:
    try:
        print("checked", len(df.mapInArrow(lambda batches: batches, schema).collect()))
    except Exception as error:  # noqa: BLE001
        print("checked", "ARROW_TYPE_MISMATCH" in str(error))
print("not null", spark.range(2).mapInArrow(lambda batches: batches, spark.range(2).schema).count())
