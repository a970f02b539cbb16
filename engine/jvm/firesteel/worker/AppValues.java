package firesteel.worker;

import static org.apache.xbean.asm9.Opcodes.GETSTATIC;
import static org.apache.xbean.asm9.Opcodes.INVOKESTATIC;
import static org.apache.xbean.asm9.Opcodes.PUTSTATIC;

import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import org.apache.xbean.asm9.ClassReader;
import org.apache.xbean.asm9.ClassWriter;
import org.apache.xbean.asm9.tree.AbstractInsnNode;
import org.apache.xbean.asm9.tree.ClassNode;
import org.apache.xbean.asm9.tree.FieldInsnNode;
import org.apache.xbean.asm9.tree.LdcInsnNode;
import org.apache.xbean.asm9.tree.MethodInsnNode;
import org.apache.xbean.asm9.tree.MethodNode;

/**
 * The vals of an object that extends scala.App get their values in its main, which no executor runs. A function would read 0 or null,
 * as on a cluster of Spark's, and give other rows than in Spark's local mode. Here it fails instead.
 */
public final class AppValues {
    private AppValues() {}

    /** Empty for a class that has no such val. */
    static Optional<byte[]> withGuards(byte[] bytes) {
        var node = new ClassNode();
        try {
            new ClassReader(bytes).accept(node, 0);
        } catch (IllegalArgumentException newerThanAsm) {
            return Optional.empty();
        }

        Set<String> delayed = delayedFields(node);
        if (!node.interfaces.contains("scala/App") && delayed.isEmpty()) {
            return Optional.empty();
        }

        delayed.add("scala$App$$_args");

        for (MethodNode method : node.methods) {
            for (AbstractInsnNode instruction : method.instructions.toArray()) {
                if (ownField(node, instruction, GETSTATIC).filter(delayed::contains).isPresent()) {
                    String name = node.name.replace('/', '.').replaceFirst("\\$$", "") + "." + ((FieldInsnNode) instruction).name;
                    var call = new MethodInsnNode(INVOKESTATIC, "firesteel/worker/AppValues", "refuse", "(Ljava/lang/String;)V");
                    method.instructions.insertBefore(instruction, new LdcInsnNode(name));
                    method.instructions.insertBefore(instruction, call);
                }
            }
        }

        var writer = new ClassWriter(ClassWriter.COMPUTE_MAXS);
        node.accept(writer);
        return Optional.of(writer.toByteArray());
    }

    private static Set<String> delayedFields(ClassNode node) {
        var names = new HashSet<String>();
        for (MethodNode method : node.methods) {
            if (method.name.startsWith("delayedEndpoint$")) {
                method.instructions.forEach(instruction -> ownField(node, instruction, PUTSTATIC).ifPresent(names::add));
            }
        }
        return names;
    }

    private static Optional<String> ownField(ClassNode node, AbstractInsnNode instruction, int opcode) {
        if (instruction instanceof FieldInsnNode field && field.getOpcode() == opcode && field.owner.equals(node.name)) {
            return Optional.of(field.name);
        }
        return Optional.empty();
    }

    /** It is an Error, so that neither Try nor a catch of Exception hides it. */
    public static void refuse(String name) {
        throw new LinkageError(
                name + " has no value in an executor, because its object extends App; move the code into `def main`");
    }
}
