import java.io.ByteArrayInputStream
import org.apache.hadoop.fs.{FileSystem, Path}
import org.apache.spark.sql.functions._
import org.apache.spark.util.AccumulatorV2
import scala.collection.mutable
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
  }
}

/** It has no recording: Spark's local mode prints 10, and its clusters 0. */
object ExtendsApp extends App {
  val factor = 5

  println(spark.range(3).as[Long].map(_ + 1).reduce(_ + _))
  println(spark.range(3).as[Long].map(_ * factor).reduce(_ max _))
}
