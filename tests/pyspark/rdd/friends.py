from itertools import combinations

from pyspark import SparkContext

sc = SparkContext.getOrCreate()
lines = ["Ann: Bo Cy Di", "Bo: Ann Cy", "Cy: Ann Bo Ed", "Di: Ann Ed", "Ed: Cy Di Flo", "Flo: Ed"]
people = sc.parallelize(lines, 3).map(lambda line: line.split(": ")).mapValues(str.split)
known = people.flatMapValues(lambda friends: friends).map(lambda pair: (tuple(sorted(pair)), None))
through = people.flatMap(lambda person: [(pair, person[0]) for pair in combinations(sorted(person[1]), 2)])
for pair, common in through.subtractByKey(known).groupByKey(2).collect():
    print(pair, list(common))
print(known.keys().intersection(through.keys()).collect())
