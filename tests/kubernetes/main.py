"""The chart's pods through a leader's new address and a worker's SIGTERM. scripts/test-kubernetes.sh runs it."""

import json
import os
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

import api_server
from node import BRIDGE, RUNC, Node, Pod
from shell import eventually, run

HERE = Path(__file__).resolve().parent
CHART = HERE / "../../scripts/chart"
IMAGE = sys.argv[1]


def install(programs):
    api_server.start(BRIDGE)
    with unittest.TestCase().assertRaisesRegex(AssertionError, "violates PodSecurity"):
        api_server.admit({"containers": [{"name": "plain", "image": IMAGE}]})

    run(programs / "firesteel-master", "init-security", "security", "--host=firesteel.spark.svc")
    for role in ["master", "worker"]:
        run("kubectl", "create", "secret", "generic", f"firesteel-{role}", f"--from-file=security/{role}")
    run("helm", "install", "firesteel", CHART, f"--set=image={IMAGE}")


def restore(node, name):
    run("helm", "upgrade", "firesteel", CHART, "--reuse-values", "--set=master.maintenance=true")
    pod = Pod(node, name, api_server.pod_of("statefulset/firesteel-master"))
    shutil.copyfile("masters.backup", f"{name}/data/backup")
    eventually(lambda: run(*RUNC, "exec", name, "id"))

    directories = ["--data-dir=/var/lib/firesteel/master", "--security-dir=/etc/firesteel"]
    print(run(*RUNC, "exec", name, "firesteel-master", "restore", "/var/lib/firesteel/backup", *directories))
    pod.delete()


def check(node):
    def announce(master):
        node.resolve(f"{master.name}.firesteel-masters.spark.svc", master.address)

    def submit(*arguments, role="operate"):
        """From outside: no pod's name resolves here, and the one address is a follower's."""
        url = f"firesteel://{entrance.address}"
        return run(programs / "submit", "--master", url, f"--security-dir=security/{role}", *arguments)

    programs = node.root / "opt/firesteel/bin"
    install(programs)
    master_spec = api_server.pod_of("statefulset/firesteel-master")
    worker_spec = api_server.pod_of("deployment/firesteel-worker")
    print("the API server has admitted the pods at the level restricted")

    masters = [Pod(node, f"firesteel-master-{index}", master_spec) for index in range(3)]
    entrance = masters[0]
    node.resolve("firesteel.spark.svc", entrance.address)
    workers = [Pod(node, f"firesteel-worker-{index}", worker_spec) for index in range(2)]
    # The masters' names resolve late.
    eventually(lambda: all(Path(f"{pod.name}.log").read_text() for pod in masters + workers))
    for master in masters:
        announce(master)
    eventually(lambda: all(pod.is_ready() for pod in masters + workers))
    eventually(lambda: submit("workers").count("ALIVE") == 2)
    assert entrance.answers("/login", host="firesteel.spark.svc")
    print(submit("masters") + submit("workers"))

    (row,) = [row for row in submit("masters").splitlines() if "leader" in row]
    (leader,) = [pod for pod in masters if pod.name in row]
    entrance = next(pod for pod in masters if pod is not leader)
    job = submit("--deploy-mode=cluster", "--detach", HERE / "job.py", 40).strip()
    eventually(lambda: "right" in submit("logs", job))

    leader.delete()
    moved = Pod(node, leader.name, master_spec)
    announce(moved)
    eventually(lambda: moved.is_ready() and submit("masters").count("alive") == 3)
    print(f"{moved.name} is back at another address")

    driver = json.loads(submit("status", job, "-o", "json"))["driver_worker"]
    (other,) = [pod for pod in workers if f"-{pod.address}-" not in driver]
    other.delete()
    assert json.loads(submit("status", job, "-o", "json"))["state"] == "RUNNING"
    print(f"{other.name} has drained and ended")

    submit("wait", job)
    result = submit("result", job)
    assert "key is hidden" in result, result
    print(f"all {result.count('right')} queries were right")

    submit("masters", "backup", "masters.backup", role="admin")
    for pod in [moved if pod is leader else pod for pod in masters]:
        pod.delete()
        shutil.rmtree(pod.name)

    restore(node, masters[0].name)
    masters = [Pod(node, pod.name, master_spec) for pod in masters]
    entrance = masters[1]
    for master in masters:
        announce(master)
    eventually(lambda: submit("masters").count("alive") == 3)
    assert json.loads(submit("status", job, "-o", "json"))["state"] == "FINISHED"
    print("three masters are back from a backup")


with tempfile.TemporaryDirectory() as directory:
    os.chdir(directory)
    try:
        check(Node(IMAGE))
    except BaseException:
        for log in sorted(Path().glob("*.log")):
            print(f"--- {log}\n{log.read_text()[-2000:]}")
        raise
    finally:
        for container in run(*RUNC, "list", "--quiet").split():
            run(*RUNC, "delete", "--force", container)
