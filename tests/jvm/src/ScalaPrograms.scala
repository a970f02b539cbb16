import java.sql.{Date, Timestamp}
import org.apache.spark.{SparkThrowable, TaskContext}
import org.apache.spark.sql._
import org.apache.spark.sql.expressions.{Aggregator, Window}
import org.apache.spark.sql.functions._
import org.apache.spark.sql.streaming.Trigger
import scala.util.Try

case class Sale(shop: String, day: Int, amount: Option[Double])
case class Shop(name: String, tags: Seq[String])
case class Mixed(price: BigDecimal, day: Date, at: Timestamp, raw: Array[Byte], counts: Map[String, Int], shop: Option[Shop])

object Data {
  lazy val spark: SparkSession = SparkSession.builder().getOrCreate()
  import spark.implicits._

  def sales = Seq(Sale("a", 1, Some(2.5)), Sale("b", 2, None), Sale("a", 3, Some(4)), Sale(null, 4, Some(1))).toDS()
  def shops = Seq(Shop("a", Seq("x", "y")), Shop("c", Nil)).toDS()

  def sorted(rows: Dataset[_]): Unit = {
    println(rows.schema.catalogString)
    rows.toDF().collect().map(_.toString).sorted.foreach(println)
  }

  def failure(action: => Any): Unit = println(Try(action).failed.get match {
    case error: SparkThrowable => error.getClass.getSimpleName.replace("Extended", "") + " " + error.getCondition
    case other => throw other
  })
}

import Data._
import Data.spark.implicits._

object ScalaUdfs {
  def main(arguments: Array[String]): Unit = {
    val twice = udf((amount: Double) => amount * 2)
    val orZero = udf((amount: Option[Double]) => amount.getOrElse(0.0))
    val label = udf((shop: String, day: Long) => s"$shop/$day").withName("label")
    val result = sales.select(twice($"amount"), twice($"day"), label($"shop", $"day"))
    result.printSchema()
    result.show()
    sales.select(orZero($"amount"), udf((any: Any, day: Long) => s"$any/$day").apply(array("day"), $"day").as("any")).show()

    sales.select(udf((row: Row) => row.getAs[Int]("day")).apply(struct("shop", "day")).as("day")).show()
    sales.agg(udf((rows: Seq[Row]) => rows.map(_.getInt(0)).sum).apply(collect_list(struct("day"))).as("days")).show()
    shops.select(udf((tags: Seq[String]) => tags.headOption.map(Shop(_, tags))).apply($"tags")).show()
  }
}

object Guards {
  def main(arguments: Array[String]): Unit = {
    spark.udf.register("letters", (text: String) => text.length)
    spark.udf.register("twelfth", (day: Int) => 12 / (day - 1))
    val guarded = Seq(
      "CASE WHEN shop IS NULL THEN -1 WHEN letters(shop) = day THEN 0 ELSE twelfth(day) END",
      "CASE day WHEN 1 THEN 0 ELSE twelfth(day) END",
      "if(day = 2, 0, twelfth(8 DIV (day - 2)))",
      "shop IS NOT NULL AND letters(shop) > 0",
      "day = 1 OR twelfth(day) + 1 > 6",
      "nvl(amount, twelfth(day))",
      "if(day > 1, array(twelfth(day)), NULL)",
      "sum(if(day > 1, twelfth(day), 0)) OVER ()")

    sorted(sales.selectExpr(guarded.zipWithIndex.map { case (text, at) => s"$text AS c$at" }: _*))
    sorted(sales.where("shop IS NULL OR letters(shop) = day"))
  }
}

object TypedMaps {
  def main(arguments: Array[String]): Unit = {
    sales.filter(_.amount.isDefined).map(sale => (sale.shop, sale.day + 1)).show()
    sales.map(_.day).printSchema()
    shops.flatMap(_.tags).filter(_ != "x").show()
    sales.select("day", "shop").as[(Long, String)].map(_.swap).show()
    sales.orderBy($"day".desc).map(_.amount).show()
  }
}

