package firesteel.driver;

import java.util.Map;
import org.apache.spark.SparkContext;
import org.apache.spark.sql.SparkSessionCompanion;
import org.apache.spark.sql.connect.RuntimeConfig;
import org.apache.spark.sql.connect.SparkSession;
import org.apache.spark.sql.connect.SparkSession$;
import org.apache.spark.sql.connect.client.SparkConnectClient;
import scala.jdk.javaapi.CollectionConverters;

/** Makes {@code SparkSession.builder} behave as the classic one. */
public final class Sessions {
    private static final ThreadLocal<Boolean> IS_IN_BUILDER = ThreadLocal.withInitial(() -> false);

    private static final String SPARK_VERSION = "firesteel.spark.version";

    private static Map<String, String> submitted;
    static volatile boolean isForSpark3;

    private Sessions() {}

    /** Also for a jar that has all of Spark inside. */
    public static SparkSessionCompanion DEFAULT_COMPANION(org.apache.spark.sql.SparkSession$ self) {
        return SparkSession$.MODULE$;
    }

    /** True for a setting that does not go to the session. The submission says where a jar runs. */
    public static boolean handleBuilderConfig(SparkSession.Builder self, String key, String value) {
        return switch (key) {
            case "spark.master", "spark.api.mode" -> true;
            case "spark.remote" -> !value.startsWith("sc://") || self.handleBuilderConfigOriginal(key, value);
            default -> false;
        };
    }

    public static void applyOptions(SparkSession.Builder self, SparkSession session) {
        IS_IN_BUILDER.set(true);
        try {
            self.applyOptionsOriginal(session);
            if (isForSpark3 && session.conf().getOption(SPARK_VERSION).isEmpty()) {
                session.conf().set(SPARK_VERSION, "3.5");
            }
        } finally {
            IS_IN_BUILDER.remove();
        }
    }

    static boolean isInBuilder() {
        return IS_IN_BUILDER.get();
    }

    public static SparkContext sparkContext(SparkSession self) {
        return new SparkContext(self);
    }

    /** In Spark, Hadoop's settings are those of the context. */
    public static SparkSession newSession(SparkSession self) {
        SparkSession session = self.newSessionOriginal();
        CollectionConverters.asJava(self.conf().getAll()).forEach((key, value) -> {
            if (key.startsWith("spark.hadoop.") || key.equals(SPARK_VERSION)) {
                session.conf().set(key, value);
            }
        });
        return session;
    }

    /** The settings of the submission. They may hold secrets, so they come over the socket. */
    public static synchronized Map<String, String> submittedSettings() {
        if (!Connection.hasDriver()) {
            return Map.of();
        }

        if (submitted == null) {
            SparkConnectClient client = SparkConnectClient.builder().loadFromEnvironment().build();
            submitted = CollectionConverters.asJava(new RuntimeConfig(client).getAll());
            client.shutdown();
        }
        return submitted;
    }
}
