package org.apache.spark;

import firesteel.hadoop.HasHadoopConfiguration;
import java.lang.management.ManagementFactory;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import org.apache.logging.log4j.Level;
import org.apache.logging.log4j.core.config.Configurator;
import org.apache.spark.broadcast.Broadcast;
import org.apache.spark.sql.connect.SparkSession;
import org.apache.spark.util.AccumulatorV2;
import org.apache.spark.util.CollectionAccumulator;
import org.apache.spark.util.DoubleAccumulator;
import org.apache.spark.util.LongAccumulator;
import scala.Option;
import scala.reflect.ClassTag;

/** The everyday calls of a SparkContext, over a session. It has no RDDs. */
public class SparkContext implements HasHadoopConfiguration {
    private static final String JOB_DESCRIPTION = "spark.job.description";
    private static final String JOB_GROUP = "spark.jobGroup.id";
    private static final String CHECKPOINT_DIR = "spark.checkpoint.dir";

    /** A change replaces the map, so a new thread keeps what it has inherited. */
    private static final ThreadLocal<Map<String, String>> LOCAL_PROPERTIES = new InheritableThreadLocal<>() {
        @Override
        protected Map<String, String> initialValue() {
            return Map.of();
        }
    };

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

    public SparkSession session() {
        return session;
    }

    public SparkConf getConf() {
        return new SparkConf(false).setAll(session.conf().getAll());
    }

    public String applicationId() {
        return session.conf().get("spark.app.id");
    }

    public Option<String> applicationAttemptId() {
        return Option.empty();
    }

    public long startTime() {
        return ManagementFactory.getRuntimeMXBean().getStartTime();
    }

    /** Jobs are in the master's web UI. */
    public Option<String> uiWebUrl() {
        return Option.empty();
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

    public int defaultMinPartitions() {
        return Math.min(defaultParallelism(), 2);
    }

    public void setLogLevel(String level) {
        Configurator.setRootLevel(Level.valueOf(level.toUpperCase(Locale.ROOT)));
    }

    /** Checkpoints of Datasets stay on the workers. */
    public void setCheckpointDir(String directory) {
        session.conf().set(CHECKPOINT_DIR, directory);
    }

    public Option<String> getCheckpointDir() {
        return getConf().getOption(CHECKPOINT_DIR);
    }

    public void setLocalProperty(String key, String value) {
        var properties = new HashMap<>(LOCAL_PROPERTIES.get());
        properties.put(key, value);
        LOCAL_PROPERTIES.set(properties);
    }

    public String getLocalProperty(String key) {
        return LOCAL_PROPERTIES.get().get(key);
    }

    public static String jobDescription() {
        return LOCAL_PROPERTIES.get().get(JOB_DESCRIPTION);
    }

    public void setJobDescription(String description) {
        setLocalProperty(JOB_DESCRIPTION, description);
    }

    public void setJobGroup(String group, String description, boolean interruptOnCancel) {
        setLocalProperty(JOB_GROUP, group);
        setJobDescription(description);
    }

    public boolean setJobGroup$default$3() {
        return false;
    }

    public void clearJobGroup() {
        setJobGroup(null, null, false);
    }

    public void cancelAllJobs() {
        session.interruptAll();
    }

    public void register(AccumulatorV2<?, ?> accumulator) {
        register(accumulator, null);
    }

    public void register(AccumulatorV2<?, ?> accumulator, String name) {
        accumulator.registerAs(name);
    }

    private <A extends AccumulatorV2<?, ?>> A registered(A accumulator, String name) {
        register(accumulator, name);
        return accumulator;
    }

    public LongAccumulator longAccumulator() {
        return longAccumulator(null);
    }

    public LongAccumulator longAccumulator(String name) {
        return registered(new LongAccumulator(), name);
    }

    public DoubleAccumulator doubleAccumulator() {
        return doubleAccumulator(null);
    }

    public DoubleAccumulator doubleAccumulator(String name) {
        return registered(new DoubleAccumulator(), name);
    }

    public <T> CollectionAccumulator<T> collectionAccumulator() {
        return collectionAccumulator(null);
    }

    public <T> CollectionAccumulator<T> collectionAccumulator(String name) {
        return registered(new CollectionAccumulator<>(), name);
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
