"""Who signs: each case is an application of its own, with the variables and files of one kind of machine."""

import hashlib
import json
import ssl
import subprocess
import sys
import zipfile
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest
import servers
from engines import clean_environment, spark_submit
from mocks import msk
from mocks.identity import PROOF, REGION
from mocks.s3 import S3, secret_of

MODES = ["local", "client", "cluster"]
PROVIDER = "spark.hadoop.fs.s3a.aws.credentials.provider"
STATIC_KEYS = {"AWS_ACCESS_KEY_ID": "static", "AWS_SECRET_ACCESS_KEY": secret_of("static")}
JOB = """
from pyspark.sql import SparkSession
from paths import TABLE
spark = SparkSession.builder.getOrCreate()
spark.range(4, numPartitions=2).write.parquet(TABLE)
assert spark.read.parquet(TABLE).count() == 4
"""


def no_metadata(mock):
    """Google's libraries ask the mock for the machine's account, and get an error."""
    return {"GCE_METADATA_HOST": mock.address, "GCE_METADATA_IP": mock.address}


@contextmanager
def start_cluster(home, env, *worker_flags):
    """Yields the master's URL. The worker passes these variables on to applications."""
    programs = Path(spark_submit(home)[0]).resolve().parent
    env = clean_environment(env)
    passed = ",".join(name for name in env if name.startswith(("AWS_", "AZURE_", "GCE_")))
    with ExitStack() as stack:
        port = stack.enter_context(servers.reserved_port())
        url = f"firesteel://127.0.0.1:{port}"
        master = ["firesteel-master", f"--port={port}", "--raft-port=0", "--connect-port=0", "--data-dir=data"]
        worker = ["firesteel-worker", url, f"--work-dir={home}/work", f"--python={sys.executable}"]
        worker += ["--cores=2", "--memory=4g", f"--pass-env={passed}", *worker_flags]
        for (name, *flags), ready in [(master, "ready"), (worker, "registered with")]:
            (home / name).mkdir()
            server = stack.enter_context(servers.run(home / name, [programs / name, *flags, "--webui-port=0"], env))
            servers.wait_until(lambda server=server, ready=ready: ready in server.log.read_text(), [server])
        yield url


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, s3):
    """Its worker has no login."""
    with start_cluster(tmp_path_factory.mktemp("cluster"), no_metadata(s3)) as url:
        yield url


class Machine:
    """The home directory and the variables of somebody who submits."""

    def __init__(self, home, s3, cluster):
        self.home = home
        self.command = spark_submit(home)
        self.cluster = cluster
        self.env = clean_environment({"HOME": str(home), "AWS_ENDPOINT_URL_S3": s3.url, **no_metadata(s3)})
        self.conf = {"spark.standalone.submit.waitAppCompletion": "true", "spark.executor.instances": "1"}
        # A login that is lost on its way must not make the library ask Azure's own address.
        self.conf["firesteel.store.azure_msi_endpoint"] = s3.url

    def file(self, name, text):
        path = self.home / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return str(path)

    def run(self, *command):
        flags = [f"--conf={key}={value}" for key, value in self.conf.items()]
        command = [*command[:-1], *flags, command[-1]]
        return subprocess.run(command, cwd=self.home, env=self.env, capture_output=True, text=True, check=False)

    def submit(self, table, mode="local", job=JOB):
        self.file("paths.py", f"TABLE = {table!r}")
        where = [f"--master={self.cluster}", f"--deploy-mode={mode}"]
        command = self.command if mode == "local" else [self.command[0], *where]
        return self.run(*command, "--py-files=paths.py", self.file("job.py", job))

    def doctor(self, address):
        return self.run(str(Path(self.command[0]).resolve()), "doctor", address)


@pytest.fixture
def machine(tmp_path, s3, cluster):
    return Machine(tmp_path, s3, cluster)


def assert_signed_by(start, run, traffic):
    assert run.returncode == 0, run.stdout + run.stderr
    signers = {request.signer for request in traffic.requests}
    assert signers
    assert all(signer.startswith(start) for signer in signers), signers


def profile_with_keys(machine, _):
    machine.file(".aws/credentials", f"[team]\naws_access_key_id=file\naws_secret_access_key={secret_of('file')}\n")
    machine.env["AWS_PROFILE"] = "team"
    return "file"


def default_profile(machine, _):
    machine.file(".aws/credentials", f"[default]\naws_access_key_id=file\naws_secret_access_key={secret_of('file')}\n")
    return "file"


