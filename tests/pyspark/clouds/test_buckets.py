"""S3 and Azure: rights, regions, headers, markers and directories."""

import pytest
from bucket_cases import CASES, data_files, write_and_read
from mocks.s3 import secret_of
from pyspark.errors import PySparkException


def configure(spark, bucket, settings):
    for name, value in settings.items():
        spark._jsc.hadoopConfiguration().set(f"fs.s3a.bucket.{bucket.name}.{name}", value)


def file_system(spark, address):
    path = spark._jvm.org.apache.hadoop.fs.Path(address)
    return path.getFileSystem(spark._jsc.hadoopConfiguration()), path


@pytest.mark.parametrize("name", CASES)
def test_what_spark_passes(spark, sql, bucket, name):
    configure(spark, bucket, CASES[name].settings)
    CASES[name].check(sql, bucket)


def test_a_policy_that_ends_at_the_table(sql, bucket):
    bucket.allows = lambda _action, key, _request: key.startswith("t/")
    write_and_read(sql, f"{bucket}/t")


def test_placed_files_have_the_storage_class(spark, sql, bucket):
    configure(spark, bucket, CASES["a_storage_class"].settings)
    write_and_read(sql, f"{bucket}/t")
    assert {each["x-amz-storage-class"] for each in data_files(bucket)} == {"INTELLIGENT_TIERING"}


def test_an_endpoint_without_a_scheme_follows_the_setting_for_tls(spark, sql, s3, bucket):
    configure(spark, bucket, {"endpoint": s3.address, "connection.ssl.enabled": "false"})
    write_and_read(sql, f"{bucket}/t")


def test_keys_are_set_and_changed_in_a_running_session(spark, bucket):
    bucket.put({"t/part-0.csv": "1\n"})
    for owner in ["first", "second"]:
        bucket.allows = lambda _action, _key, request, owner=owner: request.signer == owner
        with pytest.raises(PySparkException, match="403"):
            spark.read.csv(f"{bucket}/t").collect()

        configure(spark, bucket, {"access.key": owner, "secret.key": secret_of(owner)})
        assert spark.read.csv(f"{bucket}/t").repartition(2).collect() == [("1",)]


def test_the_key_for_encryption_is_the_last_one_set_under_any_name(spark, bucket):
    hadoop = spark.sparkContext._jsc.hadoopConfiguration()
    prefix = f"fs.s3a.bucket.{bucket.name}"
    hadoop.set(f"{prefix}.encryption.algorithm", "SSE-KMS")
    names = ["server-side-encryption.key", "encryption.key"] * 2

    for number, (setter, name) in enumerate(zip([hadoop.set] * 3 + [spark.conf.set], names, strict=True)):
        setter(f"{prefix}.{name}", str(number))
        spark.range(1).write.parquet(f"{bucket}/{number}")

    header = "x-amz-server-side-encryption-aws-kms-key-id"
    found = {(key[0], stored.headers.get(header)) for key, stored in bucket.objects.items()}
    assert found == {(number, number) for number in "0123"}


def test_a_bucket_that_was_used_keeps_its_server(spark, sql, s3, glue, bucket):
    write_and_read(sql, f"{bucket}/t")
    configure(spark, bucket, {"endpoint": f"{s3.url}/", "access.key": "new", "secret.key": secret_of("new")})
    bucket.allows = lambda _action, _key, request: request.signer == "new"
    write_and_read(sql, f"{bucket}/t")

    configure(spark, bucket, {"endpoint": glue.url})
    with pytest.raises(PySparkException, match="on another server"):
        write_and_read(sql, f"{bucket}/t")
    configure(spark, bucket, {"endpoint": s3.url})
    write_and_read(sql, f"{bucket}/t")


