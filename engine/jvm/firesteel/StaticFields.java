package firesteel;

import java.lang.reflect.Array;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Functions run in another JVM than main, and do not see what it has put into static fields. They would give other rows than in Spark's
 * local mode. So each query names the fields that have changed since their class was initialized, and a function that reads one fails.
 * It does not if its own JVM has changed the field by the end of the call: that is a lazy value or a cache, of which each JVM has one.
 */
public final class StaticFields {
    private record Watched(Field field, Object initial) {
        boolean hasChanged() {
            return !Objects.equals(initial, state(field, null, DEPTH));
        }
    }

    private static final String PROPERTY = "firesteel.staticFields=";
    /** How far the fields of the application's own objects are followed. */
    private static final int DEPTH = 2;

    private static final Map<String, Watched> WATCHED = new ConcurrentHashMap<>();
    /** In an executor: what main has changed, and this JVM is not known to have. */
    private static final Set<String> MISSING = ConcurrentHashMap.newKeySet();
    private static final ThreadLocal<Set<String>> READ = ThreadLocal.withInitial(TreeSet::new);
    private static volatile String ownPackages;

    private StaticFields() {}

    /** In the driver, before a class of the jar is loaded. */
    public static void setMainClass(String name) {
        String[] parts = name.split("\\.");
        ownPackages = parts.length > 2 ? parts[0] + "." + parts[1] + "." : name;
    }

    /** Libraries keep caches and registries that differ between JVMs without harm. They have longer package names. */
    static boolean isOwn(String type) {
        String packages = ownPackages;
        return packages != null && (type.startsWith(packages) || type.indexOf('.') == type.lastIndexOf('.'));
    }

    /** False for the fields that compilers add. */
    static boolean isUsers(String field) {
        return !field.startsWith("$") && !field.equals("MODULE$") && !field.contains("bitmap$");
    }

    /** A class's initializer calls this at its end. */
    public static void watch(Class<?> type) {
        fields(type, true).forEach(field -> watch(field, state(field, null, DEPTH)));
    }

    static void watchFromZero(Class<?> type) {
        for (Field field : fields(type, true)) {
            if (!Modifier.isFinal(field.getModifiers())) {
                watch(field, state(Array.get(Array.newInstance(field.getType(), 1), 0), 0));
            }
        }
    }

    private static void watch(Field field, Object initial) {
        WATCHED.put(field.getDeclaringClass().getName() + "." + field.getName(), new Watched(field, initial));
    }

    /** In the driver: a property of the query, for {@link #learn}. */
    public static String changes() {
        var words = new ArrayList<>(List.of(ownPackages));
        WATCHED.entrySet().stream().filter(entry -> entry.getValue().hasChanged()).map(Map.Entry::getKey).sorted().forEach(words::add);
        return PROPERTY + String.join("+", words);
    }

    /** In an executor, before a function is loaded. A PySpark script has other properties. */
    public static void learn(String properties) {
        if (properties.startsWith(PROPERTY)) {
            List<String> words = List.of(properties.substring(PROPERTY.length()).split("\\+"));
            ownPackages = words.get(0);
            MISSING.addAll(words.subList(1, words.size()));
        }
    }

    /** In an executor, each read of a field calls this first. */
    public static void read(String field) {
        if (!MISSING.isEmpty() && MISSING.contains(field)) {
            READ.get().add(field);
        }
    }

    /** Why this thread's results since the last call cannot be trusted. */
    public static Optional<String> refusal() {
        while (!MISSING.isEmpty() && !READ.get().isEmpty()) {
            String field = READ.get().iterator().next();
            if (!WATCHED.containsKey(field) || !WATCHED.get(field).hasChanged()) {
                return Optional.of("a function reads " + field.replace("$.", ".")
                        + ", and main has changed that in another JVM; copy it into a local variable, and use that in the function");
            }
            MISSING.remove(field);
            READ.get().remove(field);
        }
        return Optional.empty();
    }

    private static List<Field> fields(Class<?> type, boolean areStatic) {
        try {
            return Arrays.stream(type.getDeclaredFields())
                    .filter(field -> Modifier.isStatic(field.getModifiers()) == areStatic && isUsers(field.getName()))
                    .filter(Field::trySetAccessible)
                    .toList();
        } catch (LinkageError missingType) {
            return List.of();
        }
    }

    private static Object state(Field field, Object owner, int depth) {
        try {
            return state(field.get(owner), depth);
        } catch (IllegalAccessException | RuntimeException | LinkageError unreadable) {
            // Mostly a collection that another thread is changing.
            return new Object();
        }
    }

    /** Something that is equal for as long as the value stays as it is. */
    private static Object state(Object value, int depth) {
        if (value == null || value instanceof Character) {
            return value;
        }
        if (value instanceof Number || value instanceof CharSequence || value instanceof Boolean || value instanceof AtomicBoolean) {
            return value.toString();
        }
        if (value instanceof Collection<?> elements) {
            return Arrays.hashCode(elements.toArray());
        }
        if (value instanceof Map || value instanceof scala.collection.mutable.Iterable || value.getClass().isArray()) {
            return Arrays.deepHashCode(new Object[] {value});
        }
        if (depth > 0 && value instanceof AtomicReference<?> reference) {
            return state(reference.get(), depth - 1);
        }

        var parts = new ArrayList<Object>(List.of(System.identityHashCode(value)));
        if (depth > 0 && value.getClass().getClassLoader() instanceof JarLoader && isOwn(value.getClass().getName())) {
            fields(value.getClass(), false).forEach(field -> parts.add(state(field, value, depth - 1)));
        }
        return parts;
    }
}
