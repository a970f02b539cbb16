import os
import sys

from pyspark import SparkContext

path = os.path.join(sys.argv[1], "ratings.csv")
with open(path, "w", newline="") as file:
    file.write("user,movie,stars\r\n")
    file.writelines(f"{n % 9},{n * 7 % 5},{n * n % 11 % 5 + 1}\r\n" for n in range(45))

sc = SparkContext.getOrCreate()
titles = sc.broadcast({0: "Alien", 1: "Brazil", 2: "Casablanca", 3: "Dune", 4: "Eraserhead"})
lines = sc.textFile(path, 4)
header = lines.first()
ratings = lines.filter(lambda line: line != header).map(lambda line: tuple(map(int, line.split(","))))
print(lines.glom().map(len).collect())
means = ratings.map(lambda rating: rating[1:]).combineByKey(
    lambda stars: (stars, 1), lambda own, stars: (own[0] + stars, own[1] + 1), lambda a, b: (a[0] + b[0], a[1] + b[1])
)
print(means.map(lambda movie: (titles.value[movie[0]], round(movie[1][0] / movie[1][1], 2))).collectAsMap())

by_user = ratings.map(lambda rating: (rating[0], rating[1:])).partitionBy(3)
both = by_user.join(by_user).values().filter(lambda two: two[0][0] < two[1][0])
alike = both.map(lambda two: ((two[0][0], two[1][0]), abs(two[0][1] - two[1][1]))).groupByKey().mapValues(sum)
print(both.getNumPartitions(), alike.collect())
print(by_user.lookup(4))
