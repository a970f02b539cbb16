import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentSkipListMap;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.ha.HAServiceProtocol.RequestSource;
import org.apache.hadoop.ha.HAServiceProtocol.StateChangeRequestInfo;
import org.apache.hadoop.hdfs.HdfsConfiguration;
import org.apache.hadoop.hdfs.server.datanode.DataNode;
import org.apache.hadoop.hdfs.server.namenode.NameNode;
import org.apache.hadoop.ipc.Server;
import org.apache.hadoop.metrics2.lib.DefaultMetricsSystem;
import org.apache.hadoop.shaded.com.google.gson.Gson;
import org.apache.hadoop.shaded.com.google.gson.GsonBuilder;
import org.apache.hadoop.yarn.api.protocolrecords.AllocateResponse;
import org.apache.hadoop.yarn.api.protocolrecords.KillApplicationRequest;
import org.apache.hadoop.yarn.api.records.ApplicationId;
import org.apache.hadoop.yarn.api.records.ContainerId;
import org.apache.hadoop.yarn.api.records.ContainerState;
import org.apache.hadoop.yarn.conf.YarnConfiguration;
import org.apache.hadoop.yarn.exceptions.ConfigurationException;
import org.apache.hadoop.yarn.server.nodemanager.ContainerExecutor;
import org.apache.hadoop.yarn.server.nodemanager.DefaultContainerExecutor;
import org.apache.hadoop.yarn.server.nodemanager.NodeManager;
import org.apache.hadoop.yarn.server.nodemanager.containermanager.container.Container;
import org.apache.hadoop.yarn.server.nodemanager.executor.ContainerStartContext;
import org.apache.hadoop.yarn.server.resourcemanager.ApplicationMasterService;
import org.apache.hadoop.yarn.server.resourcemanager.ResourceManager;
import org.apache.hadoop.yarn.server.resourcemanager.rmapp.RMApp;

/**
 * Runs Hadoop's own servers in one JVM, as bed.py asks. Each connection to the port in the argument brings one
 * line with a JSON array of strings, and gets one line with a value or an error.
 */
public class Servers {
    static final StateChangeRequestInfo BY_USER = new StateChangeRequestInfo(RequestSource.REQUEST_BY_USER);

    final List<Manager> managers = new ArrayList<>();
    final RecordingExecutor executor = new RecordingExecutor();
    NameNode nameNode;
    FileSystem files;
    Manager active;

    /** Few tests need the web services, so they start on request. */
    static class Manager extends ResourceManager {
        boolean servesWeb;

        @Override
        protected void startWepApp() {}

        void serveWeb() {
            if (!servesWeb) super.startWepApp();
            servesWeb = true;
        }

        void becomeActive() throws IOException {
            adminService.transitionToActive(BY_USER);
        }

        void becomeStandby() throws IOException {
            adminService.transitionToStandby(BY_USER);
        }
    }

    /** The NodeManager forgets a container soon after its end. */
    static class RecordingExecutor extends DefaultContainerExecutor {
        final Map<ContainerId, Container> launched = new ConcurrentSkipListMap<>();

        @Override
        public int launchContainer(ContainerStartContext context) throws IOException, ConfigurationException {
            launched.put(context.getContainer().getContainerId(), context.getContainer());
            return super.launchContainer(context);
        }
    }

    public static void main(String[] arguments) throws IOException {
        DefaultMetricsSystem.setMiniClusterMode(true);
        var servers = new Servers();
        Gson gson = new GsonBuilder().serializeNulls().create();

        try (var listener = new ServerSocket(Integer.parseInt(arguments[0]), 50, InetAddress.getLoopbackAddress())) {
            while (true) {
                try (var socket = listener.accept()) {
                    var line = new BufferedReader(new InputStreamReader(socket.getInputStream())).readLine();
                    if (line == null) continue;

                    var answer = new HashMap<String, Object>();
                    try {
                        answer.put("value", servers.answer(gson.fromJson(line, String[].class)));
                    } catch (Exception | LinkageError error) {
                        error.printStackTrace();
                        answer.put("error", error.toString());
                    }
                    new PrintStream(socket.getOutputStream(), true).println(gson.toJson(answer));
                }
            }
        }
    }

