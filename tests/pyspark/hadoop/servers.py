"""HDFS, Hive Metastore, MinIO and Unity Catalog on free loopback ports, as scripts/get-hadoop.sh installs them.

A server is killed when its `with` block ends, or the thread that started it.
"""

import json
import os
import shutil
import socket
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection
from pathlib import Path
from xml.sax.saxutils import escape

JARS = Path(__file__).resolve().parents[3] / os.environ.get("CARGO_TARGET_DIR", "target") / "hadoop"
CONDA = JARS.parent / "conda"
START_SECONDS = 120
JAVA_OPTIONS = [
    "-XX:TieredStopAtLevel=1",
    "-XX:+UseSerialGC",
    "-XX:-UsePerfData",
    "-Xverify:none",
    "-Xmx512m",
    "-Djava.net.preferIPv4Stack=true",
    "-Djava.io.tmpdir=.",
    "-Dderby.system.durability=test",
    "-Dlog4j.configurationFile=log4j2.properties",
]
LOGGING = """
appender.out.type = Console
appender.out.name = out
appender.out.layout.type = PatternLayout
appender.out.layout.pattern = %d %p %c{1}: %m%n
rootLogger = INFO, out
"""
HADOOP_JARS = ["spark/hadoop-client-*", "spark/log4j-*", "spark/slf4j-api-*", "spark/jcl-over-slf4j-*"]
HDFS_JARS = [*HADOOP_JARS, "hdfs/web", "hdfs/*.jar"]
METASTORE_4_JARS = [*HADOOP_JARS, "spark/derby*", "metastore-4.0.0/*.jar", "spark/commons-*", "s3a/*.jar"]
METASTORE_JARS = {
    "2.3": ["loopback", "spark/*.jar", "s3a/*.jar"],
    "4.0.0": METASTORE_4_JARS,
    "4.0.1": ["metastore-4.0.1/*.jar", *METASTORE_4_JARS],
}
S3A_SETTINGS = {
    # Without these two, S3A may ask EC2's metadata service.
    "fs.s3a.aws.credentials.provider": "org.apache.hadoop.fs.s3a.SimpleAWSCredentialsProvider",
    "fs.s3a.endpoint.region": "us-east-1",
    "fs.s3a.input.stream.type": "classic",
    "fs.s3a.path.style.access": "true",
}
NAMENODE = "org.apache.hadoop.hdfs.server.namenode.NameNode"
DATANODE = "org.apache.hadoop.hdfs.server.datanode.DataNode"
HIVE = "org.apache.hadoop.hive.metastore"


@dataclass
class Server:
    process: subprocess.Popen[bytes]
    log: Path

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def log_tail(self) -> str:
        return f"\n--- {self.log}\n{self.log.read_text(errors='replace')[-6000:]}"


@dataclass
class HdfsCluster:
    url: str
    namenode: Server
    datanodes: list[Server]


@dataclass
class HiveMetastore:
    uri: str


@contextmanager
def hdfs(
    directory: Path | str, datanodes: int = 1, settings: Mapping[str, object] = {}, java_options: Sequence[str] = ()
) -> Iterator[HdfsCluster]:
    """An empty file system, whose superuser is the user of this process."""
    home = Path(directory).resolve()
    with ExitStack() as stack:
        url = f"hdfs://127.0.0.1:{stack.enter_context(reserved_port())}"
        http_port = stack.enter_context(reserved_port())
        defaults = hdfs_settings(url, http_port, datanodes)

        def start(name: str, *arguments: str) -> Server:
            for file in ("core-site.xml", "hdfs-site.xml"):
                write_settings(home / name / file, {**defaults, **settings})
            return stack.enter_context(java(home / name, HDFS_JARS, *java_options, *arguments))

        formatter = start("namenode", NAMENODE, "-format", "-nonInteractive")
        workers = [start(f"datanode-{n}", DATANODE) for n in range(datanodes)]
        wait_until(lambda: formatter.process.poll() == 0, [formatter])

        namenode = start("namenode", NAMENODE)
        wait_until(lambda: _writable_datanodes(http_port) == datanodes, [namenode, *workers])
        yield HdfsCluster(url, namenode, workers)


