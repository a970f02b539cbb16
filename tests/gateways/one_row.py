"""Prints the median time of a warm one-row query over Thrift, for our server or Spark's.

usage: one_row.py PORT
"""

import statistics
import sys
import time

from pyhive import hive

WARM_UP, ROUNDS = 300, 100

cursor = hive.connect("127.0.0.1", int(sys.argv[1]), username="ann").cursor()
seconds = []
for number in range(WARM_UP + ROUNDS):
    began = time.monotonic()
    cursor.execute(f"SELECT {number} AS n")
    assert cursor.fetchall() == [(number,)]
    seconds.append(time.monotonic() - began)
print(f"{statistics.median(seconds[WARM_UP:]) * 1000:.1f} ms")
