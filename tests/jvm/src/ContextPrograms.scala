import java.io.ByteArrayInputStream
import org.apache.hadoop.fs.{FileSystem, Path}
import org.apache.spark.sql.SparkSession
import org.apache.spark.sql.functions._
import org.apache.spark.util.{AccumulatorV2, SerializableConfiguration}
import scala.collection.mutable
import scala.collection.parallel.CollectionConverters._
import scala.jdk.CollectionConverters._
import scala.util.{Try, Using}

import Data._
import Data.spark.implicits._

class DistinctWords extends AccumulatorV2[String, Set[String]] {
  private val words = mutable.Set[String]()

  def isZero = words.isEmpty
  def reset() = words.clear()
  def add(word: String) = words += word
  def merge(other: AccumulatorV2[String, Set[String]]) = words ++= other.value
  def value = words.toSet

  def copy() = {
    val copy = new DistinctWords
    copy.merge(this)
    copy
  }
}

object Accumulators {
  def main(arguments: Array[String]): Unit = {
    val context = spark.sparkContext
    val numbers = spark.range(0, 100000, 1, 3).as[Long]

    val sum = context.longAccumulator("sum")
    sum.add(1)
    numbers.foreach((id: Long) => sum.add(id))
    numbers.where("id < 0").foreach((id: Long) => sum.add(id))
    println((sum.name, sum.value, sum.count))

    val halves = context.doubleAccumulator
    val counted = udf((id: Long) => { halves.add(0.5); id % 3 })
    numbers.select(counted($"id")).write.format("noop").mode("overwrite").save()
    println((halves.sum, halves.avg))

    val rejected = context.collectionAccumulator[Int]
    val words = new DistinctWords
    context.register(words)
    val checked = sales.repartition(2).map { sale =>
      if (sale.amount.isEmpty) rejected.add(sale.day) else words.add("" + sale.shop)
      sale
    }

    val cached = checked.cache()
    println((cached.count(), cached.collect().length, rejected.value.asScala, words.value.toSeq.sorted))

    val atOnce = (1 to 12).par.map { _ =>
      val own = context.longAccumulator
      spark.range(10).as[Long].foreach((_: Long) => own.add(1))
      own.value
    }
    println(atOnce.seq.distinct)

    // A limit asks for no further object, so the row that would fail is never reached.
    val calls = context.longAccumulator
    val inverses = spark.range(0, 100000, 1, 1).map { id => calls.add(1); 1000 / (500 - id) }.filter(_ > 1).map(_ + 1)
    println((inverses.take(3).toSeq, calls.value))
    inverses.show(2)
    println((inverses.limit(5).collect().length, calls.value))

    val drawn = spark.range(0, 3, 1, 1).map(_ => java.util.UUID.randomUUID().toString)
    val upper = drawn.map(_.toUpperCase)
    println(drawn.cache().collect().map(_.toUpperCase).sameElements(upper.take(3)))

    // In a function, the value is that of the partition so far.
    val samples = context.collectionAccumulator[Long]
    val seen = context.longAccumulator
    val numbered = udf { (id: Long) => if (samples.value.size < 3) samples.add(id); seen.add(1); seen.sum }
    println((spark.range(0, 100000, 1, 1).agg(max(numbered($"id"))).first(), samples.value.asScala, seen.value))

    val unregistered = new DistinctWords
    println(Try(sales.foreach((sale: Sale) => unregistered.add(sale.shop))).isFailure)
  }
}

object HadoopFiles {
  def main(arguments: Array[String]): Unit = {
    val configuration = spark.sparkContext.hadoopConfiguration
    val files = FileSystem.get(configuration)
    val staging = new Path("staging")
    val report = new Path("report.csv")

    sales.coalesce(1).write.mode("overwrite").csv(staging.toString)
    files.rename(files.globStatus(new Path(staging, "part-*")).head.getPath, report)
    files.delete(staging, true)
    println((files.exists(staging), spark.read.csv(report.toString).count()))

    Using.resource(files.create(new Path("note.txt")))(_.write("written by Hadoop".getBytes))
    println(spark.read.textFile("note.txt").first())

    configuration.setInt("shop.rate", 3)
    val site = "<configuration><property><name>shop.city</name><value>Ulm</value></property></configuration>"
    configuration.addResource(new ByteArrayInputStream(site.getBytes))
    println(Seq("shop.rate", "shop.city").map(spark.sparkContext.hadoopConfiguration.get))

    val sent = new SerializableConfiguration(spark.newSession().sparkContext.hadoopConfiguration)
    println(spark.range(1).map(_ => sent.value.get("shop.city")).first())
  }
}

