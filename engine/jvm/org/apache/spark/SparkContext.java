package org.apache.spark;

import java.util.Locale;
import org.apache.logging.log4j.Level;
import org.apache.logging.log4j.core.config.Configurator;
import org.apache.spark.broadcast.Broadcast;
import org.apache.spark.sql.connect.SparkSession;
import scala.reflect.ClassTag;

/** The everyday calls of a SparkContext, over a session. It has no RDDs. */
public class SparkContext {
    private static final ThreadLocal<String> JOB_DESCRIPTION = new InheritableThreadLocal<>();

    private final SparkSession session;

    public SparkContext(SparkSession session) {
        this.session = session;
    }

    public SparkContext() {
        this(new SparkConf(false));
    }

    public SparkContext(SparkConf conf) {
        this(SparkSession.builder().config(conf).getOrCreate());
    }

    public SparkContext(String master, String appName) {
        this(new SparkConf(false).setAppName(appName));
    }

    public static SparkContext getOrCreate() {
        return new SparkContext();
    }

    public static SparkContext getOrCreate(SparkConf conf) {
        return new SparkContext(conf);
    }

    public SparkConf getConf() {
        return new SparkConf(false).setAll(session.conf().getAll());
    }

    public String applicationId() {
        return session.conf().get("spark.app.id");
    }

    public String appName() {
        return session.conf().get("spark.app.name");
    }

    public String master() {
        return session.conf().get("spark.master");
    }

    public String deployMode() {
        return session.conf().get("spark.submit.deployMode");
    }

    public boolean isLocal() {
        return master().startsWith("local");
    }

    public String version() {
        return session.version();
    }

    public String sparkUser() {
        return System.getenv().getOrDefault("USER", System.getProperty("user.name"));
    }

    public int defaultParallelism() {
        SparkConf conf = getConf();
        int cores = conf.getInt("spark.executor.cores", 1) * conf.getInt("spark.executor.instances", 1);
        return conf.getInt("spark.default.parallelism", Math.max(cores, isLocal() ? 1 : 2));
    }

    public void setLogLevel(String level) {
        Configurator.setRootLevel(Level.valueOf(level.toUpperCase(Locale.ROOT)));
    }

    /** Checkpoints of Datasets stay on the workers. */
    public void setCheckpointDir(String directory) {
        session.conf().set("spark.checkpoint.dir", directory);
    }

    public static String jobDescription() {
        return JOB_DESCRIPTION.get();
    }

    public void setJobDescription(String description) {
        JOB_DESCRIPTION.set(description);
    }

    public void setJobGroup(String group, String description, boolean interruptOnCancel) {
        setJobDescription(description);
    }

    public boolean setJobGroup$default$3() {
        return false;
    }

    public void clearJobGroup() {
        JOB_DESCRIPTION.remove();
    }

    public <T> Broadcast<T> broadcast(T value, ClassTag<T> type) {
        return new Broadcast<>(value);
    }

    public boolean isStopped() {
        return session.client().channel().isShutdown();
    }

    public void stop() {
        session.stop();
    }
}
