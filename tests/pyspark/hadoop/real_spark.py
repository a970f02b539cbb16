"""Real Spark in another process, which answers one line of JSON for each statement."""

import json
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

Sql = Callable[[str], list[Any]]


def rows(spark: SparkSession, statement: str) -> list[Any]:
    return sorted(json.loads(json.dumps(spark.sql(statement).collect(), default=str)), key=repr)


@contextmanager
def real_spark(directory: Path, settings: dict[str, str]) -> Iterator[Sql]:
    """FULL_PYSPARK is the directory of a PySpark with its jars."""
    env = {
        "PATH": os.environ["PATH"],
        "PYTHONPATH": os.environ["FULL_PYSPARK"],
        "SPARK_HOME": os.environ["FULL_PYSPARK"] + "/pyspark",
        "SPARK_LOCAL_IP": "127.0.0.1",
        "FIRESTEEL_PYSPARK": "off",
        "JAVA_TOOL_OPTIONS": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
        "LC_ALL": "C.UTF-8",
        "TZ": "UTC",
    }
    command = [sys.executable, __file__, json.dumps(settings)]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, cwd=directory, env=env, stdin=pipe, stdout=pipe, text=True) as process:

        def sql(statement: str) -> list[Any]:
            assert process.stdin and process.stdout
            print(json.dumps(statement), file=process.stdin, flush=True)
            answer = json.loads(process.stdout.readline())
            assert isinstance(answer, list), f"Spark fails {statement}: {answer}"
            return answer

        yield sql


def main() -> None:
    # The other engine changes the tables, so nothing may be cached.
    own = {
        "spark.sql.filesourceTableRelationCacheSize": "0",
        "spark.sql.hive.filesourcePartitionFileCacheSize": "0",
        "spark.sql.shuffle.partitions": "1",
        "spark.ui.enabled": "false",
    }
    builder = SparkSession.builder.master("local[1]").enableHiveSupport()
    spark = builder.config(map={**own, **json.loads(sys.argv[1])}).getOrCreate()

    for line in sys.stdin:
        try:
            print(json.dumps(rows(spark, json.loads(line))), flush=True)
        except PySparkException as error:
            print(json.dumps(str(error)[:2000]), flush=True)


if __name__ == "__main__":
    main()
