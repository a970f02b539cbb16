"""The Helm chart at the Pod Security level `restricted`, through the faults and the restore that its manual names."""

import json
import ssl
from urllib.request import Request, urlopen

import pytest
from cluster import is_true
from paths import HERE, REPOSITORY
from shell import run

pytestmark = pytest.mark.long

CHART = REPOSITORY / "scripts/chart"
SAFE_TO_EVICT = "cluster-autoscaler.kubernetes.io/safe-to-evict"
STOP_FILE = "/tmp/stop"


class Release:
    def __init__(self, cluster, directory):
        self.cluster = cluster
        self.directory = directory
        self.security = directory / "security"
        self.namespace = cluster.namespace(labels={"pod-security.kubernetes.io/enforce": "restricted"})
        self.host = f"firesteel.{self.namespace}.svc"

    def helm(self, command, *arguments):
        return run("helm", command, "firesteel", CHART, f"--namespace={self.namespace}", *arguments)

    def install(self, *arguments):
        self.helm("install", f"--set=image={self.cluster.image}", f"--values={HERE}/chart-values.yaml", *arguments)
        self.service = self.namespace.get("services/firesteel")
        self.entrance = self.service["spec"]["clusterIP"]

    def make_secrets(self):
        run(self.cluster.programs / "firesteel-master", "init-security", self.security, f"--host={self.host}")
        for role in ["master", "worker"]:
            files = f"--from-file={self.security / role}"
            self.namespace.kubectl("create", "secret", "generic", f"firesteel-{role}", files)

    def make_volumes(self, prefix):
        """The cluster has no provisioner. Unlike a hostPath, a local volume gets the pod's fsGroup."""
        node = {"key": "kubernetes.io/hostname", "operator": "In", "values": [self.cluster.node]}
        for index in range(3):
            path = self.directory / f"{prefix}-{index}"
            path.mkdir()
            spec = {
                "capacity": {"storage": "10Gi"},
                "accessModes": ["ReadWriteOnce"],
                "local": {"path": str(path)},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [node]}]}},
            }
            volume = {"metadata": {"name": f"{self.namespace}-{path.name}"}, "spec": spec}
            self.cluster.request("POST", "/api/v1/persistentvolumes", volume)

    def submit(self, *arguments, role="operate"):
        """From outside the pods, where the masters' names for each other do not resolve."""
        login = ["--master", f"firesteel://{self.entrance}", f"--security-dir={self.security / role}"]
        return run(self.cluster.programs / "submit", *login, *arguments)

    def status(self, job):
        return json.loads(self.submit("status", job, "-o", "json"))

    def pods(self, role):
        return self.namespace.pods(f"app.kubernetes.io/component={role}")

    def wait_until_whole(self):
        def is_whole():
            ready = [is_true(pod["status"].get("conditions", []), "Ready") for pod in self.namespace.pods()]
            assert ready == 5 * [True]
            assert self.submit("masters").count("alive") == 3
            return self.submit("workers").count("ALIVE") == 2

        self.cluster.wait(is_whole)

    def wait_for_a_query(self, job):
        def count():
            if self.status(job)["state"] not in ("WAITING", "RUNNING"):
                pytest.fail(f"the job has ended: {self.submit('logs', job)}")
            return self.submit("logs", job).count("right")

        before = self.cluster.wait(count)
        self.cluster.wait(lambda: count() > before)

    def evict(self, pod):
        """Evicts it as the drain of a node does, and returns its exit code."""
        path = f"{self.namespace.path}/pods/{name_of(pod)}"
        # The finalizer keeps the pod's last status.
        self.cluster.request("PATCH", path, {"metadata": {"finalizers": ["firesteel.test/exit-code"]}})
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name_of(pod)}}
        self.cluster.wait(lambda: self.cluster.request("POST", f"{path}/eviction", eviction))

        code = self.namespace.wait_for_end(name_of(pod))
        self.cluster.request("PATCH", path, {"metadata": {"finalizers": None}})
        return code


def name_of(pod):
    return pod["metadata"]["name"]


def address_of(pod):
    return pod["status"]["podIP"]