def profile_with_role(machine, identities):
    default_profile(machine, identities)
    machine.file(".aws/config", "[profile team]\nrole_arn=arn:aws:iam::123456789012:role/etl\nsource_profile=default\n")
    machine.env |= {"AWS_PROFILE": "team", "AWS_ENDPOINT_URL_STS": identities.url}
    return "etl-by-file"


def profile_with_process(machine, identities):
    keys = machine.file("keys.json", json.dumps(identities.keys("process") | {"Version": 1}))
    machine.file(".aws/config", f"[default]\ncredential_process=cat {keys}\n")
    return "process"


def single_sign_on(machine, identities):
    start = "https://team.invalid/start"
    profile = "[profile team]\nsso_session=team\nsso_account_id=123456789012\nsso_role_name=etl\n"
    machine.file(".aws/config", f"{profile}[sso-session team]\nsso_start_url={start}\nsso_region=us-east-1\n")
    cached = {"accessToken": PROOF, "expiresAt": "2100-01-01T00:00:00Z", "startUrl": start, "region": "us-east-1"}
    machine.file(f".aws/sso/cache/{hashlib.sha1(b'team').hexdigest()}.json", json.dumps(cached))
    machine.env |= {"AWS_PROFILE": "team", "AWS_ENDPOINT_URL_SSO": identities.url}
    return "sso"


def web_identity(machine, identities):
    machine.env |= {
        "AWS_WEB_IDENTITY_TOKEN_FILE": machine.file("token", PROOF),
        "AWS_ROLE_ARN": "arn:aws:iam::123456789012:role/pod",
        "AWS_ENDPOINT_URL_STS": identities.url,
    }
    return "web"


