"""The vectors of pyspark.ml as arrays and as what stores them."""

from pyspark.errors import PySparkException
from pyspark.ml.functions import array_to_vector, vector_to_array
from pyspark.ml.linalg import Vectors
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()


def show(frame):
    print([(field.name, field.dataType, field.nullable) for field in frame.schema])
    print(sorted(map(tuple, frame.collect()), key=repr))


def fails(frame):
    try:
        print(frame().collect())
    except PySparkException as error:
        print(error.getCondition(), error.getSqlState())


rows = [Vectors.dense(1.5, 2e10, 0.1), Vectors.sparse(4, [0, 2], [4, -2]), Vectors.dense([]), Vectors.sparse(2, {})]
vectors = spark.createDataFrame(enumerate([*rows, None]), ["id", "v"])
known = vectors.dropna()
show(known.select(vector_to_array("v"), vector_to_array("v", "float32").alias("floats")))
show(known.repartition(3).select(array_to_vector(vector_to_array("v"))))
show(vectors.select(F.when(F.col("v").isNotNull(), vector_to_array("v")).alias("a")))
show(vectors.where(F.col("v").isNotNull() & (F.get(vector_to_array("v"), 0) > 2)).select("id"))
for array in ("array(id, 2)", "array(1.5F)", "array(1.25)", "array()"):
    show(spark.range(2).select(array_to_vector(F.expr(array)).alias("v")))
made = spark.range(3).select(array_to_vector(F.array("id", F.col("id") / 2)).alias("v"))
show(made.union(known.select("v")).select(F.udf(lambda v: float(v.norm(1)), "double")("v").alias("norm")))

stored = F.unwrap_udt("v")
show(vectors.select(stored, stored["values"], stored.cast("string").alias("text")))
vectors.select(stored, F.struct("v", stored.alias("s")).alias("both")).show(truncate=False)

fails(lambda: vectors.select(vector_to_array("v")))
fails(lambda: known.select(vector_to_array("v", "int")))
fails(lambda: known.select(F.unwrap_udt("id")))
fails(lambda: known.select(array_to_vector(F.when(F.col("id") > 0, F.array("id")))))
fails(lambda: known.select(array_to_vector(F.array("id", F.lit(None)))))