def hdfs_settings(url: str, http_port: int, datanodes: int) -> dict[str, object]:
    return {
        "fs.defaultFS": url,
        "hadoop.tmp.dir": "${user.dir}",
        "ipc.client.connect.retry.interval": 200,
        "ipc.client.connect.max.retries": 5 * START_SECONDS,
        "dfs.replication": min(datanodes, 2),
        "dfs.namenode.avoid.write.stale.datanode": "true",
        "dfs.namenode.stale.datanode.interval": 3000,
        "dfs.permissions.enabled": "true",
        "dfs.heartbeat.interval": "1s",
        "dfs.namenode.http-address": f"127.0.0.1:{http_port}",
        "dfs.namenode.fs-limits.min-block-size": 512,
        "dfs.namenode.redundancy.considerLoad": "false",
        "dfs.datanode.hostname": "127.0.0.1",
        "dfs.datanode.address": "127.0.0.1:0",
        "dfs.datanode.ipc.address": "127.0.0.1:0",
        "dfs.datanode.http.address": "127.0.0.1:0",
    }


@contextmanager
def metastore(
    directory: Path | str, version: str = "2.3", settings: Mapping[str, object] = {}, java_options: Sequence[str] = ()
) -> Iterator[HiveMetastore]:
    """An empty metastore over Derby, of a version in METASTORE_JARS. The settings are Hadoop's and Hive's."""
    home = Path(directory).resolve() / f"metastore-{version}"
    defaults = {
        "javax.jdo.option.ConnectionURL": "jdbc:derby:memory:metastore;create=true",
        "datanucleus.schema.autoCreateAll": "true",
        # PySpark lacks the default pool, BoneCP.
        "datanucleus.connectionPoolingType": "HikariCP",
        "hadoop.tmp.dir": home,
        "hive.async.log.enabled": "false",
        "hive.hmshandler.retry.interval": "100ms",
        "hive.metastore.schema.verification": "false",
        "hive.metastore.server.min.threads": 4,
        "hive.metastore.warehouse.dir": f"file:{home}/warehouse",
        **S3A_SETTINGS,
        # Only 4.0 reads the rest. Its default classes are in the query engine, which is not installed.
        "metastore.thrift.bind.host": "127.0.0.1",
        "metastore.expression.proxy": f"{HIVE}.DefaultPartitionExpressionProxy",
        "metastore.task.threads.always": f"{HIVE}.events.EventCleanerTask",
        "metastore.task.threads.remote": f"{HIVE}.events.EventCleanerTask",
    }
    if version != "2.3":
        shutil.copytree(installed(JARS, "metastore-4.0.0/database")[0], home / "database")
        defaults["javax.jdo.option.ConnectionURL"] = "jdbc:derby:database"
        defaults["datanucleus.schema.autoCreateAll"] = "false"
    for name in ("core-site.xml", "hive-site.xml"):
        write_settings(home / name, {**defaults, **settings})

    with (
        reserved_port() as port,
        java(home, METASTORE_JARS[version], *java_options, f"{HIVE}.HiveMetaStore", "-p", str(port)) as server,
    ):
        wait_until(lambda: is_listening(port), [server])
        yield HiveMetastore(f"thrift://127.0.0.1:{port}")


@contextmanager
def minio(home: Path) -> Iterator[dict[str, str]]:
    """Yields Hadoop's settings that make its empty bucket the default file system."""
    key = "minio-test-key"
    env = {"MINIO_ROOT_USER": key, "MINIO_ROOT_PASSWORD": key, "HOME": str(home)}
    env |= {"MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MINIO_CI_CD": "on"}
    (home / "data/lake").mkdir(parents=True)
    (program,) = installed(CONDA, "minio-server/bin/minio")

    with (
        reserved_port() as port,
        run(home, [program, "server", "--address", f"127.0.0.1:{port}", "data"], env) as server,
    ):
        wait_until(lambda: _answers(port, "/minio/health/cluster"), [server])
        yield {
            **S3A_SETTINGS,
            "fs.defaultFS": "s3a://lake",
            "fs.s3a.endpoint": f"http://127.0.0.1:{port}",
            "fs.s3a.access.key": key,
            "fs.s3a.secret.key": key,
        }


