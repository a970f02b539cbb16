"""Roles, encryption and SigV4. A mock plays STS and a REST catalog, and notes what is sent on to moto's S3."""

import os
import threading
import uuid
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs

import pytest
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

ROLES = {"lasting": "2100-01-01T00:00:00Z", "expiring": "2000-01-01T00:00:00Z", "denied": None}
tokens = set()
requests = []


class Cloud(BaseHTTPRequestHandler):
    def answer(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        requests.append((self.command, self.path, self.headers))
        if self.path == "/":
            self.assume_role(parse_qs(body.decode())["RoleArn"][0])
        elif self.path.startswith("/v1/"):
            self.reply(200, b'{"namespaces": [["signed"]]}')
        else:
            self.forward(body)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = answer

    def assume_role(self, role):
        if not ROLES[role]:
            return self.reply(403, b"<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>")

        token = uuid.uuid4().hex
        tokens.add(token)
        keys = {"AccessKeyId": role, "SecretAccessKey": "s", "SessionToken": token, "Expiration": ROLES[role]}
        xml = "".join(f"<{name}>{value}</{name}>" for name, value in keys.items())
        for name in ["Credentials", "AssumeRoleResult", "AssumeRoleResponse"]:
            xml = f"<{name}>{xml}</{name}>"
        return self.reply(200, xml.encode())

    def forward(self, body):
        """The keys of the role `expiring` are good for one request."""
        token = self.headers["x-amz-security-token"]
        if token not in tokens:
            return self.reply(400, b"<Error><Code>ExpiredToken</Code></Error>")
        if self.path.startswith("/expiring"):
            tokens.remove(token)

        response = ask_moto(self.command, self.path, body, dict(self.headers))
        return self.reply(response.status, response.read(), response.getheaders())

    def reply(self, status, body, headers=()):
        self.send_response_only(status)
        for name, value in headers:
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)


def ask_moto(*request):
    connection = HTTPConnection("127.0.0.1", int(os.environ["MOTO_PORT"]))
    connection.request(*request)
    return connection.getresponse()


@pytest.fixture(scope="module")
def spark():
    server = ThreadingHTTPServer(("127.0.0.1", 0), Cloud)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{server.server_port}"

    settings = {
        "fs.s3a.endpoint": url,
        "fs.s3a.access.key": "base",
        "fs.s3a.secret.key": "base",
        "fs.s3a.assumed.role.sts.endpoint": url,
        "fs.s3a.bucket.lasting.encryption.algorithm": "SSE-KMS",
        "fs.s3a.bucket.lasting.encryption.key": "alias/shop",
        "spark.sql.catalog.rest": "org.apache.iceberg.spark.SparkCatalog",
        "spark.sql.catalog.rest.type": "rest",
        "spark.sql.catalog.rest.uri": url,
        "spark.sql.catalog.rest.rest.sigv4-enabled": "true",
        "spark.sql.catalog.rest.rest.signing-name": "glue",
        "spark.sql.catalog.rest.rest.signing-region": "eu-1",
    }
    for role in ROLES:
        provider = "org.apache.hadoop.fs.s3a.auth.AssumedRoleCredentialProvider"
        settings[f"fs.s3a.bucket.{role}.aws.credentials.provider"] = provider
        settings[f"fs.s3a.bucket.{role}.assumed.role.arn"] = role
        assert ask_moto("PUT", f"/{role}").status == 200
    return SparkSession.builder.config(map=settings).getOrCreate()


def test_keys_that_expire_during_a_job_are_renewed(spark):
    spark.range(0, 100, 1, 4).write.parquet("s3a://expiring/t")
    assert len(spark.read.parquet("s3a://expiring/t").collect()) == 100


def test_each_object_is_encrypted_and_keys_are_reused(spark):
    requests.clear()
    spark.range(2).write.parquet("s3a://lasting/t")

    puts = [headers for method, _, headers in requests if method == "PUT"]
    assert {headers["x-amz-server-side-encryption-aws-kms-key-id"] for headers in puts} == {"alias/shop"}
    assert len({headers["x-amz-security-token"] for headers in puts}) <= 2, "the driver's and the executor's"


def test_a_role_that_is_denied_is_named(spark):
    with pytest.raises(PySparkException, match=r"cannot assume the role denied.*AccessDenied"):
        spark.range(2).write.parquet("s3a://denied/t")


def test_requests_to_a_rest_catalog_are_signed(spark):
    assert spark.sql("SHOW NAMESPACES IN rest").collect() == [("signed",)]
    assert all("/eu-1/glue/aws4_request" in sent["Authorization"] for _, path, sent in requests if "/v1/" in path)
