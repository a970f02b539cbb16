"""Buckets as teams have them. Each case prepares one, and says what both Spark and Firesteel have to do with it."""

from collections.abc import Callable
from dataclasses import dataclass, field

from engines import Sql
from mocks.s3 import Bucket
from mocks.server import Request


@dataclass
class Case:
    check: Callable[[Sql, Bucket], None]
    # Of S3A, for this bucket.
    settings: dict[str, str] = field(default_factory=dict)


CASES: dict[str, Case] = {}


def case(**settings: str) -> Callable[[Callable[[Sql, Bucket], None]], None]:
    def register(check: Callable[[Sql, Bucket], None]) -> None:
        CASES[check.__name__] = Case(check, {name.replace("_", "."): value for name, value in settings.items()})

    return register


def write_and_read(sql: Sql, table: str) -> None:
    for number in (1, 2):
        sql(f"INSERT OVERWRITE DIRECTORY '{table}' USING parquet SELECT {number} AS id")
        assert sql(f"SELECT * FROM parquet.`{table}`") == [[number]]


def data_files(bucket: Bucket) -> list[dict[str, str]]:
    headers = [stored.headers for key, stored in bucket.objects.items() if key.endswith(".parquet")]
    assert headers
    return headers


def creates_object(action: str, request: Request) -> bool:
    return action == "PutObject" and "uploadId" not in request.query


@case()
def another_region(sql: Sql, bucket: Bucket) -> None:
    bucket.region = "eu-west-1"
    write_and_read(sql, f"{bucket}/t")


@case()
def writing_below_a_prefix(sql: Sql, bucket: Bucket) -> None:
    bucket.allows = lambda _action, key, _request: key.startswith("team/")
    write_and_read(sql, f"{bucket}/team/t")


@case()
def only_reading_is_allowed(sql: Sql, bucket: Bucket) -> None:
    bucket.put({"t/day=1/part-0.csv": "1\n"})
    bucket.allows = lambda action, _key, _request: action in ("GetObject", "ListBucket")
    assert sql(f"SELECT * FROM csv.`{bucket}/t`") == [["1", 1]]


@case(aws_credentials_provider="org.apache.hadoop.fs.s3a.AnonymousAWSCredentialsProvider")
def a_public_bucket(sql: Sql, bucket: Bucket) -> None:
    bucket.put({"t/part-0.csv": "1\n"})
    bucket.allows = lambda _action, _key, request: not request.signer
    assert sql(f"SELECT * FROM csv.`{bucket}/t`") == [["1"]]


@case(acl_default="BucketOwnerFullControl")
def a_policy_that_demands_an_acl(sql: Sql, bucket: Bucket) -> None:
    bucket.allows = lambda action, _key, request: (
        not creates_object(action, request) or request.headers["x-amz-acl"] == "bucket-owner-full-control"
    )
    write_and_read(sql, f"{bucket}/t")


@case(encryption_algorithm="SSE-KMS", encryption_key="alias/team")
def encryption_with_a_key(sql: Sql, bucket: Bucket) -> None:
    bucket.allows = lambda action, _key, request: (
        not creates_object(action, request) or request.headers["x-amz-server-side-encryption"] == "aws:kms"
    )
    write_and_read(sql, f"{bucket}/t")
    assert {each["x-amz-server-side-encryption-aws-kms-key-id"] for each in data_files(bucket)} == {"alias/team"}


@case(requester_pays_enabled="true")
def the_requester_pays(sql: Sql, bucket: Bucket) -> None:
    bucket.allows = lambda _action, _key, request: request.headers["x-amz-request-payer"] == "requester"
    write_and_read(sql, f"{bucket}/t")


@case(create_storage_class="intelligent_tiering")
def a_storage_class(sql: Sql, bucket: Bucket) -> None:
    write_and_read(sql, f"{bucket}/t")


@case(multiobjectdelete_enable="false")
def no_deletes_in_batches(sql: Sql, bucket: Bucket) -> None:
    bucket.allows = lambda _action, _key, request: "delete" not in request.query
    write_and_read(sql, f"{bucket}/t")


@case(list_version="1")
def the_first_version_of_listings(sql: Sql, bucket: Bucket) -> None:
    bucket.put({f"t/_old/{number}": "" for number in range(1100)} | {"t/part-0.csv": "1\n"})
    bucket.ignored_parameters = {"list-type", "continuation-token", "start-after"}
    assert sql(f"SELECT * FROM csv.`{bucket}/t`") == [["1"]]


@case()
def folder_markers(sql: Sql, bucket: Bucket) -> None:
    bucket.put({"t/": "", "t/day=1/": "", "t/day=1/part-0.csv": "1\n", "t/day=2/": "", "t_$folder$": ""})
    assert sql(f"SELECT * FROM csv.`{bucket}/t`") == [["1", 1]]
    write_and_read(sql, f"{bucket}/t")
    assert not [key for key in bucket.objects if "day=" in key]


@case()
def odd_keys_beside_the_data(sql: Sql, bucket: Bucket) -> None:
    bucket.put({"t/_logs//run.txt": "9\n", "t/_tab\there": "9\n", "t/part-0.csv": "1\n"})
    assert sql(f"SELECT * FROM csv.`{bucket}/t`") == [["1"]]


@case()
def odd_names_of_files(sql: Sql, bucket: Bucket) -> None:
    names = ["a b", "a+b", "a%20b", "100%", "ü&<ß>", "a#b?c", "(1)'~"]
    bucket.put({f"t/{name}.csv": f"{number}\n" for number, name in enumerate(names)})
    assert sql(f"SELECT * FROM csv.`{bucket}/t`") == [[str(number)] for number in range(len(names))]
    write_and_read(sql, f"{bucket}/t")
    assert not [key for key in bucket.objects if key.endswith(".csv")]
