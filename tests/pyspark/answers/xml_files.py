import gzip
import sys
from pathlib import Path

from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
directory = Path(sys.argv[1])
BOOKS = """<?xml version="1.0"?>
<books><!-- <book><title>hidden</title></book> -->
  <book id="1" note='a > b'><title> Für &amp; wider </title><tag>x</tag><tag>y</tag><price cur="EUR">1.5</price></book>
  <shelf><book
    id="2"><title><![CDATA[<b>]]></title><tag>z</tag><price>2</price><day>2024-01-02</day><by><name>A</name></by></book></shelf>
  <booklet>no row</booklet>
  <book id="3"><title/><price></price><by/><flag on="true"/></book>
  <book id="4"/>
</books>"""


def show(name, content, schema=None, **options):
    (directory / name).write_bytes(content)
    frame = spark.read.load(str(directory / name), "xml", schema, rowTag="book", **options)
    print(name, frame.schema.simpleString(), frame.count(), *frame.toJSON().collect(), sep="\n  ")
    return frame


books = show("books.xml", BOOKS.encode())
show("marked.xml.gz", gzip.compress(BOOKS.encode("utf-8-sig")), "_id int, title string")
show("latin.xml", BOOKS.replace("?>", ' encoding="ISO-8859-1"?>').encode("latin-1"), "title string")
show("texts.xml", BOOKS.encode(), inferSchema=False, excludeAttribute=True)
show("none.xml", b"<books/>", "a int")
show("nested.xml", b"<r><book><n>1</n><book><n>2</n></book></book></r>")
show("codes.xml", b"<r><book><code>1D</code></book></r>")
show("loose.xml", b"<r><book><A>1</A><b>1</b><c>1,234.5</c></book></r>", "a int, b boolean, c double")
for mode in ("PERMISSIVE", "DROPMALFORMED"):
    show(f"{mode}.xml", b"<r><book><n>x</n></book><book><n>2</n></book></r>", "n int", mode=mode)

books.drop("_note").coalesce(1).write.xml(str(directory / "out"), rowTag="b", rootTag='all v="1"')
print(next(directory.glob("out/*.xml")).read_text().strip())

many = spark.range(60000).selectExpr("id", "repeat('<é', id % 40) AS text", "id % 2 AS p")
many.write.partitionBy("p").xml(str(directory / "many"), rowTag="r")
spark.read.xml(str(directory / "many"), rowTag="r").selectExpr("sum(id)", "sum(length(text))", "sum(p)").show()

spark.createDataFrame([("\xa0a\r\nb",)], "text string").write.xml(str(directory / "spaces"), rowTag="r")
print(spark.read.xml(str(directory / "spaces"), rowTag="r").collect())
show("breaks.xml", b'<r><book note="a\nb"><m/></book></r>', "_note string, m map<string, string>")

weights = ["12 kg", "-1,200.5kg", "+3%", "1.5.2", "2E3x", "2e3x", "7Eggs", ".5 l", "kg 12", "- 4"]
records = "".join(f"<book><d>{text}</d><f>{text}</f></book>" for text in weights)
show("units.xml", f"<r>{records}<book><n>12 kg</n></book></r>".encode(), "d double, f float, n int")
