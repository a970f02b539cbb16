"""Table functions, and a data source that reads and writes."""

import json
import os
import sys

import pyarrow as pa
import pyarrow.compute as pc
from pyspark.errors import PythonException
from pyspark.sql import SparkSession
from pyspark.sql import functions as F
from pyspark.sql.datasource import DataSource, DataSourceReader, DataSourceWriter, InputPartition, WriterCommitMessage
from pyspark.sql.types import StructType
from pyspark.sql.udtf import AnalyzeResult, OrderingColumn, PartitioningColumn, SkipRestOfInputTableException

spark = SparkSession.builder.getOrCreate()
lines = spark.createDataFrame([(1, "x", "to be"), (2, "y", ""), (3, "x", "or not to")], "id int, k string, line string")
lines.createOrReplaceTempView("lines")


class Words:
    def eval(self, line, least=0):
        for at, word in enumerate(line.split()):
            if len(word) >= least:
                yield at, word


for use_arrow in (True, False):
    words = F.udtf(Words, returnType="at int, word string", useArrow=use_arrow)
    words(F.lit("a few short words"), least=F.lit(3)).show()
    lines.lateralJoin(words(F.col("line").outer())).orderBy("id", "at").show()
spark.udtf.register("words", words)
spark.sql("SELECT * FROM words('one two')").show()
spark.sql("SELECT id, w.word FROM lines, LATERAL words(line, least => 3) w").show()


@F.udtf(returnType="k string, ids string")
class Listed:
    def __init__(self):
        self.k, self.ids = None, []

    def eval(self, row, most):
        if len(self.ids) == most:
            raise SkipRestOfInputTableException
        self.k = row.k
        self.ids.append(row["id"])

    def terminate(self):
        yield self.k, str(self.ids)


spark.udtf.register("listed", Listed)
spark.sql("SELECT * FROM listed(TABLE(lines) PARTITION BY k ORDER BY (id DESC), most => 9) ORDER BY k").show()
spark.sql("SELECT * FROM listed(TABLE(SELECT * FROM lines) WITH SINGLE PARTITION ORDER BY (id), most => 2)").show()
Listed(lines.asTable().partitionBy("k").orderBy("id"), F.lit(1)).orderBy("k").show()


@F.udtf
class Last:
    @staticmethod
    def analyze(table, name):
        schema = StructType().add(name.value, table.dataType["id"].dataType)
        return AnalyzeResult(schema, partitionBy=[PartitioningColumn("k")], orderBy=[OrderingColumn("-id", False)])

    def eval(self, row, name):
        self.last = row.id

    def terminate(self):
        yield (self.last,)


spark.udtf.register("last_of", Last)
spark.sql("SELECT * FROM last_of(TABLE(lines), 'latest') ORDER BY latest").show()


@F.arrow_udtf(returnType="id int, size int")
class Sizes:
    def eval(self, batch):
        yield pa.table({"id": batch["id"], "size": pc.utf8_length(batch["line"])})


Sizes(lines.asTable()).orderBy("id").show()
try:
    F.udtf(Words, returnType="only int")(F.lit("a")).collect()
except PythonException as error:
    print("UDTF_RETURN_SCHEMA_MISMATCH" in str(error))


class Squares(DataSourceReader):
    def __init__(self, count):
        self.count = count

    def partitions(self):
        return [InputPartition(first) for first in range(0, self.count, 2)]

    def read(self, partition):
        for number in range(partition.value, min(partition.value + 2, self.count)):
            yield number, str(number * number)


class Written(WriterCommitMessage):
    def __init__(self, rows):
        self.rows = rows


class Notes(DataSourceWriter):
    def __init__(self, path, overwrite):
        self.path, self.overwrite = path, overwrite

    def write(self, rows):
        return Written([row.n // row.square.count("") if row.n < 9 else 1 // 0 for row in rows])

    def commit(self, messages):
        with open(self.path, "w") as file:
            json.dump([self.overwrite, sorted(row for message in messages for row in message.rows)], file)

    def abort(self, messages):
        with open(self.path, "w") as file:
            file.write("aborted")


class Numbers(DataSource):
    @classmethod
    def name(cls):
        return "numbers"

    def schema(self):
        return "n int, square string"

    def reader(self, schema):
        return Squares(int(self.options["Count"]))

    def writer(self, schema, overwrite):
        return Notes(self.options["path"], overwrite)


spark.dataSource.register(Numbers)
numbers = spark.read.format("numbers").option("count", 5).load()
numbers.withColumn("partition", F.spark_partition_id()).show()
spark.read.format("numbers").schema("a long, b string").load(count=500).agg(F.sum("a"), F.max("b")).show()
path = os.path.join(sys.argv[1], "notes")
for count in (5, 10):
    try:
        spark.read.format("numbers").load(count=count).write.format("numbers").mode("overwrite").save(path)
    except PythonException as error:
        print("ZeroDivisionError" in str(error))
    with open(path) as file:
        print(file.read())
