from collections import Counter
from itertools import combinations

from pyspark import AccumulatorParam, SparkContext


class Tally(AccumulatorParam):
    def zero(self, value):
        return Counter()

    def addInPlace(self, total, more):
        total.update(more)
        return total


sc = SparkContext.getOrCreate()
goods = ["bread", "milk", "eggs", "tea", "jam", "rice"]
baskets = sc.range(1, 90, numSlices=4).map(lambda n: [good for at, good in enumerate(goods) if n % (at + 2) == 0])
sizes = sc.accumulator(Counter(), Tally())
baskets.foreach(lambda basket: sizes.add({len(basket): 1}))
print(sorted(sizes.value.items()))
frequent = {good for good, count in baskets.flatMap(lambda basket: basket).countByValue().items() if count > 14}
pairs = baskets.flatMap(lambda basket: combinations(sorted(frequent.intersection(basket)), 2))
print(pairs.map(lambda pair: (pair, 1)).reduceByKeyLocally(lambda a, b: a + b))