/** A function in a filter sees all rows, and keeps some from the conditions behind it. */
object FilterOrder {
  def main(arguments: Array[String]): Unit = {
    Seq("1", "x", "22", "y").toDF("text").coalesce(1).write.mode("overwrite").parquet("texts")
    val texts = spark.read.parquet("texts")
    val isNumber = udf((text: String) => text.forall(_.isDigit))
    val isLarge = $"text".cast("int") > 5

    sorted(texts.as[String].filter(_.forall(_.isDigit)).where(isLarge))
    sorted(texts.where(isNumber($"text")).where(isLarge).where($"text" =!= "1"))
    sorted(texts.where(isNumber($"text") && isLarge))
    sorted(texts.where(isNumber($"text")).where("coalesce(int(text), 0) > 5"))
    sorted(texts.where($"text".rlike("^[0-9]+$")).where("CASE WHEN text IS NULL THEN 0 ELSE int(text) END > 5"))
    sorted(texts.where(isNumber($"text")).where(isLarge || $"text" === "1"))

    // Conditions on partition columns come first.
    Seq(("1", 1), ("x", 2)).toDF("text", "day").write.mode("overwrite").partitionBy("day").parquet("days")
    val days = spark.read.parquet("days")
    val calls = spark.sparkContext.longAccumulator
    val isPositive = udf((text: String, day: Int) => text.toInt * day > 0).apply($"text", $"day")
    val isCounted = udf((text: String) => { calls.add(1); text.nonEmpty }).apply($"text")
    println((days.where(isPositive).where(isCounted).where($"day" * 10 === 10).count(), calls.value))

    // A function of partition columns guards them, and a check for NULL comes before any function.
    Seq(("a", "7"), (null, "7"), ("c", "unknown")).toDF("text", "day").write.mode("overwrite").partitionBy("day").parquet("names")
    val names = spark.read.parquet("names")
    println(names.where(isNumber($"day")).where($"day".cast("int") > 5).count())
    println(names.where(isNumber($"text") || $"day" === "7").where(!isNumber($"text")).where($"text" =!= "c").count())

    val seen = spark.sparkContext.longAccumulator
    val counted = spark.range(100).as[Long].filter { id => seen.add(1); id % 2 == 0 }
    println((counted.where($"id" < 10).count(), seen.value))

    // A join or a comparison keeps NULL from a function before it.
    val lower = udf((text: String) => text.toLowerCase)
    val lowered = names.withColumn("lower", lower($"text"))
    val wanted = Seq("a", "b").toDF("text")
    sorted(lowered.join(wanted, "text"))
    sorted(wanted.join(lowered, Seq("text"), "left"))
    sorted(lowered.where($"lower" === $"text"))
    sorted(names.where(lower($"text") === $"text"))
  }
}

object Status extends Enumeration {
  val Open, Paid = Value
}

case class Sku(number: Long) extends AnyVal
case class Order(sku: Sku, status: Status.Value, others: Seq[Sku])

object ScalaValues {
  def main(arguments: Array[String]): Unit = {
    val orders = Seq(Order(Sku(1), Status.Open, Seq(Sku(2))), Order(Sku(3), null, Nil)).toDS()
    orders.map(order => order.copy(sku = Sku(order.sku.number + 1))).show()
    println(orders.collect().toSeq)
  }
}

