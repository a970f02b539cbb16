package firesteel.worker;

import java.io.IOException;
import java.io.InputStream;
import java.net.URL;
import java.net.URLClassLoader;
import java.util.Optional;

/** Loads the user's classes, with the guards of {@link AppValues}. */
final class JarLoader extends URLClassLoader {
    static {
        registerAsParallelCapable();
    }

    JarLoader(URL[] jars) {
        super(jars);
    }

    @Override
    protected Class<?> findClass(String name) throws ClassNotFoundException {
        boolean isScalaObject = name.endsWith("$");
        URL file = isScalaObject ? findResource(name.replace('.', '/') + ".class") : null;
        if (file == null) {
            return super.findClass(name);
        }

        try (InputStream bytes = file.openStream()) {
            Optional<byte[]> guarded = AppValues.withGuards(bytes.readAllBytes());
            return guarded.isEmpty() ? super.findClass(name) : defineClass(name, guarded.get(), 0, guarded.get().length);
        } catch (IOException error) {
            throw new ClassNotFoundException(name, error);
        }
    }
}