@contextmanager
def unity(home: Path, settings: Mapping[str, str] = {}) -> Iterator[str]:
    """Yields the URL of a Unity Catalog server that has no catalog and checks no token."""
    properties = {"server.env": "test", "server.authorization": "disable", **settings}
    (home / "etc/conf").mkdir(parents=True)
    (home / "etc/conf/server.properties").write_text("".join(f"{k}={v}\n" for k, v in properties.items()))

    with reserved_port() as port:
        url = f"http://127.0.0.1:{port}"
        # Otherwise it may ask AWS for the region of a bucket.
        with java(home, ["loopback", "unity/*.jar"], "LoopbackUnity", str(port), AWS_ENDPOINT_URL=url) as server:
            wait_until(lambda: _answers(port, "/api/2.1/unity-catalog/catalogs"), [server])
            yield url


def installed(directory: Path, pattern: str) -> list[Path]:
    found = sorted(directory.glob(pattern))
    if not found:
        raise FileNotFoundError(f"there is no {directory / pattern} (run scripts/get-hadoop.sh --all)")
    return found


def class_path(jars: list[str]) -> str:
    return ":".join(str(jar) for pattern in jars for jar in installed(JARS, pattern))


def java(home: Path, jars: list[str], *arguments: str, **env: str) -> AbstractContextManager[Server]:
    (home / "log4j2.properties").write_text(LOGGING)
    return run(home, ["java", *JAVA_OPTIONS, *arguments], {"CLASSPATH": f"{home}:{class_path(jars)}", **env})


@contextmanager
def run(home: Path, command: Sequence[Path | str], env: Mapping[str, str]) -> Iterator[Server]:
    command = ["setpriv", "--pdeathsig", "KILL", *command]
    # The user's HADOOP_*, HIVE_* and AWS_* variables describe other servers.
    env = {"PATH": os.environ["PATH"], "LC_ALL": "C.UTF-8", "AWS_EC2_METADATA_DISABLED": "true", **env}
    log = home / "server.log"
    with log.open("wb") as output:
        process = subprocess.Popen(command, cwd=home, env=env, stdin=subprocess.DEVNULL, stdout=output, stderr=output)

    server = Server(process, log)
    try:
        yield server
    finally:
        server.kill()


@contextmanager
def reserved_port() -> Iterator[int]:
    """Linux gives a bound port to nobody else, but with SO_REUSEADDR a server can still listen on it."""
    with socket.socket() as holder:
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        yield holder.getsockname()[1]


def write_settings(file: Path, settings: Mapping[str, object]) -> None:
    lines = [f"<property><name>{k}</name><value>{escape(str(v))}</value></property>\n" for k, v in settings.items()]
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(f"<configuration>\n{''.join(lines)}</configuration>\n")


def wait_until(is_ready: Callable[[], bool], servers: list[Server]) -> None:
    deadline = time.monotonic() + START_SECONDS
    while not is_ready():
        for server in servers:
            if code := server.process.poll():
                raise RuntimeError(f"a server has ended with code {code}{server.log_tail()}")
        if time.monotonic() > deadline:
            raise TimeoutError(f"not ready after {START_SECONDS} s{''.join(s.log_tail() for s in servers)}")
        time.sleep(0.2)


def is_listening(port: int) -> bool:
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


def _answers(port: int, path: str) -> bool:
    try:
        with closing(HTTPConnection("127.0.0.1", port, timeout=5)) as connection:
            connection.request("GET", path)
            return connection.getresponse().status == 200
    except OSError:
        return False


def _writable_datanodes(http_port: int) -> int:
    """A registered DataNode gets no blocks before its first heartbeat has reported its capacity."""
    try:
        with closing(HTTPConnection("127.0.0.1", http_port, timeout=5)) as connection:
            connection.request("GET", "/jmx?get=Hadoop:service=NameNode,name=NameNodeInfo::LiveNodes")
            nodes = json.loads(json.load(connection.getresponse())["beans"][0]["LiveNodes"])
    except (OSError, LookupError, ValueError):
        return 0
    return sum(node["capacity"] > 0 for node in nodes.values())
