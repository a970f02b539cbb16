package org.apache.spark.broadcast;

import java.io.Serializable;

/** Its value travels inside each function that uses it, so executors keep nothing to unpersist. */
public class Broadcast<T> implements Serializable {
    private static final long serialVersionUID = 1;

    private final T value;

    public Broadcast(T value) {
        this.value = value;
    }

    public T value() {
        return value;
    }

    public T getValue() {
        return value;
    }

    public void unpersist() {}

    public void unpersist(boolean blocking) {}

    public void destroy() {}
}
