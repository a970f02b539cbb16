import java.util.Properties;
import org.apache.spark.sql.SparkSession;

/** Prints how many rows of H2 two predicates read, and none. */
public final class Predicates {
    public static void main(String[] arguments) {
        var spark = SparkSession.builder().getOrCreate();
        for (var predicates : new String[][] {{"x < 3", "x > 8"}, {}}) {
            System.out.println(spark.read().jdbc(arguments[0], "SYSTEM_RANGE(1, 10)", predicates, new Properties()).count());
        }
    }
}
