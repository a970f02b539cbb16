package firesteel.worker;

import com.fasterxml.jackson.databind.JsonNode;
import firesteel.Accumulators;
import firesteel.StaticFields;
import firesteel.Unsupported;
import java.io.IOException;
import java.sql.SQLException;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeoutException;
import org.apache.spark.TaskContext;

/** One connection: it learns functions and runs them, until one fails or the executor closes it. */
final class Task implements Runnable {
    /** The executor holds the answers of a round, and sends again what is left of it. */
    private static final long ROUND_BYTES_MAX = 4 << 20;
    private static final long ROUND_NANOS_MAX = 200_000_000;
    private static final int CAUSES_MAX = 8;
    private static final int FRAMES_MAX = 12;

    private final Channel channel;
    private final int number;
    private final Map<Long, UserFunction> functions = new HashMap<>();

    Task(Channel channel, int number) {
        this.channel = channel;
        this.number = number;
    }

    @Override
    public void run() {
        try (channel) {
            // The executor neither measures nor kills such a process.
            channel.greet(Map.of("pid", -number, "proc", "/dev/null"));
            try {
                while (true) {
                    serve(channel.receive());
                }
            } catch (Throwable error) {
                functions.clear();
                channel.send(Channel.RAISED, Channel.JSON.writeValueAsBytes(report(error)));
                channel.flush();
            }
        } catch (IOException closed) {
            // The executor needs this worker no longer.
        }
    }

    private void serve(Channel.Frame frame) throws Throwable {
        JsonNode request = frame.json();
        long key = request.get("key").asLong();

        if (frame.kind() == Channel.DEFINE) {
            request.get("evicted").forEach(old -> functions.remove(old.asLong()));
            functions.put(key, new UserFunction(request, channel.receive().content()));
        } else {
            run(functions.get(key), request);
        }
    }

    private void run(UserFunction function, JsonNode request) throws Throwable {
        function.enter();
        boolean isRound = request.get("is_round").asBoolean();
        long began = System.nanoTime();

        try (var input = new Input(channel, function.timeZone); var output = new Output(channel, function)) {
            var call = new Call(function, input, output);
            boolean isFull = false;

            for (var frame = channel.receive(); frame.kind() != Channel.END; frame = channel.receive()) {
                if (!isFull) {
                    String partition = new String(frame.content());
                    TaskContext.begin(partition.isEmpty() ? request.get("partition").asInt() : Integer.parseInt(partition));

                    channel.send(Channel.GROUP);
                    call.answerGroup();
                    if (function.kind == Call.Kind.MapPartitions) {
                        // Behind a limit, nobody reads what follows the last rows.
                        sendUpdates(function, false);
                    }
                    output.flush();
                }
                input.skipGroup();
                isFull = isRound && (output.bytes() > ROUND_BYTES_MAX || System.nanoTime() - began > ROUND_NANOS_MAX);
            }
        }

        sendUpdates(function, isRound);
        channel.send(Channel.END);
        channel.flush();
    }

    private void sendUpdates(UserFunction function, boolean partitionGoesOn) throws IOException {
        byte[] updates = Accumulators.takeUpdates(function.accumulators, partitionGoesOn);
        if (updates.length > 0) {
            channel.send(Channel.UPDATES, updates);
        }
    }

    /** The cause tells the scheduler whether another attempt may help. */
    private static Map<String, String> report(Throwable error) {
        String cause = "function";
        var text = new StringBuilder();

        Throwable next = error;
        for (int depth = 0; next != null && depth < CAUSES_MAX; depth++, next = next.getCause()) {
            if (next instanceof OutOfMemoryError) {
                cause = "memory";
            } else if (next instanceof IOException || next instanceof SQLException || next instanceof TimeoutException) {
                cause = "world";
            }

            text.append(depth == 0 ? "" : "\nCaused by: ").append(next);
            Arrays.stream(next.getStackTrace())
                    .takeWhile(frame -> !frame.getClassName().startsWith("firesteel."))
                    .filter(frame -> !frame.getClassName().matches("(scala|org\\.apache\\.spark\\.sql)\\..*"))
                    .limit(FRAMES_MAX)
                    .forEach(frame -> text.append("\n\tat ").append(frame));
        }

        if (cause.equals("memory")) {
            text.append("\nhint: the JVM for functions has half of --executor-memory");
        }
        Unsupported.hint(error).or(StaticFields::refusal).filter(hint -> text.indexOf(hint) < 0).ifPresent(hint -> text.append("\nhint: ").append(hint));
        return Map.of("cause", cause, "traceback", text.toString());
    }
}
