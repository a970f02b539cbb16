package firesteel.worker;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.Channels;
import org.apache.spark.sql.catalyst.encoders.AgnosticEncoder;
import org.apache.spark.sql.connect.client.arrow.ArrowDeserializers.Deserializer;
import org.apache.spark.sql.connect.client.arrow.ArrowDeserializers$;
import org.apache.spark.sql.util.ArrowUtils;
import org.sparkproject.org.apache.arrow.vector.FieldVector;
import org.sparkproject.org.apache.arrow.vector.VectorLoader;
import org.sparkproject.org.apache.arrow.vector.VectorSchemaRoot;
import org.sparkproject.org.apache.arrow.vector.ipc.ReadChannel;
import org.sparkproject.org.apache.arrow.vector.ipc.message.MessageSerializer;

/** A cursor over the rows of a run's groups. It holds one batch at a time, always in the same vectors. */
final class Input implements AutoCloseable {
    private final Channel channel;
    private final String timeZone;
    private VectorSchemaRoot root;
    private int rows;
    private int row;

    Input(Channel channel, String timeZone) {
        this.channel = channel;
        this.timeZone = timeZone;
    }

    /** Whether the group has another row. */
    boolean hasRow() {
        try {
            while (row == rows && hasBatch()) {
                load(channel.receive());
            }
            return row < rows;
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    int row() {
        return row;
    }

    int takeRow() {
        return row++;
    }

    void skipBatch() {
        row = rows;
    }

    void skipGroup() {
        while (hasRow()) {
            skipBatch();
        }
    }

    FieldVector[] columns() {
        return root.getFieldVectors().toArray(FieldVector[]::new);
    }

    Deserializer<Object> reader(AgnosticEncoder<?> encoder, FieldVector vector) {
        return ArrowDeserializers$.MODULE$.deserializerFor(encoder, vector, timeZone);
    }

    private boolean hasBatch() throws IOException {
        byte kind = channel.peek().kind();
        return kind == Channel.FIRST_BATCH || kind == Channel.BATCH;
    }

    private void load(Channel.Frame frame) throws IOException {
        var messages = new ReadChannel(Channels.newChannel(new ByteArrayInputStream(frame.content())));
        if (frame.kind() == Channel.FIRST_BATCH) {
            root = VectorSchemaRoot.create(MessageSerializer.deserializeSchema(messages), ArrowUtils.rootAllocator());
        }

        try (var batch = MessageSerializer.deserializeRecordBatch(messages, ArrowUtils.rootAllocator())) {
            new VectorLoader(root).load(batch);
            rows = batch.getLength();
            row = 0;
        }
    }

    @Override
    public void close() {
        if (root != null) {
            root.close();
        }
    }
}
