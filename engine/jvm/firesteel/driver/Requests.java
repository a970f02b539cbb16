package firesteel.driver;

import firesteel.Accumulators;
import firesteel.StaticFields;
import java.util.regex.Pattern;
import org.apache.spark.SparkContext;
import org.apache.spark.connect.proto.ConfigRequest;
import org.apache.spark.connect.proto.ExecutePlanRequest;
import org.apache.spark.connect.proto.ExecutePlanResponse;
import org.apache.spark.connect.proto.FetchErrorDetailsRequest;
import org.sparkproject.io.grpc.CallOptions;
import org.sparkproject.io.grpc.Channel;
import org.sparkproject.io.grpc.ClientCall;
import org.sparkproject.io.grpc.ClientInterceptor;
import org.sparkproject.io.grpc.ForwardingClientCall.SimpleForwardingClientCall;
import org.sparkproject.io.grpc.ForwardingClientCallListener.SimpleForwardingClientCallListener;
import org.sparkproject.io.grpc.ManagedChannel;
import org.sparkproject.io.grpc.Metadata;
import org.sparkproject.io.grpc.MethodDescriptor;

/** What our driver reads from requests beyond Spark's protocol, and what it adds to responses. */
final class Requests implements ClientInterceptor {
    /** The metric in which the driver sends what functions have added to accumulators (observed.rs). */
    private static final String ACCUMULATORS = "firesteel.accumulators";
    private static final Pattern LIBRARY =
            Pattern.compile("(firesteel|java|jdk|scala|org\\.sparkproject|org\\.apache\\.spark\\.(connect|sql|util))\\.");

    private final ClassLoader userClasses = Thread.currentThread().getContextClassLoader();

    volatile ManagedChannel channel;

    @Override
    public <Q, A> ClientCall<Q, A> interceptCall(MethodDescriptor<Q, A> method, CallOptions options, Channel next) {
        // The client would try again for ten minutes.
        if (channel.isShutdown() && !method.getBareMethodName().startsWith("Release")) {
            throw new IllegalStateException("this SparkSession was stopped; SparkSession.builder().getOrCreate() makes a new one");
        }

        return new SimpleForwardingClientCall<>(next.newCall(method, options)) {
            @Override
            @SuppressWarnings("unchecked")
            public void sendMessage(Q request) {
                super.sendMessage((Q) completed(request, method.getBareMethodName().equals("ExecutePlan")));
            }

            @Override
            public void start(Listener<A> listener, Metadata headers) {
                var merging = new SimpleForwardingClientCallListener<>(listener) {
                    @Override
                    @SuppressWarnings("unchecked")
                    public void onMessage(A response) {
                        super.onMessage((A) withoutAccumulators(response));
                    }
                };
                super.start(merging, headers);
            }
        };
    }

    private Object withoutAccumulators(Object response) {
        if (!(response instanceof ExecutePlanResponse part)
                || part.getObservedMetricsCount() != 1
                || !part.getObservedMetrics(0).getName().equals(ACCUMULATORS)) {
            return response;
        }

        Accumulators.mergeUpdates(part.getObservedMetrics(0).getValues(0).getBinary().toByteArray(), userClasses);
        return part.toBuilder().clearObservedMetrics().build();
    }

    private static Object completed(Object request, boolean isAction) {
        if (request instanceof ExecutePlanRequest plan) {
            return plan.toBuilder()
                    .addTags("firesteel.caller:" + caller())
                    .addTags("firesteel.released:" + Binding.takeReleased(plan.getSessionId()))
                    .addTags("firesteel.properties:" + (isAction ? StaticFields.changes() : ""))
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
