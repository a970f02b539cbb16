"""Starts the programs of a cluster with one node. They end with the pid namespace that run.py has made."""

import json
import secrets
import socket
import subprocess
from pathlib import Path

import images
from shell import run

STATE = Path("/var/lib/cluster")
LOGS = Path("/var/log/cluster")
KUBECONFIG = STATE / "kubeconfig"
AUTHORITY = STATE / "authority.crt"
TOKEN = secrets.token_hex()

NODE = "node"
# The node's address is also the pods' gateway and name server.
NODE_ADDRESS = "10.88.0.1"
POD_RANGE = "10.88.0.0/16"
SERVICE_RANGE = "10.89.0.0/24"
API_SERVICE_ADDRESS = "10.89.0.1"
URL = f"https://{NODE_ADDRESS}:443"
CONTAINERD_SOCKET = "/run/containerd/containerd.sock"

CORES = 16
MEMORY_GIB = 64
CONTROLLERS = [
    "deployment",
    "disruption",
    "endpointslice",
    "garbagecollector",
    "job",
    "namespace",
    "persistentvolume-binder",
    "pvc-protection",
    "replicaset",
    "resourcequota",
    "root-ca-cert-publisher",
    "serviceaccount",
    "statefulset",
]

running = {}


def start(name, *command):
    LOGS.mkdir(exist_ok=True)
    with open(LOGS / f"{name}.log", "w") as log:
        # A session of its own keeps Ctrl-C away, so that pytest can still report on the cluster.
        running[name] = subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=STATE, start_new_session=True
        )


def check_alive():
    for name, process in running.items():
        if process.poll() is not None:
            raise RuntimeError(f"{name} has ended: {(LOGS / f'{name}.log').read_text()[-3000:]}")


def describe():
    return "\n".join(f"--- {name}\n{(LOGS / f'{name}.log').read_text()[-2000:]}" for name in running)


def write(name, content):
    path = STATE / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(content if isinstance(content, str) else json.dumps(content))
    return path


