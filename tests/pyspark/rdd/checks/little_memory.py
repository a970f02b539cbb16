"""Shuffles 200 MB into one partition with a budget of 8 MB, and looks how much the functions' process grows."""

from pyspark import SparkConf, SparkContext

sc = SparkContext(conf=SparkConf().set("spark.python.worker.memory", "8m"))
COUNT, KEYS = 50_000, 5_000


def megabytes():
    with open("/proc/self/status") as file:
        return next(int(line.split()[1]) for line in file if line.startswith("RssAnon")) >> 10


def watched(elements):
    """Grows by the time of the first element, unless the steps before this one spill."""
    before, count, most = megabytes(), 0, 0
    for count, _ in enumerate(elements, 1):
        most = max(most, megabytes()) if count % 1000 == 1 else most
    yield count, most - before


pairs = sc.range(COUNT, numSlices=2).map(lambda n: (n * 7 % KEYS, f"{n:04000}")).partitionBy(1)
for rdd, expected in [(pairs.groupByKey(1), KEYS), (pairs.sortByKey(numPartitions=1), COUNT)]:
    ((count, grown),) = rdd.mapPartitions(watched).collect()
    assert count == expected and grown < 100, (count, grown)
print("within the budget")
