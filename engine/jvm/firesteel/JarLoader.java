package firesteel;

import static org.apache.xbean.asm9.Opcodes.GETSTATIC;
import static org.apache.xbean.asm9.Opcodes.INVOKESTATIC;
import static org.apache.xbean.asm9.Opcodes.RETURN;

import java.io.IOException;
import java.io.InputStream;
import java.net.JarURLConnection;
import java.net.URL;
import java.net.URLClassLoader;
import java.security.CodeSigner;
import java.security.CodeSource;
import java.util.List;
import org.apache.xbean.asm9.ClassReader;
import org.apache.xbean.asm9.ClassWriter;
import org.apache.xbean.asm9.Type;
import org.apache.xbean.asm9.tree.AbstractInsnNode;
import org.apache.xbean.asm9.tree.ClassNode;
import org.apache.xbean.asm9.tree.FieldInsnNode;
import org.apache.xbean.asm9.tree.LdcInsnNode;
import org.apache.xbean.asm9.tree.MethodInsnNode;
import org.apache.xbean.asm9.tree.MethodNode;

/** Loads the user's jars. The application's own classes get calls of {@link StaticFields}. */
public final class JarLoader extends URLClassLoader {
    static {
        registerAsParallelCapable();
    }

    private final boolean watchesReads;

    public JarLoader(List<URL> jars, boolean watchesReads) {
        super(jars.toArray(URL[]::new));
        this.watchesReads = watchesReads;
    }

    @Override
    protected Class<?> findClass(String name) throws ClassNotFoundException {
        URL file = StaticFields.isOwn(name) ? findResource(name.replace('.', '/') + ".class") : null;
        try {
            return file != null && file.openConnection() instanceof JarURLConnection entry ? define(name, entry) : super.findClass(name);
        } catch (IOException error) {
            throw new ClassNotFoundException(name, error);
        }
    }

    private Class<?> define(String name, JarURLConnection entry) throws IOException, ClassNotFoundException {
        var node = new ClassNode();
        try (InputStream bytes = entry.getInputStream()) {
            new ClassReader(bytes).accept(node, 0);
        } catch (IllegalArgumentException newerThanAsm) {
            return super.findClass(name);
        }

        node.methods.forEach(method -> addCalls(node, method));
        var writer = new ClassWriter(ClassWriter.COMPUTE_MAXS);
        node.accept(writer);
        byte[] bytes = writer.toByteArray();

        definePackageOf(name, entry);
        Class<?> type = defineClass(name, bytes, 0, bytes.length, new CodeSource(entry.getJarFileURL(), (CodeSigner[]) null));
        // Adding an initializer would change the class's serialVersionUID.
        if (node.methods.stream().noneMatch(method -> method.name.equals("<clinit>"))) {
            StaticFields.watchFromZero(type);
        }
        return type;
    }

    /** Programs read their version from it. */
    private synchronized void definePackageOf(String name, JarURLConnection entry) throws IOException {
        String own = name.substring(0, Math.max(0, name.lastIndexOf('.')));
        if (!own.isEmpty() && entry.getManifest() != null && getDefinedPackage(own) == null) {
            definePackage(own, entry.getManifest(), entry.getJarFileURL());
        }
    }

    private void addCalls(ClassNode owner, MethodNode method) {
        boolean isInitializer = method.name.equals("<clinit>");
        for (AbstractInsnNode instruction : method.instructions.toArray()) {
            if (isInitializer && instruction.getOpcode() == RETURN) {
                callBefore(method, instruction, "watch", Type.getObjectType(owner.name), Class.class);
            } else if (watchesReads && instruction instanceof FieldInsnNode field && field.getOpcode() == GETSTATIC) {
                String type = field.owner.replace('/', '.');
                boolean isBeingSet = isInitializer && field.owner.equals(owner.name);
                if (StaticFields.isOwn(type) && StaticFields.isUsers(field.name) && !isBeingSet) {
                    callBefore(method, instruction, "read", type + "." + field.name, String.class);
                }
            }
        }
    }

    private static void callBefore(MethodNode method, AbstractInsnNode next, String hook, Object argument, Class<?> type) {
        String descriptor = Type.getMethodDescriptor(Type.VOID_TYPE, Type.getType(type));
        method.instructions.insertBefore(next, new LdcInsnNode(argument));
        method.instructions.insertBefore(next, new MethodInsnNode(INVOKESTATIC, "firesteel/StaticFields", hook, descriptor));
    }
}
