package firesteel;

import org.apache.spark.sql.connect.SparkSession;
import org.apache.spark.sql.internal.DefaultSqlApiConf$;

/** Settings of the session for which the client would take the default. */
public final class Settings {
    public static final String JAVA_8_API = "spark.sql.datetime.java8API.enabled";

    private static final ThreadLocal<Boolean> TASK_HAS_JAVA_8_API = new ThreadLocal<>();

    private Settings() {}

    public static void setInTask(boolean hasJava8Api) {
        TASK_HAS_JAVA_8_API.set(hasJava8Api);
    }

    public static boolean datetimeJava8ApiEnabled(DefaultSqlApiConf$ self) {
        if (TASK_HAS_JAVA_8_API.get() != null) {
            return TASK_HAS_JAVA_8_API.get();
        }

        var session = SparkSession.getActiveSession().orElse(SparkSession::getDefaultSession);
        return session.isDefined() && Boolean.parseBoolean(session.get().conf().get(JAVA_8_API));
    }
}
