from operator import add

from pyspark import SparkContext

sc = SparkContext.getOrCreate()
left, right = [[1, 2, 0], [0, 3, 4]], [[5, 0], [6, 7], [0, 8]]


def cells(matrix):
    rows = sc.parallelize(matrix, 2).zipWithIndex()
    return rows.flatMap(lambda row: [(row[1], column, value) for column, value in enumerate(row[0]) if value])


meeting = cells(left).keyBy(lambda cell: cell[1]).join(cells(right).keyBy(lambda cell: cell[0])).values()
print(meeting.map(lambda two: ((two[0][0], two[1][1]), two[0][2] * two[1][2])).reduceByKey(add).sortByKey().collect())
rows, columns = sc.parallelize(left, 2), sc.parallelize(list(zip(*right)), 2)
print(rows.cartesian(columns).map(lambda two: sum(a * b for a, b in zip(*two))).glom().collect())
print(rows.zip(columns).collect())
