// Deducts a month's interest from a table of loans, and writes it back:
//   spark-submit --class LoanInterest interest.jar [MONTH]
//
// It uses the connection `bank` (firesteel.connection.bank.url, .user, .password), or else the SQLite file bank.db.
// Run again for the same month, it changes nothing. docs/guide/scala-and-java.md shows how to make the jar.

import java.time.YearMonth
import org.apache.spark.sql.SparkSession
import org.apache.spark.sql.functions.{count, sum}
import scala.math.BigDecimal.RoundingMode.HALF_UP

case class Loan(loan_id: Long, balance: BigDecimal, yearly_rate: BigDecimal) {
  def charged: Loan = copy(balance = balance - (balance * yearly_rate / 12).setScale(2, HALF_UP))
}

object LoanInterest {
  def main(arguments: Array[String]): Unit = {
    val month = arguments.headOption.getOrElse(YearMonth.now.toString)
    val spark = SparkSession.builder().appName(s"Interest for $month").getOrCreate()
    import spark.implicits._

    if (spark.conf.getOption("firesteel.connection.bank.url").isEmpty) {
      spark.conf.set("firesteel.connection.bank.url", "jdbc:sqlite:bank.db")
    }
    val table = Map("connection" -> "bank", "dbtable" -> "loans")

    // Sample rows, unless the table is there.
    val samples = spark.range(1, 1001).selectExpr(
      "id AS loan_id",
      "CAST(id * 100 AS DECIMAL(12, 2)) AS balance",
      "CAST(0.03 + id % 4 * 0.01 AS DECIMAL(5, 4)) AS yearly_rate")
    samples.write.format("jdbc").options(table).option("keys", "loan_id").mode("ignore").save()

    val loans = spark.read.format("jdbc").options(table).load()
    val charged = loans.as[Loan].map(_.charged).to(loans.schema)

    // Readers see the old balances until all new ones are there.
    charged.write.format("jdbc").options(table).option("writeId", s"interest $month").mode("overwrite").save()
    loans.agg(count("*").as("loans"), sum("balance").as("balance")).show()
  }
}
