"""What a notebook at sc:// runs for `foreachBatch` and `foreach`."""

import os
from pathlib import Path

from pyspark.errors import StreamingQueryException


def check(spark, home):
    def failure(method, function):
        writer = spark.readStream.format("rate-micro-batch").load(rowsPerBatch=3, numPartitions=1).writeStream
        try:
            getattr(writer, method)(function).trigger(availableNow=True).start().awaitTermination()
        except StreamingQueryException as error:
            return str(error)
        return ""

    def save(batch, number):
        batch.createOrReplaceTempView("updates")
        batch.sparkSession.sql("SELECT id FROM updates JOIN known ON id = value").write.json(f"{home}/out{number}")

    class Writer:
        def open(self, _, batch):
            self.batch = batch
            return True

        def process(self, row):
            Path(home, f"row-{self.batch}-{row.value}").touch()

    spark.range(2).createTempView("known")
    assert not (said := failure("foreachBatch", save) + failure("foreach", Writer())), said
    assert sorted(row.id for row in spark.read.json(f"{home}/out0").collect()) == [0, 1]
    assert len(list(Path(home).glob("row-0-?"))) == 3

    assert "ZeroDivisionError" in failure("foreachBatch", lambda *_: 1 / 0)
    assert "its Python has ended" in failure("foreachBatch", lambda *_: os._exit(3))
    assert spark.table("known").count() == 2
