"""Runs files of `answers/`, each in a session of its own: run_answers.py DIRECTORY FILE…

What a file prints goes to DIRECTORY/NAME.txt. A script gets a new directory as its argument. Statements in SQL end
with a semicolon at the end of a line, unless the line is indented; `$DIR` in them is a new directory.
The same program runs on Spark, to record the answers, and on Firesteel.
"""

import contextlib
import os
import re
import runpy
import sys
import tempfile
import traceback
from pathlib import Path
from unittest import mock

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession


def statements(text):
    lines = []
    for line in text.splitlines():
        if lines or (line.strip() and not line.startswith("--")):
            lines.append(line)
        if lines and line.endswith(";") and not line.startswith(" "):
            yield "\n".join(lines)[:-1]
            lines = []
    if lines:
        yield "\n".join(lines).rstrip().removesuffix(";")


def print_rows(spark, statement):
    """Values as Spark casts them to text; rows sorted, unless the statement ends in ORDER BY."""
    frame = spark.sql(statement)
    if not frame.columns or re.match(r"(?i)\s*(RE)?SET\s+spark", statement):
        return
    fields = frame.schema.fields
    names = [f"c{number}" for number in range(len(fields))]
    texts = [
        f"hex({name})" if field.dataType.typeName() == "binary" else f"CAST({name} AS STRING)"
        for name, field in zip(names, fields, strict=True)
    ]
    rows = frame.toDF(*names).selectExpr(*texts).collect()
    lines = [" | ".join("NULL" if value is None else value.replace("\n", "\\n") for value in row) for row in rows]
    print(" | ".join(f"{field.name}: {field.dataType.simpleString()}" for field in fields))
    for line in lines if re.search(r"(?i)ORDER BY[^()]*$", statement) else sorted(lines):
        print(line)


def run_sql(spark, path, directory):
    for statement in statements(path.read_text()):
        print(">", " ".join(statement.split())[:100])
        try:
            if statement.endswith("/* any result */"):
                spark.sql(statement.replace("$DIR", directory))
            else:
                print_rows(spark, statement.replace("$DIR", directory))
        except PySparkException as error:
            print("error", error.getCondition())
            print(f"{statement}\n  {str(error)[:300]}", file=sys.stderr)
        except Exception as error:
            # Classic PySpark passes some errors of Delta's connector on as Py4J's.
            if not (condition := re.search(r"[\['](DELTA_[A-Z_.]+)", str(error))):
                raise
            print("error", condition[1])


def run_script(spark, path, directory, arguments):
    def configured(builder):
        for key, value in builder._options.items():
            if key.startswith("spark.sql.") and key != "spark.sql.warehouse.dir":
                spark.conf.set(key, value)
        return spark

    with (
        mock.patch.object(type(SparkSession.builder), "getOrCreate", configured),
        mock.patch.object(type(spark), "stop"),
        mock.patch.object(sys, "argv", [str(path), directory, *arguments]),
    ):
        runpy.run_path(str(path), run_name="__main__")


@contextlib.contextmanager
def fresh_session(first):
    """Leaves no setting, view, table or database behind."""
    spark = first.newSession()
    spark.conf.set("spark.sql.shuffle.partitions", "4")
    kind = type(spark)
    is_classic = not hasattr(kind, "_default_session")
    if is_classic:
        kind._instantiatedSession = kind._activeSession = spark
        spark._jvm.SparkSession.setActiveSession(spark._jsparkSession)
    else:
        kind._default_session = kind._active_session.session = spark
    try:
        yield spark
    finally:
        spark.catalog.clearCache()
        clean = first.newSession()
        for (database,) in clean.sql("SHOW DATABASES").collect():
            if database != "default":
                clean.sql(f"DROP DATABASE `{database}` CASCADE")
        for view in clean.sql("SHOW VIEWS").collect():
            clean.sql(f"DROP VIEW `{view.viewName}`")
        for table in clean.sql("SHOW TABLES").collect():
            clean.sql(f"DROP TABLE `{table.tableName}`")
        if not is_classic:
            spark.stop()
            clean.stop()


def run(first, path, directory, arguments=()):
    with fresh_session(first) as spark:
        try:
            if path.suffix == ".sql":
                run_sql(spark, path, directory)
            else:
                run_script(spark, path, directory, arguments)
        except Exception:  # noqa: BLE001
            print(traceback.format_exc()[-3000:])


def main():
    output, files = Path(sys.argv[1]).resolve(), [Path(name).resolve() for name in sys.argv[2:]]
    with tempfile.TemporaryDirectory(dir=output) as scratch:
        builder = SparkSession.builder.config("spark.sql.warehouse.dir", os.path.join(scratch, "warehouse"))
        first = builder.getOrCreate()
        for path in files:
            with (output / f"{path.stem}.txt").open("w") as printed, contextlib.redirect_stdout(printed):
                run(first, path, tempfile.mkdtemp(dir=scratch))


if __name__ == "__main__":
    main()
