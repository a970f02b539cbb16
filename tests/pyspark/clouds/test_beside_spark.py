"""Real Spark with S3A judges the mock and the cases: what it passes there and on MinIO, Firesteel passes too."""

import json
import time
from email.message import Message
from http.client import HTTPConnection
from urllib.parse import urlencode, urlsplit
from xml.etree import ElementTree

import pytest
import servers
from bucket_cases import CASES, write_and_read
from engines import StatementError, real_spark
from mocks.s3 import secret_of
from mocks.server import Request
from pyspark.errors import PySparkException

S3A_JARS = ["spark/hadoop-client-*", "s3a/*.jar"]
ONE_PREFIX = {
    "Version": "2012-10-17",
    "Statement": [
        {
            "Effect": "Allow",
            "Action": ["s3:GetObject", "s3:PutObject", "s3:DeleteObject", "s3:AbortMultipartUpload"],
            "Resource": ["arn:aws:s3:::lake/team/*"],
        },
        {
            "Effect": "Allow",
            "Action": ["s3:ListBucket"],
            "Resource": ["arn:aws:s3:::lake"],
            "Condition": {"StringLike": {"s3:prefix": ["team/*"]}},
        },
    ],
}


def post_to_sts(address, key_id, secret, form):
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    start = f"AWS4-HMAC-SHA256 Credential={key_id}/{now[:8]}/us-east-1/sts/aws4_request, SignedHeaders=host;x-amz-date"
    headers = {"host": address, "x-amz-date": now, "Content-Type": "application/x-www-form-urlencoded"}
    unsigned = Message()
    for name, value in (headers | {"Authorization": start}).items():
        unsigned[name] = value
    headers["Authorization"] = f"{start}, Signature={Request('POST', '/', unsigned, form.encode()).signature(secret)}"

    connection = HTTPConnection(address)
    connection.request("POST", "/", form, headers)
    return connection.getresponse().read()


def of_bucket(name, settings):
    return {f"spark.hadoop.fs.s3a.bucket.{name}.{key}": value for key, value in settings.items()}


@pytest.fixture(scope="module")
def buckets(s3):
    return {name: s3.new_bucket() for name in CASES}


@pytest.fixture(scope="module")
def one_prefix(tmp_path_factory):
    """The settings for MinIO's bucket, with keys whose policy allows one prefix."""
    with servers.minio(tmp_path_factory.mktemp("minio")) as root:
        form = urlencode({"Action": "AssumeRole", "Version": "2011-06-15", "Policy": json.dumps(ONE_PREFIX)})
        address = urlsplit(root["fs.s3a.endpoint"]).netloc
        answer = ElementTree.fromstring(
            post_to_sts(address, root["fs.s3a.access.key"], root["fs.s3a.secret.key"], form)
        )
        settings = {
            "endpoint": address,
            "connection.ssl.enabled": "false",
            "aws.credentials.provider": "org.apache.hadoop.fs.s3a.TemporaryAWSCredentialsProvider",
            "access.key": answer.findtext(".//{*}AccessKeyId"),
            "secret.key": answer.findtext(".//{*}SecretAccessKey"),
            "session.token": answer.findtext(".//{*}SessionToken"),
        }
        yield of_bucket("lake", settings)


@pytest.fixture(scope="module")
def theirs(s3, buckets, one_prefix, tmp_path_factory):
    keys = {"fs.s3a.endpoint": s3.url, "fs.s3a.access.key": "team", "fs.s3a.secret.key": secret_of("team")}
    settings = {f"spark.hadoop.{key}": value for key, value in (servers.S3A_SETTINGS | keys).items()} | one_prefix
    for name, bucket in buckets.items():
        settings |= of_bucket(bucket.name, CASES[name].settings)
    settings["spark.driver.extraClassPath"] = servers.class_path(S3A_JARS)
    with real_spark(tmp_path_factory.mktemp("spark"), settings) as sql:
        yield sql


@pytest.mark.parametrize("name", CASES)
def test_spark_passes_the_case(theirs, buckets, name):
    CASES[name].check(theirs, buckets[name])


def test_both_work_within_one_prefix_of_minio(theirs, spark, sql, one_prefix):
    for key, value in one_prefix.items():
        spark.conf.set(key, value)

    for name, writer, reader in [("ours", sql, theirs), ("theirs", theirs, sql)]:
        write_and_read(writer, f"s3a://lake/team/{name}")
        assert reader(f"SELECT * FROM parquet.`s3a://lake/team/{name}`") == [[2]]
        write_and_read(reader, f"s3a://lake/team/{name}")
        with pytest.raises((StatementError, PySparkException), match="403|FAILED_TO_CREATE_PLAN"):
            writer("SELECT * FROM parquet.`s3a://lake/other/t`")

    sql("CREATE TABLE delta.`s3a://lake/team/delta` USING delta AS SELECT 1 AS id")
    assert sql("SELECT * FROM delta.`s3a://lake/team/delta`") == [[1]]


LINES = [
    "a,b,c",
    '"a,1","b ""x""",c',
    r'a\,b,"c\"d",e\\f',
    ",,",
    "only",
    "",
    ' a , "b" ,c d',
    'a"b"c,d,e',
    "1,2,3,4",
    r"\N,null,NULL",
    "ü;'x;y';z",
]


@pytest.mark.parametrize("properties", ["'x' = 'y'", """'separatorChar' = ';', 'quoteChar' = "'" """])
def test_both_read_open_csv_alike(theirs, sql, tmp_path, properties):
    (tmp_path / "lines.csv").write_text("\n".join(LINES) + "\n")
    serde = f"SERDE 'org.apache.hadoop.hive.serde2.OpenCSVSerde' WITH SERDEPROPERTIES ({properties})"
    answers = []
    for engine in [theirs, sql]:
        engine(f"CREATE TABLE quoted (a STRING, b STRING, c STRING) ROW FORMAT {serde} LOCATION 'file:{tmp_path}'")
        answers.append(engine("SELECT * FROM quoted"))
        engine("DROP TABLE quoted")
    assert answers[1] == answers[0]
