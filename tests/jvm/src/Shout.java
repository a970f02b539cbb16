public class Shout implements org.apache.spark.sql.api.java.UDF1<String, String> {
    public static String suffix = "!";

    @Override
    public String call(String text) {
        return text == null ? null : text.toUpperCase() + suffix;
    }
}
