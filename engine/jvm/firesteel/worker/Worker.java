package firesteel.worker;

import firesteel.Startup;
import java.io.FileDescriptor;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.net.StandardProtocolFamily;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Path;
import java.util.Map;

/** The JVM beside an executor. It answers as Python's fork server does, with a thread for each connection. */
public final class Worker {
    private Worker() {}

    public static void main(String[] arguments) throws IOException {
        Path directory = Path.of(arguments[0]);
        Startup.configureLogging(directory);
        var listener = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
        listener.bind(Startup.socketAddress("socket"));
        Startup.removeSocketLink();

        var hello = Map.of("pid", 0, "proc", Startup.procDirectory());
        System.out.println(Channel.JSON.writeValueAsString(hello));
        System.setOut(new PrintStream(new Printed(), true));
        System.setErr(System.out);
        new Thread(Worker::endWithExecutor, "executor").start();

        try {
            for (int number = 1; ; number++) {
                new Thread(new Task(new Channel(listener.accept()), number), "task-" + number).start();
            }
        } finally {
            // Connections that nobody accepts would wait for ever. The executor starts another JVM.
            Runtime.getRuntime().halt(1);
        }
    }

    /** Standard output is a socket, into which the executor never writes. */
    private static void endWithExecutor() {
        try {
            new FileInputStream(FileDescriptor.out).read();
        } catch (IOException reset) {
            // That is its end, too.
        }
        Runtime.getRuntime().halt(0);
    }
}