object Types {
  def main(arguments: Array[String]): Unit = {
    val full = Mixed(BigDecimal("1.25"), Date.valueOf("1500-02-03"), Timestamp.valueOf("2026-03-29 02:30:00.000001"), Array(1), Map("a" -> 1), Some(Shop("é", Seq(null))))
    val rows = Seq(full, Mixed(null, null, null, null, null, None)).toDS()
    rows.map(identity).show(false)
    rows.filter(_.price != null).map(_.price / 3).show(false)
    spark.sql("SELECT 1.50").as[BigDecimal].map(_.toString).show()
    for (encoder <- Seq(Encoders.kryo[Shop], Encoders.javaSerialization[Shop])) {
      println(shops.map((shop: Shop) => shop)(encoder).filter(_.name == "a").first().name)
    }
    spark.range(1).map(_ => Tuple1(scala.collection.mutable.Map(1 -> 2))).filter(_._1.nonEmpty).show()
    println(spark.range(4).selectExpr("1.5").reduce((one, other) => Row(one.getDecimal(0).multiply(other.getDecimal(0)))))
    println(spark.range(2).select("id", "id").groupByKey(_.getLong(1)).count().count())
    println(spark.sql("SELECT 3").as[BigDecimal].first())

    spark.conf.set("spark.sql.datetime.java8API.enabled", true)
    val day = spark.sql("SELECT DATE '2026-01-02'")
    println((day.first().get(0).getClass, day.map(_.get(0).getClass.getName).first()))
    spark.conf.unset("spark.sql.datetime.java8API.enabled")
  }
}

object Partitions {
  def main(arguments: Array[String]): Unit = {
    spark.range(0, 9, 1, 3).mapPartitions(ids => Iterator((TaskContext.getPartitionId(), ids.size))).show()
    spark.range(50000).coalesce(1).mapPartitions(_.take(2)).show()
    sales.foreachPartition((rows: Iterator[Sale]) => rows.foreach(sale => require(sale.day > 0)))
    println(Try(sales.foreach((sale: Sale) => require(sale.day < 4))).isFailure)
  }
}

object Groups {
  def main(arguments: Array[String]): Unit = {
    sorted(sales.groupByKey(_.shop).mapGroups((shop, rows) => (shop, rows.map(_.day).sum)))
    sorted(sales.groupByKey(sale => (sale.shop, sale.day % 2)).flatMapGroups((key, rows) => Seq(s"$key ${rows.size}")))
    sorted(sales.groupByKey(_.shop).flatMapSortedGroups($"day".desc)((_, rows) => Seq(rows.map(_.day).mkString(">"))))
    sorted(sales.groupBy("shop").as[String, Sale].mapValues(_.day).mapGroups((shop, days) => (shop, days.max)))
    sorted(sales.groupByKey(_.shop).keys)
  }
}

object Cogroups {
  def main(arguments: Array[String]): Unit = {
    val (left, right) = (sales.groupByKey(_.shop), shops.groupByKey(_.name))
    sorted(left.cogroup(right)((key, sales, shops) => Seq((key, shops.size, sales.size))))
    sorted(left.cogroupSorted(right)($"day".desc)()((_, sales, _) => Seq(sales.map(_.day).mkString(">"))))
  }
}

object Multiplied extends Aggregator[Int, Long, Long] {
  def zero = 1L
  def reduce(product: Long, factor: Int) = product * factor
  def merge(one: Long, other: Long) = one * other
  def finish(product: Long) = product
  def bufferEncoder = Encoders.scalaLong
  def outputEncoder = Encoders.scalaLong
}