def kubeconfig(token, namespace):
    return {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "test", "cluster": {"server": URL, "certificate-authority": str(AUTHORITY)}}],
        "users": [{"name": "test", "user": {"token": token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": namespace}}],
        "current-context": "test",
    }


def make_network():
    run("ip", "link", "set", "lo", "up")
    # Without an address of its own, a bridge takes that of a pod, and changes it when the pod ends.
    run("ip", "link", "add", "pods", "address", "02:00:00:00:00:01", "up", "type", "bridge")
    run("ip", "address", "add", f"{NODE_ADDRESS}/16", "dev", "pods")
    run("ip", "route", "add", SERVICE_RANGE, "dev", "pods")
    # Pods reach the API server also before kube-proxy has written its rules.
    run("ip", "address", "add", f"{API_SERVICE_ADDRESS}/32", "dev", "lo")

    run("mount", "--bind", write("hosts", f"127.0.0.1 localhost\n{NODE_ADDRESS} {NODE}\n"), "/etc/hosts")
    run("mount", "--bind", write("resolv.conf", f"nameserver {NODE_ADDRESS}\n"), "/etc/resolv.conf")


def make_certificates():
    """The server's certificate has an authority, because rustls refuses one that is its own."""
    new_key = ["openssl", "req", "-x509", "-nodes", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
    usage = ["-addext", "keyUsage=critical,keyCertSign"]
    run(*new_key, *usage, "-subj", "/CN=authority", "-keyout", "authority.key", "-out", AUTHORITY, cwd=STATE)

    names = f"IP:{NODE_ADDRESS},IP:{API_SERVICE_ADDRESS},IP:127.0.0.1,DNS:localhost,DNS:{NODE},DNS:kubernetes"
    names += ",DNS:kubernetes.default,DNS:kubernetes.default.svc,DNS:kubernetes.default.svc.cluster.local"
    extensions = ["-addext", f"subjectAltName={names}", "-addext", "basicConstraints=critical,CA:FALSE"]
    signer = ["-CA", AUTHORITY, "-CAkey", "authority.key"]
    run(*new_key, *signer, *extensions, "-subj", "/CN=server", "-keyout", "server.key", "-out", "server.crt", cwd=STATE)


def start_api_server():
    write("tokens.csv", f"{TOKEN},admin,1,system:masters\n")
    write(KUBECONFIG, kubeconfig(TOKEN, "default"))
    make_certificates()

    start("etcd", "etcd", "--data-dir=etcd")
    start(
        "api-server",
        "kube-apiserver",
        "--etcd-servers=http://127.0.0.1:2379",
        f"--advertise-address={NODE_ADDRESS}",
        "--secure-port=443",
        "--tls-cert-file=server.crt",
        "--tls-private-key-file=server.key",
        f"--client-ca-file={AUTHORITY}",
        "--token-auth-file=tokens.csv",
        "--authorization-mode=RBAC",
        f"--service-cluster-ip-range={SERVICE_RANGE}",
        "--service-account-key-file=server.crt",
        "--service-account-signing-key-file=server.key",
        "--service-account-issuer=https://kubernetes.default.svc",
        # Without the controller of nodes, nothing would take the taint `not-ready` away.
        "--disable-admission-plugins=TaintNodesByCondition",
        # Spark's own client cannot watch with it and etcd 3.4.
        "--feature-gates=WatchList=false",
    )


def start_containerd():
    bridge = {
        "type": "bridge",
        "bridge": "pods",
        "isGateway": True,
        "hairpinMode": True,
        "ipam": {"type": "host-local", "subnet": POD_RANGE, "routes": [{"dst": "0.0.0.0/0"}]},
    }
    write("cni/pods.conflist", {"cniVersion": "1.0.0", "name": "pods", "plugins": [bridge]})
    config = f"""
        version = 2
        disabled_plugins = ["io.containerd.internal.v1.opt"]
        [plugins."io.containerd.grpc.v1.cri"]
        sandbox_image = "{images.BUSYBOX}"
        disable_cgroup = true
        disable_apparmor = true
        restrict_oom_score_adj = true
        cni = {{ bin_dir = "/usr/lib/cni", conf_dir = "{STATE}/cni" }}
    """
    start("containerd", "containerd", "--config", write("containerd.toml", config))


def containerd_listens():
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(CONTAINERD_SOCKET)
    return True


def start_controllers():
    shared = [f"--kubeconfig={KUBECONFIG}", "--leader-elect=false", "--secure-port=0"]
    controllers = f"--controllers={','.join(CONTROLLERS)}"
    start("controller-manager", "kube-controller-manager", *shared, controllers, f"--root-ca-file={AUTHORITY}")
    start("scheduler", "kube-scheduler", *shared)


def start_kubelet():
    config = {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "containerRuntimeEndpoint": f"unix://{CONTAINERD_SOCKET}",
        # Without control groups, the code that resizes pods can crash the kubelet, also when no pod is resized.
        "featureGates": {"KubeletInUserNamespace": True, "InPlacePodVerticalScaling": False},
        "cgroupsPerQOS": False,
        "enforceNodeAllocatable": [],
        "localStorageCapacityIsolation": False,
        "failSwapOn": False,
        # The host's free disk and memory must not evict pods or remove images.
        "evictionHard": {"memory.available": "0%"},
        "imageGCHighThresholdPercent": 100,
        "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
        "authorization": {"mode": "AlwaysAllow"},
        "tlsCertFile": str(STATE / "server.crt"),
        "tlsPrivateKeyFile": str(STATE / "server.key"),
        "clusterDNS": [NODE_ADDRESS],
        "clusterDomain": "cluster.local",
        "volumePluginDir": str(STATE / "volume-plugins"),
        "makeIPTablesUtilChains": False,
    }
    flags = [
        f"--config={write('kubelet.json', config)}",
        f"--kubeconfig={KUBECONFIG}",
        f"--node-ip={NODE_ADDRESS}",
        "--node-labels=topology.kubernetes.io/zone=a",
    ]

    # The kubelet overwrites a patch of its cores and memory, so it alone sees a larger machine.
    describe_large_machine()
    script = 'mount --bind system /sys/devices/system && mount --bind meminfo /proc/meminfo && exec kubelet "$@"'
    start("kubelet", "unshare", "--mount", "--propagation=unchanged", "sh", "-c", script, "sh", *flags)


def describe_large_machine():
    _, *other_lines = Path("/proc/meminfo").read_text().splitlines(keepends=True)
    write("meminfo", "".join([f"MemTotal: {MEMORY_GIB << 20} kB\n", *other_lines]))

    write("system/cpu/online", f"0-{CORES - 1}\n")
    for core in range(CORES):
        write(f"system/cpu/cpu{core}/topology/core_id", f"{core}\n")
        write(f"system/cpu/cpu{core}/topology/physical_package_id", "0\n")


def start_services():
    start(
        "proxy",
        "kube-proxy",
        f"--kubeconfig={KUBECONFIG}",
        f"--cluster-cidr={POD_RANGE}",
        # Answers then pass the node also where the bridge does not show its packets to iptables.
        "--masquerade-all",
        # These are settings of the host, which a user namespace cannot change.
        "--conntrack-max-per-core=0",
        "--conntrack-tcp-timeout-established=0",
        "--conntrack-tcp-timeout-close-wait=0",
    )

    corefile = f"""
        cluster.local {{
            bind {NODE_ADDRESS}
            kubernetes {{
                kubeconfig {KUBECONFIG} test
            }}
        }}
        . {{
            bind {NODE_ADDRESS}
            template ANY ANY {{
                rcode NXDOMAIN
            }}
        }}
    """
    start("dns", "coredns", "-conf", write("Corefile", corefile))
