package firesteel.driver;

import java.io.Serializable;
import java.util.List;
import java.util.Locale;
import java.util.Properties;
import java.util.stream.Stream;
import org.apache.spark.api.java.function.MapPartitionsFunction;
import org.apache.spark.connect.proto.CommonInlineUserDefinedFunction;
import org.apache.spark.connect.proto.Expression;
import org.apache.spark.sql.Column;
import org.apache.spark.sql.Encoder;
import org.apache.spark.sql.Encoders;
import org.apache.spark.sql.Row;
import org.apache.spark.sql.TypedColumn;
import org.apache.spark.sql.catalyst.encoders.AgnosticEncoder;
import org.apache.spark.sql.catalyst.encoders.AgnosticEncoders;
import org.apache.spark.sql.connect.ColumnNodeToProtoConverter$;
import org.apache.spark.sql.connect.DataFrameReader;
import org.apache.spark.sql.connect.Dataset;
import org.apache.spark.sql.connect.KeyValueGroupedDataset;
import org.apache.spark.sql.connect.KeyValueGroupedDatasetImpl;
import org.apache.spark.sql.connect.UdfToProtoUtils$;
import org.apache.spark.sql.connect.common.DataTypeProtoConverter;
import org.apache.spark.sql.connect.common.UdfPacket;
import org.apache.spark.sql.expressions.SparkUserDefinedFunction;
import org.apache.spark.sql.expressions.UserDefinedAggregator;
import org.apache.spark.sql.expressions.UserDefinedFunction;
import org.apache.spark.sql.internal.InvokeInlineUserDefinedFunction;
import org.apache.spark.sql.types.StructType;
import scala.Function1;
import scala.Function2;
import scala.Option;
import scala.collection.immutable.Seq;
import scala.jdk.javaapi.CollectionConverters;

/** Where the client's Datasets and UDFs differ from classic Spark's. */
public final class Datasets {
    private Datasets() {}

    public static void show(Dataset<Object> self, int rows, int truncate, boolean isVertical) {
        // One more row tells whether there are more.
        TypedSteps.withRowsUpTo(self, rows < 0 ? 1 : rows + 1).showOriginal(rows, truncate, isVertical);
        scala.Console.println();
    }

    /** An empty list of predicates reads no row. The protocol cannot tell it from no list, which reads all. */
    public static Dataset<Row> jdbc(DataFrameReader self, String url, String table, String[] predicates, Properties properties) {
        return self.jdbcOriginal(url, table, predicates.length == 0 ? new String[] {"1=0"} : predicates, properties);
    }

    public static <T> T reduce(Dataset<T> self, Function2<T, T, T> function) {
        // Collections are serializable, although their traits do not say so.
        Class<?> type = self.encoder().clsTag().runtimeClass();
        if (Serializable.class.isAssignableFrom(type) || scala.collection.Iterable.class.isAssignableFrom(type)) {
            return reduceAsObjects(self, function);
        }

        try {
            return self.reduceOriginal(function);
        } catch (AssertionError noRow) {
            throw new UnsupportedOperationException("empty collection");
        }
    }

    /** As in Spark, results do not pass the Dataset's encoder, which would round them to its schema. */
    @SuppressWarnings("unchecked")
    private static <T> T reduceAsObjects(Dataset<T> rows, Function2<T, T, T> function) {
        MapPartitionsFunction<T, Object> reducePartition =
                partition -> List.<Object>of(CollectionConverters.asScala(partition).reduceOption(function)).iterator();
        List<Object> partial = rows.mapPartitions(reducePartition, Encoders.javaSerialization(Object.class)).collectAsList();

        Option<T> result = CollectionConverters.asScala(partial).iterator().flatMap(one -> (Option<T>) one).reduceOption(function);
        if (result.isEmpty()) {
            throw new UnsupportedOperationException("empty collection");
        }
        return result.get();
    }

    public static KeyValueGroupedDataset<Object, Object> groupByKey(Dataset<Object> self, Function1<Object, Object> key, Encoder<Object> encoder) {
        if (TypedSteps.makesDecimals(self)) {
            return TypedSteps.groupByKey(self, key, encoder);
        }
        return withBoundRows(self).groupByKeyOriginal(key, encoder);
    }

    /** A DataFrame's encoder has no columns, so it cannot write the rows that a reduction gives. */
    @SuppressWarnings("unchecked")
    private static <T> Dataset<T> withBoundRows(Dataset<T> rows) {
        boolean isUnbound = rows.encoder().equals(AgnosticEncoders.UnboundRowEncoder$.MODULE$);
        return isUnbound && hasUniqueNames(rows.schema()) ? (Dataset<T>) rows.as(Encoders.row(rows.schema())) : rows;
    }

