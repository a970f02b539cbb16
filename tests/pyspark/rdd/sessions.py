from collections import namedtuple
from datetime import datetime, timedelta

from pyspark import SparkContext

Click = namedtuple("Click", "user at page")


def visits(clicks):
    found = []
    for click in sorted(clicks, key=lambda click: click.at):
        if not found or click.at - found[-1][-1].at > timedelta(minutes=30):
            found.append([])
        found[-1].append(click)
    return [(f"{visit[0].at:%H:%M}", len(visit)) for visit in found]


sc = SparkContext.getOrCreate()
start = datetime.fromisoformat("2024-05-01T08:00")
clicks = sc.parallelize([Click(f"u{n % 4}", start + timedelta(minutes=n * n % 301), n % 6) for n in range(48)], 5)
for user, own in clicks.groupBy(lambda click: click.user).mapValues(visits).toLocalIterator():
    print(user, own)
print(clicks.max(key=lambda click: click.at))