def container_role(machine, identities):
    machine.env["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = f"{identities.url}/container"
    machine.env["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"] = machine.file("token", PROOF)
    return "container"


def static_keys(machine, _):
    machine.env |= STATIC_KEYS
    return "static"


LOGINS = [
    static_keys,
    profile_with_keys,
    default_profile,
    profile_with_role,
    profile_with_process,
    single_sign_on,
    web_identity,
    container_role,
]


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("login", LOGINS)
def test_a_login_of_aws(machine, identities, bucket, traffic, login, mode):
    signer = login(machine, identities)
    assert_signed_by(signer, machine.submit(f"{bucket}/t", mode), traffic)


@pytest.mark.parametrize("mode", MODES)
def test_the_role_and_the_region_of_the_machine(machine, identities, bucket, traffic, mode):
    bucket.region = REGION
    machine.conf["firesteel.store.aws_metadata_endpoint"] = identities.url

    assert_signed_by("instance", machine.submit(f"{bucket}/t", mode), traffic)
    assert {request.scope[2] for request in traffic.requests} == {REGION}


@pytest.mark.parametrize(
    ("provider", "login"),
    [
        ("com.amazonaws.auth.WebIdentityTokenCredentialsProvider", web_identity),
        ("software.amazon.awssdk.auth.credentials.WebIdentityTokenFileCredentialsProvider", web_identity),
        ("software.amazon.awssdk.auth.credentials.ProfileCredentialsProvider", default_profile),
        ("software.amazon.awssdk.auth.credentials.ContainerCredentialsProvider", container_role),
    ],
)
def test_the_named_provider_signs_and_not_the_static_keys(machine, identities, bucket, traffic, provider, login):
    machine.env |= STATIC_KEYS
    machine.conf[PROVIDER] = provider
    assert_signed_by(login(machine, identities), machine.submit(f"{bucket}/t", "client"), traffic)


def test_a_named_profile_signs_and_not_the_keys_of_a_catalog(machine, identities, bucket, traffic):
    machine.conf["spark.sql.catalog.ice.s3.access-key-id"] = "lake"
    machine.conf["spark.sql.catalog.ice.s3.secret-access-key"] = secret_of("lake")
    assert_signed_by(profile_with_keys(machine, identities), machine.submit(f"{bucket}/t"), traffic)


def test_a_named_login_that_fails_is_not_replaced(machine, identities, bucket, traffic):
    web_identity(machine, identities)
    machine.file("token", "a-token-that-is-out-of-date")
    machine.env |= STATIC_KEYS
    machine.conf[PROVIDER] = "com.amazonaws.auth.WebIdentityTokenCredentialsProvider"

    run = machine.submit(f"{bucket}/t")
    assert "the web identity fails" in run.stderr
    assert "out-of-date" not in run.stderr
    assert not traffic.requests


def test_executors_get_new_keys_when_the_old_ones_have_expired(machine, identities, bucket, traffic):
    identities.lifetime_seconds = 0
    profile_with_role(machine, identities)
    assert_signed_by("etl-by-file", machine.submit(f"{bucket}/t"), traffic)
    assert len({request.signer for request in traffic.requests}) > 1


def test_without_any_login_the_error_says_what_was_tried(machine, bucket):
    run = machine.submit(f"{bucket}/t")
    assert run.returncode != 0
    assert "the profile default is not there" in run.stderr


def azure_token_is(token, container):
    container.allows = lambda request: request.headers["Authorization"] == f"Bearer {token}-token"


@pytest.fixture
def on_azure(machine, azure):
    machine.conf |= {"firesteel.store.azure_endpoint": azure.url, "firesteel.store.allow_http": "true"}
    return machine


def oauth(provider, **settings):
    named = {"auth.type": "OAuth", "oauth.provider.type": f"org.apache.hadoop.fs.azurebfs.oauth2.{provider}"}
    named |= {f"oauth2.{name.replace('_', '.')}": value for name, value in settings.items()}
    return {f"spark.hadoop.fs.azure.account.{name}": value for name, value in named.items()}


@pytest.mark.parametrize("mode", MODES)
def test_a_managed_identity_of_azure(on_azure, identities, container, mode):
    azure_token_is("managed-etl", container)
    endpoint = f"{identities.url}/metadata/identity/oauth2/token"
    on_azure.conf |= oauth("MsiTokenProvider", client_id="etl", msi_endpoint=endpoint)

    run = on_azure.submit(f"{container}/t", mode)
    assert run.returncode == 0, run.stderr


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("is_named", [False, True])
def test_a_workload_identity_of_azure(on_azure, identities, container, tmp_path_factory, is_named, mode):
    azure_token_is("workload-pod", container)
    of_pods = {
        "AZURE_CLIENT_ID": "pod",
        "AZURE_TENANT_ID": "team",
        "AZURE_AUTHORITY_HOST": identities.url,
        "AZURE_FEDERATED_TOKEN_FILE": on_azure.file("token", PROOF),
    }
    on_azure.conf |= oauth("WorkloadIdentityTokenProvider") if is_named else {}
    on_azure.env |= {} if mode == "cluster" else of_pods

    # Restricted pods make no namespaces, which would hide the token's file.
    with start_cluster(tmp_path_factory.mktemp("pods"), of_pods, "--sandbox=none") as on_azure.cluster:
        run = on_azure.submit(f"{container}/t", mode)
    assert run.returncode == 0, run.stderr


def openssl(directory, arguments):
    subprocess.run(["openssl", *arguments.split()], cwd=directory, check=True, capture_output=True)


@pytest.mark.parametrize("mode", MODES)
def test_the_default_credentials_of_google(machine, s3, bucket, mode):
    """Google's XML API is that of S3. A service account signs its own token."""
    openssl(machine.home, "genpkey -algorithm RSA -out key.pem")
    account = {"client_email": "etl@team.invalid", "private_key_id": "1", "type": "service_account"}
    account["private_key"] = (machine.home / "key.pem").read_text()
    machine.env["GOOGLE_APPLICATION_CREDENTIALS"] = machine.file("account.json", json.dumps(account))
    machine.conf["spark.hadoop.fs.gs.storage.root.url"] = s3.url
    bucket.allows = lambda _action, _key, request: request.headers.get("Authorization", "").startswith("Bearer ey")

    run = machine.submit(f"gs://{bucket.name}/t", mode)
    assert run.returncode == 0, run.stderr


def test_the_machines_account_of_google_signs_where_it_is_named(machine, identities, s3, bucket):
    machine.file(".config/gcloud/application_default_credentials.json", '{"type": "impersonated_service_account"}')
    machine.env |= no_metadata(identities)
    machine.conf |= {"spark.hadoop.fs.gs.storage.root.url": s3.url, "spark.hadoop.fs.gs.auth.type": "COMPUTE_ENGINE"}
    bucket.allows = lambda _action, _key, request: request.headers.get("Authorization", "").startswith("Bearer machine")

    run = machine.submit(f"gs://{bucket.name}/t")
    assert run.returncode == 0, run.stderr


def test_an_archive_sends_no_personal_login_along(machine, tmp_path_factory):
    machine.file(".config/gcloud/application_default_credentials.json", '{"refresh_token": "personal-token"}')
    machine.file(".aws/credentials", "[default]\naws_access_key_id=file\naws_secret_access_key=personal-key\n")
    with zipfile.ZipFile(machine.home / "libraries.zip", "w") as archive:
        archive.writestr("library.py", "SCHEMES = ['s3://', 'gs://']")

    where = [f"--master={machine.cluster}", "--deploy-mode=cluster", "--py-files=libraries.zip"]
    run = machine.run(machine.command[0], *where, machine.file("job.py", "import pyspark"))
    assert run.returncode == 0, run.stderr

    logs = list(tmp_path_factory.getbasetemp().glob("cluster*/firesteel-master/data/raft/log/db"))
    assert logs
    assert not any(b"personal-" in log.read_bytes() for log in logs)


@pytest.mark.parametrize("variable", ["SSL_CERT_FILE", "AWS_CA_BUNDLE"])
def test_a_private_authority(machine, traffic, variable):
    key = "-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes"
    openssl(machine.home, f"req -x509 {key} -keyout ca.key -out ca.pem -subj /CN=authority")
    extensions = "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE"
    openssl(machine.home, f"req -x509 {key} -keyout s.key -out s.pem -subj /CN=s -CA ca.pem -CAkey ca.key {extensions}")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(machine.home / "s.pem", machine.home / "s.key")
    store = S3(traffic, tls)
    machine.env |= STATIC_KEYS | {"AWS_ENDPOINT_URL_S3": store.url}

    assert "SSL_CERT_FILE" in machine.submit(f"{store.new_bucket()}/t").stderr
    machine.env[variable] = str(machine.home / "ca.pem")
    assert_signed_by("static", machine.submit(f"{store.new_bucket()}/t"), traffic)


def test_the_doctor_says_who_asks_and_where(machine, identities, s3, bucket):
    bucket.region = "eu-west-1"
    bucket.put({"t/part-0.csv": "1\n"})
    profile_with_role(machine, identities)

    run = machine.doctor(f"{bucket}/t")
    print(run.stdout, run.stderr)
    assert run.returncode == 0
    for told in [s3.url, "eu-west-1", "the profile team", "user/etl-by-file"]:
        assert told in run.stdout
    assert "secret-of" not in run.stdout + run.stderr
    assert list(bucket.objects) == ["t/part-0.csv"]


@pytest.mark.parametrize("right", ["ListBucket", "GetObject", "PutObject", "DeleteObject", "AbortMultipartUpload"])
def test_the_doctor_names_the_missing_right(machine, bucket, right):
    bucket.put({"t/part-0.csv": "1\n"})
    bucket.allows = lambda action, _key, _request: action != right
    machine.env |= STATIC_KEYS

    run = machine.doctor(f"{bucket}/t")
    print(run.stdout, run.stderr)
    assert run.returncode != 0
    assert f"s3:{right}" in run.stdout + run.stderr


@pytest.mark.parametrize("mechanism", ["AWS_MSK_IAM", "OAUTHBEARER"])
def test_msk_gets_a_token_that_the_login_has_signed(machine, identities, mechanism):
    broker = msk.Broker()
    web_identity(machine, identities)
    machine.env["AWS_REGION"] = "eu-west-1"
    options = {
        "subscribe": "orders",
        "kafka.bootstrap.servers": f"127.0.0.1:{broker.server_address[1]}",
        "kafka.security.protocol": "SASL_PLAINTEXT",
        "kafka.sasl.mechanism": mechanism,
        "kafka.sasl.jaas.config": "software.amazon.msk.auth.iam.IAMLoginModule required;",
        "kafka.sasl.client.callback.handler.class": "software.amazon.msk.auth.iam.IAMClientCallbackHandler",
    }
    job = f"""
from pyspark.sql import SparkSession
SparkSession.builder.getOrCreate().read.format("kafka").options(**{options}).load().count()
"""
    run = machine.submit("", job=job)

    assert broker.tokens, run.stderr
    claims = msk.checked_claims(broker.tokens[0])
    assert claims["Action"] == "kafka-cluster:Connect"
    assert claims["X-Amz-Credential"].startswith("web-")
    assert claims["X-Amz-Credential"].endswith("/eu-west-1/kafka-cluster/aws4_request")
