package org.apache.spark.util;

import firesteel.Accumulators;
import java.io.IOException;
import java.io.ObjectInputStream;
import java.io.Serializable;
import scala.Option;

/** A function gets an empty copy, which goes back with its task's result. The engine looks for this name in a payload (work.rs). */
public abstract class AccumulatorV2<IN, OUT> implements Serializable {
    private static final long serialVersionUID = 1;

    private Accumulators.Registration registration;
    private transient boolean isOriginal;

    public abstract boolean isZero();

    public abstract AccumulatorV2<IN, OUT> copy();

    public abstract void reset();

    public abstract void add(IN value);

    public abstract void merge(AccumulatorV2<IN, OUT> other);

    public abstract OUT value();

    public AccumulatorV2<IN, OUT> copyAndReset() {
        AccumulatorV2<IN, OUT> copy = copy();
        copy.reset();
        return copy;
    }

    /** In a function: the value goes to the driver, and a reset follows. Ours still count it in their {@code value}. */
    public void noteSent() {}

    public final boolean isRegistered() {
        return registration != null;
    }

    public final long id() {
        return registration().id();
    }

    public final Option<String> name() {
        return Option.apply(registration().name());
    }

    /** For {@code SparkContext.register}. */
    public final void registerAs(String name) {
        if (isRegistered()) {
            throw new IllegalStateException("an accumulator cannot be registered twice");
        }
        registration = Accumulators.register(this, name);
        isOriginal = true;
    }

    private Accumulators.Registration registration() {
        if (!isRegistered()) {
            throw new IllegalStateException("this accumulator is not registered; pass it to sparkContext.register first");
        }
        return registration;
    }

    protected final Object writeReplace() {
        Accumulators.Registration known = registration();
        if (!isOriginal) {
            return this;
        }

        AccumulatorV2<IN, OUT> copy = copyAndReset();
        if (copy == this || !copy.isZero()) {
            throw new IllegalStateException("copyAndReset must return a new accumulator whose isZero is true");
        }
        copy.registration = known;
        return copy;
    }

    private void readObject(ObjectInputStream in) throws IOException, ClassNotFoundException {
        in.defaultReadObject();
        Accumulators.noteCopy(this);
    }

    @Override
    public String toString() {
        String type = getClass().getSimpleName();
        if (!isRegistered()) {
            return "Un-registered Accumulator: " + type;
        }
        return "%s(id: %d, name: %s, value: %s)".formatted(type, id(), name(), value());
    }
}
