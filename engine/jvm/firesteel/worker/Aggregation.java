package firesteel.worker;

import java.io.IOException;
import java.lang.reflect.Array;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.function.IntFunction;
import org.apache.spark.sql.RowFactory;
import org.apache.spark.sql.expressions.Aggregator;
import org.sparkproject.org.apache.arrow.vector.BitVector;
import org.sparkproject.org.apache.arrow.vector.FieldVector;
import org.sparkproject.org.apache.arrow.vector.complex.ListVector;

/** Calls an Aggregator for one batch. engine/spark/plans/src/relation/jvm_aggregates.rs plans its steps. */
final class Aggregation {
    /** The names of {@code AggregateMode} in the engine. */
    enum Mode {
        Complete,
        Partial,
        Final
    }

    private static final int FILTER_COLUMN = 1;
    private static final int FIRST_KEY_COLUMN = 2;

    private final Aggregator<Object, Object, Object> aggregator;
    private final Mode mode;
    private final FieldVector[] columns;
    /** Inputs, or in the final step buffers. */
    private final IntFunction<Object> values;

    @SuppressWarnings("unchecked")
    Aggregation(UserFunction function, Input input) {
        aggregator = (Aggregator<Object, Object, Object>) function.body;
        mode = function.mode;
        columns = input.columns();

        FieldVector structs = columns[0] instanceof ListVector lists ? lists.getDataVector() : columns[0];
        FieldVector vector = structs.getChildrenFromFields().get(0);
        var encoder = mode == Mode.Final ? function.bufferEncoder() : function.inputs.get(0);
        var reader = input.reader(encoder, vector);

        // Spark gives a udaf 0 for a NULL in a primitive argument.
        Object zero = function.isTyped ? null : Array.get(Array.newInstance(encoder.clsTag().runtimeClass(), 1), 0);
        values = row -> zero != null && vector.isNull(row) ? zero : reader.get(row);
    }

    void answerBatch(Output output) throws IOException {
        if (mode == Mode.Partial) {
            reduceToBuffers(output);
        } else {
            finishGroups(output);
        }
    }

    /** Each row is a group, as a list. */
    private void finishGroups(Output output) throws IOException {
        var groups = (ListVector) columns[0];
        for (int row = 0; row < groups.getValueCount(); row++) {
            Object buffer = aggregator.zero();
            for (int at = groups.getElementStartIndex(row); at < groups.getElementEndIndex(row); at++) {
                Object value = values.apply(at);
                buffer = mode == Mode.Final ? aggregator.merge(buffer, value) : aggregator.reduce(buffer, value);
            }
            output.add(aggregator.finish(buffer));
        }
    }

    /** One buffer is alive at a time, however many keys the batch has. */
    private void reduceToBuffers(Output output) throws IOException {
        var filter = (BitVector) columns[FILTER_COLUMN];
        var rowsByKey = new HashMap<List<Object>, List<Integer>>();
        for (int row = 0; row < filter.getValueCount(); row++) {
            if (filter.get(row) != 0) {
                rowsByKey.computeIfAbsent(key(row), key -> new ArrayList<>()).add(row);
            }
        }

        var groupsByLastRow = new HashMap<Integer, List<Integer>>();
        rowsByKey.values().forEach(rows -> groupsByLastRow.put(rows.get(rows.size() - 1), rows));

        for (int row = 0; row < filter.getValueCount(); row++) {
            List<Integer> group = groupsByLastRow.get(row);
            output.add(group == null ? null : RowFactory.create(reduce(group)));
        }
    }

    private Object reduce(List<Integer> rows) {
        Object buffer = aggregator.zero();
        for (int row : rows) {
            buffer = aggregator.reduce(buffer, values.apply(row));
        }
        return buffer;
    }

    private List<Object> key(int row) {
        var key = new ArrayList<Object>();
        for (int at = FIRST_KEY_COLUMN; at < columns.length; at++) {
            Object value = columns[at].getObject(row);
            key.add(value instanceof byte[] bytes ? ByteBuffer.wrap(bytes) : value);
        }
        return key;
    }
}
