"""A real HDFS and YARN on free loopback ports, as scripts/get-yarn.sh installs them. README.md describes them."""

import json
import os
import shlex
import shutil
import socket
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1] / "pyspark/hadoop"))

import reaper
import servers
from kerberos import REALM, USER, Kdc, start_kdc
from reaper import Process, process_tree
from sites import NODE_PATH, Sites, make_sites, manager_suffixes

SERVER_JARS = ["yarn/classes", "hdfs/web", *servers.HADOOP_JARS, "hdfs/*.jar", "yarn/*.jar"]
JAVA_ACCESS = [
    "--add-opens=java.base/java.lang=ALL-UNNAMED",
    "--enable-native-access=ALL-UNNAMED",
    "--sun-misc-unsafe-memory-access=allow",
]
FINAL_STATES = ("FINISHED", "FAILED", "KILLED")
# The log is on stderr, as that of Hadoop's own command is.
YARN_COMMAND = """#!/bin/sh
case "$1" in
    application | app | applicationattempt | container) class=ApplicationCLI ;;
    logs) class=LogsCLI && shift ;;
    *) echo "this yarn has no command $1" >&2 && exit 2 ;;
esac
exec {java} -cp "$HADOOP_CONF_DIR":{class_path} "org.apache.hadoop.yarn.client.cli.$class" "$@"
"""


@dataclass(frozen=True)
class ApplicationReport:
    id: str
    name: str
    type: str
    user: str
    queue: str
    tags: list[str]
    priority: int
    state: str
    final_status: str
    diagnostics: str
    attempts: int
    max_attempts: int
    host: str
    rpc_port: int
    tracking_url: str
    # It counts those that were never started, too. It is -1 after the end.
    allocated_containers: int
    log_aggregation: str


@dataclass(frozen=True)
class Container:
    id: str
    attempt: int
    is_master: bool
    memory_mib: int
    cores: int
    # The leader of the container's session. It is None for a moment at the start, and after the end.
    pid: int | None
    exit_status: int | None
    diagnostics: str

    def processes(self) -> list[Process]:
        return process_tree(self.pid) if self.pid else []


@dataclass(frozen=True)
class HdfsFile:
    path: str
    is_directory: bool
    owner: str
    mode: int
    size: int
    modified_ms: int


@dataclass
class Jvm:
    """Servers.java, below reaper.py."""

    server: servers.Server
    port: int

    def ask(self, *words: object) -> Any:
        with socket.create_connection(("127.0.0.1", self.port), servers.START_SECONDS) as connection:
            connection.sendall(json.dumps([str(word) for word in words]).encode() + b"\n")
            with connection.makefile("rb") as lines:
                answer = json.loads(lines.readline() or '{"error": "the JVM has ended"}')
        if "error" in answer:
            raise RuntimeError(f"{words[0]} has failed: {answer['error']}{self.server.log_tail()}")
        return answer["value"]


