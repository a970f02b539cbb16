package org.apache.spark.util;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

public class CollectionAccumulator<T> extends AccumulatorV2<T, List<T>> {
    private static final long serialVersionUID = 1;

    private final List<T> values = Collections.synchronizedList(new ArrayList<>());
    private transient List<T> sent;

    @Override
    public boolean isZero() {
        return values.isEmpty();
    }

    @Override
    public CollectionAccumulator<T> copyAndReset() {
        return new CollectionAccumulator<>();
    }

    @Override
    public CollectionAccumulator<T> copy() {
        var copy = new CollectionAccumulator<T>();
        copy.merge(this);
        return copy;
    }

    @Override
    public void reset() {
        values.clear();
    }

    @Override
    public void noteSent() {
        sent = sent == null ? new ArrayList<>() : sent;
        sent.addAll(values);
    }

    @Override
    public void add(T value) {
        values.add(value);
    }

    @Override
    public void merge(AccumulatorV2<T, List<T>> other) {
        values.addAll(other.value());
    }

    @Override
    public List<T> value() {
        var all = new ArrayList<T>(sent == null ? List.of() : sent);
        all.addAll(values);
        return Collections.unmodifiableList(all);
    }
}
