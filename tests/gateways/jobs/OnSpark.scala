import java.nio.file.{Files, Paths}
import org.apache.spark.graphx.Graph
import org.apache.spark.{SparkConf, SparkContext}

/** With a directory as its argument, it waits there between two steps, for an executor to be killed. */
object OnSpark {
  def main(arguments: Array[String]): Unit = {
    val sc = new SparkContext(new SparkConf().setAppName("links"))
    val links = sc.parallelize(0L until 40L, 4).map(page => (page, page * page % 40)).repartition(4).cache()
    println(s"links ${links.map(_._2).reduce(_ + _)}")

    for (directory <- arguments) {
      Files.createFile(Paths.get(directory, "waiting"))
      while (!Files.exists(Paths.get(directory, "go"))) Thread.sleep(50)
    }
    val ranks = Graph.fromEdgeTuples(links, 1).staticPageRank(3).vertices
    println(s"best ${ranks.map(_.swap).max()._2}")
    sc.stop()
  }
}
