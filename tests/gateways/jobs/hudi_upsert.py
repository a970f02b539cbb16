"""hudi_upsert.py TABLE DIRECTORY: as OnSpark.scala."""

import sys
import time
from pathlib import Path

from pyspark.sql import SparkSession

_, table, directory = sys.argv
spark = SparkSession.builder.config("spark.serializer", "org.apache.spark.serializer.KryoSerializer").getOrCreate()
options = {"hoodie.table.name": "pay", "hoodie.datasource.write.recordkey.field": "id"}

spark.sql("SELECT id, 1 AS pay FROM range(3)").write.format("hudi").options(**options).save(table)
Path(directory, "waiting").touch()
while not Path(directory, "go").exists():
    time.sleep(0.05)
spark.sql("SELECT id, 2 AS pay FROM range(2, 4)").write.format("hudi").options(**options).mode("append").save(table)
