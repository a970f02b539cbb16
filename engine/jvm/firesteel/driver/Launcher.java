package firesteel.driver;

import firesteel.JarLoader;
import firesteel.Startup;
import firesteel.StaticFields;
import firesteel.Unsupported;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.jar.JarFile;
import java.util.jar.Manifest;

/** Runs a jar. Arguments: the driver's private directory, the user's class path, the class or "", and the jar's own. */
public final class Launcher {
    /** That of spark-submit for a class that it cannot load. */
    private static final int REFUSED = 101;

    private Launcher() {}

    public static void main(String[] arguments) throws IOException, IllegalAccessException {
        Path directory = Path.of(arguments[0]);
        String[] classPath = arguments[1].split(":");
        // As in Spark, the client's classes come before those of a jar that has its own copy.
        ClassLoader loader = new JarLoader(Startup.classPath(arguments[1]), false);

        Startup.configureLogging(directory);
        Connection.prepare();
        Thread.currentThread().setContextClassLoader(loader);

        try {
            String name = mainClass(Path.of(classPath[0]), arguments[2]);
            StaticFields.setMainClass(name);
            Preflight.check(loader, name);
            Sessions.isForSpark3 = SparkRelease.isSpark3(Path.of(classPath[0]), name);
            mainMethod(loader, name).invoke(null, (Object) Arrays.copyOfRange(arguments, 3, arguments.length));
        } catch (Refusal refusal) {
            System.err.println("error: " + refusal.getMessage());
            fail(directory, refusal.getMessage(), REFUSED);
        } catch (InvocationTargetException | LinkageError thrown) {
            Throwable error = thrown instanceof InvocationTargetException ? thrown.getCause() : thrown;
            System.err.print("Exception in thread \"main\" ");
            error.printStackTrace();
            Unsupported.hint(error).ifPresent(hint -> System.err.println("hint: " + hint));

            // The masters know a user's text by the class before it, which a toString may leave out.
            fail(directory, error.getClass().getName() + (error.getMessage() == null ? "" : ": " + error.getMessage()), 1);
        }
    }

    /** The driver reports the first line as the application's outcome. */
    private static void fail(Path directory, String message, int code) throws IOException {
        Files.write(directory.resolve("failure"), message.lines().findFirst().orElse("").getBytes());
        System.exit(code);
    }

    private static String mainClass(Path jar, String named) throws Refusal {
        try (var file = new JarFile(jar.toFile())) {
            Manifest manifest = file.getManifest();
            String declared = manifest == null ? null : manifest.getMainAttributes().getValue("Main-Class");
            if (named.isEmpty() && declared == null) {
                throw new Refusal(jar.getFileName() + " has no Main-Class in its manifest", "name the class with --class");
            }
            return named.isEmpty() ? declared.trim() : named;
        } catch (IOException error) {
            throw new Refusal(jar.getFileName() + " is not a jar: " + error.getMessage(), "build or copy it again");
        }
    }

    private static Method mainMethod(ClassLoader loader, String name) throws Refusal {
        try {
            Method main = Class.forName(name, false, loader).getMethod("main", String[].class);
            if (!Modifier.isStatic(main.getModifiers())) {
                throw new NoSuchMethodException();
            }
            main.setAccessible(true);
            return main;
        } catch (ClassNotFoundException error) {
            throw new Refusal("the jar has no class " + name, "--class takes the name with its package; `jar tf` lists them");
        } catch (NoSuchMethodException error) {
            throw new Refusal(name + " has no static main(String[])", "in Scala, name an object");
        } catch (UnsupportedClassVersionError error) {
            throw new Refusal(error.getMessage(), "firesteel.jvm.javaHome names a newer JDK");
        }
    }
}
