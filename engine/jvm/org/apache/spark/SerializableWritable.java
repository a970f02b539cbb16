package org.apache.spark;

import java.io.IOException;
import java.io.ObjectInputStream;
import java.io.ObjectOutputStream;
import java.io.Serializable;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.io.ObjectWritable;
import org.apache.hadoop.io.Writable;

public class SerializableWritable<T extends Writable> implements Serializable {
    private static final long serialVersionUID = 1;

    private transient T value;

    public SerializableWritable(T value) {
        this.value = value;
    }

    public T value() {
        return value;
    }

    @Override
    public String toString() {
        return value.toString();
    }

    private void writeObject(ObjectOutputStream out) throws IOException {
        // The context's configuration is of a subclass that needs a session.
        Writable plain = value instanceof Configuration configuration ? new Configuration(configuration) : value;
        new ObjectWritable(plain).write(out);
    }

    @SuppressWarnings("unchecked")
    private void readObject(ObjectInputStream in) throws IOException {
        value = (T) ObjectWritable.readObject(in, new Configuration(false));
    }
}
