import json

from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
sc = spark.sparkContext
events = [{"id": 1, "user": {"name": "Yin", "cities": ["Oslo"]}}, {"id": 2, "score": 0.5}, {"score": 2}]
frame = spark.read.json(sc.parallelize(events).map(json.dumps))
frame.printSchema()
frame.show()
spark.read.schema("id int").json(sc.parallelize(['{"id": 7}', "", "not json"])).show()

lines = [
    "id;name;price;day;sold;stock",
    "# none",
    '1;"a;b";1.5;2024-01-31;true;',
    "",
    "2;c;3;2024-02-01;false;4000000000",
]
table = spark.read.csv(sc.parallelize(lines), sep=";", header=True, inferSchema=True, comment="#")
print(table.dtypes)
table.show()
spark.read.csv(sc.parallelize(["1,x", "2,"])).show()
spark.read.option("header", True).csv(sc.parallelize(["a,b", "1,2"]), schema="x int, y double").show()