object Aggregators {
  def main(arguments: Array[String]): Unit = {
    sorted(sales.groupBy("shop").agg(udaf(Multiplied).apply($"day"), count("*")))
    sorted(sales.map(_.day).select(Multiplied.toColumn))
    sorted(sales.groupByKey(_.shop).mapValues(_.day).agg(Multiplied.toColumn.name("product")))
    sorted(sales.groupByKey(_.shop).reduceGroups((one, other) => if (one.day > other.day) one else other))
    sorted(sales.select(udaf(Multiplied).apply($"day").over(Window.orderBy("day")).as("running")))
    sorted(Seq(Some(3), None).toDF("n").agg(udaf(Multiplied).apply($"n")))
    sorted(sales.groupByKey(_.day).mapValues("" + _.shop).reduceGroups(_ + _).toDF("day", "shops"))
  }
}

/** Its result says whether buffers were merged. */
object Summed extends Aggregator[Long, (Long, Boolean), String] {
  def zero = (0L, false)
  def reduce(buffer: (Long, Boolean), value: Long) = (buffer._1 + value, buffer._2)
  def merge(one: (Long, Boolean), other: (Long, Boolean)) = (one._1 + other._1, true)
  def finish(buffer: (Long, Boolean)) = buffer.toString
  def bufferEncoder = newProductEncoder[(Long, Boolean)]
  def outputEncoder = Encoders.STRING
}

object LargeGroups {
  def main(arguments: Array[String]): Unit = {
    // So these rows count as many.
    spark.conf.set("spark.sql.files.openCostInBytes", 1)
    val numbers = spark.range(30000)
    val summed = udaf(Summed).apply($"id").as("summed")

    sorted(numbers.agg(summed, count("*")))
    sorted(numbers.groupBy(expr("nullif(string(id % 3), '1')").as("key")).agg(summed, countDistinct($"id" % 7).as("kinds")))
    sorted(numbers.rollup(($"id" % 2).as("key")).agg(summed))
    sorted(numbers.as[Long].groupByKey(id => (id % 2, "a")).reduceGroups(_ + _).toDF("key", "sum"))
    sorted(numbers.toDF().groupByKey(_.getLong(0) % 2).reduceGroups((one, other) => Row(one.getLong(0) + other.getLong(0))).toDF("key", "sum"))
    println(numbers.toDF().reduce((one, other) => Row(one.getLong(0) + other.getLong(0))))
    sorted(numbers.where("id * id = 2").agg(udaf(Multiplied).apply($"id").as("none")))
    spark.conf.unset("spark.sql.files.openCostInBytes")
  }
}

object Joins {
  def main(arguments: Array[String]): Unit = {
    val (left, right) = (sales, shops)
    sorted(left.joinWith(right, left("shop") === right("name"), "full"))
    sorted(left.as("x").joinWith(left.as("y"), $"x.day" === $"y.day" + 3).map(pair => pair._1.day * 10 + pair._2.day))
    sorted(left.toDF().joinWith(Seq(1).toDS(), $"day" === $"value").map(pair => pair._1.getString(0) + pair._2))
  }
}

object Bound {
  def main(arguments: Array[String]): Unit = {
    spark.range(3).createOrReplaceTempView("numbers")
    val before = Seq(spark.table("numbers"), spark.sql("SELECT * FROM numbers").where("id >= 0"))
    spark.range(5).createOrReplaceTempView("numbers")
    System.gc()
    println(before.map(_.count()))

    sorted(shops.where(sales.where($"shop" === $"name".outer()).select("day").exists()))
  }
}

object Errors {
  def main(arguments: Array[String]): Unit = {
    failure(spark.read.parquet("missing"))
    failure(sales.select("nothing"))
    failure(spark.sql("SELEC 1"))
    failure(spark.sql("SELECT 1 / id FROM range(1)").collect())
    failure(spark.range(1).as[Int].map(_ + 1))
    println(Try(sales.groupBy(udf((shop: String) => shop).apply(col("*")), $"day").count().collect()).isFailure)
    failure(sales.select(udf((day: Int) => 1 / (day - 1)).apply($"day")).collect())

    val amounts = sales.select("amount").as[Double]
    println(Seq(Try(amounts.collect()), Try(amounts.map(_ + 1).collect())).map(_.isFailure))
  }
}

