package firesteel.driver;

import java.lang.ref.Cleaner;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.StringJoiner;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.spark.connect.proto.ExecutePlanRequest;
import org.apache.spark.connect.proto.Plan;
import org.apache.spark.connect.proto.Relation;
import org.apache.spark.sql.AnalysisException;
import org.apache.spark.sql.Column;
import org.apache.spark.sql.catalyst.encoders.AgnosticEncoder;
import org.apache.spark.sql.connect.Dataset;
import org.apache.spark.sql.connect.SparkSession;
import org.apache.spark.sql.connect.client.GrpcExceptionConverter;
import org.apache.spark.sql.connect.client.SparkConnectClient;
import org.apache.spark.sql.internal.LazyExpression;
import org.sparkproject.com.google.protobuf.Message;
import org.sparkproject.com.google.protobuf.StringValue;
import org.sparkproject.io.grpc.CallOptions;
import org.sparkproject.io.grpc.MethodDescriptor;
import org.sparkproject.io.grpc.protobuf.ProtoUtils;
import org.sparkproject.io.grpc.stub.ClientCalls;
import scala.Function1;
import scala.Option;
import scala.collection.immutable.Seq;
import scala.runtime.BoxedUnit;

/** Binds each Dataset when it is made, as binding.py does: the driver analyses it at once, and keeps what its names mean. */
public final class Binding {
    private static final MethodDescriptor<ExecutePlanRequest, StringValue> BIND_PLAN = MethodDescriptor.newBuilder(
                    ProtoUtils.marshaller(ExecutePlanRequest.getDefaultInstance()),
                    ProtoUtils.marshaller(StringValue.getDefaultInstance()))
            .setType(MethodDescriptor.MethodType.UNARY)
            .setFullMethodName("spark.connect.SparkConnectService/BindPlan")
            .build();

    private static final Cleaner CLEANER = Cleaner.create();
    /** By session: the ids that the next request takes along. */
    private static final Map<String, Queue<String>> RELEASED = new ConcurrentHashMap<>();

    /** Plans with {@code col("x").outer()}, which are analysed as a part of the query around them. */
    private static final Set<Long> CORRELATED = ConcurrentHashMap.newKeySet();

    private Binding() {}

    public static <T> Dataset<T> newDataset(
            SparkSession self, AgnosticEncoder<T> encoder, Seq<Column> columns, Function1<Relation.Builder, BoxedUnit> build) {
        Dataset<T> dataset = self.newDatasetOriginal(encoder, columns, build);
        Relation root = dataset.plan().getRoot();
        if (!Connection.isOwn(self.client().configuration()) || !needsBinding(root)) {
            return dataset;
        }

        String id = "frame-" + root.getCommon().getPlanId();
        boolean isCorrelated = columns.exists(Binding::hasOuterReference) || hasCorrelatedInput(root);
        try {
            bind(self.client(), id, dataset.plan(), isCorrelated);
        } catch (Exception error) {
            if (isCorrelated && error instanceof AnalysisException) {
                CORRELATED.add(root.getCommon().getPlanId());
                return dataset;
            }
            throw error;
        }

        var builder = Relation.newBuilder().setCommon(root.getCommon());
        builder.getCachedRemoteRelationBuilder().setRelationId(id);
        Relation bound = builder.build();

        Queue<String> released = released(self.sessionId());
        CLEANER.register(bound.getCachedRemoteRelation(), () -> released.add(id));
        return self.newDataset(encoder, Plan.newBuilder().setRoot(bound).build());
    }

    private static boolean hasOuterReference(Column column) {
        var found = new AtomicBoolean();
        column.node().foreach(node -> {
            found.compareAndSet(false, node instanceof LazyExpression);
            return BoxedUnit.UNIT;
        });
        return found.get();
    }

    private static boolean hasCorrelatedInput(Relation relation) {
        if (CORRELATED.isEmpty()) {
            return false;
        }

        var field = Relation.getDescriptor().findFieldByNumber(relation.getRelTypeCase().getNumber());
        return ((Message) relation.getField(field)).getAllFields().values().stream()
                .anyMatch(part -> part instanceof Relation input && CORRELATED.contains(input.getCommon().getPlanId()));
    }

    /** The others run as soon as they are made, or are on the driver already. */
    private static boolean needsBinding(Relation relation) {
        return switch (relation.getRelTypeCase()) {
            case CATALOG, EXTENSION, SHOW_STRING, TAIL, COV, CORR, APPROX_QUANTILE, CACHED_REMOTE_RELATION -> false;
            case LOCAL_RELATION -> relation.getLocalRelation().hasData();
            default -> true;
        };
    }

    private static void bind(SparkConnectClient client, String id, Plan plan, boolean isCorrelated) {
        var user = client.configuration().userContext();
        var request = ExecutePlanRequest.newBuilder()
                .setSessionId(client.sessionId())
                .setUserContext(user)
                .setOperationId(id)
                .setPlan(plan);
        if (isCorrelated) {
            request.addTags("firesteel.outer");
        }

        new GrpcExceptionConverter(client.channel(), Option.empty()).convert(
                client.sessionId(),
                user,
                "",
                Option.empty(),
                () -> ClientCalls.blockingUnaryCall(client.channel(), BIND_PLAN, CallOptions.DEFAULT, request.build()));
    }

    private static Queue<String> released(String sessionId) {
        return RELEASED.computeIfAbsent(sessionId, unknown -> new ConcurrentLinkedQueue<>());
    }

    static String takeReleased(String sessionId) {
        Queue<String> released = released(sessionId);
        var ids = new StringJoiner(" ");
        for (String id = released.poll(); id != null; id = released.poll()) {
            ids.add(id);
        }
        return ids.toString();
    }
}
