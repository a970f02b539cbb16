package firesteel.worker;

import java.io.File;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;

/** What functions print: all of it goes to the executor's log, and its beginning to the file that the driver takes away. */
final class Printed extends OutputStream {
    private static final int BYTES_MAX = 64 << 10;

    private final OutputStream log = new FileOutputStream(FileDescriptor.err);
    private final File forDriver = new File(System.getenv("FIRESTEEL_PRINTED"));

    @Override
    public void write(int value) throws IOException {
        write(new byte[] {(byte) value});
    }

    @Override
    public void write(byte[] bytes, int start, int length) throws IOException {
        log.write(bytes, start, length);

        long room = BYTES_MAX - forDriver.length();
        if (room <= 0) {
            return;
        }
        try (var file = new FileOutputStream(forDriver, true)) {
            file.write(bytes, start, (int) Math.min(length, room));
            if (length >= room) {
                file.write("\n[functions have printed more: submit logs]\n".getBytes());
            }
        }
    }
}
