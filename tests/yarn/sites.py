"""The settings of the bed's servers, and those that its users see."""

import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

import kerberos
import servers

Settings = dict[str, object]

NODE_PATH = f"{servers.JARS.parent / 'pyspark/bin'}:{os.environ['PATH']}"
ROLLING_INTERVAL = "yarn.resourcemanager.am-rm-tokens.master-key-rolling-interval-secs"
MASTER_EXPIRY = "yarn.am.liveness-monitor.expiry-interval-ms"
ADDRESSES = ["address", "scheduler.address", "resource-tracker.address", "admin.address", "webapp.address"]
# A real node has /etc/krb5.conf instead of the last one.
NODE_VARIABLES = ["JAVA_HOME", "HADOOP_CONF_DIR", "LANG", "TZ", "AWS_EC2_METADATA_DISABLED", "KRB5_CONFIG"]
SERVER_DEFAULTS: Settings = {
    "hadoop.security.group.mapping": "org.apache.hadoop.security.NullGroupsMapping",
    "dfs.namenode.safemode.extension": 0,
    "yarn.nodemanager.hostname": "localhost",
    "yarn.nodemanager.address": "localhost:0",
    "yarn.nodemanager.localizer.address": "localhost:0",
    "yarn.nodemanager.webapp.address": "localhost:0",
    "yarn.nodemanager.env-whitelist": ",".join(NODE_VARIABLES),
    # The NodeManager's own PATH yields to the default of bash.
    "yarn.nodemanager.admin-env.PATH": NODE_PATH,
    # Hadoop's start scripts set this.
    "yarn.nodemanager.admin-env": "MALLOC_ARENA_MAX=4",
    "yarn.nodemanager.resource.memory-mb": 200 * 1024,
    "yarn.nodemanager.resource.cpu-vcores": 100,
    "yarn.nodemanager.pmem-check-enabled": "true",
    # Otherwise the NodeManager leaves that check to cgroups, which it does not have here.
    "yarn.nodemanager.resource.memory.enforced": "false",
    "yarn.nodemanager.vmem-check-enabled": "false",
    "yarn.nodemanager.disk-health-checker.enable": "false",
    "yarn.nodemanager.disk-health-checker.max-disk-utilization-per-disk-percentage": 100,
    # The helpers read the node's copy, also after aggregation.
    "yarn.log-aggregation.enable-local-cleanup": "false",
    "yarn.scheduler.capacity.maximum-am-resource-percent": 1,
    "yarn.scheduler.capacity.root.queues": "default,etl",
    **{
        f"yarn.scheduler.capacity.root.{queue}.{key}": value
        for queue in ("default", "etl")
        for key, value in {"capacity": 50, "maximum-capacity": 100, "user-limit-factor": 2}.items()
    },
}


@dataclass
class Sites:
    """The servers read `shared` too."""

    shared: Settings = field(default_factory=dict)
    of_servers: Settings = field(default_factory=dict)

    def write_for_gateway(self, directory: Path) -> None:
        files: dict[str, Settings] = {"core": {}, "hdfs": {}, "yarn": {}}
        for key, value in self.shared.items():
            files[{"dfs": "hdfs", "yarn": "yarn"}.get(key.split(".")[0], "core")][key] = value
        for name, settings in files.items():
            servers.write_settings(directory / f"{name}-site.xml", settings)

    def write_for_servers(self, directory: Path) -> None:
        for name in ("core-site.xml", "hdfs-site.xml", "yarn-site.xml", "capacity-scheduler.xml"):
            servers.write_settings(directory / name, self.shared | self.of_servers)


def make_sites(
    home: Path, new_port: Callable[[], int], kdc: kerberos.Kdc | None, managers: int, settings: Mapping[str, object]
) -> Sites:
    url = f"hdfs://localhost:{new_port()}"
    sites = Sites(of_servers=servers.hdfs_settings(url, new_port(), 1) | SERVER_DEFAULTS)
    # It is for a DataNode that starts before its NameNode.
    del sites.of_servers["ipc.client.connect.max.retries"]
    sites.of_servers["yarn.nodemanager.local-dirs"] = home / "local"
    sites.of_servers["yarn.nodemanager.log-dirs"] = home / "logs"
    sites.shared = {
        "fs.defaultFS": url,
        "dfs.replication": 1,
        "yarn.log-aggregation-enable": "true",
        "yarn.scheduler.maximum-allocation-mb": 16 * 1024,
        "yarn.scheduler.maximum-allocation-vcores": 16,
    }

    for suffix in manager_suffixes(managers):
        sites.shared[f"yarn.resourcemanager.hostname{suffix}"] = "localhost"
        sites.shared |= {f"yarn.resourcemanager.{name}{suffix}": f"localhost:{new_port()}" for name in ADDRESSES}
    if managers > 1:
        _add_high_availability(sites, managers)
    if kdc:
        _add_kerberos(sites, kdc, str(settings.get("hadoop.rpc.protection", "authentication")))
    if ROLLING_INTERVAL in settings:
        # YARN refuses an interval of up to three times the expiry.
        sites.shared[MASTER_EXPIRY] = int(str(settings[ROLLING_INTERVAL])) * 1000 // 3 - 1

    sites.shared |= settings
    sites.of_servers |= settings
    return sites


def manager_suffixes(managers: int) -> list[str]:
    return [f".rm{number + 1}" for number in range(managers)] if managers > 1 else [""]


def _add_high_availability(sites: Sites, managers: int) -> None:
    sites.shared |= {
        "yarn.resourcemanager.ha.enabled": "true",
        "yarn.resourcemanager.ha.rm-ids": ",".join(suffix[1:] for suffix in manager_suffixes(managers)),
        "yarn.resourcemanager.ha.automatic-failover.enabled": "false",
        "yarn.resourcemanager.cluster-id": "bed",
    }
    sites.of_servers |= {
        "yarn.resourcemanager.recovery.enabled": "true",
        "yarn.resourcemanager.work-preserving-recovery.enabled": "true",
        # A new ResourceManager would give out no container for ten seconds.
        "yarn.resourcemanager.work-preserving-recovery.scheduling-wait-ms": 0,
        "yarn.resourcemanager.fs.state-store.uri": "/yarn",
        "yarn.client.failover-sleep-base-ms": 100,
        "yarn.client.failover-sleep-max-ms": 500,
    }


def _add_kerberos(sites: Sites, kdc: kerberos.Kdc, protection: str) -> None:
    core_site, hdfs_site = kerberos.client_settings(protection)
    sites.shared |= core_site | hdfs_site
    sites.of_servers |= kerberos.server_settings(kdc)
    for server in ("resourcemanager", "nodemanager"):
        sites.shared[f"yarn.{server}.principal"] = f"yarn/_HOST@{kerberos.REALM}"
        sites.of_servers[f"yarn.{server}.principal"] = f"yarn/localhost@{kerberos.REALM}"
        sites.of_servers[f"yarn.{server}.keytab"] = kdc.keytab("yarn")
