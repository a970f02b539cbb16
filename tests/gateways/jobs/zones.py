"""zones.py URL: H2 in a JVM that is not in UTC, and what else depends on options. expected/zones.txt is Spark's."""

import sys

from pyspark.sql import SparkSession

spark, url = SparkSession.builder.getOrCreate(), sys.argv[1]


def read(**options):
    return spark.read.format("jdbc").options(url=url, **options).load()


def execute(statement):
    read(query="SELECT 1 AS x", sessionInitStatement=statement).collect()


def show(title, frame):
    print(
        title,
        sorted(tuple(row) for row in frame.select([frame[name].cast("string") for name in frame.columns]).collect()),
    )


print("session", spark.conf.get("spark.sql.session.timeZone"))
show("noon", read(query="SELECT TIMESTAMP '2024-06-01 12:00:00' AS t").selectExpr("unix_seconds(t)"))
execute("CREATE ALIAS IF NOT EXISTS property FOR 'java.lang.System.getProperty(java.lang.String)'")
show("property", read(query="SELECT property('team') AS team"))

execute("""CREATE TABLE IF NOT EXISTS minutes AS
    SELECT x AS id, DATEADD(MINUTE, x, TIMESTAMP WITH TIME ZONE '2024-03-10 00:00:00-05:00') AS at FROM SYSTEM_RANGE(0, 359)""")
bounds = {"lowerBound": "2024-03-10 00:00:00", "upperBound": "2024-03-11 00:00:00"}
spring = read(dbtable="minutes", partitionColumn="at", numPartitions=32, **bounds)
show("over a clock change", spring.selectExpr("count(*)", "sum(id)"))
first_day = read(query="SELECT DATE '0001-01-01' AS first_day")
print("the first day", first_day.where("first_day = '0001-01-01'").count())
print("no predicate", spark.read.jdbc(url, "minutes", predicates=[]).count())

spark.sql("SELECT TIMESTAMP_NTZ '2024-06-01 12:00:00' AS t").write.jdbc(url, '"noon (eu)"', "overwrite")
without_zone = read(dbtable='"noon (eu)"', preferTimestampNTZ="true")
show("without a zone", without_zone)
show("stored", read(query='SELECT CAST("t" AS VARCHAR(30)) AS t FROM "noon (eu)"'))

codes = read(query="SELECT CAST('abc' AS VARCHAR(3)) AS code").union(spark.sql("SELECT 'a longer one'"))
codes.write.option("tableComment", "it's new").jdbc(url, "codes", "overwrite")
show("longer than the source's", read(dbtable="codes"))
show("comment", read(query="SELECT remarks FROM information_schema.tables WHERE table_name = 'CODES'"))
show("variables", spark.sql("SELECT '<${unset}>' AS a, '<${hivevar:unset}>' AS b, '${a b}' AS c, '${other:x}' AS d"))
