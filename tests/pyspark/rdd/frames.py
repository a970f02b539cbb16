import datetime
from decimal import Decimal

from pyspark.sql import Row, SparkSession, SQLContext
from pyspark.sql.types import IntegerType, StringType, StructField, StructType

spark = SparkSession.builder.appName("Frames").getOrCreate()
sc = spark.sparkContext
parts = sc.parallelize(["Michael, 29", "Andy, 30", "Justin, 19"]).map(lambda line: line.split(", "))
people = spark.createDataFrame(parts.map(lambda part: Row(name=part[0], age=int(part[1]))))
people.createOrReplaceTempView("people")
print(spark.sql("SELECT name FROM people WHERE age < 20").rdd.map(lambda row: "Name: " + row.name).collect())

schema = StructType([StructField("name", StringType(), False), StructField("age", IntegerType())])
typed = SQLContext(sc).createDataFrame(parts.map(lambda part: (part[0], int(part[1]))), schema)
typed.printSchema()
typed.show()
print(typed.repartition(3).rdd.getNumPartitions(), typed.orderBy("age").rdd.map(tuple).zipWithIndex().collect())
print(typed.rdd.flatMap(lambda row: row).take(3), typed.where("age > 99").rdd.isEmpty(), typed.toJSON().first())

years = sc.accumulator(0)
typed.foreach(lambda row: years.add(row.age))
typed.foreachPartition(lambda rows: years.add(100 * len(list(rows))))
print(years.value)

things = [
    {"id": 1, "tags": None, "price": Decimal("1.50"), "day": datetime.date(2024, 2, 29), "size": {"w": 1.5}},
    {"id": 2, "tags": ["a", "b"], "price": None, "day": None, "size": {}},
]
mixed = sc.parallelize(things).toDF()
print(mixed.dtypes, mixed.rdd.map(lambda row: row.asDict()).collect())
sc.parallelize([(1.5, "a", Row(x=1)), (2, 7, None)]).toDF(["number", "text"]).show()
spark.createDataFrame(sc.range(3), "int").show()
totals = typed.rdd.map(lambda row: (row.age // 10, 1)).reduceByKey(lambda a, b: a + b, 3)
totals.toDF("decade int, people int").createOrReplaceTempView("decades")
del totals
spark.sql("SELECT * FROM decades ORDER BY 1").show()
