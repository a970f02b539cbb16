"""An MIT KDC, and an HDFS and a Hive Metastore 2.3 that admit only its tickets and their own delegation tokens."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import servers

REALM = "FIRESTEEL.TEST"
USER = "alice"
PRINCIPALS = {
    USER: USER,
    "hdfs": "hdfs/localhost",
    "hive": "hive/localhost",
    "http": "HTTP/localhost",
    "yarn": "yarn/localhost",
}
# Only TCP, because only that port is reserved.
KRB5_CONF = """
[libdefaults]
default_realm = {realm}
dns_canonicalize_hostname = false
dns_lookup_kdc = false
dns_lookup_realm = false
qualify_shortname = ""
rdns = false
udp_preference_limit = 1

[realms]
{realm} = {{
    kdc = 127.0.0.1:{port}
}}
"""
KDC_CONF = """
[realms]
{realm} = {{
    kdc_listen = ""
    kdc_tcp_listen = 127.0.0.1:{port}
    database_name = {home}/principals
    key_stash_file = {home}/stash
}}

[logging]
kdc = STDERR
default = FILE:{home}/admin.log
"""


@dataclass
class Kdc:
    """A `name` is a key of PRINCIPALS."""

    home: Path

    @property
    def krb5_conf(self) -> Path:
        return self.home / "krb5.conf"

    @property
    def java_option(self) -> str:
        return f"-Djava.security.krb5.conf={self.krb5_conf}"

    @property
    def env(self) -> dict[str, str]:
        return {"KRB5_CONFIG": str(self.krb5_conf), "KRB5_KDC_PROFILE": str(self.home / "kdc.conf")}

    def keytab(self, name: str) -> Path:
        return self.home / f"{name}.keytab"

    def kinit(self, name: str) -> str:
        """Returns a value for KRB5CCNAME."""
        cache = f"FILE:{self.home}/{name}.tickets"
        self.call("kinit", "-k", "-t", str(self.keytab(name)), "-c", cache, PRINCIPALS[name])
        return cache

    def call(self, program: str, *arguments: str) -> None:
        subprocess.run([_program(program), *arguments], env=self.env, stdout=subprocess.DEVNULL, check=True)


@dataclass
class SecureCluster:
    kdc: Kdc
    conf_dir: Path

    def login(self) -> dict[str, str]:
        """The variables of USER's shell after kinit."""
        return {
            "KRB5_CONFIG": str(self.kdc.krb5_conf),
            "KRB5CCNAME": self.kdc.kinit(USER),
            "HADOOP_CONF_DIR": str(self.conf_dir),
        }

    def dfs(self, *arguments: str) -> str:
        """What `hdfs dfs` prints for the superuser."""
        class_path = f"{self.conf_dir}:{servers.class_path(servers.HADOOP_JARS)}"
        command = ["-cp", class_path, self.kdc.java_option, "org.apache.hadoop.fs.FsShell", *arguments]
        home = self.conf_dir.with_name("shell")
        home.mkdir(exist_ok=True)
        with servers.java(home, [], *command, KRB5CCNAME=self.kdc.kinit("hdfs")) as shell:
            servers.wait_until(lambda: shell.process.poll() == 0, [shell])
            return shell.log.read_text()


@contextmanager
def start_kdc(home: Path) -> Iterator[Kdc]:
    kdc = Kdc(home)
    home.mkdir()
    with servers.reserved_port() as port:
        kdc.krb5_conf.write_text(KRB5_CONF.format(realm=REALM, port=port))
        (home / "kdc.conf").write_text(KDC_CONF.format(realm=REALM, port=port, home=home))
        kdc.call("kdb5_util", "create", "-s", "-P", "test-password")
        for name, principal in PRINCIPALS.items():
            kdc.call("kadmin.local", "addprinc", "-randkey", principal)
            kdc.call("kadmin.local", "ktadd", "-k", str(kdc.keytab(name)), principal)

        with servers.run(home, [_program("krb5kdc"), "-n"], kdc.env) as server:
            servers.wait_until(lambda: servers.is_listening(port), [server])
            yield kdc


@contextmanager
def secure_cluster(home: Path, protection: str = "authentication") -> Iterator[SecureCluster]:
    """The protection of RPC, Thrift and blocks is `authentication`, `integrity` or `privacy`."""
    core_site, hdfs_site = client_settings(protection)
    hive_site = {
        "hive.metastore.sasl.enabled": "true",
        "hive.metastore.kerberos.principal": f"hive/_HOST@{REALM}",
        "hive.metastore.warehouse.dir": "/warehouse",
    }

    with start_kdc(home / "kdc") as kdc:
        cluster = SecureCluster(kdc, home / "conf")
        settings = {**core_site, **hdfs_site, **hive_site, **server_settings(kdc)}
        with servers.hdfs(home, 1, settings, [kdc.java_option]) as hdfs:
            settings["fs.defaultFS"] = core_site["fs.defaultFS"] = hdfs.url.replace("127.0.0.1", "localhost")
            servers.write_settings(cluster.conf_dir / "core-site.xml", core_site)
            servers.write_settings(cluster.conf_dir / "hdfs-site.xml", hdfs_site)
            cluster.dfs("-Dfs.permissions.umask-mode=000", "-mkdir", "/warehouse", "/tmp", "/user")

            with servers.metastore(home, "2.3", settings, [kdc.java_option]) as metastore:
                hive_site["hive.metastore.uris"] = metastore.uri.replace("127.0.0.1", "localhost")
                servers.write_settings(cluster.conf_dir / "hive-site.xml", hive_site)
                yield cluster


def client_settings(protection: str) -> tuple[dict[str, str], dict[str, str]]:
    """Those of core-site.xml and those of hdfs-site.xml."""
    core_site = {"hadoop.security.authentication": "kerberos", "hadoop.rpc.protection": protection}
    hdfs_site = {
        "dfs.namenode.kerberos.principal": f"hdfs/_HOST@{REALM}",
        "dfs.datanode.kerberos.principal": f"hdfs/_HOST@{REALM}",
        "dfs.block.access.token.enable": "true",
        "dfs.data.transfer.protection": protection,
        "dfs.encrypt.data.transfer.cipher.suites": "AES/CTR/NoPadding",
        "dfs.replication": "1",
    }
    return core_site, hdfs_site


def server_settings(kdc: Kdc) -> dict[str, object]:
    """A server would take the machine's name for _HOST."""
    return {
        "dfs.namenode.kerberos.principal": f"hdfs/localhost@{REALM}",
        "dfs.namenode.keytab.file": kdc.keytab("hdfs"),
        "dfs.datanode.kerberos.principal": f"hdfs/localhost@{REALM}",
        "dfs.datanode.keytab.file": kdc.keytab("hdfs"),
        "dfs.web.authentication.kerberos.principal": f"HTTP/localhost@{REALM}",
        "dfs.web.authentication.kerberos.keytab": kdc.keytab("http"),
        "hive.metastore.kerberos.principal": f"hive/localhost@{REALM}",
        "hive.metastore.kerberos.keytab.file": kdc.keytab("hive"),
        "hive.warehouse.subdir.inherit.perms": "false",
        "hadoop.proxyuser.hive.hosts": "127.0.0.1",
        "hadoop.proxyuser.hive.users": USER,
        # It spares the web UI a certificate. Blocks still need SASL.
        "ignore.secure.ports.for.testing": "true",
    }


def _program(name: str) -> Path:
    return servers.installed(servers.CONDA, f"krb5/*bin/{name}")[0]
