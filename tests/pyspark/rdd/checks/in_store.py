"""Text through the bucket `lines` of an object store."""

from pyspark import SparkContext

sc = SparkContext()
sc.range(10, numSlices=2).saveAsTextFile("s3a://lines/plain")
sc.range(10, 20).saveAsTextFile("s3a://lines/packed", "org.apache.hadoop.io.compress.GzipCodec")
print(sc.textFile("s3a://lines/plain,s3a://lines/packed").map(int).sum())
print(sorted(sc.wholeTextFiles("s3a://lines/plain").flatMap(lambda file: file[1].split()).collect()))
