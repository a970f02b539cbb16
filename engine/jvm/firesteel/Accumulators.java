package firesteel;

import java.io.Serializable;
import java.lang.ref.WeakReference;
import java.util.ArrayList;
import java.util.Arrays;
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

    /** An accumulator in a function. Its bytes tell whether it has changed: Spark never asks a user's isZero there, so that may be wrong. */
    public static final class Copy {
        private final AccumulatorV2<?, ?> accumulator;
        private byte[] whenReset;

        private Copy(AccumulatorV2<?, ?> accumulator) {
            this.accumulator = accumulator;
            whenReset = bytes();
        }

        private byte[] bytes() {
            return SparkSerDeUtils$.MODULE$.serialize(accumulator);
        }

        private boolean hasChanged() {
            return !Arrays.equals(whenReset, bytes());
        }

        private void reset(boolean goesOn) {
            if (goesOn) {
                accumulator.noteSent();
            }
            accumulator.reset();
            if (!accumulator.isZero()) {
                throw new IllegalStateException(
                        accumulator.getClass().getName() + " is not zero after reset(), so its values would count twice");
            }
            whenReset = bytes();
        }
    }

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
    public static <T> T collectCopies(List<Copy> copies, Supplier<T> deserialize) {
        COPIES.set(new ArrayList<>());
        try {
            T value = deserialize.get();
            COPIES.get().forEach(accumulator -> copies.add(new Copy(accumulator)));
            return value;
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
    public static byte[] takeUpdates(List<Copy> copies, boolean partitionGoesOn) {
        List<Copy> changed = copies.stream().filter(Copy::hasChanged).toList();
        if (changed.isEmpty()) {
            return new byte[0];
        }

        byte[] updates = SparkSerDeUtils$.MODULE$.serialize(changed.stream().map(copy -> copy.accumulator).toList());
        changed.forEach(copy -> copy.reset(partitionGoesOn));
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