def rendered(*arguments):
    """Returns the chart's objects by kind and name, as the API server would store them."""
    text = run("helm", "template", "firesteel", CHART, "--set=image=firesteel", *arguments)
    answer = run("kubectl", "apply", "--dry-run=server", "--output=json", "--filename=-", stdin=text)
    return {f"{item['kind']}/{name_of(item)}": item["spec"] for item in json.loads(answer)["items"]}


@pytest.mark.usefixtures("cluster")
def test_the_defaults_and_how_to_turn_them_off():
    usual = rendered()
    assert usual["Service/firesteel"]["sessionAffinity"] == "ClientIP"
    assert usual["PodDisruptionBudget/firesteel-worker"]["maxUnavailable"] == 1

    (worker,) = usual["Deployment/firesteel-worker"]["template"]["spec"]["containers"]
    assert worker["resources"]["requests"]["ephemeral-storage"] == "10Gi"

    master = usual["StatefulSet/firesteel-master"]["template"]["spec"]
    (preference,) = master["affinity"]["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"]
    assert preference["podAffinityTerm"]["topologyKey"] == "topology.kubernetes.io/zone"

    bare = rendered("--set=worker.storage=,worker.maxUnavailable=null,master.zoneSpread=none")
    assert "PodDisruptionBudget/firesteel-worker" not in bare
    assert "ephemeral-storage" not in json.dumps(bare)
    assert "topology.kubernetes.io/zone" not in json.dumps(bare)


@pytest.mark.parametrize("value", ["master.zoneSpread", "master.sessionAffinity"])
def test_an_unknown_choice_is_refused(value):
    with pytest.raises(AssertionError, match=f"{value} must be"):
        run("helm", "template", CHART, f"--set=image=firesteel,{value}=off")


def test_a_job_outlives_the_leader_and_a_worker_and_a_backup_restores_it(cluster, tmp_path):
    release = Release(cluster, tmp_path)
    plain = {"metadata": {"name": "plain"}, "spec": {"containers": [{"name": "plain", "image": cluster.image}]}}
    with pytest.raises(AssertionError, match="violates PodSecurity"):
        release.namespace.create("pods", plain)

    release.make_secrets()
    release.make_volumes("first")
    release.install()
    release.wait_until_whole()
    check_values(release)

    job = run_job_through_faults(release)
    restore_on_new_volumes(release)
    assert release.status(job)["state"] == "FINISHED"


def test_grants_hold_in_the_workers_pods(cluster, tmp_path):
    release = Release(cluster, tmp_path)
    release.make_secrets()
    release.make_volumes("masters")
    volume = {
        "volumes": [{"name": "tables", "emptyDir": {}}],
        "volumeMounts": [{"name": "tables", "mountPath": "/mnt"}],
    }
    # With one worker, a volume of the pod's own will do.
    values = tmp_path / "values.json"
    values.write_text(json.dumps({"warehouse": "/mnt/warehouse", "worker": {"replicas": 1, **volume}}))
    release.install(f"--values={values}")
    cluster.wait(lambda: "ALIVE" in release.submit("workers"))

    def sql_of_admin(script):
        return release.submit("--num-executors=1", "-o", "csv", "-e", script, role="admin").splitlines()[1:]

    create = "CREATE DATABASE hr; CREATE TABLE hr.pay USING text AS SELECT 'secret'"
    [url] = sql_of_admin(f"{create}; SELECT input_file_name() FROM hr.pay")
    job = [HERE.parent / "gateways/jobs/opens.py", "/etc/passwd", url.removeprefix("file://")]
    printed = release.submit("--num-executors=1", "--deploy-mode=cluster", *job)
    assert "root:" in printed
    assert "secret" not in printed
    assert sql_of_admin("TABLE hr.pay") == ["secret"]
    assert "ok    jobs: a job has tried" in release.submit("doctor")


