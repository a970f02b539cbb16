package firesteel.driver;

import static org.apache.spark.sql.functions.col;

import java.io.Serializable;
import java.util.Collections;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.stream.Stream;
import org.apache.spark.sql.Column;
import org.apache.spark.sql.Encoder;
import org.apache.spark.sql.Encoders;
import org.apache.spark.sql.catalyst.encoders.AgnosticEncoders;
import org.apache.spark.sql.connect.Dataset;
import org.apache.spark.sql.connect.KeyValueGroupedDataset;
import org.apache.spark.sql.connect.KeyValueGroupedDatasetImpl;
import org.apache.spark.sql.types.DecimalType;
import scala.Function1;
import scala.Tuple2;
import scala.collection.Iterator;

/**
 * Spark hands the objects of one typed step straight to the next, and only as many as that asks for. An encoder between them would give each
 * decimal 18 places, and a batch would run ahead of a limit. So in those two cases the steps become one function.
 */
public final class TypedSteps {
    /** The engine leaves this column out of an object (expression/jvm.rs). */
    private static final String KEY = "__firesteel_key";

    /** The engine lets {@code dataset.col} find the columns of rows with this hint (relation/layout.rs). */
    private static final String SAME_COLUMNS = "__firesteel_same_columns";

    private record Step(Dataset<Object> source, Function1<Iterator<Object>, Iterator<Object>> function) {}

    private record Filter<T>(Function1<T, Object> condition) implements Function1<Iterator<T>, Iterator<T>>, Serializable {
        @Override
        public Iterator<T> apply(Iterator<T> objects) {
            return objects.filter(condition);
        }
    }

    private record Take(int count) implements Function1<Iterator<Object>, Iterator<Object>>, Serializable {
        @Override
        public Iterator<Object> apply(Iterator<Object> objects) {
            return objects.take(count);
        }
    }

    private record WithKey(Function1<Object, Object> key) implements Function1<Iterator<Object>, Iterator<Object>>, Serializable {
        @Override
        public Iterator<Object> apply(Iterator<Object> objects) {
            return objects.map(object -> new Tuple2<>(object, key.apply(object)));
        }
    }

    private record Element(int index) implements Function1<Object, Object>, Serializable {
        @Override
        public Object apply(Object pair) {
            return ((Tuple2<?, ?>) pair).productElement(index);
        }
    }

    /** By the Dataset that each has made. */
    private static final Map<Dataset<?>, Step> STEPS = Collections.synchronizedMap(new WeakHashMap<>());

    /** The objects with their keys, by the groups that {@link #groupByKey} has made of them. */
    private static final Map<KeyValueGroupedDataset<?, ?>, KeyValueGroupedDataset<Object, Object>> PAIRS =
            Collections.synchronizedMap(new WeakHashMap<>());

    private TypedSteps() {}

    /** {@code map}, {@code flatMap}, {@code foreach} and {@code reduce} call it, too. */
    public static Dataset<Object> mapPartitions(
            Dataset<Object> self, Function1<Iterator<Object>, Iterator<Object>> function, Encoder<Object> encoder) {
        Dataset<Object> result = makesDecimals(self) ? fused(self, function, encoder) : self.mapPartitionsOriginal(function, encoder);
        STEPS.put(result, new Step(self, function));
        return result;
    }

    public static Dataset<Object> filter(Dataset<Object> self, Function1<Object, Object> condition) {
        var function = new Filter<>(condition);
        Dataset<Object> result = makesDecimals(self) ? withColumnsOf(self, fused(self, function, self.encoder())) : self.filterOriginal(condition);
        if (STEPS.containsKey(self)) {
            STEPS.put(result, new Step(self, function));
        }
        return result;
    }

    /** One function of all typed steps that lead up to {@code rows}, and of {@code last}. */
    private static Dataset<Object> fused(Dataset<Object> rows, Function1<Iterator<Object>, Iterator<Object>> last, Encoder<Object> encoder) {
        Step step = stepOf(rows);
        return step == null ? rows.mapPartitionsOriginal(last, encoder) : fused(step.source, step.function.andThen(last), encoder);
    }

    /** The columns of a Dataset are also those of the steps up to which only filters lead back from it. */
    private static <T> Dataset<T> withColumnsOf(Dataset<?> original, Dataset<T> rows) {
        Dataset<T> hinted = rows.hint(SAME_COLUMNS, new Object[] {original.plan().getRoot().getCommon().getPlanId()});
        Step step = STEPS.get(original);
        return step != null && step.function instanceof Filter ? withColumnsOf(step.source, hinted) : hinted;
    }

    public static Dataset<Object> limit(Dataset<Object> self, int count) {
        return withRowsUpTo(self, count).limitOriginal(count);
    }

    /** The same first rows, for which no function is called further. */
    static Dataset<Object> withRowsUpTo(Dataset<Object> rows, int count) {
        return stepOf(rows) == null || count < 0 ? rows : withColumnsOf(rows, fused(rows, new Take(count), rows.encoder()));
    }

    static boolean makesDecimals(Dataset<?> rows) {
        return rows.encoder().schema().existsRecursively(type -> type instanceof DecimalType) && stepOf(rows) != null;
    }

    /** For rows that {@link #makesDecimals}: the last step computes the key, too. */
    @SuppressWarnings("unchecked")
    static KeyValueGroupedDataset<Object, Object> groupByKey(Dataset<Object> rows, Function1<Object, Object> key, Encoder<Object> encoder) {
        var pair = (Encoder<Object>) (Encoder<?>) Encoders.tuple(rows.encoder(), encoder);
        Column object = isStruct(rows.encoder()) ? col("_1.*") : col("_1").as("value");
        Dataset<Object> pairs = fused(rows, new WithKey(key), pair);
        var keyed = withColumnsOf(rows, pairs.select(object, col("_2").as(KEY)));

        Stream<Column> fields = Stream.of(encoder.schema().fieldNames()).map(name -> col(KEY).getField(name).as(name));
        Column[] keys = isStruct(encoder) ? fields.toArray(Column[]::new) : new Column[] {col(KEY).as("value")};
        var groups = keyed.groupBy(keys).as(encoder, rows.encoder());
        PAIRS.put(groups, pairs.groupByKeyOriginal(new Element(1), encoder));
        return groups;
    }

    public static KeyValueGroupedDataset<Object, Object> keyAs(KeyValueGroupedDatasetImpl<Object, Object, ?, ?> self, Encoder<Object> encoder) {
        KeyValueGroupedDataset<Object, Object> result = self.keyAsOriginal(encoder);
        if (PAIRS.containsKey(self)) {
            PAIRS.put(result, PAIRS.get(self).keyAs(encoder));
        }
        return result;
    }

    /** The client would drop the column of the key before it aggregates. */
    public static KeyValueGroupedDataset<Object, Object> mapValues(
            KeyValueGroupedDatasetImpl<Object, Object, ?, ?> self, Function1<Object, Object> function, Encoder<Object> encoder) {
        var pairs = PAIRS.get(self);
        return pairs == null ? self.mapValuesOriginal(function, encoder) : pairs.mapValues(new Element(0).andThen(function), encoder);
    }

    private static boolean isStruct(Encoder<?> encoder) {
        return AgnosticEncoders.agnosticEncoderFor(encoder).isStruct();
    }

    /** A cache holds encoded rows, also in Spark. */
    private static Step stepOf(Dataset<?> rows) {
        Step step = STEPS.get(rows);
        return step == null || rows.storageLevel().isValid() ? null : step;
    }
}
