from pyspark import SparkContext

sc = SparkContext(appName="CoreExample")
squared = sc.parallelize([1, 2, 3, 4, 5]).map(lambda x: x * x)
print(squared.collect())
