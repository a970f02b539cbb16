package firesteel.worker;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.Closeable;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;

/** Frames to and from the executor. engine/spark/python/src/channel.rs has the format. */
final class Channel implements Closeable {
    static final ObjectMapper JSON = new ObjectMapper();

    static final byte HELLO = 'H';
    static final byte DEFINE = 'D';
    static final byte GROUP = 'G';
    static final byte FIRST_BATCH = 'F';
    static final byte BATCH = 'B';
    static final byte UPDATES = 'U';
    static final byte END = 'E';
    static final byte RAISED = 'X';

    private static final int LINE_BYTES = 64;
    private static final int BUFFER_BYTES = 64 << 10;

    record Frame(byte kind, byte[] content) {
        JsonNode json() throws IOException {
            return JSON.readTree(content);
        }
    }

    private final SocketChannel socket;
    private final DataInputStream in;
    private final OutputStream out;
    private Frame next;

    Channel(SocketChannel socket) {
        this.socket = socket;
        in = new DataInputStream(new BufferedInputStream(Channels.newInputStream(socket), BUFFER_BYTES));
        out = new BufferedOutputStream(Channels.newOutputStream(socket), BUFFER_BYTES);
    }

    void greet(Object hello) throws IOException {
        send(HELLO, JSON.writeValueAsBytes(hello));
        flush();
        // It would bring shared memory to Python.
        in.readByte();
    }

    Frame peek() throws IOException {
        if (next == null) {
            var head = ByteBuffer.allocate(LINE_BYTES).order(ByteOrder.LITTLE_ENDIAN);
            in.readFully(head.array());

            var content = new byte[Math.toIntExact(head.getLong(1))];
            in.readFully(content);
            in.readFully(padding(content));
            next = new Frame(head.get(0), content);
        }
        return next;
    }

    Frame receive() throws IOException {
        Frame frame = peek();
        next = null;
        return frame;
    }

    void send(byte kind, byte... content) throws IOException {
        out.write(ByteBuffer.allocate(LINE_BYTES).order(ByteOrder.LITTLE_ENDIAN).put(kind).putLong(content.length).array());
        out.write(content);
        out.write(padding(content));
    }

    void flush() throws IOException {
        out.flush();
    }

    private static byte[] padding(byte[] content) {
        return new byte[Math.floorMod(-content.length, LINE_BYTES)];
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }
}