@dataclass
class YarnCluster:
    """An `application` is an id such as `application_1700000000000_0001`."""

    home: Path
    env: dict[str, str]
    kdc: Kdc | None
    sites: Sites
    resource_managers: int
    hdfs_jvm: Jvm
    yarn_jvm: Jvm
    # The index of the active ResourceManager.
    active: int = 0

    user = USER
    principal = f"{USER}@{REALM}"

    @property
    def keytab(self) -> Path:
        assert self.kdc, "this cluster has no Kerberos"
        return self.kdc.keytab(USER)

    @property
    def hdfs_url(self) -> str:
        return str(self.sites.shared["fs.defaultFS"])

    def web_url(self) -> str:
        """The address of the active ResourceManager's REST API, which starts at the first call."""
        self.yarn_jvm.ask("serve_web")
        suffix = manager_suffixes(self.resource_managers)[self.active]
        return f"http://{self.sites.shared[f'yarn.resourcemanager.webapp.address{suffix}']}"

    def applications(self) -> list[str]:
        """The oldest is first."""
        return list(self.yarn_jvm.ask("applications"))

    def report(self, application: str) -> ApplicationReport:
        return ApplicationReport(**self.yarn_jvm.ask("report", application))

    def wait_until(self, is_ready: Callable[[], object]) -> None:
        servers.wait_until(lambda: bool(is_ready()), [self.hdfs_jvm.server, self.yarn_jvm.server])

    def wait_for_state(self, application: str, *states: str) -> ApplicationReport:
        """Without states it waits for the end. It fails when the application ends in another state."""
        states = states or FINAL_STATES
        self.wait_until(lambda: self.report(application).state in (*states, *FINAL_STATES))
        report = self.report(application)
        assert report.state in states, f"{report}\n{self.all_logs(application)}"
        return report

    def kill(self, application: str) -> None:
        """It returns when the state is final. The containers end a moment later."""
        self.wait_until(lambda: self.yarn_jvm.ask("kill", application))

    def containers(self, application: str) -> list[Container]:
        """All that were ever launched, in the order of their ids."""
        return [Container(**fields) for fields in self.yarn_jvm.ask("containers", application)]

    def container_processes(self) -> list[Process]:
        """The living processes of all containers, including those that have outlived theirs."""
        root = self.yarn_jvm.server.process.pid
        return [process for process in process_tree(root) if process.session != root and not process.is_zombie]

    def logs(self, application: str) -> dict[str, dict[str, str]]:
        """The texts by container and file name, such as `stderr` or `launch_container.sh`."""
        return {
            container.name: {file.name: file.read_text(errors="replace") for file in sorted(container.iterdir())}
            for container in sorted((self.home / "logs" / application).glob("container_*"))
        }

    def all_logs(self, application: str) -> str:
        """What the containers have printed, for the message of a failed test."""
        return "".join(
            f"--- {container}/{name}\n{text}\n"
            for container, files in self.logs(application).items()
            for name, text in files.items()
            if text and name not in ("launch_container.sh", "directory.info", "prelaunch.out")
        )

    def list_files(self, path: str = "/") -> list[HdfsFile]:
        """All below a directory of HDFS."""
        return [HdfsFile(**fields) for fields in self.hdfs_jvm.ask("list", path)]

    def make_directory(self, path: str, owner: str = USER, mode: int = 0o755) -> None:
        """Missing parents belong to the superuser, and all may read them."""
        self.hdfs_jvm.ask("mkdir", path)
        self.hdfs_jvm.ask("own", path, owner, mode)

    def put(self, path: str, content: bytes | str | Path, owner: str = USER, mode: int = 0o644) -> str:
        """Writes a file to HDFS, and returns its URL."""
        if isinstance(content, Path):
            self.hdfs_jvm.ask("put", content.resolve().as_uri(), path)
            self.hdfs_jvm.ask("own", path, owner, mode)
            return f"{self.hdfs_url}{PurePosixPath(path)}"

        with tempfile.TemporaryDirectory(dir=self.home) as directory:
            file = Path(directory, "content")
            file.write_bytes(content.encode() if isinstance(content, str) else content)
            return self.put(path, file, owner, mode)

    def read(self, path: str) -> bytes:
        with tempfile.TemporaryDirectory(dir=self.home) as directory:
            file = Path(directory, "content")
            self.hdfs_jvm.ask("get", path, file)
            return file.read_bytes()

    def fail_over(self) -> None:
        """Makes the other ResourceManager the active one, and returns when the NodeManager has joined it."""
        assert self.resource_managers > 1, "this cluster has one ResourceManager"
        self.yarn_jvm.ask("fail_over")
        self.active = (self.active + 1) % self.resource_managers
        self.wait_until(lambda: self.yarn_jvm.ask("has_node"))

    def roll_tokens(self, application: str) -> None:
        """Gives the running application master a new token, and then makes it log in again without the old key."""
        self.yarn_jvm.ask("roll_key")
        self.wait_until(lambda: self.yarn_jvm.ask("has_next_token", application))

        # Only its next heartbeat shows that the answer with the token has arrived.
        with_token = self.yarn_jvm.ask("last_response", application)
        self.wait_until(lambda: self.yarn_jvm.ask("last_response", application) > with_token)
        self.yarn_jvm.ask("activate_key")

    def cpu_seconds(self) -> float:
        """What the servers and all containers have used so far."""
        roots = {self.hdfs_jvm.server.process.pid, self.yarn_jvm.server.process.pid}
        return sum(process.cpu_seconds for root in roots for process in process_tree(root))

    def real_spark_submit(self, java_options: str = "") -> tuple[list[str], dict[str, str]]:
        """Spark's own command with `--master yarn`, and its environment. Each of its JVMs gets the options."""
        spark_home = (servers.JARS / "spark").resolve().parent
        command = [str(spark_home / "bin/spark-submit"), "--master", "yarn"]
        env = {**self.env, "SPARK_HOME": str(spark_home), "SPARK_LOCAL_IP": "127.0.0.1"}
        settings = {"spark.yarn.jars": f"local:{spark_home}/jars/*"}

        of_jvms = {"SPARK_LOCAL_IP": "127.0.0.1"}
        if not self.kdc:
            # On Java 25, the threads that serve Python do not inherit the user for whom Spark acts.
            of_jvms["HADOOP_USER_NAME"] = USER
        if options := f"{java_options} {self.kdc.java_option if self.kdc else ''}".strip():
            of_jvms["JAVA_TOOL_OPTIONS"] = options
        for name, value in of_jvms.items():
            settings[f"spark.yarn.appMasterEnv.{name}"] = settings[f"spark.executorEnv.{name}"] = value

        for key, value in settings.items():
            command += ["--conf", f"{key}={value}"]
        return command, env | of_jvms