def check_values(release):
    assert release.service["spec"]["sessionAffinity"] == "None"
    assert release.service["metadata"]["annotations"]["service.beta.kubernetes.io/aws-load-balancer-internal"] == "true"

    master = release.pods("master")[0]
    spread = {own["topologyKey"]: own["whenUnsatisfiable"] for own in master["spec"]["topologySpreadConstraints"]}
    assert spread == {"kubernetes.io/hostname": "ScheduleAnyway", "topology.kubernetes.io/zone": "DoNotSchedule"}
    assert master["metadata"]["annotations"][SAFE_TO_EVICT] == "false"
    seen = release.namespace.kubectl("exec", name_of(master), "--", "sh", "-c", "echo $TEAM /mnt/*")
    assert seen == "masters /mnt/extra\n"

    worker = release.pods("worker")[0]
    assert worker["metadata"]["annotations"][SAFE_TO_EVICT] == "true"
    assert worker["spec"]["containers"][0]["resources"]["requests"]["ephemeral-storage"] == "3Gi"

    budget = f"/apis/policy/v1/namespaces/{release.namespace}/poddisruptionbudgets/firesteel-worker"
    expected = {"expectedPods": 2, "currentHealthy": 2, "disruptionsAllowed": 1}
    release.cluster.wait(lambda: release.cluster.request("GET", budget)["status"].items() >= expected.items())

    # The URL has the Service's address, which the certificate does not name.
    login = Request(f"https://{release.entrance}:8080/login", headers={"Host": release.host})
    with urlopen(login, timeout=60, context=ssl._create_unverified_context()) as page:
        assert page.status == 200


def run_job_through_faults(release):
    (row,) = [row for row in release.submit("masters").splitlines() if "leader" in row]
    (leader,) = [pod for pod in release.pods("master") if name_of(pod) in row]
    # The one address is a follower's, as it may be with a forwarded port.
    release.entrance = next(address_of(pod) for pod in release.pods("master") if name_of(pod) != name_of(leader))

    job = release.submit("--deploy-mode=cluster", "--detach", HERE / "jobs/repeated_udf.py", STOP_FILE).strip()
    release.wait_for_a_query(job)

    assert release.evict(leader) == 0
    release.wait_until_whole()
    assert address_of(release.namespace.get(f"pods/{name_of(leader)}")) != address_of(leader)
    release.wait_for_a_query(job)

    drivers_worker = release.status(job)["driver_worker"]
    (of_driver,) = [pod for pod in release.pods("worker") if f"-{address_of(pod)}-" in drivers_worker]
    (other,) = [pod for pod in release.pods("worker") if name_of(pod) != name_of(of_driver)]
    assert release.evict(other) == 0
    release.wait_for_a_query(job)

    release.namespace.kubectl("exec", name_of(of_driver), "--", "touch", STOP_FILE)
    release.submit("wait", job)
    assert release.submit("result", job).endswith("right\nteam workers\nthe worker's key is hidden\n")
    return job


def restore_on_new_volumes(release):
    namespace = release.namespace
    backup = release.directory / "masters.backup"
    release.submit("masters", "backup", backup, role="admin")

    # The workers go first: without a master, each would wait for all of worker.drainSeconds.
    namespace.kubectl("scale", "deployment/firesteel-worker", "--replicas=0")
    release.cluster.wait(lambda: not release.pods("worker"))
    run("helm", "uninstall", "firesteel", f"--namespace={namespace}")
    namespace.delete("persistentvolumeclaims")
    release.cluster.wait(lambda: not namespace.pods() and not namespace.get("persistentvolumeclaims")["items"])

    # From here on, these are the manual's steps.
    release.make_volumes("second")
    release.install("--set=master.maintenance=true")
    masters = [f"firesteel-master-{index}" for index in range(3)]
    release.cluster.wait(lambda: [pod["status"]["phase"] for pod in release.pods("master")] == 3 * ["Running"])

    namespace.kubectl("cp", backup, f"{masters[0]}:/var/lib/firesteel/backup")
    restore = ["firesteel-master", "restore", "/var/lib/firesteel/backup"]
    directories = ["--data-dir=/var/lib/firesteel/master", "--security-dir=/etc/firesteel"]
    namespace.kubectl("exec", masters[0], "--", *restore, *directories)

    release.helm("upgrade", "--reuse-values", "--set=master.maintenance=false")
    namespace.kubectl("delete", "pod", *masters)
    release.wait_until_whole()
