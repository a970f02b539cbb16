"""Syncs, made with the program that SUBMIT names on the cluster that CLUSTER names.

The script's warehouse has to be DIRECTORY/warehouse. Its other files go into that DIRECTORY, too.
"""

import json
import os
import subprocess
import time
from urllib.parse import urlencode
from urllib.request import urlopen

from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
home = os.path.dirname(spark.conf.get("spark.sql.warehouse.dir"))
WAREHOUSE = f"spark.sql.warehouse.dir={home}/warehouse"
SUBMIT = [os.environ["SUBMIT"], "--master", os.environ["CLUSTER"]]


def submit(*arguments, script=None, fails=False):
    done = subprocess.run([*SUBMIT, *arguments], input=script, capture_output=True, text=True, check=False)
    assert (done.returncode != 0) == fails, (arguments, script, done.stdout, done.stderr)
    return done.stderr if fails else done.stdout


def sql(script, fails=False):
    return submit("-", script=f"conf {WAREHOUSE};\n{script}", fails=fails)


def start(name, rest="", into=None):
    sql(f"CREATE SYNC {name} FROM {name} INTO {into or 'db.' + name} {rest} EVERY '100 ms'; START SYNC {name}")


def polls():
    """Yields without end. It rests longer than a poll has taken, so that the sync gets most of a busy machine."""
    while True:
        begin = time.monotonic()
        yield
        time.sleep(max(0.1, 2 * (time.monotonic() - begin)))


def until(name, state="running", **wanted):
    deadline = time.monotonic() + 240
    for _ in polls():
        (status,) = json.loads(submit("sync", "status", name, "-o", "json"))
        if status["state"] == state and wanted.items() <= status.items():
            return status
        assert status["state"] != "failed", status
        assert time.monotonic() < deadline, (state, wanted, status)


def page(path, **form):
    with urlopen(os.environ["WEB_UI"] + path, urlencode(form).encode() if form else None) as answer:
        return answer.read().decode()


def rows(query):
    return [tuple(row) for row in spark.sql(query).collect()]


def same(found, expected):
    assert found == expected, (found, expected)
