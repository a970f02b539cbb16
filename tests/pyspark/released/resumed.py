"""Two streaming queries of which 4a5bb4b has left a checkpoint, after the numbers below 3."""

import os
from pathlib import Path

from pyspark.sql.datasource import DataSource, SimpleDataSourceStreamReader


def new_rows(frame, name):
    found = []
    writer = frame.writeStream.foreachBatch(lambda batch, _: found.extend(row.n for row in batch.collect()))
    query = writer.start(checkpointLocation=os.path.abspath(f"streams/{name}"))
    query.processAllAvailable()
    query.stop()
    return sorted(found)


def first_five(spark, end):
    """A `limit` over a source that has a name."""
    files = Path("streams/numbers").absolute()
    files.mkdir(parents=True, exist_ok=True)
    earlier = [file.stat().st_mtime for file in files.iterdir()]
    new = files / f"{end}.csv"
    new.write_text("".join(f"{n}\n" for n in range(3 * len(earlier), end)))
    # The source ignores files that are much older than its newest.
    if earlier:
        os.utime(new, (max(earlier) + 1,) * 2)
    return new_rows(spark.readStream.name("numbers").schema("n int").csv(str(files)).limit(5), "limit")


def counted(spark, end):
    """A source in Python."""

    class Reader(SimpleDataSourceStreamReader):
        def initialOffset(self):
            return {"n": 0}

        def read(self, start):
            return self.readBetweenOffsets(start, {"n": end}), {"n": end}

        def readBetweenOffsets(self, start, end):
            return iter([(n,) for n in range(start["n"], end["n"])])

    class Counting(DataSource):
        def schema(self):
            return "n INT"

        def simpleStreamReader(self, schema):
            return Reader()

    spark.dataSource.register(Counting)
    return new_rows(spark.readStream.format("Counting").load(), "python")
