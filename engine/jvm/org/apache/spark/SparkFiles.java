package org.apache.spark;

/** Where the files of --files and --archives are. */
public final class SparkFiles {
    private SparkFiles() {}

    public static String getRootDirectory() {
        return System.getenv("FIRESTEEL_FILES");
    }

    public static String get(String name) {
        return getRootDirectory() + "/" + name;
    }
}