object TextLines {
  def main(arguments: Array[String]): Unit = {
    val lines = Seq("# a title", "id,price,,ID,day", "1,2,\"a,b\",7,2026-01-02", " ", "id,price,,ID,day", "3000000000,2.5,3,,").toDS()
    def reader = spark.read.option("comment", "#")

    sorted(reader.csv(lines))
    sorted(reader.option("header", true).option("inferSchema", true).csv(lines))
    sorted(reader.option("header", true).schema("a long, b double, c string, d int, e date").csv(lines))
    println(reader.csv(lines.limit(0)).columns.length)

    val pairs = Seq("b,a", "1,2", "x,3").toDS()
    def declared = spark.read.option("header", true).schema("a int, b int")
    sorted(declared.option("mode", "DROPMALFORMED").csv(pairs))
    println(Try(declared.option("enforceSchema", false).csv(pairs).collect()).isFailure)

    val documents = Seq("""[{"a": 1}, {"a": 2, "b c": 0.5}]""", " ", "[]", """{"a": 3}""")
    sorted(spark.read.json(documents.toDS()))
    sorted(spark.read.option("primitivesAsString", true).json(documents.toDS()))
    sorted(spark.read.json(Seq("""{"zip": null}""", """{"zip": "SW1A"}""", """{"zip": 10115}""", null).toDS()))
    sorted(spark.read.schema("n decimal(30, 20)").json(Seq("""[{"n": 0.12345678901234567891}]""").toDS()))
    sorted(spark.read.json(Seq("""{"a": 1.5}""", """{"a": NaN}""", """[{"a": -Infinity}]""").toDS()))
    println(Seq("[]", "[{}, {}]").map(line => spark.read.json(Seq(line).toDS()).count()))
    sorted(spark.read.option("header", true).option("inferSchema", true).csv(Seq("a,b\n", "1,2\n").toDS()))
    sorted(spark.read.option("lineSep", "a.").csv(Seq("1,xa", "2,yab", "3,za.").toDS()))
    sorted(spark.read.option("lineSep", "\r\n").csv(Seq("1,x\n", "2,y\r\n").toDS()))
    sorted(spark.read.option("sep", "\t").csv(Seq("1\t2", "\t").toDS()))
    for (mode <- Seq("PERMISSIVE", "DROPMALFORMED")) {
      sorted(spark.read.option("mode", mode).json(Seq(documents.last, "oops", null).toDS()))
      sorted(spark.read.option("mode", mode).schema("a int").json((documents :+ "[{" :+ "{").toDS()))
    }
  }
}

/** It has no recording, because it stops the session that the others share. */
object Restarts {
  def main(arguments: Array[String]): Unit = {
    spark.stop()
    println(Try(spark.range(1).count()).isFailure)
    println(SparkSession.builder().getOrCreate().range(3).count())
  }
}

/** It has no recording: Spark's local mode prints 10, and its clusters 0. */
object ExtendsApp extends App {
  val factor = 5

  println(spark.range(3).as[Long].map(_ + 1).reduce(_ + _))
  println(spark.range(3).as[Long].map(id => Try(id * factor).getOrElse(-1L)).reduce(_ max _))
}

/** It has no recording either. Each line says what a function has given, or which field it must not read. */
object Statics {
  class Limits { var most = 0L }

  var rate = 1L
  val names = mutable.Map[Long, Long]()
  val limits = new Limits
  lazy val seven = 7L
  val squares = mutable.Map[Long, Long]()
  def square(id: Long) = squares.synchronized(squares.getOrElseUpdate(id, id * id))

  def total(function: Long => Long): Unit = println(Try(spark.range(3).as[Long].map(function).reduce(_ + _)).fold(
    error => "reads (\\S+), and main has changed".r.findFirstMatchIn(error.getMessage).fold(error.toString)(_.group(1)),
    _.toString))

  def main(arguments: Array[String]): Unit = {
    total(_ * rate)
    rate = seven + square(5)
    names(1) = 10
    limits.most = 2
    Shout.suffix = "?"

    total(_ * rate)
    total(id => names.getOrElse(id, 0L))
    total(_ min limits.most)
    total(_ + Shout.suffix.length)
    total(id => square(id) + seven)
    val copied = rate
    total(_ * copied)
  }
}
