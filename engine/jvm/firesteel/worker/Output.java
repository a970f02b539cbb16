package firesteel.worker;

import firesteel.StaticFields;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.channels.Channels;
import org.apache.spark.sql.connect.client.arrow.ArrowSerializer.Serializer;
import org.apache.spark.sql.connect.client.arrow.ArrowSerializer$;
import org.apache.spark.sql.types.DataType;
import org.apache.spark.sql.types.StructType;
import org.apache.spark.sql.util.ArrowUtils;
import org.sparkproject.org.apache.arrow.memory.BufferAllocator;
import org.sparkproject.org.apache.arrow.vector.FieldVector;
import org.sparkproject.org.apache.arrow.vector.VectorSchemaRoot;
import org.sparkproject.org.apache.arrow.vector.VectorUnloader;
import org.sparkproject.org.apache.arrow.vector.ipc.WriteChannel;
import org.sparkproject.org.apache.arrow.vector.ipc.message.MessageSerializer;
import org.sparkproject.org.apache.arrow.vector.types.pojo.Schema;

/** Sends the results of a run in batches of a bounded size. */
final class Output implements AutoCloseable {
    private static final int ROWS_MAX = 8192;
    private static final long BYTES_MAX = 8 << 20;

    private final Channel channel;
    private final BufferAllocator allocator = ArrowUtils.rootAllocator().newChildAllocator("output", 0, Long.MAX_VALUE);
    /** The fields of each result are the columns. Otherwise it is one column. */
    private final boolean isRow;
    private final UserFunction function;
    private final Schema schema;
    private final ByteArrayOutputStream frame = new ByteArrayOutputStream();
    private VectorSchemaRoot root;
    private Serializer serializer;
    private int rows;
    private long bytes;

    Output(Channel channel, UserFunction function) {
        DataType type = function.output.dataType().asNullable();
        this.channel = channel;
        this.function = function;
        isRow = function.kind.givesRows() && type instanceof StructType;
        if (isRow && !function.output.isStruct()) {
            throw new UnsupportedOperationException("a Dataset of Option[a class] is not supported; use flatMap, or wrap it in Tuple1");
        }

        StructType columns = isRow ? (StructType) type : new StructType().add("value", type);
        schema = ArrowUtils.toArrowSchema(columns, function.timeZone, false, false, false);
        allocate();
    }

    private void allocate() {
        root = VectorSchemaRoot.create(schema, allocator);
        // Each flush clears what is allocated, and many groups have one result.
        root.getFieldVectors().forEach(vector -> vector.setInitialCapacity(16));
        serializer = ArrowSerializer$.MODULE$.serializerFor(function.output, isRow ? root : root.getVector(0));
    }

    void add(Object result) throws IOException {
        checkStaticFields();
        if (isRow && result == null) {
            throw new NullPointerException("[NOT_NULL_ASSERT_VIOLATION] the function has given null for a whole row");
        }

        serializer.write(rows++, result);
        if (allocator.getAllocatedMemory() > BYTES_MAX) {
            flush();
            root.close();
            allocate();
        } else if (rows == ROWS_MAX) {
            flush();
        }
    }

    private static void checkStaticFields() {
        StaticFields.refusal().ifPresent(cause -> {
            throw new IllegalStateException(cause);
        });
    }

    void flush() throws IOException {
        checkStaticFields();
        if (rows == 0) {
            return;
        }

        frame.reset();
        var messages = new WriteChannel(Channels.newChannel(frame));
        if (bytes == 0) {
            MessageSerializer.serialize(messages, root.getSchema());
        }
        root.setRowCount(rows);
        try (var batch = new VectorUnloader(root).getRecordBatch()) {
            MessageSerializer.serialize(messages, batch);
        }

        channel.send(bytes == 0 ? Channel.FIRST_BATCH : Channel.BATCH, frame.toByteArray());
        bytes += frame.size();
        rows = 0;
        root.getFieldVectors().forEach(FieldVector::reset);
    }

    /** Sent so far. */
    long bytes() {
        return bytes;
    }

    @Override
    public void close() {
        root.close();
        allocator.close();
    }
}
