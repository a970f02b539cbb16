package firesteel.driver;

import firesteel.Unsupported;
import java.io.IOException;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Pattern;
import org.apache.xbean.asm9.ClassReader;
import org.apache.xbean.asm9.tree.AbstractInsnNode;
import org.apache.xbean.asm9.tree.ClassNode;
import org.apache.xbean.asm9.tree.LineNumberNode;
import org.apache.xbean.asm9.tree.MethodInsnNode;
import org.apache.xbean.asm9.tree.MethodNode;

/** Refuses a main class that would fail halfway. Other classes are not read: a jar often holds many jobs. */
final class Preflight {
    private static final String SKIP = "firesteel.skipClassCheck";
    private static final Pattern OF_SCALA_2_12 =
            Pattern.compile("scala/(Serializable|collection/(mutable/WrappedArray|mutable/ArrayOps|generic/CanBuildFrom))");
    private static final Pattern OF_RDDS = Pattern.compile("org/apache/spark/(rdd/|api/java/Java\\w*RDD)");

    private Preflight() {}

    static void check(ClassLoader loader, String mainClass) throws IOException, Refusal {
        if (Boolean.getBoolean(SKIP)) {
            return;
        }

        // A Scala object has its code in the second.
        for (String name : List.of(mainClass, mainClass + "$")) {
            var node = new ClassNode();
            try (var bytes = loader.getResourceAsStream(name.replace('.', '/') + ".class")) {
                if (bytes != null) {
                    new ClassReader(bytes).accept(node, 0);
                }
            } catch (IllegalArgumentException newerThanAsm) {
                return;
            }

            for (MethodNode method : node.methods) {
                check(loader, node.sourceFile, method);
            }
        }
    }

    private static void check(ClassLoader loader, String file, MethodNode method) throws Refusal {
        int line = 0;
        for (AbstractInsnNode instruction : method.instructions) {
            if (instruction instanceof LineNumberNode number) {
                line = number.line;
            }
            // Scala asks for a default argument before the call itself, which says more.
            if (!(instruction instanceof MethodInsnNode call) || call.name.contains("$default$")) {
                continue;
            }

            String name = call.owner.replace('/', '.') + "." + call.name;
            String cause = file + ":" + line + " calls " + name;
            if (OF_SCALA_2_12.matcher(call.owner + call.desc).find()) {
                throw new Refusal(cause + " of an older Scala", Unsupported.SCALA_2_12);
            }

            boolean hasRdd = OF_RDDS.matcher(call.owner + call.desc).find();
            if (hasRdd || isMissing(loader, call)) {
                String skip = ". If that line never runs: --driver-java-options -D" + SKIP + "=true";
                throw new Refusal(cause + ", which is not supported", Unsupported.hint(hasRdd ? "RDD" : name) + skip);
            }
        }
    }

    private static boolean isMissing(ClassLoader loader, MethodInsnNode call) {
        if (!call.owner.startsWith("org/apache/spark/")) {
            return false;
        }

        try {
            Class<?> owner = Class.forName(call.owner.replace('/', '.'), false, loader);
            // Our contexts have only some of Spark's methods.
            return call.owner.matches(".*(Spark|Task)Context")
                    && !call.name.equals("<init>")
                    && Arrays.stream(owner.getMethods()).noneMatch(own -> own.getName().equals(call.name));
        } catch (ClassNotFoundException | LinkageError error) {
            return true;
        }
    }
}
