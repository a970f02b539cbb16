import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.math.BigDecimal;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.security.MessageDigest;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.Driver;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.sql.Statement;
import java.sql.Timestamp;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Properties;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/** Gives bridge.rs one JDBC connection for each of its sockets. It runs as a source file, beside the driver's jars. */
public final class Bridge {
    private static final int FRAME_BYTES = 256 << 10;
    private static final int LOGIN_MILLIS = 5_000;
    private static final int CLEAN_UP_SECONDS = 10;
    /** Before it, java.sql counts by the Julian calendar or by other offsets than Spark. The wall clock is the same. */
    private static final Instant MODERN = Instant.parse("1900-01-02T00:00:00Z");
    /** PostgreSQL's driver gives times beyond this for its infinities, which Spark reads as the ends of its calendar. */
    private static final long INFINITE_MILLIS = 9_000_000_000_000_000_000L;
    private static final Instant FIRST = Instant.parse("0001-01-01T00:00:00Z");
    private static final Instant LAST = Instant.parse("9999-12-31T23:59:59.999Z");

    private static final ExecutorService THREADS = Executors.newCachedThreadPool();

    /** As in rows.rs. */
    private enum Accessor { Boolean, Int, Long, Float, Double, Decimal, String, Bytes, Date, Time, LocalTimestamp, UtcTimestamp, Instant }

    private static final class NoDriver extends Exception {
        NoDriver(String className) {
            super(className);
        }
    }

    /** Reads a secret, prints the port, and serves until its input closes. */
    public static void main(String[] arguments) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        byte[] secret = input.readLine().getBytes(UTF_8);
        var server = new ServerSocket(0, 1024, InetAddress.getByName("127.0.0.1"));
        System.out.println(server.getLocalPort());
        System.setOut(System.err);