    /** A bound encoder finds fields by name. */
    private static boolean hasUniqueNames(StructType schema) {
        return !schema.existsRecursively(type -> type instanceof StructType struct
                && Stream.of(struct.fieldNames()).map(name -> name.toLowerCase(Locale.ROOT)).distinct().count() < struct.size());
    }

    /** After {@code mapValues} the driver cannot tell the key from any other UDF. */
    public static Dataset<?> aggUntypedWithValueMapFunc(KeyValueGroupedDatasetImpl<?, ?, ?, ?> self, Seq<TypedColumn<?, ?>> columns) {
        Dataset<?> result = self.aggUntypedWithValueMapFuncOriginal(columns);
        String[] names = result.columns();
        if (names.length != 1 + columns.size()) {
            throw new UnsupportedOperationException("mapValues(...).agg after groupBy of several columns is not supported; use groupByKey");
        }

        names[0] = "key";
        return result.toDF(names).as(result.encoder());
    }

    /** The client wraps a String or a collection in a Tuple1, and then refuses it. */
    public static Seq<String> extractColumnNamesFromEnc(KeyValueGroupedDatasetImpl<?, ?, ?, ?> self, AgnosticEncoder<?> encoder, boolean isKey) {
        if (encoder.isPrimitive() || encoder.isStruct()) {
            return self.extractColumnNamesFromEncOriginal(encoder, isKey);
        }
        return CollectionConverters.asScala(List.of("_1")).toList();
    }

    /** Spark names an aggregator's column after its class, which the driver cannot see in the payload. */
    public static Expression toTypedExpr(ColumnNodeToProtoConverter$ self, Column column, Encoder<?> input) {
        Expression expression = self.toTypedExprOriginal(column, input);
        if (!expression.hasTypedAggregateExpression() || !(column.node() instanceof InvokeInlineUserDefinedFunction call)) {
            return expression;
        }

        String aggregator = call.function().getClass().getSimpleName().replaceFirst("\\$$", "");
        var encoder = (AgnosticEncoder<?>) input;
        String type = encoder.isPrimitive() ? encoder.dataType().simpleString() : encoder.clsTag().runtimeClass().getName();
        String name = aggregator + "(" + type + ")";
        return self.toTypedExprOriginal(column.name(name), input);
    }

    public static CommonInlineUserDefinedFunction toProto(
            UdfToProtoUtils$ self, UserDefinedFunction udf, Seq<Expression> arguments, boolean isDistinct) {
        var call = self.toProtoOriginal(withAllEncoders(udf), arguments, isDistinct);
        if (!(udf instanceof UserDefinedAggregator<?, ?, ?> udaf)) {
            return call;
        }

        var completed = call.toBuilder();
        if (call.getFunctionName().isEmpty()) {
            completed.setFunctionName(udaf.aggregator().getClass().getSimpleName().toLowerCase(Locale.ROOT));
        }

        // A partial aggregate needs the buffer's encoder, and making it may need a session. So it travels as a second input.
        AgnosticEncoder<?> input = AgnosticEncoders.agnosticEncoderFor(udaf.inputEncoder());
        AgnosticEncoder<?> buffer = AgnosticEncoders.agnosticEncoderFor(udaf.aggregator().bufferEncoder());
        AgnosticEncoder<?> output = AgnosticEncoders.agnosticEncoderFor(udaf.aggregator().outputEncoder());
        var packet = new UdfPacket(udaf.aggregator(), CollectionConverters.asScala(List.of(input, buffer)).toList(), output);

        completed.getScalarScalaUdfBuilder()
                .setPayload(packet.toByteString())
                .addInputTypes(DataTypeProtoConverter.toConnectProtoType(buffer.dataType().asNullable(), false));
        return completed.build();
    }

    /** The client fails where only some arguments have an encoder. That of NULL stands for any type. */
    private static UserDefinedFunction withAllEncoders(UserDefinedFunction udf) {
        if (!(udf instanceof SparkUserDefinedFunction own) || own.inputEncoders().forall(Option::isEmpty)) {
            return udf;
        }

        Option<Encoder<?>> any = Option.apply(AgnosticEncoders.NullEncoder$.MODULE$);
        Seq<Option<Encoder<?>>> encoders = own.inputEncoders().toList().map(known -> known.isDefined() ? known : any);
        return own.copy(own.f(), own.dataType(), encoders, own.outputEncoder(), own.givenName(), own.nullable(), own.deterministic());
    }
}
