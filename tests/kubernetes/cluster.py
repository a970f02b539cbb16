"""What tests do with the cluster."""

import itertools
import json
import os
import socket
import ssl
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import daemons
import images
from shell import eventually, run

SPARK_RESOURCES = ("pods", "pods/log", "services", "configmaps", "persistentvolumeclaims", "secrets", "events")
VERBS = ["create", "get", "list", "watch", "update", "patch", "delete", "deletecollection"]


class Cluster:
    url = daemons.URL
    # The administrator's. KUBECONFIG names it, too.
    kubeconfig = daemons.KUBECONFIG
    authority = daemons.AUTHORITY
    node = daemons.NODE
    node_address = daemons.NODE_ADDRESS
    image = images.FIRESTEEL
    busybox = images.BUSYBOX
    spark_submit = daemons.STATE / "bin/spark-submit"
    # Every user may write to it, and pods mount it by hostPath.
    shared = Path("/var/lib/shared")

    def __init__(self):
        self.namespaces = []
        self.numbers = itertools.count(1)
        self.shared.mkdir()
        self.shared.chmod(0o777)
        os.environ["KUBECONFIG"] = str(self.kubeconfig)

        daemons.make_network()
        daemons.start_api_server()
        daemons.start_containerd()
        self.tls = ssl.create_default_context(cafile=self.authority)

        self.wait(daemons.containerd_listens)
        # The image's five programs, which a build does not replace during the run.
        self.programs = images.load()
        run(self.programs / "submit", "spark-commands", self.spark_submit.parent)

        self.wait(lambda: self.request("GET", "/readyz"))
        daemons.start_kubelet()
        daemons.start_controllers()
        daemons.start_services()
        self.wait(self.node_is_ready)
        self.advertise_disk()
        self.wait(lambda: socket.gethostbyname("kubernetes.default.svc.cluster.local"))

    def wait(self, check, within=180):
        """As `eventually`, but it fails at once if a program of the cluster has ended."""

        def checked():
            daemons.check_alive()
            return check()

        checked.__qualname__ = check.__qualname__
        return eventually(checked, within)

    def request(self, method, path, body=None):
        """Calls the API as the administrator. In a loop it is far cheaper than kubectl."""
        content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {daemons.TOKEN}", "Content-Type": content_type}
        data = None if body is None else json.dumps(body).encode()
        try:
            with urlopen(Request(self.url + path, data, headers, method=method), timeout=60, context=self.tls) as reply:
                text = reply.read().decode(errors="replace")
                return json.loads(text) if reply.headers.get_content_type() == "application/json" else text
        except HTTPError as error:
            with error:
                raise AssertionError(f"{method} {path}: {error.code} {error.read().decode()}") from None

    def kubectl(self, *arguments, stdin=""):
        return run("kubectl", f"--kubeconfig={self.kubeconfig}", *arguments, stdin=stdin)

    def namespace(self, resources=SPARK_RESOURCES, labels=None):
        """Makes a namespace with the service account `spark`, which may do anything to these resources, and no more.

        A resource outside the core API has its group after a dot, as in `networkpolicies.networking.k8s.io`.
        """
        namespace = Namespace(self, f"test-{next(self.numbers)}")
        self.request("POST", "/api/v1/namespaces", {"metadata": {"name": namespace.name, "labels": labels}})
        self.namespaces.append(namespace)
        namespace.make_account(resources)

        # A pod is refused without the first, and waits without the second.
        self.wait(lambda: namespace.get("serviceaccounts/default"))
        self.wait(lambda: namespace.get("configmaps/kube-root-ca.crt"))
        return namespace

    def node_is_ready(self):
        conditions = self.request("GET", f"/api/v1/nodes/{self.node}")["status"]["conditions"]
        return is_true(conditions, "Ready")

    def advertise_disk(self):
        """A kubelet that does not measure its disk leaves this resource as it finds it."""
        disk = {"ephemeral-storage": "100Gi"}
        self.request("PATCH", f"/api/v1/nodes/{self.node}/status", {"status": {"capacity": disk, "allocatable": disk}})


class Namespace:
    def __init__(self, cluster, name):
        self.cluster = cluster
        self.name = name
        self.path = f"/api/v1/namespaces/{name}"
        # It logs in as the service account `spark`, and has this namespace as its default.
        self.kubeconfig = daemons.STATE / f"{name}.kubeconfig"

    def __str__(self):
        return self.name

    def make_account(self, resources):
        metadata = {"name": "spark"}
        self.create("serviceaccounts", {"metadata": metadata})
        self.token = self.create("serviceaccounts/spark/token", {"spec": {}})["status"]["token"]
        daemons.write(self.kubeconfig, daemons.kubeconfig(self.token, self.name))

        parts = [resource.partition(".") for resource in resources]
        rules = [{"apiGroups": [group], "resources": [name], "verbs": VERBS} for name, _, group in parts]
        binding = {
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "spark"},
            "subjects": [{"kind": "ServiceAccount", "name": "spark"}],
        }
        rbac = f"/apis/rbac.authorization.k8s.io/v1/namespaces/{self.name}"
        self.cluster.request("POST", f"{rbac}/roles", {"metadata": metadata, "rules": rules})
        self.cluster.request("POST", f"{rbac}/rolebindings", {"metadata": metadata, **binding})

        # The API server learns of a role a moment after it has stored it.
        self.cluster.wait(lambda: all(self.account_may_get(name, group) for name, _, group in parts))

    def account_may_get(self, resource, group):
        question = {"namespace": self.name, "verb": "get", "group": group, "resource": resource}
        review = {"spec": {"user": f"system:serviceaccount:{self.name}:spark", "resourceAttributes": question}}
        answer = self.cluster.request("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", review)
        return answer["status"]["allowed"]

    def kubectl(self, *arguments, stdin=""):
        return self.cluster.kubectl(f"--namespace={self.name}", *arguments, stdin=stdin)

    def get(self, path):
        """Takes a path of the core API, such as `pods/NAME` or `secrets`."""
        return self.cluster.request("GET", f"{self.path}/{path}")

    def create(self, path, body):
        return self.cluster.request("POST", f"{self.path}/{path}", body)

    def delete(self, path):
        return self.cluster.request("DELETE", f"{self.path}/{path}")

    def pods(self, selector=""):
        return self.get(f"pods?labelSelector={selector}")["items"]

    def logs(self, pod):
        return self.get(f"pods/{pod}/log")

    def wait_for_end(self, pod):
        """Returns the exit code of the pod's first container."""

        def ended():
            status = self.get(f"pods/{pod}")["status"]
            assert status["phase"] in ("Succeeded", "Failed"), status
            return status

        return self.cluster.wait(ended)["containerStatuses"][0]["state"]["terminated"]["exitCode"]

    def describe(self):
        """Returns the pods, the events and the end of each log, for the report of a failure."""
        parts = [self.kubectl("get", "pods", "--output=wide"), self.kubectl("get", "events")]
        for log in sorted(Path("/var/log/pods").glob(f"{self.name}_*/*/*.log")):
            parts.append(f"--- {log}\n{log.read_text(errors='replace')[-4000:]}")
        return "\n".join(parts)

    def remove(self):
        """Frees the node at once, where the controller of namespaces would wait for five seconds and for each pod."""
        self.cluster.request("DELETE", self.path)
        self.delete("pods?gracePeriodSeconds=0")


def is_true(conditions, kind):
    return any(condition["type"] == kind and condition["status"] == "True" for condition in conditions)
