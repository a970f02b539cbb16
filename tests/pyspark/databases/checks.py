"""What the scripts with assertions share: a session, a connection past it, and short ways to both."""

import os
import sys
import time
import traceback
from pathlib import Path

import database
from pyspark.sql import SparkSession

KIND = database.KIND
spark = SparkSession.builder.getOrCreate()
for option, setting in database.options().items():
    spark.conf.set(f"firesteel.connection.db.{option}", setting)
connection = database.connect()


def server(*statements):
    """The last statement's rows, as the database itself gives them."""
    return [database.execute(connection, statement) for statement in statements][-1]


def stored(table, columns="*"):
    return sorted(server(f"SELECT {columns} FROM {table}"), key=repr)


def read(table=None, **options):
    return spark.read.format("jdbc").options(**database.options(table, **options)).load()


def write(frame, table, mode="append", **options):
    frame.write.format("jdbc").options(**database.options(table, **options)).mode(mode).save()


def rows(frame):
    return sorted(map(tuple, frame.collect()), key=repr)


def sql(text):
    return rows(spark.sql(text))


def plan(frame):
    return frame._explain_string()


def same(found, expected):
    assert found == expected, f"\nfound    {found}\nexpected {expected}"


def fails(step, *words):
    """The error's text, which has all the words."""
    try:
        step()
    except Exception as error:  # noqa: BLE001
        assert all(word in str(error) for word in words), f"{words} are not all in: {error}"
        return str(error)
    raise AssertionError(f"no error with {words}")


def notices_until(words):
    """All notices, once one has these words. They reach the file that NOTICE_LOG names through another process."""
    deadline = time.monotonic() + 60
    while words not in (said := Path(os.environ["NOTICE_LOG"]).read_text()):
        assert time.monotonic() < deadline, f"no {words} in: {said}"
        time.sleep(0.02)
    return said


def tables():
    if KIND == "sqlite":
        file = Path(database.URL.removeprefix("jdbc:sqlite:"))
        stages = [path.name.removeprefix(f"{file.name}.") for path in file.parent.glob(f"{file.name}.*")]
        return {name for (name,) in server("SELECT name FROM sqlite_master WHERE type = 'table'")} | set(stages)
    schema = "current_schema()" if KIND == "postgresql" else "database()"
    return {
        name for (name,) in server(f"SELECT table_name FROM information_schema.tables WHERE table_schema = {schema}")
    }


def stages():
    return sorted(name for name in tables() if name.startswith("firesteel_stage"))


def run(names):
    """Runs the script's functions `test_…`, or those that the arguments name. None may leave a staging table."""
    failed = []
    for name, test in list(names.items()):
        if name.startswith("test_") and (len(sys.argv) == 1 or name in sys.argv):
            try:
                test()
                same(stages(), [])
            except Exception:  # noqa: BLE001
                traceback.print_exc()
                failed.append(name)
    same(failed, [])
