package org.apache.spark.util;

import java.io.Serializable;
import org.apache.hadoop.conf.Configuration;
import org.apache.spark.SerializableWritable;

/** Takes Hadoop's settings into a function. */
public class SerializableConfiguration implements Serializable {
    private static final long serialVersionUID = 1;

    private final SerializableWritable<Configuration> configuration;

    public SerializableConfiguration(Configuration value) {
        configuration = new SerializableWritable<>(value);
    }

    public Configuration value() {
        return configuration.value();
    }
}
