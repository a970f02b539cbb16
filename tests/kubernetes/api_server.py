"""A real kube-apiserver, without controllers or nodes. Its files go into the working directory."""

import json
import os
import secrets
import subprocess
from pathlib import Path

from shell import eventually, run

NAMESPACE = "spark"


def start(address):
    token = secrets.token_hex()
    Path("tokens.csv").write_text(f"{token},admin,1,system:masters\n")
    run("openssl", "genrsa", "-out", "accounts.key", 2048)
    flags = f"""--etcd-servers=http://127.0.0.1:2379 --bind-address=127.0.0.1 --advertise-address={address}
        --cert-dir=certs --token-auth-file=tokens.csv --authorization-mode=RBAC --service-cluster-ip-range=10.89.0.0/24
        --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key
        --service-account-issuer=https://127.0.0.1:6443"""
    with open("api-server.out", "w") as log:
        subprocess.Popen(["etcd", "--data-dir=etcd"], stderr=log)
        subprocess.Popen(["kube-apiserver", *flags.split()], stderr=log)

    server = {"server": "https://127.0.0.1:6443", "certificate-authority": "certs/apiserver.crt"}
    config = {
        "clusters": [{"name": "test", "cluster": server}],
        "users": [{"name": "test", "user": {"token": token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": NAMESPACE}}],
        "current-context": "test",
    }
    Path("kubeconfig").write_text(json.dumps(config))
    os.environ.update(KUBECONFIG=os.path.abspath("kubeconfig"), KUBECACHEDIR=os.path.abspath("cache"))

    eventually(lambda: run("kubectl", "create", "namespace", NAMESPACE))
    run("kubectl", "label", "namespace", NAMESPACE, "pod-security.kubernetes.io/enforce=restricted")
    run("kubectl", "create", "serviceaccount", "default")


def get(name):
    return json.loads(run("kubectl", "get", name, "--output=json"))


def admit(spec):
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "pod"}, "spec": spec}
    answer = run("kubectl", "create", "--dry-run=server", "--output=json", "--filename=-", stdin=json.dumps(pod))
    return json.loads(answer)["spec"]


def pod_of(workload):
    """The spec of the pods that its controller would make, as the server has admitted it."""
    spec = get(workload)["spec"]
    pod = spec["template"]["spec"]
    for claim in spec.get("volumeClaimTemplates", []):
        name = claim["metadata"]["name"]
        pod["volumes"].append({"name": name, "persistentVolumeClaim": {"claimName": name}})
    return admit(pod)