@contextmanager
def yarn_cluster(
    home: Path | str, *, kerberos: bool = False, resource_managers: int = 1, settings: Mapping[str, object] = {}
) -> Iterator[YarnCluster]:
    """The settings are Hadoop's. Both the servers and the gateway get them."""
    if not (servers.JARS / "yarn").is_dir():
        raise FileNotFoundError(f"there is no {servers.JARS / 'yarn'} (run scripts/get-yarn.sh)")
    home = Path(home).resolve()
    home.mkdir(parents=True, exist_ok=True)

    with ExitStack() as stack:
        kdc = stack.enter_context(start_kdc(home / "kdc")) if kerberos else None
        sites = make_sites(home, lambda: stack.enter_context(servers.reserved_port()), kdc, resource_managers, settings)
        sites.write_for_gateway(home / "conf")
        node_env = _node_environment(home / "conf", kdc)

        hdfs_jvm = stack.enter_context(_start_jvm(home / "servers", sites, node_env, kdc))
        # A JVM has one Kerberos login, and a client must not get away with confusing the two services.
        yarn_jvm = stack.enter_context(_start_jvm(home / "yarn-servers", sites, node_env, kdc)) if kdc else hdfs_jvm
        env = _gateway_environment(home, node_env, kdc)
        cluster = YarnCluster(home, env, kdc, sites, resource_managers, hdfs_jvm, yarn_jvm)

        hdfs_jvm.ask("start_hdfs")
        cluster.make_directory(f"/user/{USER}")
        cluster.make_directory("/tmp", "hdfs", 0o1777)
        cluster.make_directory("/tmp/logs", "yarn", 0o1777)
        cluster.make_directory("/yarn", "yarn", 0o700)
        cluster.wait_until(lambda: hdfs_jvm.ask("has_datanode"))

        yarn_jvm.ask("start_yarn")
        cluster.wait_until(lambda: yarn_jvm.ask("has_node"))
        yield cluster


def _java() -> Path:
    """A shim of a version manager would need the user's environment."""
    java = Path(os.environ["JAVA_HOME"], "bin/java") if "JAVA_HOME" in os.environ else shutil.which("java")
    if not java:
        raise FileNotFoundError("there is no java (run scripts/get-yarn.sh)")
    return Path(java).resolve()


def _java_command(kdc: Kdc | None) -> list[str]:
    return [str(_java()), *servers.JAVA_OPTIONS, *JAVA_ACCESS, *([kdc.java_option] if kdc else [])]


def _node_environment(conf_dir: Path, kdc: Kdc | None) -> dict[str, str]:
    return {
        "PATH": NODE_PATH,
        "LANG": "C.UTF-8",
        "TZ": "UTC",
        "JAVA_HOME": str(_java().parents[1]),
        "HADOOP_CONF_DIR": str(conf_dir),
        "AWS_EC2_METADATA_DISABLED": "true",
        **({"KRB5_CONFIG": str(kdc.krb5_conf)} if kdc else {}),
    }


def _gateway_environment(home: Path, node_env: Mapping[str, str], kdc: Kdc | None) -> dict[str, str]:
    gateway = home / "gateway"
    (gateway / "bin").mkdir(parents=True)
    logging = gateway / "log4j2.properties"
    logging.write_text(f"{servers.LOGGING}appender.out.target = SYSTEM_ERR\n")

    java = [*_java_command(kdc), f"-Dlog4j.configurationFile={logging}", f"-Djava.io.tmpdir={gateway}"]
    class_path = servers.class_path([*servers.HADOOP_JARS, "hdfs/*.jar"])
    command = gateway / "bin/yarn"
    command.write_text(YARN_COMMAND.format(java=shlex.join(java), class_path=shlex.quote(class_path)))
    command.chmod(0o755)

    env = {**node_env, "HOME": str(gateway), "PATH": f"{command.parent}:{node_env['PATH']}"}
    return env | ({"KRB5CCNAME": kdc.kinit(USER)} if kdc else {"HADOOP_USER_NAME": USER})


@contextmanager
def _start_jvm(home: Path, sites: Sites, node_env: Mapping[str, str], kdc: Kdc | None) -> Iterator[Jvm]:
    sites.write_for_servers(home)
    (home / "log4j2.properties").write_text(servers.LOGGING)
    env = {**node_env, "CLASSPATH": f"{home}:{servers.class_path(SERVER_JARS)}"}
    if not kdc:
        # Otherwise the containers' own user would be the superuser of HDFS.
        env["HADOOP_USER_NAME"] = "hdfs"
    log = home / "server.log"

    with servers.reserved_port() as port, log.open("wb") as output:
        command = [sys.executable, reaper.__file__, *_java_command(kdc), "Servers", str(port)]
        # In a session of its own, the reaper survives a signal to the test's process group.
        with subprocess.Popen(
            command, cwd=home, env=env, stdin=subprocess.PIPE, stdout=output, stderr=output, start_new_session=True
        ) as process:
            server = servers.Server(process, log)
            servers.wait_until(lambda: servers.is_listening(port), [server])
            yield Jvm(server, port)
