"""Four writers race for one table while a reader counts: racing.py FORMAT DATABASE ROUNDS

Each commit moves amounts that add up to zero, so that a part of one shows in the sum.
"""

import sys
from concurrent.futures import ThreadPoolExecutor

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

FORMAT, DATABASE = sys.argv[1:3]
WRITERS, ROUNDS = 4, int(sys.argv[3])

spark = SparkSession.builder.getOrCreate()
table = f"{DATABASE}.raced"
spark.sql(f"CREATE DATABASE {DATABASE}")
spark.sql(
    f"CREATE TABLE {table} USING {FORMAT} PARTITIONED BY (side) "
    "AS SELECT -1 AS writer, 0L AS amount, id AS side FROM range(2)"
)


def write(writer):
    """Appends never conflict. An update that has lost a race says so, and has changed nothing."""
    session, updates = spark.newSession(), 0
    for _ in range(ROUNDS):
        session.sql(f"INSERT INTO {table} SELECT {writer}, 2 * id - 1, id FROM range(2)")
        try:
            session.sql(f"UPDATE {table} SET amount = amount + 2 * side - 1 WHERE writer = -1")
            updates += 1
        except PySparkException as error:
            assert error.getCondition().startswith(("DELTA_CONCURRENT_", "LAKE_COMMIT_CONFLICT")), error
    return updates


with ThreadPoolExecutor(WRITERS) as pool:
    writers = [pool.submit(write, writer) for writer in range(WRITERS)]
    while not all(writer.done() for writer in writers):
        total, count = spark.sql(f"SELECT sum(amount), count(*) FROM {table}").first()
        assert total == 0 and count % 2 == 0, (total, count)
    updates = sum(writer.result() for writer in writers)

assert spark.sql(f"SELECT amount FROM {table} WHERE writer = -1 AND side = 1").collect() == [(updates,)]
assert spark.sql(f"DESCRIBE HISTORY {table}").count() == 1 + WRITERS * ROUNDS + updates
print(spark.sql(f"SELECT count(*) FROM {table} WHERE writer >= 0").first()[0], "rows")
