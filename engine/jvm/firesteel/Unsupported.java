package firesteel;

import java.util.Optional;

/** The way out for each part of Spark that a jar does not find. */
public final class Unsupported {
    private static final String WAY_OUT = "; or --conf firesteel.engine=spark runs the job on your own Spark";

    public static final String SCALA_2_12 =
            "the jar was built with Scala 2.12; build it with Scala 2.13 against Spark 4" + WAY_OUT;

    private Unsupported() {}

    /** {@code name} is that of a class or a method. */
    public static String hint(String name) {
        return replacement(name) + WAY_OUT;
    }

    private static String replacement(String name) {
        if (name.contains(".ml.") || name.contains(".mllib.") || name.contains(".graphx.")) {
            return "machine learning and graphs run from PySpark only";
        }
        if (name.contains("RDD") || name.contains(".rdd") || name.contains("spark.streaming.")) {
            return "a jar cannot use RDDs; Datasets have map, flatMap, filter, groupByKey and reduce";
        }
        if (name.contains("hadoop") || name.matches(".*Serializable(Configuration|Writable).*")) {
            return "Hadoop's classes are those of hadoop-client-api and hadoop-client-runtime, where these are beside Spark's client;"
                    + " --jars adds others, such as hadoop-aws";
        }
        if (name.contains("delta.")) {
            return "DeltaTable is not here; use MERGE, UPDATE and DELETE in spark.sql";
        }
        return "Catalyst and Spark's other internals are not here; keep to the Dataset API";
    }

    /** For what was not refused before the start. */
    public static Optional<String> hint(Throwable error) {
        String text = String.valueOf(error.getMessage()).replace('/', '.');
        boolean isMissing = error instanceof LinkageError || error instanceof ClassNotFoundException;

        if (isMissing && text.matches(".*scala\\.(Serializable|.*WrappedArray|.*CanBuildFrom).*")) {
            return Optional.of(SCALA_2_12);
        }
        if (isMissing && text.matches(".*(org\\.apache\\.(spark|hadoop)|io\\.delta)\\..*")
                || text.startsWith("[UNSUPPORTED_CONNECT_FEATURE")) {
            return Optional.of(hint(text));
        }
        if (error instanceof NoClassDefFoundError || error instanceof ClassNotFoundException) {
            return Optional.of("name the jar that has this class with --jars");
        }
        return Optional.ofNullable(error.getCause()).flatMap(Unsupported::hint);
    }
}