object NoRows {
  def main(arguments: Array[String]): Unit = {
    val none = sales.filter(_.day > 9)
    sorted(none.map(_.shop))
    sorted(none.groupByKey(_.shop).mapGroups((shop, _) => shop))
    sorted(none.agg(udaf(Multiplied).apply($"day")))
    println(Try(none.reduce((one, _) => one)).isFailure)
  }
}

object ManyRows {
  def main(arguments: Array[String]): Unit = {
    val numbers = spark.range(300000).as[Long]
    println(numbers.filter(_ % 3 == 0).flatMap(id => Seq(id, 1L)).reduce(_ + _))
    sorted(numbers.groupByKey(_ % 2).mapGroups((key, ids) => (key, ids.sum)))
    spark.range(40).map(_ => "x" * 500000).agg(sum(length($"value"))).show()
  }
}

object Tables {
  def main(arguments: Array[String]): Unit = {
    val seen = Observation()
    sales.observe(seen, count("*").as("rows")).write.mode("overwrite").saveAsTable("sales")
    println(seen.get)
    println(spark.catalog.listColumns("sales").collect().map(_.name).toSeq)

    val kept = spark.table("sales").as[Sale].map(_.day).cache()
    println((kept.count(), kept.storageLevel.useMemory))
    spark.sql("DROP TABLE sales")
  }
}

object Streams {
  def main(arguments: Array[String]): Unit = {
    sales.write.mode("overwrite").json("arrived")
    val days = spark.readStream.schema(sales.schema).json("arrived").as[Sale].filter(_.day > 1).map(_.day * 10)
    val query = days.writeStream.format("memory").queryName("days").trigger(Trigger.AvailableNow()).start()
    query.awaitTermination()

    sorted(spark.table("days"))
    println(query.recentProgress.map(_.numInputRows).sum)
  }
}

object DecimalSteps {
  def main(arguments: Array[String]): Unit = {
    def prices = Seq("1.5", "2.50").toDS().map(text => (text, BigDecimal(text)))
    sorted(prices.map(_._2.toString))
    sorted(prices.filter(_._2.scale == 2).flatMap(price => Seq(price._2 / 3)).map(third => (third * 3).toString))
    sorted(prices.map(_._2.bigDecimal).filter((price: java.math.BigDecimal) => price.equals(new java.math.BigDecimal("1.5"))))
    println(prices.map(_._2).reduce(_ + _))
    sorted(prices.where("_1 = '1.5'").map(_._2.toString))
    sorted(prices.groupByKey(_._2.toString).count())
    sorted(prices.groupByKey(price => (price._2.scale, price._1)).mapGroups((key, all) => s"$key ${all.toList}"))
    sorted(prices.groupByKey(price => Tuple1(price._2.scale)).agg(sum("_2").as[BigDecimal]).toDF("key", "sum"))
    sorted(prices.groupByKey(price => (price._2.scale, 0)).mapValues(_._1.length).reduceGroups(_ + _).toDF("key", "sum"))
    sorted(prices.map(_._2).groupByKey(_.scale).flatMapSortedGroups($"value".desc)((key, all) => all.map(_ * key)))
    sorted(prices.groupByKey(_._2.scale).keys.toDF("scale"))
    sorted(prices.groupByKey(_._2.scale).cogroup(sales.groupByKey(_.day))((key, own, other) => Seq((key, own.size, other.size))))
    val own = prices
    sorted(own.filter(_._2 > 0).filter(_._1.nonEmpty).limit(5).drop(own("_2")))
    sorted(own.groupByKey(_._2.scale).flatMapSortedGroups(own("_1"))((key, all) => all.map(_._1 * key)))
    sorted(own.groupByKey(_._2.scale).keyAs[Long].mapValues(_._1).count())
    sorted(prices.cache().map(_._2.toString))
    spark.catalog.clearCache()
  }
}
