package org.apache.spark;

/** The companion object, which Scala code calls. */
public final class SparkContext$ {
    public static final SparkContext$ MODULE$ = new SparkContext$();

    public SparkContext getOrCreate() {
        return SparkContext.getOrCreate();
    }

    public SparkContext getOrCreate(SparkConf conf) {
        return SparkContext.getOrCreate(conf);
    }
}
