package org.apache.spark;

/** The companion object, which Scala code calls. */
public final class SparkFiles$ {
    public static final SparkFiles$ MODULE$ = new SparkFiles$();

    public String getRootDirectory() {
        return SparkFiles.getRootDirectory();
    }

    public String get(String name) {
        return SparkFiles.get(name);
    }
}
