"""What functions share with their script: values of user-defined types, accumulators, local properties."""

import importlib
import pathlib
import tempfile

from pyspark import TaskContext
from pyspark.accumulators import AccumulatorParam
from pyspark.ml.linalg import Matrices, Vectors, VectorUDT
from pyspark.sql import Row, SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
sc = spark.sparkContext


def show(frame):
    print(sorted(map(tuple, frame.collect()), key=repr))


vectors = spark.createDataFrame(
    [(1, Vectors.dense([1.5, 2e10])), (2, Vectors.sparse(3, [0, 2], [4.0, -2.0])), (3, None)], ["id", "v"]
)
known = vectors.dropna()
vectors.show()
print(vectors.dtypes, vectors.toPandas().v.tolist())
for use_arrow in (False, True):
    show(known.select(F.udf(lambda v: float(v[0]), "double", useArrow=use_arrow)("v")))
    show(known.select(F.udf(lambda v: Vectors.dense(v.toArray() * 2), VectorUDT(), useArrow=use_arrow)("v")))
show(vectors.select(F.array("v"), F.struct("v"), F.col("v").cast("string"), F.typeof("v")))
show(vectors.union(vectors).distinct().cache())
show(sc.parallelize([Row(features=Vectors.dense(1, 2), weights=Matrices.dense(1, 2, [3, 4]))]).toDF())
print(known.rdd.map(lambda row: float(row.v[0])).sum())
with tempfile.TemporaryDirectory(dir=".") as directory:
    for kind in ("parquet", "orc", "json"):
        vectors.write.format(kind).save(path := f"{directory}/{kind}")
        show((spark.read if kind == "parquet" else spark.read.schema(vectors.schema)).format(kind).load(path))


# PySpark imports a type's class wherever it needs it.
POINTS = """
from pyspark.sql.types import ArrayType, DoubleType, UserDefinedType
class PointType(UserDefinedType):
    sqlType = classmethod(lambda _: ArrayType(DoubleType(), False))
    module = classmethod(lambda _: __name__)
    serialize = lambda _, point: [point.real, point.imag]
    deserialize = lambda _, stored: complex(*stored)
"""
with tempfile.TemporaryDirectory() as directory:
    (module := pathlib.Path(directory, "points.py")).write_text(POINTS)
    sc.addPyFile(str(module))
    point_type = importlib.import_module("points").PointType()
    points = spark.range(2).select(F.udf(lambda n: complex(n, 2), point_type)("id").alias("p"))
    show(points.select("p", F.udf(lambda point: point.imag, "double")("p")))


class Listed(AccumulatorParam):
    def zero(self, value):
        return value

    def addInPlace(self, one, other):
        one.extend(other)
        return one


rows, marks = sc.accumulator(0), sc.accumulator([], Listed())


def counted(n):
    rows.add(1)
    if n % 3000 == 0:
        marks.add([n])
    return n


def counted_frames(frames):
    for frame in frames:
        rows.add(len(frame))
        yield frame


numbers = spark.range(0, 40_000, 1, 4).select(F.udf(counted, "long")("id").alias("n"))
print(numbers.agg(F.sum("n")).first()[0], rows.value, sorted(marks.value))
print(numbers.cache().count(), numbers.agg(F.max("n")).first()[0], rows.value)
print(spark.range(500).mapInPandas(counted_frames, "id long").count(), rows.value)
spark.udf.register("counted", counted, "long")
print(spark.sql("SELECT sum(counted(id)) FROM range(7)").first()[0], rows.value)
spark.sql("DROP TEMPORARY FUNCTION counted")
spark.sql("DROP TEMPORARY FUNCTION IF EXISTS counted")
print(spark.catalog.functionExists("counted"))

for value in ("a=b&c, é", None):
    sc.setLocalProperty("who,else", value)
    print(sc.parallelize([1], 1).map(lambda _: TaskContext.get().getLocalProperty("who,else")).collect())
    show(spark.range(1).select(F.udf(lambda _: TaskContext.get().getLocalProperty("who,else"))("id")))