    Object answer(String[] words) throws Exception {
        return switch (words[0]) {
            case "has_datanode" -> nameNode.getNamesystem().getCapacityTotal() > 0;
            case "list" -> list(new Path(words[1]), new ArrayList<>());
            case "has_node" -> active.getResourceScheduler().getNumClusterNodes() > 0;
            case "applications" -> applications();
            case "report" -> report(application(words[1]));
            case "containers" -> containers(ApplicationId.fromString(words[1]));
            case "kill" -> kill(ApplicationId.fromString(words[1]));
            case "has_next_token" -> hasNextToken(application(words[1]));
            case "last_response" -> lastResponse(application(words[1]));
            default -> {
                perform(words);
                yield null;
            }
        };
    }

    void perform(String[] words) throws Exception {
        switch (words[0]) {
            case "start_hdfs" -> startHdfs();
            case "mkdir" -> files.mkdirs(new Path(words[1]));
            case "put" -> files.copyFromLocalFile(new Path(words[1]), new Path(words[2]));
            case "get" -> files.copyToLocalFile(false, new Path(words[1]), new Path(words[2]), true);
            case "own" -> {
                files.setOwner(new Path(words[1]), words[2], null);
                files.setPermission(new Path(words[1]), new FsPermission(Short.parseShort(words[3])));
            }
            case "start_yarn" -> startYarn();
            case "serve_web" -> managers.forEach(Manager::serveWeb);
            case "fail_over" -> failOver();
            case "roll_key" -> invoke(active.getRMContext().getAMRMTokenSecretManager(), "rollMasterKey");
            case "activate_key" -> activateKey();
            default -> throw new IllegalArgumentException("there is no request " + words[0]);
        }
    }

    void startHdfs() throws IOException {
        NameNode.format(new HdfsConfiguration());
        nameNode = new NameNode(new HdfsConfiguration());
        DataNode.createDataNode(new String[0], new HdfsConfiguration());
        files = FileSystem.newInstance(new HdfsConfiguration());
    }

    List<Object> list(Path directory, List<Object> found) throws IOException {
        for (var file : files.listStatus(directory)) {
            found.add(Map.of(
                    "path", file.getPath().toUri().getPath(),
                    "is_directory", file.isDirectory(),
                    "owner", file.getOwner(),
                    "mode", file.getPermission().toShort(),
                    "size", file.getLen(),
                    "modified_ms", file.getModificationTime()));
            if (file.isDirectory()) list(file.getPath(), found);
        }
        return found;
    }

    void startYarn() throws IOException {
        var ids = new YarnConfiguration().getTrimmedStrings(YarnConfiguration.RM_HA_IDS);
        for (int index = 0; index < Math.max(ids.length, 1); index++) {
            var settings = new YarnConfiguration();
            if (ids.length > 0) settings.set(YarnConfiguration.RM_HA_ID, ids[index]);
            var manager = new Manager();
            manager.init(settings);
            manager.start();
            managers.add(manager);
        }
        active = managers.getFirst();
        if (ids.length > 0) active.becomeActive();

        var node = new NodeManager() {
            @Override
            protected ContainerExecutor createContainerExecutor(Configuration settings) {
                executor.setConf(settings);
                return executor;
            }
        };
        node.init(new YarnConfiguration());
        node.disableWebServer();
        node.start();
    }

    void failOver() throws IOException {
        active.becomeStandby();
        active = managers.get((managers.indexOf(active) + 1) % managers.size());
        active.becomeActive();
    }

    List<String> applications() {
        var ids = active.getRMContext().getRMApps().keySet();
        return ids.stream().sorted(Comparator.naturalOrder()).map(ApplicationId::toString).toList();
    }

    RMApp application(String id) {
        var application = active.getRMContext().getRMApps().get(ApplicationId.fromString(id));
        if (application == null) throw new IllegalArgumentException("there is no " + id);
        return application;
    }

