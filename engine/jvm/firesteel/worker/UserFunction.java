package firesteel.worker;

import com.fasterxml.jackson.databind.JsonNode;
import firesteel.Accumulators;
import firesteel.JarLoader;
import firesteel.Settings;
import firesteel.Startup;
import firesteel.StaticFields;
import java.io.IOException;
import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;
import java.net.URL;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.spark.SparkFiles;
import org.apache.spark.sql.catalyst.encoders.AgnosticEncoder;
import org.apache.spark.sql.catalyst.encoders.AgnosticEncoders;
import org.apache.spark.sql.catalyst.encoders.RowEncoder$;
import org.apache.spark.sql.connect.common.UdfPacket;
import org.apache.spark.sql.types.DataType;
import org.apache.spark.sql.types.Metadata;
import org.apache.spark.util.SparkSerDeUtils$;
import scala.Option;
import scala.jdk.javaapi.CollectionConverters;

/** A function as the executor has defined it. Each partition has its own copy of what it has closed over. */
final class UserFunction {
    /** By their jars, so that tasks share static fields, as in Spark. */
    private static final Map<List<URL>, ClassLoader> LOADERS = new HashMap<>();

    final Call.Kind kind;
    final Aggregation.Mode mode;
    final boolean isTyped;
    /** The last column says for which rows it is called. */
    final boolean isGuarded;
    final String timeZone;
    final boolean hasJava8Api;
    final ClassLoader loader;
    final Object body;
    /** Empty for a Java UDF. */
    final List<AgnosticEncoder<?>> inputs;
    final AgnosticEncoder<?> output;
    final List<Accumulators.Copy> accumulators = new ArrayList<>();

    private final String name;
    private final boolean isClass;
    private MethodHandle handle;

    UserFunction(JsonNode definition, byte[] payload) throws IOException, ReflectiveOperationException {
        JsonNode call = definition.get("call");
        JsonNode environment = definition.get("environment");
        name = definition.get("name").asText();
        kind = Call.Kind.valueOf(call.get("kind").asText());
        mode = Aggregation.Mode.valueOf(call.path("mode").asText("Complete"));
        isTyped = call.get("is_typed").asBoolean();
        isGuarded = call.get("is_guarded").asBoolean();
        isClass = call.hasNonNull("class");
        timeZone = environment.get("settings").path("spark.sql.session.timeZone").asText("UTC");
        hasJava8Api = Boolean.parseBoolean(environment.get("settings").path(Settings.JAVA_8_API).asText());

        StaticFields.learn(environment.path("properties").asText());
        loader = prepareFiles(environment);
        enter();

        if (isClass) {
            body = loader.loadClass(call.get("class").asText()).getConstructor().newInstance();
            inputs = List.of();
            output = rowEncoder(DataType.fromJson(definition.at("/makes/0/data_type").asText()), true);
            return;
        }

        UdfPacket packet = Accumulators.collectCopies(accumulators, () -> SparkSerDeUtils$.MODULE$.deserialize(payload, loader));
        body = packet.function();
        inputs = CollectionConverters.asJava(packet.inputEncoders());

        if (mode == Aggregation.Mode.Partial) {
            var field = new AgnosticEncoders.EncoderField("buffer", bufferEncoder(), true, Metadata.empty(), Option.empty(), Option.empty());
            output = new AgnosticEncoders.RowEncoder(CollectionConverters.asScala(List.of(field)).toList());
            return;
        }

        // Where only a DataType was declared, Spark takes any class that fits it.
        DataType returns = packet.outputEncoder().dataType();
        output = packet.outputEncoder().equals(rowEncoder(returns, false)) ? rowEncoder(returns, true) : packet.outputEncoder();
    }

    /** Gives this thread the function's classes and settings. */
    void enter() {
        Thread.currentThread().setContextClassLoader(loader);
        Settings.setInTask(hasJava8Api);
    }

    AgnosticEncoder<?> bufferEncoder() {
        return inputs.get(1);
    }

    private static AgnosticEncoder<?> rowEncoder(DataType type, boolean isLenient) {
        return RowEncoder$.MODULE$.encoderForDataType(type, isLenient);
    }

    private static synchronized ClassLoader prepareFiles(JsonNode environment) throws IOException {
        Path shelf = Path.of(System.getenv("FIRESTEEL_SHELF"));
        JsonNode parcels = environment.get("files");

        for (var file : parcels.properties()) {
            Path link = Path.of(SparkFiles.get(file.getKey()));
            if (!Files.exists(link, LinkOption.NOFOLLOW_LINKS)) {
                Files.createDirectories(link.getParent());
                Files.createSymbolicLink(link, shelf.resolve(file.getValue().asText()));
            }
        }

        var jars = new ArrayList<URL>();
        for (JsonNode name : environment.get("includes")) {
            jars.add(shelf.resolve(parcels.get(name.asText()).asText()).toUri().toURL());
        }
        jars.addAll(Startup.classPath(environment.get("settings").path("spark.executor.extraClassPath").asText()));
        return LOADERS.computeIfAbsent(jars, urls -> new JarLoader(urls, true));
    }

    Object apply(Object... arguments) throws Throwable {
        if (handle == null) {
            handle = find(arguments.length);
        }
        return handle.invokeExact(arguments);
    }

    private MethodHandle find(int arity) throws ReflectiveOperationException {
        Class<?> type = Class.forName((isClass ? "org.apache.spark.sql.api.java.UDF" : "scala.Function") + arity);
        if (!type.isInstance(body)) {
            throw new IllegalArgumentException("`" + name + "` is not a UDF of " + arity + " arguments");
        }

        return MethodHandles.publicLookup()
                .findVirtual(type, isClass ? "call" : "apply", MethodType.genericMethodType(arity))
                .bindTo(body)
                .asSpreader(Object[].class, arity);
    }
}
