package org.apache.spark.api.java;

import firesteel.hadoop.HasHadoopConfiguration;
import java.io.Closeable;
import org.apache.spark.SparkConf;
import org.apache.spark.SparkContext;
import org.apache.spark.broadcast.Broadcast;
import org.apache.spark.sql.connect.SparkSession;

/** SparkContext as Java code knows it. */
public class JavaSparkContext implements Closeable, HasHadoopConfiguration {
    private final SparkContext context;

    public JavaSparkContext(SparkContext context) {
        this.context = context;
    }

    public JavaSparkContext(SparkConf conf) {
        this(new SparkContext(conf));
    }

    public JavaSparkContext(String master, String appName) {
        this(new SparkContext(master, appName));
    }

    public static JavaSparkContext fromSparkContext(SparkContext context) {
        return new JavaSparkContext(context);
    }

    public SparkContext sc() {
        return context;
    }

    public SparkSession session() {
        return context.session();
    }

    public SparkConf getConf() {
        return context.getConf();
    }

    public String appName() {
        return context.appName();
    }

    public String master() {
        return context.master();
    }

    public String version() {
        return context.version();
    }

    public Boolean isLocal() {
        return context.isLocal();
    }

    public String sparkUser() {
        return context.sparkUser();
    }

    public Long startTime() {
        return context.startTime();
    }

    public Integer defaultParallelism() {
        return context.defaultParallelism();
    }

    public void setLogLevel(String level) {
        context.setLogLevel(level);
    }

    public void setJobDescription(String description) {
        context.setJobDescription(description);
    }

    public void setJobGroup(String group, String description) {
        context.setJobGroup(group, description, false);
    }

    public void clearJobGroup() {
        context.clearJobGroup();
    }

    public void cancelAllJobs() {
        context.cancelAllJobs();
    }

    public void setLocalProperty(String key, String value) {
        context.setLocalProperty(key, value);
    }

    public String getLocalProperty(String key) {
        return context.getLocalProperty(key);
    }

    public void setCheckpointDir(String directory) {
        context.setCheckpointDir(directory);
    }

    public <T> Broadcast<T> broadcast(T value) {
        return new Broadcast<>(value);
    }

    public void stop() {
        context.stop();
    }

    @Override
    public void close() {
        stop();
    }
}
