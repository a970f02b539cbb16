package org.apache.spark.api.java;

import java.io.Closeable;
import org.apache.spark.SparkConf;
import org.apache.spark.SparkContext;
import org.apache.spark.broadcast.Broadcast;

/** SparkContext as Java code knows it. */
public class JavaSparkContext implements Closeable {
    private final SparkContext context;

    public JavaSparkContext(SparkContext context) {
        this.context = context;
    }

    public JavaSparkContext(SparkConf conf) {
        this(new SparkContext(conf));
    }

    public static JavaSparkContext fromSparkContext(SparkContext context) {
        return new JavaSparkContext(context);
    }

    public SparkContext sc() {
        return context;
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

    public Integer defaultParallelism() {
        return context.defaultParallelism();
    }

    public void setLogLevel(String level) {
        context.setLogLevel(level);
    }

    public void setJobDescription(String description) {
        context.setJobDescription(description);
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
