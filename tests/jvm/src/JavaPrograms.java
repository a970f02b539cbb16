import static org.apache.spark.sql.functions.*;

import java.math.BigDecimal;
import java.nio.file.*;
import java.util.*;
import org.apache.spark.SparkConf;
import org.apache.spark.api.java.JavaSparkContext;
import org.apache.spark.api.java.function.*;
import org.apache.spark.sql.*;
import org.apache.spark.sql.api.java.*;
import org.apache.spark.sql.types.*;

class JavaFrames {
    public static void main(String[] arguments) {
        SparkSession spark = SparkSession.builder().master("local[2]").appName("frames").getOrCreate();
        Dataset<Row> rows = spark.createDataFrame(
                List.of(RowFactory.create("é", 1), RowFactory.create("b", null), RowFactory.create("é", 3)),
                StructType.fromDDL("k string, n int"));

        rows.groupBy("k").agg(sum("n"), count(lit(1)).as("rows")).orderBy("k").show();
        System.out.println(rows.schema().toDDL());
        System.out.println(rows.na().fill(0).collectAsList());
    }
}

class JavaUdfs {
    public static void main(String[] arguments) {
        SparkSession spark = SparkSession.builder().getOrCreate();
        spark.udf().register("shout", new Shout(), DataTypes.StringType);
        spark.udf().register("seven", (UDF0<Integer>) () -> 7, DataTypes.IntegerType);
        spark.udf().register("pair", (UDF2<String, Long, Row>) (a, b) -> RowFactory.create(a, b), DataType.fromDDL("a string, b long"));
        spark.udf().register("words", (UDF1<String, List<String>>) text -> List.of(text.split(" ")), DataType.fromDDL("array<string>"));
        spark.udf().register("sizes", (UDF1<String, Map<String, Integer>>) text -> Map.of(text, text.length()), DataType.fromDDL("map<string,int>"));
        spark.udf().register("half", (UDF1<BigDecimal, BigDecimal>) n -> n.divide(BigDecimal.valueOf(2)), DataType.fromDDL("decimal(5,2)"));

        spark.sql("SELECT shout('a'), shout(NULL), seven(), pair('x', id), words('a b'), sizes('ab'), half(0.05) FROM range(2)").show();
    }
}

class JavaBeans {
    public static void main(String[] arguments) {
        SparkSession spark = SparkSession.builder().getOrCreate();
        Encoder<Account> bean = Encoders.bean(Account.class);
        Dataset<Account> accounts = spark.sql("SELECT concat('o', id % 2) AS OWNER, 0 AS more, int(id) AS id FROM range(5)").as(bean);

        accounts.filter((FilterFunction<Account>) account -> account.getId() > 2).show();
        accounts.map((MapFunction<Account, Account>) account -> account, bean).printSchema();
        accounts.flatMap((FlatMapFunction<Account, String>) one -> Collections.nCopies((int) one.getId() / 2, one.getOwner()).iterator(), Encoders.STRING()).show();
        System.out.println(accounts.reduce((ReduceFunction<Account>) (a, b) -> a.getId() > b.getId() ? a : b).getId());
        System.out.println(accounts.withColumn("owner", lit(null).cast("string")).as(bean).first().getOwner());
    }
}

class JavaGroups {
    public static void main(String[] arguments) {
        SparkSession spark = SparkSession.builder().getOrCreate();
        var groups = spark.range(10).toDF().groupByKey((MapFunction<Row, Long>) row -> row.<Long>getAs("id") % 3, Encoders.LONG());

        groups.count().orderBy("key").show();
        groups.mapGroups((MapGroupsFunction<Long, Row, String>) (key, rows) -> key + ":" + rows.next().getLong(0) % 3, Encoders.STRING()).orderBy("value").show();
    }
}

class JavaContext {
    public static void main(String[] arguments) {
        SparkSession spark = SparkSession.builder().config(new SparkConf().set("spark.shop.rate", "3")).getOrCreate();
        var context = JavaSparkContext.fromSparkContext(spark.sparkContext());
        context.setLogLevel("ERROR");

        var names = context.broadcast(new ArrayList<>(List.of("zero", "one")));
        spark.range(2).map((MapFunction<Long, String>) id -> names.value().get(id.intValue()), Encoders.STRING()).show();
        System.out.println(spark.conf().get("spark.shop.rate") + " " + spark.sparkContext().applicationId().isEmpty());
    }
}

class JavaFiles {
    public static void main(String[] arguments) {
        SparkSession spark = SparkSession.builder().getOrCreate();
        spark.range(6).withColumn("odd", col("id").mod(2)).write().mode(SaveMode.Overwrite).partitionBy("odd").parquet("numbers");
        spark.read().parquet("numbers").where("odd = 1").orderBy("id").show();
        spark.read().json(spark.createDataset(List.of("{\"a\": [1]}"), Encoders.STRING())).printSchema();
    }
}

/** This and those that follow have no recording. */
class Ends {
    public static void main(String[] arguments) throws Exception {
        System.out.println(List.of(arguments) + " " + System.getProperty("greeting"));
        System.exit(7);
    }
}

class Throws {
    public static void main(String[] arguments) {
        SparkSession.builder().getOrCreate().range(3).map((MapFunction<Long, Long>) id -> 6 / id, Encoders.LONG()).show();
    }
}

class UsesRdds {
    public static void main(String[] arguments) {
        System.out.println("begun");
        SparkSession.builder().getOrCreate().range(3).javaRDD().count();
    }
}

/** The function ends its JVM once, and then its executor once. */
class Dies {
    public static void main(String[] arguments) {
        String marks = arguments[0];
        MapFunction<Long, Long> twice = id -> {
            if (id == 30_000 && Path.of(marks, "jvm").toFile().createNewFile()) {
                Runtime.getRuntime().halt(1);
            }
            if (id == 30_000 && Path.of(marks, "executor").toFile().createNewFile()) {
                ProcessHandle executor = ProcessHandle.current().parent().orElseThrow();
                executor.destroyForcibly();
                executor.onExit().join();
            }
            return 2 * id;
        };

        Dataset<Long> numbers = SparkSession.builder().getOrCreate().range(100_000);
        System.out.println(numbers.map(twice, Encoders.LONG()).agg(count("value"), sum("value")).first());
    }
}

/** For bench.py. */
class ManyCalls {
    public static void main(String[] arguments) {
        var label = udf((UDF1<Long, String>) id -> "account " + id % 1000, DataTypes.StringType);
        SparkSession.builder().getOrCreate().range(20_000_000).agg(count(label.apply(col("id")))).show();
    }
}