    Object report(RMApp application) {
        var report = application.createAndGetApplicationReport(application.getUser(), true);
        var fields = new HashMap<String, Object>();
        fields.put("id", report.getApplicationId().toString());
        fields.put("name", report.getName());
        fields.put("type", report.getApplicationType());
        fields.put("user", report.getUser());
        fields.put("queue", report.getQueue());
        fields.put("tags", report.getApplicationTags());
        fields.put("priority", report.getPriority().getPriority());
        fields.put("state", report.getYarnApplicationState());
        fields.put("final_status", report.getFinalApplicationStatus());
        fields.put("diagnostics", report.getDiagnostics());
        fields.put("attempts", application.getAppAttempts().size());
        fields.put("max_attempts", application.getMaxAppAttempts());
        fields.put("host", report.getHost());
        fields.put("rpc_port", report.getRpcPort());
        fields.put("tracking_url", report.getOriginalTrackingUrl());
        fields.put("allocated_containers", report.getApplicationResourceUsageReport().getNumUsedContainers());
        fields.put("log_aggregation", report.getLogAggregationStatus());
        return fields;
    }

    List<Object> containers(ApplicationId application) {
        var found = new ArrayList<Object>();
        executor.launched.forEach((id, container) -> {
            if (!id.getApplicationAttemptId().getApplicationId().equals(application)) return;
            var status = container.cloneAndGetContainerStatus();
            var hasEnded = status.getState() == ContainerState.COMPLETE;
            var pid = hasEnded ? null : executor.getProcessId(id);

            var fields = new HashMap<String, Object>();
            fields.put("id", id.toString());
            fields.put("attempt", id.getApplicationAttemptId().getAttemptId());
            fields.put("is_master", (id.getContainerId() & ContainerId.CONTAINER_ID_BITMASK) == 1);
            fields.put("memory_mib", container.getResource().getMemorySize());
            fields.put("cores", container.getResource().getVirtualCores());
            fields.put("pid", pid == null ? null : Long.valueOf(pid));
            fields.put("exit_status", hasEnded ? status.getExitStatus() : null);
            fields.put("diagnostics", status.getDiagnostics());
            found.add(fields);
        });
        return found;
    }

    boolean kill(ApplicationId application) throws Exception {
        var request = KillApplicationRequest.newInstance(application);
        return active.getClientRMService().forceKillApplication(request).getIsKillCompleted();
    }

    boolean hasNextToken(RMApp application) throws IOException {
        var next = active.getRMContext().getAMRMTokenSecretManager().getNextMasterKeyData();
        var token = application.getCurrentAppAttempt().getAMRMToken();
        return token.decodeIdentifier().getKeyId() == next.getMasterKey().getKeyId();
    }

    int lastResponse(RMApp application) throws ReflectiveOperationException {
        var service = active.getApplicationMasterService();
        var responses = (Map<?, ?>) field(ApplicationMasterService.class, service, "responseMap");
        var lock = responses.get(application.getCurrentAppAttempt().getAppAttemptId());
        return ((AllocateResponse) invoke(lock, "getAllocateResponse")).getResponseId();
    }

    /** A token is checked only when a connection opens, so the open ones are closed. */
    void activateKey() throws ReflectiveOperationException {
        active.getRMContext().getAMRMTokenSecretManager().activateNextMasterKey();

        var server = active.getApplicationMasterService().getServer();
        invoke(field(Server.class, server, "connectionManager"), "closeAll");
    }

    /** Reads a field that is not public. */
    static Object field(Class<?> owner, Object target, String name) throws ReflectiveOperationException {
        var field = owner.getDeclaredField(name);
        field.setAccessible(true);
        return field.get(target);
    }

    /** Calls a method that is not public. */
    static Object invoke(Object target, String name) throws ReflectiveOperationException {
        var method = target.getClass().getDeclaredMethod(name);
        method.setAccessible(true);
        return method.invoke(target);
    }
}
