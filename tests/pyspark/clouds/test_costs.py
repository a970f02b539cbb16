"""A statement costs what it touches, in requests, however large or old the table is."""

import os

import pytest

WRITES = 100 if "FIRESTEEL_TEST_LONG" in os.environ else 12


@pytest.fixture
def requests_of(traffic):
    def count(action):
        before = len(traffic.requests)
        action()
        print(traffic.requests[before:][:200])
        return len(traffic.requests) - before

    return count


def fill(sql, bucket, glue, database, name, partitions):
    sql(f"CREATE TABLE {name} (id INT, day STRING) USING csv PARTITIONED BY (day)")
    table = glue.tables[database, name]
    for day in map(str, range(partitions)):
        bucket.put({f"db/{name}/day={day}/part-0.csv": "1\n"})
        descriptor = table.fields["StorageDescriptor"] | {"Location": f"{bucket}/db/{name}/day={day}"}
        table.partitions[day,] = {"Values": [day], "StorageDescriptor": descriptor}


@pytest.mark.parametrize(
    "statement",
    [
        "SELECT * FROM {} WHERE day = '5'",
        "SELECT * FROM {} WHERE day IN ('5', '7') AND id > 0",
        "INSERT INTO {} VALUES (2, '5')",
        "INSERT OVERWRITE {} PARTITION (day = '5') VALUES (2)",
        "INSERT OVERWRITE {} VALUES (2, '5')",
        "ALTER TABLE {} ADD PARTITION (day = 'new')",
        "ALTER TABLE {} DROP PARTITION (day = '5')",
        "TRUNCATE TABLE {} PARTITION (day = '5')",
        "SHOW PARTITIONS {} PARTITION (day = '5')",
        "DESCRIBE {}",
    ],
)
def test_one_partition_of_many_in_glue(spark, sql, database, glue, bucket, requests_of, statement):
    spark.conf.set("spark.sql.sources.partitionOverwriteMode", "dynamic")
    costs = []
    for name, partitions in [("small", 20), ("large", 20_000)]:
        fill(sql, bucket, glue, database, name, partitions)
        costs.append(requests_of(lambda name=name: sql(statement.format(name))))

    assert costs[1] <= 2 * costs[0]
    assert sql("SELECT * FROM large WHERE day IN ('5', '6')") == sql("SELECT * FROM small WHERE day IN ('5', '6')")
    bucket.objects.clear()


@pytest.mark.parametrize("how", ["overwrite", "read"])
@pytest.mark.parametrize("spelling", ["{}", "a-{}-b"])
def test_one_partition_of_many_by_its_path(spark, bucket, requests_of, spelling, how):
    day = spelling.format(5)

    def touch(path):
        if how == "read":
            assert spark.read.option("basePath", path).csv(f"{path}/day={day}").count() == 1
        else:
            writer = spark.sql(f"SELECT 2 AS id, '{day}' AS day").write.option("partitionOverwriteMode", "dynamic")
            writer.partitionBy("day").csv(path, mode="overwrite")

    costs = []
    for partitions in [20, 20_000]:
        bucket.put({f"t{partitions}/day={spelling.format(n)}/part-0.csv": "1\n" for n in range(partitions)})
        costs.append(requests_of(lambda partitions=partitions: touch(f"{bucket}/t{partitions}")))

    assert costs[1] <= 2 * costs[0]
    assert sum(key.endswith(".csv") for key in bucket.objects) == 20_020


@pytest.mark.parametrize("mode", ["append", "overwrite"])
@pytest.mark.parametrize("store", ["bucket", "container"])
def test_the_last_write_costs_no_more_than_the_second(request, spark, requests_of, store, mode):
    path = f"{request.getfixturevalue(store)}/t"
    costs = [requests_of(lambda: spark.range(1).write.parquet(path, mode=mode)) for _ in range(WRITES)]

    assert costs[-1] <= costs[1]
    assert spark.read.parquet(path).count() == (WRITES if mode == "append" else 1)
