import static org.apache.xbean.asm9.Opcodes.ACC_ABSTRACT;
import static org.apache.xbean.asm9.Opcodes.ACC_BRIDGE;
import static org.apache.xbean.asm9.Opcodes.ACC_INTERFACE;
import static org.apache.xbean.asm9.Opcodes.ACC_PUBLIC;
import static org.apache.xbean.asm9.Opcodes.INVOKESTATIC;
import static org.apache.xbean.asm9.Opcodes.V17;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.spi.ToolProvider;
import org.apache.xbean.asm9.ClassReader;
import org.apache.xbean.asm9.ClassWriter;
import org.apache.xbean.asm9.commons.GeneratorAdapter;
import org.apache.xbean.asm9.tree.ClassNode;
import org.apache.xbean.asm9.tree.MethodNode;

/** Makes firesteel.jar of the sources around it. It runs as a source file, with Spark's client on the class path. */
public final class Build {
    private static final Path CLASSES = Path.of("classes");
    private static final String SPARK = "org/apache/spark/";

    /**
     * The client's method calls the static one of the same name in {@code hooks}, with its object first. What it did
     * before stays, with "Original" behind its name. {@code descriptorPart} picks among overloads.
     */
    private record Redirect(String owner, String method, String descriptorPart, String hooks) {}

    private static final List<Redirect> REDIRECTS = List.of(
            new Redirect("sql/SparkSession$", "DEFAULT_COMPANION", "", "driver/Sessions"),
            new Redirect("sql/connect/SparkSession$Builder", "handleBuilderConfig", "", "driver/Sessions"),
            new Redirect("sql/connect/SparkSession$Builder", "applyOptions", "", "driver/Sessions"),
            new Redirect("sql/connect/SparkSession", "sparkContext", "", "driver/Sessions"),
            new Redirect("sql/connect/SparkSession", "newSession", "", "driver/Sessions"),
            new Redirect("sql/connect/SparkSession", "newDataset", "Seq;", "driver/Binding"),
            new Redirect("sql/connect/client/SparkConnectClient$Configuration", "toSparkConnectClient", "", "driver/Connection"),
            new Redirect("sql/connect/client/SparkConnectClient", "isSessionValid", "", "driver/Connection"),
            new Redirect("sql/connect/client/GrpcExceptionConverter$", "errorsToThrowable", "", "driver/Errors"),
            new Redirect("SparkThrowableHelper$", "getMessage", "Map;Ljava/lang/String;)", "driver/Errors"),
            new Redirect("sql/connect/ColumnNodeToProtoConverter$", "toTypedExpr", "", "driver/Datasets"),
            new Redirect("sql/catalyst/encoders/JavaSerializationCodec", "decode", "([B)", "Codecs"),
            new Redirect("sql/catalyst/encoders/KryoSerializationCodec$", "apply", "Codec;", "Codecs"),
            new Redirect("sql/internal/DefaultSqlApiConf$", "datetimeJava8ApiEnabled", "", "Settings"),
            new Redirect("sql/connect/DataFrameReader", "jdbc", "[Ljava/lang/String;", "driver/Datasets"),
            new Redirect("sql/connect/Dataset", "groupByKey", "Function1;", "driver/Datasets"),
            new Redirect("sql/connect/Dataset", "reduce", "Function2;", "driver/Datasets"),
            new Redirect("sql/connect/Dataset", "mapPartitions", "Function1;", "driver/TypedSteps"),
            new Redirect("sql/connect/Dataset", "filter", "Function1;", "driver/TypedSteps"),
            new Redirect("sql/connect/Dataset", "limit", "", "driver/TypedSteps"),
            new Redirect("sql/connect/Dataset", "show", "(IIZ)", "driver/Datasets"),
            new Redirect("sql/connect/KeyValueGroupedDatasetImpl", "keyAs", "", "driver/TypedSteps"),
            new Redirect("sql/connect/KeyValueGroupedDatasetImpl", "mapValues", "Function1;", "driver/TypedSteps"),
            new Redirect("sql/connect/KeyValueGroupedDatasetImpl", "aggUntypedWithValueMapFunc", "", "driver/Datasets"),
            new Redirect("sql/connect/KeyValueGroupedDatasetImpl", "extractColumnNamesFromEnc", "", "driver/Datasets"),
            new Redirect("sql/connect/UdfToProtoUtils$", "toProto", "", "driver/Datasets"),
            new Redirect("sql/connect/client/arrow/ArrowDeserializers$", "deserializerFor", "Object;", "Conversions"),
            new Redirect("sql/connect/client/arrow/ArrowSerializer$", "serializerFor", "Object;", "Conversions"),
            new Redirect("sql/connect/client/arrow/ArrowSerializer$", "setDecimal", "", "Conversions"));

