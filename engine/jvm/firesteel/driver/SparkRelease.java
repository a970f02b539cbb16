package firesteel.driver;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import java.util.regex.Pattern;
import org.apache.xbean.asm9.ClassReader;
import org.apache.xbean.asm9.Opcodes;
import org.apache.xbean.asm9.tree.ClassNode;

/** Which Spark a jar was built for. That decides its defaults, such as ANSI mode. */
final class SparkRelease {
    private static final Pattern SPARK_3 = dependencyOn("3");
    private static final Pattern SPARK_4 = dependencyOn("4");

    private SparkRelease() {}

    private static Pattern dependencyOn(String major) {
        return Pattern.compile("(<spark[._-]?[vV]ersion>|>spark-(sql|core)_[^<]*</artifactId>\\s*<version>)\\s*" + major + "\\.");
    }

    /** Maven's description of the jar says so. Without one, a main class for a Java before 17 does, because Spark 4 needs that. */
    static boolean isSpark3(Path jar, String mainClass) throws IOException {
        try (var file = new JarFile(jar.toFile())) {
            boolean namesSpark3 = false;
            for (JarEntry entry : file.stream().filter(own -> own.getName().matches("META-INF/maven/.*/pom\\.xml")).toList()) {
                String pom = new String(file.getInputStream(entry).readAllBytes(), StandardCharsets.UTF_8);
                // A library inside the jar may still be one for Spark 3.
                if (SPARK_4.matcher(pom).find()) {
                    return false;
                }
                namesSpark3 |= SPARK_3.matcher(pom).find();
            }

            JarEntry main = file.getJarEntry(mainClass.replace('.', '/') + ".class");
            if (main == null) {
                return namesSpark3;
            }
            var node = new ClassNode();
            new ClassReader(file.getInputStream(main)).accept(node, ClassReader.SKIP_CODE);
            // Scala's compiler targets Java 8 whichever Spark it is for, and only Scala for Spark 4 runs here.
            boolean isScala = node.attrs != null && node.attrs.stream().anyMatch(attribute -> attribute.type.startsWith("Scala"));
            return !isScala && (namesSpark3 || (node.version & 0xFFFF) < Opcodes.V17);
        } catch (IllegalArgumentException newerThanAsm) {
            return false;
        }
    }
}
