package firesteel.hadoop;

import org.apache.hadoop.conf.Configuration;
import org.apache.spark.sql.connect.SparkSession;

/** The contexts' only method that names Hadoop. Without Hadoop's jars, Build.java makes this interface empty. */
public interface HasHadoopConfiguration {
    SparkSession session();

    default Configuration hadoopConfiguration() {
        return SessionConfiguration.of(session());
    }
}
