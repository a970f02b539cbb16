package firesteel;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.spark.SparkConf;
import org.apache.spark.SparkContext;
import org.apache.spark.resource.ResourceProfile;
import org.apache.spark.scheduler.ExternalClusterManager;
import org.apache.spark.scheduler.SchedulerBackend;
import org.apache.spark.scheduler.TaskScheduler;
import org.apache.spark.scheduler.TaskSchedulerImpl;
import org.apache.spark.scheduler.cluster.CoarseGrainedSchedulerBackend;
import org.apache.spark.util.Utils;
import scala.Tuple2;
import scala.collection.Iterator;
import scala.collection.immutable.Seq;
import scala.concurrent.Future;
import scala.concurrent.Future$;

/**
 * Makes Spark get its executors from Firesteel: it tells plug_in.rs what Spark wants. It is compiled with the Java that
 * runs the user's Spark, which is 11 for many a Spark 3.5.
 */
public final class ClusterManager implements ExternalClusterManager {
    @Override
    public boolean canCreate(String master) {
        return master.startsWith("spark+");
    }

    @Override
    public TaskScheduler createTaskScheduler(SparkContext context, String master) {
        return new TaskSchedulerImpl(context);
    }

    @Override
    public SchedulerBackend createSchedulerBackend(SparkContext context, String master, TaskScheduler scheduler) {
        return new Backend((TaskSchedulerImpl) scheduler, context);
    }

    @Override
    public void initialize(TaskScheduler scheduler, SchedulerBackend backend) {
        ((TaskSchedulerImpl) scheduler).initialize(backend);
    }

    private static final class Backend extends CoarseGrainedSchedulerBackend {
        /** Beside those that an executor needs in order to reach the driver. */
        private static final String SHAPE = "spark\\.(app\\.name|cores\\.max|executor\\."
                + "(cores|instances|memory.*|pyspark\\.memory|extraClassPath|extraLibraryPath))";

        private final SparkContext context;
        private Socket socket;

        Backend(TaskSchedulerImpl scheduler, SparkContext context) {
            super(scheduler, context.env().rpcEnv());
            this.context = context;
        }

        @Override
        public String applicationId() {
            return conf().get("spark.firesteel.application");
        }

        @Override
        public void start() {
            super.start();
            try {
                socket = new Socket("127.0.0.1", conf().getInt("spark.firesteel.port", 0));
                socket.getOutputStream().write(conf().get("spark.authenticate.secret").getBytes(StandardCharsets.UTF_8));
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }

            var settings = new TreeMap<String, String>();
            for (Tuple2<String, String> pair : conf().getAll()) {
                if (SparkConf.isExecutorStartupConf(pair._1()) || pair._1().matches(SHAPE)) {
                    settings.put(pair._1(), pair._2());
                }
            }
            var variables = new TreeMap<String, String>();
            for (Tuple2<String, String> pair : listOf(context.executorEnvs().iterator())) {
                variables.put(pair._1(), pair._2());
            }
            var options = Utils.splitCommandString(conf().get("spark.executor.extraJavaOptions", ""));
            send("start", Map.of(
                    "driver_url", "spark://" + ENDPOINT_NAME() + "@" + rpcEnv().address().hostPort(),
                    "conf", settings,
                    "java_options", listOf(options.iterator()),
                    "variables", variables));
        }

        @Override
        public void stop() {
            try (var closed = socket) {
                super.stop();
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
        }

        /** All executors are alike, whatever profile a stage asks for. */
        @Override
        public Future<Object> doRequestTotalExecutors(scala.collection.immutable.Map<ResourceProfile, Object> wanted) {
            return send("want", listOf(wanted.valuesIterator()).stream().mapToInt(count -> (Integer) count).sum());
        }

        @Override
        public Future<Object> doKillExecutors(Seq<String> ids) {
            return send("release", listOf(ids.iterator()).stream().mapToInt(Integer::parseInt).toArray());
        }

        private synchronized Future<Object> send(String kind, Object content) {
            try {
                var line = new ObjectMapper().writeValueAsString(Map.of(kind, content)) + "\n";
                socket.getOutputStream().write(line.getBytes(StandardCharsets.UTF_8));
                return Future$.MODULE$.successful((Object) true);
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
        }

        private static <T> List<T> listOf(Iterator<T> items) {
            var list = new ArrayList<T>();
            while (items.hasNext()) {
                list.add(items.next());
            }
            return list;
        }
    }
}
