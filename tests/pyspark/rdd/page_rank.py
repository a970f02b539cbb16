from operator import add

from pyspark.sql import SparkSession


def contributions(urls, rank):
    for url in urls:
        yield url, rank / len(urls)


spark = SparkSession.builder.appName("PageRank").getOrCreate()
edges = [f"p{n} p{(n * step + 1) % 12}" for n in range(12) for step in (1, 2, 5)]
pairs = spark.sparkContext.parallelize(edges, 3).map(lambda line: tuple(line.split()))
links = pairs.distinct().groupByKey().cache()
ranks = links.mapValues(lambda _: 1.0)
for _ in range(8):
    shares = links.join(ranks).flatMap(lambda page: contributions(*page[1]))
    ranks = shares.reduceByKey(add).mapValues(lambda rank: rank * 0.85 + 0.15)
print(ranks.getNumPartitions())
for link, rank in ranks.collect():
    print(f"{link} has rank {rank:.6f}")
