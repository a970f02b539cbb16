import gzip
import os
import re
import sys

from pyspark.sql import Row, SparkSession

LINE = re.compile(r'(\S+) - - \[(\d+)/Mar/2024:(\d\d)[^\]]*\] "(\w+) (\S+) [^"]*" (\d{3}) (\d+|-)')

for day, opener in [(1, open), (2, open), (3, gzip.open)]:
    with opener(os.path.join(sys.argv[1], f"access-{day}.log" + (".gz" if day == 3 else "")), "wt") as file:
        for n in range(200):
            status, size = (404, "-") if n % 11 == 0 else (200, n * day * 7 % 900)
            request = f"GET /page/{n * n % 13} HTTP/1.1"
            line = f'10.0.0.{n * day % 17} - - [0{day}/Mar/2024:{n % 24:02}:00:00 +0000] "{request}" {status} {size}'
            file.write((line[:20] if n % 97 == 96 else line) + "\n")

sc = SparkSession.builder.master("local[2]").appName("Logs").getOrCreate().sparkContext
broken = sc.accumulator(0)


def parse(line):
    global broken
    found = LINE.match(line)
    if not found:
        broken += 1
        return []
    host, day, hour, _, path, status, size = found.groups()
    return [Row(host=host, day=int(day), hour=int(hour), path=path, status=int(status), size=int(size.strip("-") or 0))]


logs = sc.textFile(os.path.join(sys.argv[1], "access-*")).flatMap(parse).cache()
print("requests", logs.count(), "broken", broken.value)
sizes = logs.map(lambda log: log.size)
print(sizes.min(), sizes.max(), round(sizes.mean(), 3))
print(sorted(logs.map(lambda log: log.status).countByValue().items()))
paths = logs.map(lambda log: (log.path, 1)).reduceByKey(lambda a, b: a + b)
print(paths.takeOrdered(3, key=lambda pair: (-pair[1], pair[0])))
print(logs.map(lambda log: (log.day, log.host)).distinct().groupByKey().mapValues(len).sortByKey().collect())
print("broken", broken.value)
