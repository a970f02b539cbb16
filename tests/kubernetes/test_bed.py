"""The test bed has what the other cases rely on."""

from pathlib import Path

SCRIPT = """
import os, ssl, urllib.error, urllib.request
from pathlib import Path

account = Path("/var/run/secrets/kubernetes.io/serviceaccount")
tls = ssl.create_default_context(cafile=account / "ca.crt")
headers = {"Authorization": "Bearer " + (account / "token").read_text()}

def status(host, resource):
    url = f"https://{host}/api/v1/namespaces/{(account / 'namespace').read_text()}/{resource}"
    try:
        return urllib.request.urlopen(urllib.request.Request(url, headers=headers), context=tls).status
    except urllib.error.HTTPError as error:
        return error.code

print(os.getuid(), status(os.environ["KUBERNETES_SERVICE_HOST"], "pods"), status("kubernetes.default.svc", "secrets"))
Path("/shared/job").write_text(Path("/opt/spark/jobs/repeated_udf.py").read_text())
"""


def test_a_pod_of_the_image_has_its_role_names_and_shared_storage(cluster):
    namespace = cluster.namespace(["pods"])
    container = {
        "name": "main",
        "image": cluster.image,
        "command": ["python", "-c", SCRIPT],
        "volumeMounts": [{"name": "shared", "mountPath": "/shared"}],
    }
    spec = {
        "serviceAccountName": "spark",
        "restartPolicy": "Never",
        "containers": [container],
        "volumes": [{"name": "shared", "hostPath": {"path": str(cluster.shared)}}],
    }
    namespace.create("pods", {"metadata": {"name": "probe"}, "spec": spec})

    assert namespace.wait_for_end("probe") == 0
    assert namespace.logs("probe") == "185 200 403\n"
    assert (cluster.shared / "job").read_text() == Path("jobs/repeated_udf.py").read_text()


def test_the_node_runs_a_driver_and_five_executors(cluster):
    namespace = cluster.namespace()
    requests = {"cpu": "1", "memory": "1408Mi", "ephemeral-storage": "1Gi"}
    spec = {"containers": [{"name": "main", "image": cluster.busybox, "resources": {"requests": requests}}]}
    for index in range(6):
        namespace.create("pods", {"metadata": {"name": f"pod-{index}"}, "spec": spec})

    cluster.wait(lambda: [pod["status"]["phase"] for pod in namespace.pods()] == 6 * ["Running"])


def test_the_cluster_has_neither_the_real_root_nor_a_route_out(cluster):
    inner, outer, _ = Path("/proc/self/uid_map").read_text().split()
    assert inner == "0"
    assert outer != "0"

    _, *routes = Path("/proc/net/route").read_text().splitlines()
    assert {route.split()[0] for route in routes} == {"pods"}
