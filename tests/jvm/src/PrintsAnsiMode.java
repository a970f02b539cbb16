import org.apache.spark.sql.SparkSession;

public class PrintsAnsiMode {
    public static void main(String[] arguments) {
        SparkSession spark = SparkSession.builder().getOrCreate();
        System.out.println(spark.conf().get("spark.sql.ansi.enabled") + " " + spark.newSession().conf().get("spark.sql.ansi.enabled"));
    }
}
