package firesteel.driver;

import java.util.regex.Pattern;
import org.apache.spark.SparkContext;
import org.apache.spark.connect.proto.ConfigRequest;
import org.apache.spark.connect.proto.ExecutePlanRequest;
import org.apache.spark.connect.proto.FetchErrorDetailsRequest;
import org.sparkproject.io.grpc.CallOptions;
import org.sparkproject.io.grpc.Channel;
import org.sparkproject.io.grpc.ClientCall;
import org.sparkproject.io.grpc.ClientInterceptor;
import org.sparkproject.io.grpc.ForwardingClientCall.SimpleForwardingClientCall;
import org.sparkproject.io.grpc.MethodDescriptor;

/** Adds to requests what our driver reads beyond Spark's protocol. */
final class Requests implements ClientInterceptor {
    private static final Pattern LIBRARY =
            Pattern.compile("(firesteel|java|jdk|scala|org\\.sparkproject|org\\.apache\\.spark\\.(connect|sql|util))\\.");

    @Override
    public <Q, A> ClientCall<Q, A> interceptCall(MethodDescriptor<Q, A> method, CallOptions options, Channel next) {
        return new SimpleForwardingClientCall<>(next.newCall(method, options)) {
            @Override
            @SuppressWarnings("unchecked")
            public void sendMessage(Q request) {
                super.sendMessage((Q) completed(request));
            }
        };
    }

    private static Object completed(Object request) {
        if (request instanceof ExecutePlanRequest plan) {
            return plan.toBuilder()
                    .addTags("firesteel.caller:" + caller())
                    .addTags("firesteel.released:" + Binding.takeReleased(plan.getSessionId()))
                    .build();
        }
        // Other JVM clients get only the conditions that they have a template for.
        if (request instanceof FetchErrorDetailsRequest details) {
            return details.toBuilder().setClientType("firesteel").build();
        }
        // A builder's setting that cannot change any more is a warning.
        if (request instanceof ConfigRequest config && config.getOperation().hasSet() && Sessions.isInBuilder()) {
            var silent = config.toBuilder();
            silent.getOperationBuilder().getSetBuilder().setSilent(true);
            return silent.build();
        }
        return request;
    }

    /** The name of a job: {@code show at Report.scala:12}. */
    private static String caller() {
        String description = SparkContext.jobDescription();
        String prefix = description == null ? "" : description + ": ";

        String action = "query";
        for (StackTraceElement frame : new Throwable().getStackTrace()) {
            if (!LIBRARY.matcher(frame.getClassName()).lookingAt()) {
                return prefix + action + " at " + frame.getFileName() + ":" + frame.getLineNumber();
            }
            action = frame.getMethodName();
        }
        return prefix + "query";
    }
}
