package firesteel.driver;

import firesteel.Startup;
import java.io.IOException;
import java.net.SocketAddress;
import java.net.UnixDomainSocketAddress;
import java.util.logging.Level;
import java.util.logging.Logger;
import org.apache.spark.sql.connect.client.SparkConnectClient;
import org.sparkproject.io.grpc.ManagedChannel;
import org.sparkproject.io.grpc.netty.NettyChannelBuilder;
import org.sparkproject.io.netty.channel.EventLoopGroup;
import org.sparkproject.io.netty.channel.MultiThreadIoEventLoopGroup;
import org.sparkproject.io.netty.channel.nio.NioIoHandler;
import org.sparkproject.io.netty.channel.socket.nio.NioDomainSocketChannel;
import org.sparkproject.io.netty.util.concurrent.DefaultThreadFactory;
import scala.Option;

/** Connects the client to the socket in its driver's private directory. No port is opened, so no token is needed. */
public final class Connection {
    private static final String HOST = "driver.invalid";

    /** It complains of each session that is not stopped, which classic Spark allows. The field keeps its level alive. */
    private static final Logger ORPHANS = Logger.getLogger("org.sparkproject.io.grpc.internal.ManagedChannelOrphanWrapper");

    private static SocketAddress address;
    private static EventLoopGroup threads;

    private Connection() {}

    static void prepare() throws IOException {
        address = Startup.socketAddress("session");
        ORPHANS.setLevel(Level.OFF);
        System.setProperty("spark.remote", "sc://" + HOST);
    }

    /** False in an executor. */
    public static boolean hasDriver() {
        return address != null;
    }

    /** A session that names another server stays as Spark Connect has it. */
    static boolean isOwn(SparkConnectClient.Configuration configuration) {
        return configuration.host().equals(HOST);
    }

    public static SparkConnectClient toSparkConnectClient(SparkConnectClient.Configuration self) {
        if (!hasDriver()) {
            throw new IllegalStateException(
                    "a SparkSession cannot be made in an executor; if an object has one as a val, make that a lazy val");
        }
        if (!isOwn(self)) {
            return self.toSparkConnectClientOriginal();
        }

        var client = new SparkConnectClient(self, channel());
        client.setPlanCompressionOptions(Option.empty());
        return client;
    }

    /** So {@code getOrCreate} makes a new session after {@code stop}. */
    public static boolean isSessionValid(SparkConnectClient self) {
        return !self.channel().isShutdown() && self.isSessionValidOriginal();
    }

    private static synchronized ManagedChannel channel() {
        if (threads == null) {
            threads = new MultiThreadIoEventLoopGroup(1, new DefaultThreadFactory("driver", true), NioIoHandler.newFactory());
        }

        var requests = new Requests();
        requests.channel = NettyChannelBuilder.forAddress(address)
                .channelType(NioDomainSocketChannel.class, UnixDomainSocketAddress.class)
                .eventLoopGroup(threads)
                .overrideAuthority(HOST)
                .usePlaintext()
                .maxInboundMessageSize(Integer.MAX_VALUE)
                .intercept(requests)
                .build();
        return requests.channel;
    }
}
