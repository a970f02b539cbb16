"""Answers inputs in one session, on Spark or on Firesteel, until the socket is closed: runner.py DIRECTORY

Each line from DIRECTORY/socket is a JSON list of statements. Its answer says what each has printed and raised.
"""

import json
import logging
import runpy
import socket
import sys
import warnings
from pathlib import Path

HERE = Path(__file__).resolve().parent


def main() -> None:
    shared = runpy.run_path(str(HERE.parent / "programs" / "runner.py"))
    prelude = runpy.run_path(str(HERE / "prelude.py"))
    spark, directory = prelude["spark"], sys.argv[1]
    if hasattr(type(spark), "_instantiatedSession"):
        spark.sparkContext.setLogLevel("OFF")
        for key, value in shared["CHEAP_PLANS"].items():
            spark.conf.set(key, value)
    logging.disable(logging.CRITICAL)
    warnings.simplefilter("ignore")

    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(f"{directory}/socket")
        for line in connection.makefile(encoding="utf-8"):
            connection.sendall(json.dumps(shared["run"](json.loads(line), prelude, directory)).encode() + b"\n")


if __name__ == "__main__":
    main()