    /** The client's signatures name these, so reflection needs them. A full Spark has them only beside its engine. */
    private static final List<String> EMPTY_CLASSES = List.of(
            "api/java/JavaRDD",
            "rdd/RDD",
            "sql/ExperimentalMethods",
            "sql/SparkSessionExtensions",
            "sql/execution/QueryExecution",
            "sql/internal/SessionState",
            "sql/internal/SharedState",
            "sql/sources/BaseRelation",
            "sql/util/ExecutionListenerManager");

    public static void main(String[] arguments) throws IOException {
        for (Redirect redirect : REDIRECTS) {
            apply(redirect);
        }
        for (String name : EMPTY_CLASSES) {
            writeEmpty(SPARK + name, ACC_PUBLIC);
        }

        // A full Spark has Hadoop's client, and the dependencies of the Connect client do not.
        boolean hasHadoop = ClassLoader.getSystemResource("org/apache/hadoop/conf/Configuration.class") != null;
        if (!hasHadoop) {
            writeEmpty("firesteel/hadoop/HasHadoopConfiguration", ACC_PUBLIC | ACC_INTERFACE | ACC_ABSTRACT);
        }

        var javac = new ArrayList<>(List.of("-source", "17", "-target", "17", "-proc:none", "-nowarn"));
        javac.addAll(List.of("-d", CLASSES.toString(), "-cp", CLASSES + ":" + System.getProperty("java.class.path")));
        for (String root : List.of("firesteel", "org")) {
            try (var files = Files.walk(Path.of(root))) {
                for (Path file : files.filter(Files::isRegularFile).toList()) {
                    if (hasHadoop || !Files.readString(file).contains("import org.apache.hadoop.")) {
                        javac.add(file.toString());
                    }
                }
            }
        }
        run("javac", javac);
        run("jar", List.of("--create", "--file", "firesteel.jar", "-C", CLASSES.toString(), "."));
    }

    private static void apply(Redirect redirect) throws IOException {
        String owner = SPARK + redirect.owner;
        Path patched = CLASSES.resolve(owner + ".class");
        var node = new ClassNode();
        (Files.exists(patched) ? new ClassReader(Files.readAllBytes(patched)) : new ClassReader(owner)).accept(node, 0);

        // Scala puts the class's name before a private method that an inner class calls.
        List<MethodNode> found = node.methods.stream()
                .filter(method -> method.name.equals(redirect.method) || method.name.endsWith("$$" + redirect.method))
                .filter(method -> method.desc.contains(redirect.descriptorPart) && (method.access & ACC_BRIDGE) == 0)
                .toList();
        if (found.size() != 1) {
            throw new IllegalStateException("this release of the client has " + found.size() + " of " + redirect);
        }

        MethodNode original = found.get(0);
        var visitor = node.visitMethod(original.access, original.name, original.desc, original.signature, null);
        var code = new GeneratorAdapter(visitor, original.access, original.name, original.desc);
        code.loadThis();
        code.loadArgs();
        String descriptor = "(L" + owner + ";" + original.desc.substring(1);
        code.visitMethodInsn(INVOKESTATIC, "firesteel/" + redirect.hooks, redirect.method, descriptor, false);
        code.returnValue();
        code.endMethod();

        original.name = redirect.method + "Original";
        original.access = ACC_PUBLIC;

        var writer = new ClassWriter(ClassWriter.COMPUTE_MAXS);
        node.accept(writer);
        write(owner, writer);
    }

    private static void writeEmpty(String name, int access) throws IOException {
        var writer = new ClassWriter(0);
        writer.visit(V17, access, name, null, "java/lang/Object", null);
        write(name, writer);
    }

    private static void write(String name, ClassWriter writer) throws IOException {
        Path file = CLASSES.resolve(name + ".class");
        Files.createDirectories(file.getParent());
        Files.write(file, writer.toByteArray());
    }

    private static void run(String tool, List<String> arguments) {
        int code = ToolProvider.findFirst(tool).orElseThrow().run(System.err, System.err, arguments.toArray(String[]::new));
        if (code != 0) {
            System.exit(code);
        }
    }
}
