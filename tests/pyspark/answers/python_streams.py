"""Streaming sources in Python, over two runs from one checkpoint."""

import sys

from pyspark.sql import SparkSession
from pyspark.sql.datasource import DataSource, DataSourceStreamReader, InputPartition, SimpleDataSourceStreamReader
from pyspark.sql.streaming.datasource import ReadMaxRows

spark = SparkSession.builder.getOrCreate()
home = sys.argv[1]


class Counting(DataSourceStreamReader):
    def __init__(self, last):
        self.last = last
        self.reached = 0

    def initialOffset(self):
        return {"n": 0}

    def latestOffset(self, start, limit):
        self.reached = min(max(self.reached, start["n"]) + 3, self.last)
        return {"n": self.reached}

    def partitions(self, start, end):
        return [InputPartition(n) for n in range(start["n"], end["n"])]

    def read(self, partition):
        yield partition.value, "odd" if partition.value % 2 else None


class Simple(SimpleDataSourceStreamReader):
    def __init__(self, last):
        self.last = last

    def initialOffset(self):
        return {"n": 0}

    def read(self, start):
        end = {"n": min(start["n"] + 3, self.last)}
        return self.readBetweenOffsets(start, end), end

    def readBetweenOffsets(self, start, end):
        return iter([(n, "simple") for n in range(start["n"], end["n"])])


class Numbers(DataSource):
    def schema(self):
        return "n INT, kind STRING"

    def streamReader(self, schema):
        return Counting(int(self.options["last"]))


class SimpleNumbers(DataSource):
    def schema(self):
        return "n INT, kind STRING"

    def simpleStreamReader(self, schema):
        return Simple(int(self.options["last"]))


for source in [Numbers, SimpleNumbers]:
    spark.dataSource.register(source)
    name = source.name()
    for last in [0, 4, 6]:
        stream = spark.readStream.format(name).option("last", last).load().where("n <> 2")
        query = stream.writeStream.start(f"{home}/{name}", "parquet", checkpointLocation=f"{home}/{name}_checkpoint")
        query.processAllAvailable()
        query.stop()
        if last:
            print(name, last, sorted(map(tuple, spark.read.parquet(f"{home}/{name}").collect())))


class Limited(Counting):
    def getDefaultReadLimit(self):
        return ReadMaxRows(2)

    def latestOffset(self, start, limit):
        return {"n": min(start["n"] + limit.max_rows, self.last) if isinstance(limit, ReadMaxRows) else self.last}


class LimitedNumbers(Numbers):
    def streamReader(self, schema):
        return Limited(5)


spark.dataSource.register(LimitedNumbers)
for trigger in ["availableNow", "once"]:
    writer = spark.readStream.format("LimitedNumbers").load().writeStream.trigger(**{trigger: True})
    writer.start(f"{home}/{trigger}", "parquet", checkpointLocation=f"{home}/{trigger}_checkpoint").awaitTermination()
    print(trigger, spark.read.parquet(f"{home}/{trigger}").count())
