"""The chart's pods through a leader's new address and a worker's SIGTERM. scripts/test-kubernetes.sh runs it."""

import json
import os
import sys
import tempfile
import unittest
from pathlib import Path

import api_server
from node import BRIDGE, RUNC, Node, Pod
from shell import eventually, run

HERE = Path(__file__).resolve().parent
IMAGE = sys.argv[1]


def install(programs):
    api_server.start(BRIDGE)
    with unittest.TestCase().assertRaisesRegex(AssertionError, "violates PodSecurity"):
        api_server.admit({"containers": [{"name": "plain", "image": IMAGE}]})

    run(programs / "firesteel-master", "init-security", "security")
    for role in ["master", "worker"]:
        run("kubectl", "create", "secret", "generic", f"firesteel-{role}", f"--from-file=security/{role}")
    run("helm", "install", "firesteel", HERE / "../../scripts/chart", f"--set=image={IMAGE}")


def check(node):
    def announce(master):
        node.resolve(f"{master.name}.firesteel-masters.spark.svc", master.address)

    def submit(*arguments):
        """From outside: no pod's name resolves here, and the one address is a follower's."""
        url = f"firesteel://{entrance.address}"
        return run(programs / "submit", "--master", url, "--security-dir=security/operate", *arguments)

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
