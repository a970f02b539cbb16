"""What the tests of this folder share."""

import contextlib

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()


def ticks(rows=4):
    return (
        spark.readStream.format("rate-micro-batch").option("rowsPerBatch", rows).option("startTimestamp", 1000).load()
    )


def finish(writer, home, **options):
    query = writer.trigger(availableNow=True).start(checkpointLocation=f"{home}/checkpoint", **options)
    query.awaitTermination()
    return query


def batches(frame, home, mode="append"):
    found = []
    finish(frame.writeStream.foreachBatch(lambda batch, _: found.append(rows(batch))), home, outputMode=mode)
    return found


def rows(frame):
    return sorted(map(tuple, frame.collect()))


def same(found, expected):
    assert found == expected, (found, expected)


@contextlib.contextmanager
def refused(words):
    try:
        yield
    except PySparkException as error:
        assert words in str(error), error
    else:
        raise AssertionError(f"not refused: {words}")
