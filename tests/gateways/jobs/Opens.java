import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.api.java.UDF1;
import org.apache.spark.sql.types.DataTypes;

/** Prints the files that it can read, and adds a row to those that it can write: Opens DEPLOY_MODE FILE... */
public class Opens {
    static String opened(String name) {
        String text = "";
        try {
            text = Files.readString(Path.of(name));
        } catch (IOException refused) {
            // It may still be writable.
        }
        try {
            Files.writeString(Path.of(name), "ben's\n", StandardOpenOption.APPEND);
        } catch (IOException refused) {
            // As it should be.
        }
        return text;
    }

    public static void main(String[] arguments) {
        SparkSession spark = SparkSession.builder().getOrCreate();
        spark.udf().register("opened", (UDF1<String, String>) Opens::opened, DataTypes.StringType);
        for (int index = 1; index < arguments.length; index++) {
            System.out.println(spark.range(1).selectExpr("opened('" + arguments[index] + "')").first());
            // In client mode this has the account of the test, which is the workers' too.
            if (arguments[0].equals("cluster")) {
                System.out.println(opened(arguments[index]));
            }
        }
    }
}
