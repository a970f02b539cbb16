import os
import struct
import sys

from pyspark import SparkContext

sc = SparkContext.getOrCreate()
directory = sys.argv[1]
records = sc.range(25, numSlices=3).map(lambda n: {"n": n, "factors": [d for d in range(2, n) if n % d == 0]})
records.saveAsPickleFile(f"{directory}/records", 2)
print(sc.pickleFile(f"{directory}/records").filter(lambda r: len(r["factors"]) > 3).sortBy(lambda r: r["n"]).collect())

numbers = records.map(lambda record: record["n"])
numbers.coalesce(1).saveAsTextFile(f"file://{directory}/packed", "org.apache.hadoop.io.compress.GzipCodec")
numbers.filter(lambda n: n > 20).saveAsTextFile(f"{directory}/plain")
print([sorted(name for name in os.listdir(f"{directory}/{own}") if name[0] != ".") for own in ("packed", "plain")])
print(sc.textFile(f"{directory}/packed,{directory}/plain/part-0000{{1,2}}").map(int).sum())

with open(f"{directory}/points.bin", "wb") as file:
    file.write(b"".join(struct.pack(">hh", n, -n) for n in range(5)))
print(sc.binaryRecords(f"{directory}/points.bin", 4).map(lambda record: struct.unpack(">hh", record)).collect())
print(sc.binaryFiles(f"{directory}/*.bin").map(lambda file: (file[0].replace(directory, ""), len(file[1]))).collect())
