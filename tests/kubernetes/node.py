"""Stands in for a kubelet and the cluster's DNS: runs a pod's spec under runc, in a network namespace on a bridge."""

import base64
import itertools
import json
import os
import re
import shutil
import ssl
import subprocess
from pathlib import Path
from urllib.request import Request, urlopen

import api_server
from shell import run

BRIDGE = "10.88.0.1"
RUNC = ["runc", "--root=runc"]
CLONE_NEWUSER = 0x10000000
ENOSYS = 38
# What matters here of a runtime's default profile: no new namespaces or mounts.
SECCOMP = {
    "defaultAction": "SCMP_ACT_ALLOW",
    "syscalls": [
        {"names": ["unshare", "setns", "mount", "umount2", "pivot_root"], "action": "SCMP_ACT_ERRNO"},
        {"names": ["clone3"], "action": "SCMP_ACT_ERRNO", "errnoRet": ENOSYS},
        {
            "names": ["clone"],
            "action": "SCMP_ACT_ERRNO",
            "args": [{"index": 0, "value": CLONE_NEWUSER, "valueTwo": CLONE_NEWUSER, "op": "SCMP_CMP_MASKED_EQ"}],
        },
    ],
}


def ip(line):
    run("ip", *line.split())


def bind(source, destination):
    return {"type": "bind", "source": os.path.abspath(source), "destination": destination, "options": ["rbind"]}


class Node:
    def __init__(self, image):
        self.root = Path(run("buildah", "mount", run("buildah", "from", image).strip()).strip())
        self.image = json.loads(run("buildah", "inspect", "--type=image", image))["OCIv1"]["config"]
        self.numbers = itertools.count(2)
        self.names = {}
        self.resolve("localhost", "127.0.0.1")

        os.makedirs("/run/netns", exist_ok=True)
        run("mount", "-t", "tmpfs", "tmpfs", "/run/netns")
        ip("link set lo up")
        ip("link add pods up type bridge")
        ip(f"address add {BRIDGE}/24 dev pods")

    def resolve(self, name, address):
        self.names[name] = address
        Path("hosts").write_text("".join(f"{address} {name}\n" for name, address in self.names.items()))

    def new_network(self):
        """Returns its address, which is also the namespace's name."""
        number = next(self.numbers)
        address = f"10.88.0.{number}"
        ip(f"netns add {address}")
        ip(f"link add pod{number} up master pods type veth peer name eth0 netns {address}")
        ip(f"-n {address} address add {address}/24 dev eth0")
        ip(f"-n {address} link set eth0 up")
        ip(f"-n {address} link set lo up")
        return address


class Pod:
    """Each gets a new address. One with an earlier one's name has its volumes."""

    def __init__(self, node, name, spec):
        self.name = name
        self.spec = spec
        self.address = node.new_network()
        (self.container,) = spec["containers"]

        Path(name).mkdir(exist_ok=True)
        Path(name, "config.json").unlink(missing_ok=True)
        run("runc", "spec", "--bundle", name)
        config = json.loads(Path(name, "config.json").read_text())
        Path(name, "config.json").write_text(json.dumps(self.configured(config, node)))

        with open(f"{name}.log", "a") as log:
            command = [*RUNC, "run", "--bundle", name, name]
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def configured(self, config, node):
        fields = {"metadata.name": self.name, "status.podIP": self.address}
        variables = {own["name"]: fields[own["valueFrom"]["fieldRef"]["fieldPath"]] for own in self.container["env"]}
        # The chart turns these off. Other people's manifests may not.
        variables |= dict.fromkeys(["FIRESTEEL_MASTER_PORT", "FIRESTEEL_WORKER_PORT"], "tcp://10.89.0.9:7077")

        words = self.container["command"] + self.container["args"]
        context = self.spec["securityContext"]
        config["process"] = {
            "args": [re.sub(r"\$\((\w+)\)", lambda found: variables[found[1]], word) for word in words],
            "env": node.image["Env"] + [f"{name}={value}" for name, value in variables.items()],
            "cwd": node.image["WorkingDir"],
            "user": {"uid": context["runAsUser"], "gid": context["runAsGroup"]},
            "capabilities": {},
            "noNewPrivileges": True,
        }

        config["hostname"] = self.name
        config["root"] = {"path": str(node.root), "readonly": True}
        config["mounts"] += [bind(self.volume(own["name"]), own["mountPath"]) for own in self.container["volumeMounts"]]
        config["mounts"] += [bind("hosts", "/etc/hosts"), bind("/dev/null", "/etc/resolv.conf")]
        config["linux"]["seccomp"] = SECCOMP
        (network,) = [own for own in config["linux"]["namespaces"] if own["type"] == "network"]
        network["path"] = f"/run/netns/{self.address}"
        return config

    def volume(self, name):
        (volume,) = [own for own in self.spec["volumes"] if own["name"] == name]
        directory = Path(self.name, name)
        directory.mkdir(exist_ok=True)
        shutil.chown(directory, group=self.spec["securityContext"]["fsGroup"])
        directory.chmod(0o2775)

        if secret := volume.get("secret"):
            for file, content in api_server.get(f"secret/{secret['secretName']}")["data"].items():
                (directory / file).write_bytes(base64.b64decode(content))
                (directory / file).chmod(secret["defaultMode"])
        return directory

    def is_ready(self):
        if self.process.poll() is not None:
            raise RuntimeError(f"{self.name} has ended")

        return self.answers(self.container["readinessProbe"]["httpGet"]["path"], host=self.address)

    def answers(self, path, host):
        probe = self.container["readinessProbe"]["httpGet"]
        url = f"{probe['scheme'].lower()}://{self.address}:{probe['port']}{path}"
        # A kubelet checks no certificate either.
        with urlopen(Request(url, headers={"Host": host}), timeout=3, context=ssl._create_unverified_context()):
            return True

    def delete(self):
        run(*RUNC, "kill", self.name, "TERM")
        assert self.process.wait(self.spec["terminationGracePeriodSeconds"]) == 0
        ip(f"netns delete {self.address}")
