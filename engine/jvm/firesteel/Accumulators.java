package firesteel;

import java.io.Serializable;
import java.lang.ref.WeakReference;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import org.apache.spark.util.AccumulatorV2;
import org.apache.spark.util.SparkSerDeUtils$;
import org.slf4j.LoggerFactory;

/** Both ends of accumulators' updates. The engine carries their bytes, and lets one attempt of each task count. */
public final class Accumulators {
    public record Registration(long id, String name) implements Serializable {}

    private static final AtomicLong NEXT_ID = new AtomicLong();
    private static final Map<Long, WeakReference<AccumulatorV2<?, ?>>> ORIGINALS = new ConcurrentHashMap<>();
    private static final ThreadLocal<List<AccumulatorV2<?, ?>>> COPIES = new ThreadLocal<>();

    private Accumulators() {}

    public static Registration register(AccumulatorV2<?, ?> original, String name) {
        long id = NEXT_ID.getAndIncrement();
        ORIGINALS.put(id, new WeakReference<>(original));
        return new Registration(id, name);
    }

    /** Adds the accumulators that {@code deserialize} meets to {@code copies}. */
    public static <T> T collectCopies(List<AccumulatorV2<?, ?>> copies, Supplier<T> deserialize) {
        COPIES.set(copies);
        try {
            return deserialize.get();
        } finally {
            COPIES.remove();
        }
    }

    public static void noteCopy(AccumulatorV2<?, ?> copy) {
        if (COPIES.get() != null) {
            COPIES.get().add(copy);
        }
    }

    /** In an executor: what has been added since the last call. It is empty if nothing has. */
    public static byte[] takeUpdates(List<AccumulatorV2<?, ?>> copies) {
        // Spark does not ask a user's class whether it is zero, so that may be wrong.
        var changed = new ArrayList<>(copies);
        changed.removeIf(copy -> copy.getClass().getPackageName().equals("org.apache.spark.util") && copy.isZero());
        if (changed.isEmpty()) {
            return new byte[0];
        }

        byte[] updates = SparkSerDeUtils$.MODULE$.serialize(changed);
        for (var copy : changed) {
            copy.reset();
            if (!copy.isZero()) {
                throw new IllegalStateException(copy.getClass().getName() + " is not zero after reset(), so its values would count twice");
            }
        }
        return updates;
    }

    /** In the driver. */
    @SuppressWarnings("unchecked")
    public static synchronized void mergeUpdates(byte[] updates, ClassLoader loader) {
        List<AccumulatorV2<Object, Object>> copies = SparkSerDeUtils$.MODULE$.deserialize(updates, loader);

        for (var copy : copies) {
            var original = (AccumulatorV2<Object, Object>) ORIGINALS.get(copy.id()).get();
            try {
                if (original != null) {
                    original.merge(copy);
                }
            } catch (RuntimeException error) {
                // As in Spark, the action goes on.
                LoggerFactory.getLogger(Accumulators.class).error("Failed to update the accumulator " + copy.id(), error);
            }
        }
    }
}