        THREADS.submit(() -> {
            while (true) {
                Socket socket = server.accept();
                THREADS.submit(() -> new Bridge(socket).serve(secret));
            }
        });
        input.read();
        server.close();
        THREADS.shutdown();
        THREADS.awaitTermination(CLEAN_UP_SECONDS, TimeUnit.SECONDS);
        System.exit(0);
    }

    private final Socket socket;
    private final DataInputStream in;
    private final DataOutputStream out;
    private Connection connection;
    private int querySeconds;
    private boolean isInTransaction;
    /** They run when the socket closes, whatever the cause. */
    private List<String> lastStatements = List.of();

    private PreparedStatement insert;
    private Accessor[] insertAccessors;
    private int[] nullTypes;
    private int batchRows;

    private Bridge(Socket socket) throws IOException {
        this.socket = socket;
        socket.setTcpNoDelay(true);
        in = new DataInputStream(new BufferedInputStream(socket.getInputStream()));
        out = new DataOutputStream(new BufferedOutputStream(socket.getOutputStream()));
    }

    private Void serve(byte[] secret) throws IOException, SQLException {
        try (socket) {
            socket.setSoTimeout(LOGIN_MILLIS);
            boolean goesOn = MessageDigest.isEqual(in.readNBytes(secret.length), secret);
            socket.setSoTimeout(0);
            while (goesOn) {
                var frames = new ArrayList<byte[]>();
                for (int count = in.readInt(); count > 0; count--) {
                    frames.add(bytes(in));
                }
                goesOn = answer(frames);
            }
        } finally {
            cleanUp();
        }
        return null;
    }

    private void cleanUp() throws SQLException {
        if (connection == null) {
            return;
        }
        try (var closed = connection) {
            // Some drivers commit when they are closed.
            if (isInTransaction) {
                connection.rollback();
                connection.setAutoCommit(true);
            }
            for (String sql : lastStatements) {
                try {
                    execute(sql);
                } catch (SQLException expected) {
                    // Each undoes a step that may not have been taken.
                }
            }
        }
    }

    /** Returns whether another request may follow. */
    private boolean answer(List<byte[]> frames) throws IOException {
        String request = new String(frames.get(0), UTF_8);
        var texts = frames.stream().skip(1).map(frame -> new String(frame, UTF_8));
        try {
            List<?> results = List.of();
            switch (request) {
                case "connect" -> results = connect(texts.toList());
                case "describe" -> results = describe(texts.findFirst().orElseThrow());
                case "delete differs" -> results = List.of(deleteDiffers(texts.toList()));
                case "read" -> read(texts.toList(), frames.get(frames.size() - 1));
                case "prepare" -> prepare(texts.toList());
                case "insert" -> insert(frames.get(1));
                case "at end" -> lastStatements = texts.toList();
                case "begin" -> begin();
                case "commit" -> commit();
                case "execute" -> {
                    for (String sql : texts.toList()) {
                        execute(sql);
                    }
                }
                default -> throw new IllegalArgumentException(request);
            }
            send("ok", results);
        } catch (NoDriver error) {
            send("no driver", List.of(error.getMessage()));
        } catch (SQLException error) {
            // A batch has its cause behind it, and may repeat its rows itself.
            var cause = error instanceof java.sql.BatchUpdateException && error.getNextException() != null
                    ? error.getNextException()
                    : error;
            send("failed", List.of(String.valueOf(cause.getSQLState()), String.valueOf(cause.getMessage())));
        } catch (RuntimeException | ReflectiveOperationException | LinkageError error) {
            send("failed", List.of("", error.toString()));
        }
        return !request.equals("read");
    }

    private void send(String outcome, List<?> frames) throws IOException {
        out.writeInt(1 + frames.size());
        writeBytes(out, outcome.getBytes(UTF_8));
        for (Object frame : frames) {
            writeBytes(out, frame instanceof byte[] bytes ? bytes : String.valueOf(frame).getBytes(UTF_8));
        }
        out.flush();
    }

    /** The URL, the driver's class or nothing, a query's seconds, and then the names and values of properties. */
    private List<?> connect(List<String> arguments) throws SQLException, ReflectiveOperationException, NoDriver {
        String url = arguments.get(0);
        querySeconds = Integer.parseInt(arguments.get(2));
        var properties = new Properties();
        for (int at = 3; at < arguments.size(); at += 2) {
            properties.setProperty(arguments.get(at), arguments.get(at + 1));
        }

        connection = driver(url, arguments.get(1)).connect(url, properties);
        if (connection == null) {
            throw new SQLException("the class of the option driver does not take this URL");
        }
        var database = connection.getMetaData();
        boolean hasTransactions = false;
        boolean hasTransactionalDdl = false;
        try {
            hasTransactions = database.supportsTransactions();
            hasTransactionalDdl = database.supportsDataDefinitionAndDataManipulationTransactions()
                    && !database.dataDefinitionCausesTransactionCommit();
        } catch (SQLException unanswered) {
            // Hive's driver, for one, throws instead of saying no.
        }
        return List.of(database.getIdentifierQuoteString(), hasTransactions, hasTransactionalDdl);
    }

    private static synchronized Driver driver(String url, String className) throws ReflectiveOperationException, NoDriver {
        try {
            // Loading a class may register another one as the driver.
            Class<?> named = className.isEmpty() ? null : Class.forName(className);
            return named != null && Driver.class.isAssignableFrom(named)
                    ? (Driver) named.getDeclaredConstructor().newInstance()
                    : DriverManager.getDriver(url);
        } catch (ClassNotFoundException | SQLException error) {
            throw new NoDriver(className);
        }
    }

    private <T extends Statement> T limited(T statement) throws SQLException {
        if (querySeconds > 0) {
            statement.setQueryTimeout(querySeconds);
        }
        return statement;
    }

    private void execute(String sql) throws SQLException {
        try (var statement = limited(connection.createStatement())) {
            statement.execute(sql);
        }
    }

    private void begin() throws SQLException {
        connection.setAutoCommit(false);
        isInTransaction = true;
    }

    private void commit() throws SQLException {
        connection.commit();
        connection.setAutoCommit(true);
        isInTransaction = false;
    }

    private List<?> describe(String query) throws SQLException {
        try (var statement = limited(connection.prepareStatement(query)); var rows = statement.executeQuery()) {
            var columns = rows.getMetaData();
            var answer = new ArrayList<Object>();
            for (int at = 1; at <= columns.getColumnCount(); at++) {
                boolean isSigned = true;
                try {
                    isSigned = columns.isSigned(at);
                } catch (SQLException unanswered) {
                    // Hive's driver does not know.
                }
                answer.addAll(Arrays.asList(columns.getColumnLabel(at), columns.getColumnType(at),
                        columns.getColumnTypeName(at), columns.getPrecision(at), columns.getScale(at), isSigned));
            }
            return answer;
        }
    }

    /**
     * Whether DELETE would change other tables. The arguments are a query for triggers by a table's name, the answer
     * if that fails, and the parts of the table's name, in which a quoted one begins with a quote.
     */
    private boolean deleteDiffers(List<String> arguments) throws SQLException {
        var database = connection.getMetaData();
        var parts = new ArrayList<String>();
        for (String part : arguments.subList(2, arguments.size())) {
            parts.add(0, part.startsWith("\"") ? part.substring(1)
                    : database.storesUpperCaseIdentifiers() ? part.toUpperCase(Locale.ROOT)
                    : database.storesLowerCaseIdentifiers() ? part.toLowerCase(Locale.ROOT)
                    : part);
        }

        try {
            // MySQL's driver calls a schema a catalog.
            if (parts.size() == 2 && !database.supportsSchemasInDataManipulation()) {
                parts.add(1, null);
            }
            String schema = parts.size() > 1 ? parts.get(1) : connection.getSchema();
            String catalog = parts.size() > 2 ? parts.get(2) : connection.getCatalog();
            try (var keys = database.getExportedKeys(catalog, schema, parts.get(0))) {
                while (keys.next()) {
                    int rule = keys.getInt("DELETE_RULE");
                    if (rule != DatabaseMetaData.importedKeyNoAction && rule != DatabaseMetaData.importedKeyRestrict) {
                        return true;
                    }
                }
            }
        } catch (SQLFeatureNotSupportedException withoutKeys) {
            // Such a database has no foreign keys that act.
        } catch (SQLException | AbstractMethodError unanswered) {
            return true;
        }

        try (var statement = limited(connection.prepareStatement(arguments.get(0)))) {
            statement.setString(1, parts.get(0).toUpperCase(Locale.ROOT));
            try (var triggers = statement.executeQuery()) {
                return triggers.next();
            }
        } catch (SQLException unanswered) {
            return Boolean.parseBoolean(arguments.get(1));
        }
    }

    /** The query, its columns' accessors, the rows of a fetch, the most rows or 0, and its parameters' accessors. */
    private void read(List<String> arguments, byte[] parameters) throws SQLException, IOException {
        Accessor[] accessors = accessors(arguments.get(1));
        // Outside a transaction, PostgreSQL's driver holds the whole result.
        if (connection.getMetaData().supportsTransactions()) {
            begin();
        }
        try (var statement = limited(connection.prepareStatement(arguments.get(0)))) {
            int rowsMax = Integer.parseInt(arguments.get(3));
            int fetchRows = Integer.parseInt(arguments.get(2));
            statement.setMaxRows(rowsMax);
            statement.setFetchSize(rowsMax == 0 ? fetchRows : Math.min(fetchRows, rowsMax));
            if (parameters.length > 0) {
                bindRow(statement, new DataInputStream(new ByteArrayInputStream(parameters)), accessors(arguments.get(4)));
            }
            // Nothing more comes, so this returns when the reader has gone.
            THREADS.submit(() -> {
                try {
                    return in.read();
                } finally {
                    statement.cancel();
                }
            });

            var frame = new ByteArrayOutputStream();
            var values = new DataOutputStream(frame);
            ResultSet rows = statement.executeQuery();
            while (rows.next()) {
                values.writeByte(1);
                for (int at = 0; at < accessors.length; at++) {
                    writeValue(values, get(rows, at + 1, accessors[at]), rows.wasNull());
                }
                if (frame.size() >= FRAME_BYTES) {
                    send("ok", List.of(frame.toByteArray()));
                    frame.reset();
                }
            }
            send("ok", List.of(frame.toByteArray()));
        }
        if (isInTransaction) {
            commit();
        }
    }

    /** A Long, a Double, bytes, or null. */
    private static Object get(ResultSet rows, int column, Accessor accessor) throws SQLException {
        Object value = switch (accessor) {
            case Boolean -> Long.valueOf(rows.getBoolean(column) ? 1 : 0);
            case Int, Long -> Long.valueOf(rows.getLong(column));
            case Float -> Double.valueOf(rows.getFloat(column));
            case Double -> Double.valueOf(rows.getDouble(column));
            case Decimal -> rows.getBigDecimal(column);
            case String -> rows.getString(column);
            case Bytes -> rows.getBytes(column);
            case Date -> rows.getDate(column);
            case Time -> rows.getTime(column);
            case LocalTimestamp, UtcTimestamp, Instant -> rows.getTimestamp(column);
        };
        if (value instanceof BigDecimal number) {
            return number.toPlainString().getBytes(UTF_8);
        } else if (value instanceof String text) {
            return text.getBytes(UTF_8);
        } else if (value instanceof java.util.Date time && Math.abs(time.getTime()) > INFINITE_MILLIS) {
            var end = time.getTime() < 0 ? FIRST : LAST;
            return micros(accessor == Accessor.Date ? end.truncatedTo(ChronoUnit.DAYS) : end);
        } else if (value instanceof java.sql.Date date) {
            return micros(date.toLocalDate().atStartOfDay());
        } else if (value instanceof java.sql.Time time) {
            return micros(time.toLocalTime().atDate(LocalDate.EPOCH)) + Math.floorMod(time.getTime(), 1000) * 1000L;
        } else if (value instanceof Timestamp time && accessor == Accessor.LocalTimestamp) {
            return micros(time.toLocalDateTime());
        } else if (value instanceof Timestamp time && accessor == Accessor.UtcTimestamp) {
            return micros(time.toInstant());
        } else if (value instanceof Timestamp time) {
            boolean isOld = time.toInstant().isBefore(MODERN);
            return micros(isOld ? time.toLocalDateTime().atZone(ZoneId.systemDefault()).toInstant() : time.toInstant());
        }
        return value;
    }

    private static void writeValue(DataOutputStream values, Object value, boolean wasNull) throws IOException {
        boolean isThere = value != null && !wasNull;
        values.writeBoolean(isThere);
        if (isThere && value instanceof Long number) {
            values.writeLong(number);
        } else if (isThere && value instanceof Double number) {
            values.writeDouble(number);
        } else if (isThere) {
            writeBytes(values, (byte[]) value);
        }
    }

    /** The statement, its parameters' accessors, their JDBC types, and the rows of a batch. */
    private void prepare(List<String> arguments) throws SQLException {
        insert = limited(connection.prepareStatement(arguments.get(0)));
        insertAccessors = accessors(arguments.get(1));
        nullTypes = Arrays.stream(arguments.get(2).split(" ")).mapToInt(Integer::parseInt).toArray();
        batchRows = Integer.parseInt(arguments.get(3));
    }

    private void insert(byte[] rows) throws SQLException, IOException {
        var values = new DataInputStream(new ByteArrayInputStream(rows));
        for (int count = 1; values.available() > 0; count++) {
            bindRow(insert, values, insertAccessors);
            insert.addBatch();
            if (count % batchRows == 0 || values.available() == 0) {
                insert.executeBatch();
            }
        }
    }

    private void bindRow(PreparedStatement statement, DataInputStream values, Accessor[] accessors)
            throws SQLException, IOException {
        values.readByte();
        for (int at = 1; at <= accessors.length; at++) {
            if (!values.readBoolean()) {
                statement.setNull(at, nullTypes[at - 1]);
                continue;
            }
            switch (accessors[at - 1]) {
                case Boolean -> statement.setBoolean(at, values.readLong() != 0);
                case Int -> statement.setInt(at, (int) values.readLong());
                case Long -> statement.setLong(at, values.readLong());
                case Float -> statement.setFloat(at, (float) values.readDouble());
                case Double -> statement.setDouble(at, values.readDouble());
                case Decimal -> statement.setBigDecimal(at, new BigDecimal(new String(bytes(values), UTF_8)));
                case String -> statement.setString(at, new String(bytes(values), UTF_8));
                case Bytes -> statement.setBytes(at, bytes(values));
                case Date -> statement.setDate(at, java.sql.Date.valueOf(local(values.readLong()).toLocalDate()));
                case Time -> statement.setObject(at, local(values.readLong()).toLocalTime());
                case LocalTimestamp -> statement.setTimestamp(at, Timestamp.valueOf(local(values.readLong())));
                case UtcTimestamp -> statement.setTimestamp(at, Timestamp.from(instant(values.readLong())));
                case Instant -> statement.setTimestamp(at, timestamp(instant(values.readLong())));
            }
        }
    }

    private static Timestamp timestamp(Instant time) {
        return time.isBefore(MODERN)
                ? Timestamp.valueOf(LocalDateTime.ofInstant(time, ZoneId.systemDefault()))
                : Timestamp.from(time);
    }

    private static long micros(Instant time) {
        return Math.addExact(Math.multiplyExact(time.getEpochSecond(), 1_000_000), time.getNano() / 1000);
    }

    private static long micros(LocalDateTime time) {
        return micros(time.toInstant(ZoneOffset.UTC));
    }

    private static Instant instant(long micros) {
        return Instant.EPOCH.plus(micros, ChronoUnit.MICROS);
    }

    private static LocalDateTime local(long micros) {
        return LocalDateTime.ofInstant(instant(micros), ZoneOffset.UTC);
    }

    private static Accessor[] accessors(String names) {
        return Arrays.stream(names.split(" ")).filter(name -> !name.isEmpty()).map(Accessor::valueOf).toArray(Accessor[]::new);
    }

    private static byte[] bytes(DataInputStream from) throws IOException {
        var bytes = new byte[from.readInt()];
        from.readFully(bytes);
        return bytes;
    }

    private static void writeBytes(DataOutputStream to, byte[] bytes) throws IOException {
        to.writeInt(bytes.length);
        to.write(bytes);
    }
}