def test_an_azure_token_is_set_in_a_running_session(spark, sql, container):
    container.allows = lambda request: request.query.get("sig") == "mine"
    spark.conf.set(f"fs.azure.sas.{container.name}.other.dfs.core.windows.net", "sv=2024&sig=mine")
    write_and_read(sql, f"abfss://{container.name}@other.dfs.core.windows.net/t")


def test_a_proxy_gets_the_requests_with_its_login(spark, sql, s3, bucket):
    bucket.allows = lambda _action, _key, request: request.headers["Proxy-Authorization"] == "Basic YW5hOnAvQA=="
    proxy = {"host": "127.0.0.1", "port": str(s3.server_port), "username": "ana", "password": "p/@"}
    configure(spark, bucket, {"endpoint": "http://store.invalid"} | {f"proxy.{k}": v for k, v in proxy.items()})
    write_and_read(sql, f"{bucket}/t")


@pytest.mark.parametrize(
    ("settings", "cause"),
    [
        ({"encryption.algorithm": "CSE-KMS"}, "encryption.algorithm"),
        ({"acl.default": "Everybody"}, "acl.default"),
        ({"aws.credentials.provider": "com.example.Vault"}, "Vault"),
        ({"access.key": "team", "secret.key": "wrong"}, "403"),
    ],
)
def test_only_a_missing_path_is_not_found(spark, bucket, settings, cause):
    with pytest.raises(PySparkException, match="PATH_NOT_FOUND"):
        spark.read.csv(f"{bucket}/t")

    configure(spark, bucket, settings)
    with pytest.raises(PySparkException, match=cause) as failure:
        spark.read.csv(f"{bucket}/t")
    assert "PATH_NOT_FOUND" not in str(failure.value)


def test_a_denied_or_missing_bucket_is_no_missing_path(spark, bucket):
    bucket.allows = lambda *_: False
    for address in [f"{bucket}/t", f"{bucket}-missing/t"]:
        with pytest.raises(PySparkException) as failure:
            spark.read.csv(address)
        assert "PATH_NOT_FOUND" not in str(failure.value)


def test_deleting_a_directory_takes_its_markers_and_odd_keys(spark, bucket):
    bucket.put({"t/": "", "t/a/": "", "t/a//b": "1", "t/./c": "1", "t/x.csv": "1", "t2/kept": "1"})
    files, path = file_system(spark, f"{bucket}/t")

    assert files.delete(path, True)
    assert list(bucket.objects) == ["t2/kept"]
    spark.range(1).write.parquet(f"{bucket}/t")


def test_a_committer_that_replaces_is_refused(spark, bucket):
    spark.conf.set(
        "spark.sql.sources.commitProtocolClass", "org.apache.spark.internal.io.cloud.PathOutputCommitProtocol"
    )
    spark.conf.set("spark.hadoop.fs.s3a.committer.name", "partitioned")
    spark.conf.set("spark.hadoop.fs.s3a.committer.staging.conflict-mode", "replace")
    with pytest.raises(PySparkException, match="conflict-mode"):
        spark.range(1).write.parquet(f"{bucket}/t", mode="append")


@pytest.mark.parametrize("is_onelake", [False, True])
def test_a_hierarchical_namespace_keeps_no_directory_of_ours(spark, container, is_onelake):
    container.is_onelake = is_onelake
    for day in range(3):
        spark.sql(f"SELECT 1 AS id, {day} AS day").write.partitionBy("day").parquet(f"{container}/t", mode="overwrite")

    assert spark.read.parquet(f"{container}/t").collect() == [(1, 2)]
    assert {name for name in container.blobs if not name.endswith(".parquet")} == {"t", "t/day=2", "t/_SUCCESS"}

    files, path = file_system(spark, f"{container}/t")
    assert files.delete(path, True)
    assert not container.blobs


def test_delta_on_onelake(spark, container):
    container.is_onelake = True
    for _ in range(13):
        spark.range(1).write.format("delta").mode("append").save(f"{container}/t")
    assert spark.newSession().read.format("delta").load(f"{container}/t").count() == 13
