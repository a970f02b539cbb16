package firesteel.worker;

import firesteel.Conversions;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.NoSuchElementException;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.apache.spark.sql.connect.client.arrow.ArrowDeserializers.Deserializer;
import org.apache.spark.sql.types.NullType;
import org.sparkproject.org.apache.arrow.vector.BitVector;
import org.sparkproject.org.apache.arrow.vector.FieldVector;
import org.sparkproject.org.apache.arrow.vector.IntVector;
import scala.collection.IterableOnce;
import scala.collection.Iterator;
import scala.jdk.javaapi.CollectionConverters;

/** Calls a function for the groups of one run. The input has a column for each of its encoders. */
final class Call {
    /** The names of {@code JvmCall} in the engine. */
    enum Kind {
        Scalar,
        Aggregate,
        MapPartitions,
        Reduce,
        MapGroups,
        Cogroup;

        boolean givesRows() {
            return this != Scalar && this != Aggregate;
        }
    }

    private final UserFunction function;
    private final Input input;
    private final Output output;
    private FieldVector[] columns;
    private Deserializer<?>[] readers;

    Call(UserFunction function, Input input, Output output) {
        this.function = function;
        this.input = input;
        this.output = output;
    }

    void answerGroup() throws Throwable {
        if (input.hasRow() && readers == null && function.kind != Kind.Aggregate) {
            bind();
        }

        switch (function.kind) {
            case Scalar -> scalar();
            case Aggregate -> aggregate();
            case MapPartitions -> addAll(function.apply(objects(0)));
            case Reduce -> reduce();
            case MapGroups -> addAll(function.apply(key(), objects(1)));
            case Cogroup -> cogroup();
        }
    }

    private void bind() {
        columns = input.columns();
        // A cogroup's first column is the side of the row.
        int first = function.kind == Kind.Cogroup ? 1 : 0;

        readers = new Deserializer<?>[columns.length - first - (function.isGuarded ? 1 : 0)];
        for (int at = 0; at < readers.length; at++) {
            FieldVector vector = columns[first + at];
            boolean hasEncoder = at < function.inputs.size() && !(function.inputs.get(at).dataType() instanceof NullType);
            readers[at] = input.reader(hasEncoder ? function.inputs.get(at) : Conversions.argumentEncoder(vector), vector);
        }
    }

    /** A NULL for a primitive argument of a UDF gives NULL without a call. */
    private void scalar() throws Throwable {
        var guard = function.isGuarded ? (BitVector) columns[readers.length] : null;
        var arguments = new Object[readers.length];
        var skipsNull = new boolean[readers.length];
        for (int at = 0; at < function.inputs.size(); at++) {
            skipsNull[at] = !function.isTyped && function.inputs.get(at).isPrimitive();
        }

        while (input.hasRow()) {
            int row = input.takeRow();
            boolean isSkipped = guard != null && guard.get(row) == 0;
            for (int at = 0; at < arguments.length && !isSkipped; at++) {
                isSkipped = skipsNull[at] && columns[at].isNull(row);
                arguments[at] = isSkipped ? null : readers[at].get(row);
            }
            output.add(isSkipped ? null : function.apply(arguments));
        }
    }

    private void aggregate() throws IOException {
        while (input.hasRow()) {
            new Aggregation(function, input).answerBatch(output);
            input.skipBatch();
        }
    }

    private void reduce() throws Throwable {
        if (!input.hasRow()) {
            return;
        }

        Object result = take(0);
        while (input.hasRow()) {
            result = function.apply(result, take(0));
        }
        output.add(result);
    }

    /** The left rows come first. Those that the function has not read when it turns to the right ones are held. */
    private void cogroup() throws Throwable {
        var sides = (IntVector) columns[0];
        var held = new ArrayDeque<Optional<Object>>();
        BooleanSupplier isAtLeft = () -> input.hasRow() && sides.get(input.row()) == 0;
        BooleanSupplier hasRight = () -> {
            while (isAtLeft.getAsBoolean()) {
                held.add(Optional.ofNullable(take(1)));
            }
            return input.hasRow();
        };

        Iterator<Object> left = iterator(
                () -> !held.isEmpty() || isAtLeft.getAsBoolean(),
                () -> held.isEmpty() ? take(1) : held.remove().orElse(null));
        addAll(function.apply(key(), left, iterator(hasRight, () -> take(2))));
    }

    private Object key() {
        return readers[0].get(input.row());
    }

    private Object take(int encoder) {
        return readers[encoder].get(input.takeRow());
    }

    private Iterator<Object> objects(int encoder) {
        return iterator(input::hasRow, () -> take(encoder));
    }

    private void addAll(Object results) throws IOException {
        Iterator<?> each = ((IterableOnce<?>) results).iterator();
        while (each.hasNext()) {
            output.add(each.next());
        }
    }

    private static Iterator<Object> iterator(BooleanSupplier hasNext, Supplier<Object> next) {
        return CollectionConverters.asScala(new java.util.Iterator<Object>() {
            @Override
            public boolean hasNext() {
                return hasNext.getAsBoolean();
            }

            @Override
            public Object next() {
                if (!hasNext()) {
                    throw new NoSuchElementException("next on an empty iterator");
                }
                return next.get();
            }
        });
    }
}
