"""Keeps Spark busy until it has two executors, leaves it idle until it has none, and needs one again."""

import threading
import time

from pyspark import SparkContext

sc = SparkContext()


def wait_for_executors(count):
    # The driver is listed among them.
    while len(sc._jsc.sc().statusTracker().getExecutorInfos()) - 1 != count:
        time.sleep(0.1)


def stay_busy():
    try:
        sc.range(2, numSlices=2).foreach(lambda _: threading.Event().wait())
    except Exception as error:
        if "cancelled" not in str(error):
            raise


(busy := threading.Thread(target=stay_busy)).start()
wait_for_executors(2)
print("grown to 2")
sc.cancelAllJobs()
busy.join()
wait_for_executors(0)
print("shrunk")
print("sum", sc.range(10).sum())
