package firesteel;

import java.io.IOException;
import java.net.URL;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** What the JVMs of drivers and executors both do first. */
public final class Startup {
    private static final String LOG_CONFIGURATION = "log4j2.configurationFile";

    /** As in the crate firesteel-os. */
    private static final boolean USES_LINUX_FORMS =
            System.getProperty("os.name").equals("Linux") && System.getenv("FIRESTEEL_TEST_PORTABLE") == null;

    /** It stays open for as long as the address is used. */
    private static FileChannel socketDirectory;

    /** The portable form has this link in its place, in a private directory. */
    private static Path socketLink;

    private Startup() {}

    /** This process's directory in Linux's /proc, which may count in another namespace than its process id. */
    public static String procDirectory() throws IOException {
        return USES_LINUX_FORMS ? Path.of("/proc/self").toRealPath().toString() : "";
    }

    /** A socket's address has only about 100 bytes, so it leads through a descriptor, or through a link. */
    public static UnixDomainSocketAddress socketAddress(String name) throws IOException {
        Path directory = Path.of(System.getenv("FIRESTEEL_SOCKETS"));
        if (!USES_LINUX_FORMS) {
            Path holder = Files.createTempDirectory(Path.of("/tmp"), "firesteel-");
            socketLink = Files.createSymbolicLink(holder.resolve("link"), directory.toAbsolutePath());
            holder.toFile().deleteOnExit();
            socketLink.toFile().deleteOnExit();
            return UnixDomainSocketAddress.of(socketLink.resolve(name));
        }

        socketDirectory = FileChannel.open(directory);

        try (var descriptors = Files.newDirectoryStream(Path.of("/proc/self/fd"))) {
            for (Path descriptor : descriptors) {
                try {
                    if (Files.isSameFile(descriptor, directory)) {
                        return UnixDomainSocketAddress.of(descriptor.resolve(name));
                    }
                } catch (NoSuchFileException closedMeanwhile) {
                    // It was another one.
                }
            }
        }
        return UnixDomainSocketAddress.of(directory.resolve(name));
    }

    /** A JVM that has bound its socket needs the link no longer, and may be killed before it could remove it. */
    public static void removeSocketLink() throws IOException {
        if (socketLink != null) {
            Files.delete(socketLink);
            Files.delete(socketLink.getParent());
        }
    }

    /** Of entries with colons between them, which may end in {@code *}. */
    public static List<URL> classPath(String entries) throws IOException {
        var urls = new ArrayList<URL>();
        for (String entry : Stream.of(entries.split(":")).filter(text -> !text.isEmpty()).toList()) {
            Path path = Path.of(entry).toAbsolutePath();
            if (!path.endsWith("*")) {
                urls.add(path.toUri().toURL());
            } else if (Files.isDirectory(path.getParent())) {
                try (var jars = Files.newDirectoryStream(path.getParent(), "*.jar")) {
                    for (Path jar : jars) {
                        urls.add(jar.toUri().toURL());
                    }
                }
            }
        }
        return urls;
    }

    /** The application's own lines appear as under Spark, and the client's only from WARN on. */
    public static void configureLogging(Path directory) throws IOException {
        var properties = Stream.of(LOG_CONFIGURATION, "log4j.configurationFile", "log4j.configuration");
        if (properties.anyMatch(name -> System.getProperty(name) != null)) {
            return;
        }

        Path file = Files.writeString(directory.resolve("log4j2.properties"), """
                rootLogger = info, console
                appender.console.type = Console
                appender.console.name = console
                appender.console.target = SYSTEM_ERR
                appender.console.layout.type = PatternLayout
                appender.console.layout.pattern = %d{yy/MM/dd HH:mm:ss} %p %c{1}: %m%n
                logger.spark.name = org.apache.spark
                logger.spark.level = warn
                logger.shaded.name = org.sparkproject
                logger.shaded.level = error
                """);
        System.setProperty(LOG_CONFIGURATION, file.toUri().toString());
    }
}
