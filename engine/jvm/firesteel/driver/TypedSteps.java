package firesteel.driver;

import java.io.Serializable;
import java.util.Collections;
import java.util.Map;
import java.util.WeakHashMap;
import org.apache.spark.sql.Encoder;
import org.apache.spark.sql.connect.Dataset;
import org.apache.spark.sql.types.DecimalType;
import scala.Function1;
import scala.collection.Iterator;

/**
 * Spark hands the objects of one typed step straight to the next. An encoder between them would give each decimal 18 places, so steps
 * whose objects have decimals become one function.
 */
public final class TypedSteps {
    private record Step(Dataset<Object> source, Function1<Iterator<Object>, Iterator<Object>> function) {}

    private record Filter<T>(Function1<T, Object> condition) implements Function1<Iterator<T>, Iterator<T>>, Serializable {
        @Override
        public Iterator<T> apply(Iterator<T> objects) {
            return objects.filter(condition);
        }
    }

    /** By the Dataset that each has made. */
    private static final Map<Dataset<?>, Step> STEPS = Collections.synchronizedMap(new WeakHashMap<>());

    private TypedSteps() {}

    /** {@code map}, {@code flatMap}, {@code foreach} and {@code reduce} call it, too. */
    public static Dataset<Object> mapPartitions(
            Dataset<Object> self, Function1<Iterator<Object>, Iterator<Object>> function, Encoder<Object> encoder) {
        Step before = stepOf(self);
        var step = before == null ? new Step(self, function) : new Step(before.source, before.function.andThen(function));

        Dataset<Object> result = step.source.mapPartitionsOriginal(step.function, encoder);
        if (encoder.schema().existsRecursively(type -> type instanceof DecimalType)) {
            STEPS.put(result, step);
        }
        return result;
    }

    public static Dataset<Object> filter(Dataset<Object> self, Function1<Object, Object> condition) {
        return stepOf(self) == null ? self.filterOriginal(condition) : mapPartitions(self, new Filter<>(condition), self.encoder());
    }

    /** A cache holds encoded rows, also in Spark. */
    private static Step stepOf(Dataset<?> rows) {
        Step step = STEPS.get(rows);
        return step == null || rows.storageLevel().isValid() ? null : step;
    }
}
