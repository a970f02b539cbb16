"""What Spark's recorded answers do not cover. Each case has a topic of its name."""

import base64
import contextlib
import io
import json
import os
import socket
import subprocess
import time
from pathlib import Path

import pytest
from broker import SERVERS, create, producer, send
from mock_server import serving
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.config("spark.sql.kafka.disallowedOptions", "acks, Client.Rack").getOrCreate()


@pytest.fixture
def topic(request):
    name = request.node.name.removeprefix("test_")
    create(name)
    return name


def read(topic, reader=None, **options):
    options = {"kafka.bootstrap.servers": SERVERS, "subscribe": topic, "startingOffsets": "earliest"} | options
    return (reader or spark.read).format("kafka").options(**options).load()


def rows(frame):
    return sorted(map(tuple, frame.collect()), key=repr)


def batches(frame, checkpoint, mode="append"):
    found = []
    writer = frame.writeStream.foreachBatch(lambda batch, number: found.append((number, rows(batch)))).outputMode(mode)
    writer.trigger(availableNow=True).start(checkpointLocation=str(checkpoint)).awaitTermination()
    return found


def same(found, expected):
    assert found == expected, (found, expected)


@contextlib.contextmanager
def refused(words):
    try:
        yield
    except PySparkException as error:
        assert words in str(error), error
    else:
        raise AssertionError(f"not refused: {words}")


def test_orders(topic):
    servers = SERVERS
    with contextlib.redirect_stdout(io.StringIO()) as printed:
        stream_df = (
            spark.readStream.format("kafka")
            .option("kafka.bootstrap.servers", servers)
            .option("subscribe", "orders")
            .load()
        )
        query = stream_df.groupBy("region").count().writeStream.format("console").outputMode("complete").start()
        send(topic, {"region": "north"}, {"region": "south"}, {"region": "north"}, "no JSON")
        query.processAllAvailable()
        query.stop()
    last = printed.getvalue().split("Batch: ")[-1].replace(" ", "")
    assert all(line in last for line in ["|region|count|", "|north|2|", "|south|1|", "|NULL|1|"]), last


def test_fields_of_messages(topic, tmp_path):
    send(topic, {"user": "ann", "Amount": 2, "at": {"city": "Oslo"}}, {"Amount": 3, "value": 1}, None)
    frame = read(topic)
    same(rows(frame.select("user", "amount", "at.city")), [("ann", 2, "Oslo"), (None, 3, None), (None, None, None)])
    same(frame.where("amount > 2").select("*").columns, frame.columns)
    with refused("UNRESOLVED_COLUMN"):
        frame.select("amont").collect()
    total = lambda reader: batches(read(topic, reader).selectExpr("sum(amount)"), tmp_path, "complete")
    same(total(spark.readStream), [(0, [(5,)])])
    send(topic, {"Amount": 0.5}, {"Amount": 4})
    with refused("was read as BIGINT"):
        total(spark.readStream)
    same(total(spark.readStream.schema("Amount long")), [(1, [(9,)])])


def test_a_field_of_another_type_than_the_samples(topic):
    send(
        topic,
        {"n": "many", "at": {"x": 1, "y": "far"}},
        {"n": None},
        "no JSON",
        *[{"n": 1, "at": {"x": 1, "y": 1}}] * 1000,
    )
    with refused("the type of n was inferred as BIGINT"):
        read(topic).selectExpr("sum(n)").collect()
    with refused("a message has far"):
        read(topic).selectExpr("sum(at.y)").collect()
    same(rows(read(topic).selectExpr("sum(at.x)")), [(1001,)])
    same(rows(read(topic).where("offset > 0").selectExpr("sum(n)")), [(1000,)])
    same(rows(read(topic, spark.read.schema("n long")).selectExpr("count(n)", "count(*)")), [(1000, 1003)])


def test_sparks_checkpoint_goes_on(topic, tmp_path):
    send(topic, "a", "b", "c")
    entry = '{"batchWatermarkMs":0,"batchTimestampMs":1,"conf":{"spark.sql.shuffle.partitions":"200"}}'
    for name, text in {
        "metadata": '{"id":"0b9b6d3e-5f0c-4c58-a8c5-6d3c2a3f1e77"}',
        "sources/0/0": f'\0v1\n{{"{topic}":{{"0":0}}}}',
        "offsets/0": f'v1\n{entry}\n{{"{topic}":{{"0":2}}}}',
        "commits/0": 'v1\n{"nextBatchWatermarkMs":0}',
    }.items():
        Path(tmp_path, name).parent.mkdir(parents=True, exist_ok=True)
        Path(tmp_path, name).write_text(text)
    same(batches(read(topic, spark.readStream).selectExpr("string(value)"), tmp_path), [(1, [("c",)])])


def test_many_messages(topic):
    numbers = spark.range(300_000).selectExpr("string(id) AS value")
    numbers.write.save(
        format="kafka", topic=topic, **{"kafka.bootstrap.servers": SERVERS, "kafka.compression.type": "zstd"}
    )
    totals = read(topic, minPartitions=4).selectExpr(
        "count(DISTINCT value)", "sum(bigint(string(value)))", "max(offset)"
    )
    same(rows(totals), [(300_000, 299_999 * 150_000, 299_999)])


def test_every_codec(topic):
    codecs = ["gzip", "lz4", "snappy", "zstd"]
    for codec in codecs:
        send(topic, codec * 100, through=producer(**{"compression.type": codec}))
    same(rows(read(topic).selectExpr("string(value)")), [(codec * 100,) for codec in codecs])


def test_logins_and_tls(topic, tmp_path):
    send(topic, "a")
    password = Path(os.environ["KAFKA_PASSWORD_FILE"]).read_text()

    def secured(password=password, mechanism="SCRAM-SHA-512", truststore=os.environ["KAFKA_CA_FILE"]):
        return {
            "kafka.bootstrap.servers": os.environ["KAFKA_SECURED_SERVERS"],
            "kafka.security.protocol": "SASL_SSL",
            "kafka.sasl.mechanism": mechanism,
            "kafka.sasl.jaas.config": f'some.LoginModule required username="firesteel" password="{password}";',
        } | ({"kafka.ssl.truststore.location": truststore} if truststore else {})

    spark.sql("SELECT 'b' AS value").write.save(format="kafka", topic=topic, **secured(mechanism="PLAIN"))
    frame = read(topic, **secured()).selectExpr("string(value)")
    same(rows(frame), [("a",), ("b",)])
    with contextlib.redirect_stdout(io.StringIO()) as plans:
        frame.explain(True)
    assert password not in plans.getvalue()
    Path(tmp_path, "store.jks").write_bytes(b"\xfe\xed\xfe\xed")
    for words, options in [
        ("refuses the login", secured(password="wrong")),
        ("kafka.ssl.truststore.location", secured(truststore=None)),
        ("is damaged", secured(truststore=f"{tmp_path}/store.jks")),
        ("GSSAPI", secured(mechanism="GSSAPI")),
    ]:
        with refused(words):
            read(topic, **options).count()
    with refused("refuses the login"):
        spark.sql("SELECT 'c' AS value").write.save(format="kafka", topic=topic, **secured(password="wrong"))


def with_token(login='unsecuredLoginStringClaim_sub="ana"', **options):
    options = {
        "bootstrap.servers": os.environ["KAFKA_SECURED_SERVERS"],
        "security.protocol": "SASL_SSL",
        "ssl.truststore.location": os.environ["KAFKA_CA_FILE"],
        "sasl.mechanism": "OAUTHBEARER",
        "sasl.jaas.config": f"some.LoginModule required {login};",
    } | options
    return {f"kafka.{name}": value for name, value in options.items()}


def test_tokens(topic):
    parts = [{"alg": "none"}, {"sub": "ana", "exp": int(time.time()) + 3600}]
    token = "".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") + "." for part in parts)
    spark.sql("SELECT 'a' AS value").write.save(format="kafka", topic=topic, **with_token())

    with serving("ana:right", {"/token": {"access_token": token}}) as url:
        options = {
            "sasl.oauthbearer.token.endpoint.url": f"{url}/token",
            "sasl.login.callback.handler.class": "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
        }
        same(read(topic, **with_token('clientId="ana" clientSecret="right"', **options)).count(), 1)
        with refused("401"):
            read(topic, **with_token('clientId="ana" clientSecret="wrong"', **options)).count()


def test_key_stores(topic, tmp_path):
    def count(kind, password):
        options = {f"ssl.{store}.location": f"{tmp_path}/{store}.{kind}" for store in ("truststore", "keystore")}
        options |= {f"ssl.{store}.password": password for store in ("truststore", "keystore")}
        return read(topic, **with_token(**options)).count()

    def run(command):
        subprocess.run(command.split(), cwd=tmp_path, check=True, capture_output=True)

    send(topic, "a")
    authority = Path(os.environ["KAFKA_CA_FILE"])
    run(f"openssl pkcs12 -export -in {authority.with_name('server.pem')} -out own.p12 -passout pass:secret")
    for kind in ("jks", "pkcs12"):
        keytool = "keytool -J-Dkeystore.pkcs12.legacy -noprompt"
        new = f"-storetype {kind} -storepass secret -keystore"
        run(f"{keytool} -importcert -file {authority} {new} truststore.{kind}")
        run(f"{keytool} -importkeystore -srckeystore own.p12 -srcstorepass secret {new} keystore.{kind}")
        same(count(kind, "secret"), 1)
        with refused("password is wrong"):
            count(kind, "other")


def test_progress_and_two_branches(topic, tmp_path):
    def run():
        writer = both.writeStream.format("noop").trigger(availableNow=True)
        query = writer.start(checkpointLocation=str(tmp_path))
        query.awaitTermination()
        return json.loads(query.recentProgress[0].json)["sources"][0]

    send(topic, *"abcd")
    source = read(topic, spark.readStream, maxOffsetsPerTrigger=2)
    both = source.where("offset < 1").union(source.where("offset >= 1"))
    progress = run()
    same((progress["latestOffset"], progress["metrics"]["maxOffsetsBehindLatest"]), ({topic: {"0": 4}}, "2"))

    # Spark logs the source for each branch, and release 0.3 once.
    *head, one, other = Path(tmp_path, "offsets/1").read_text().splitlines()
    same((len(head), one), (2, other))
    Path(tmp_path, "offsets/1").write_text("\n".join([*head, one]))
    send(topic, "e")
    same(run()["startOffset"], {topic: {"0": 4}})


def test_mistakes(topic, tmp_path):
    with refused("does not allow the option kafka.client.rack"):
        read(topic, spark.readStream, **{"kafka.client.RACK": "a"}).printSchema()
    with refused("does not allow the option kafka.acks"):
        options = {"kafka.bootstrap.servers": SERVERS, "kafka.acks": "0"}
        spark.sql("SELECT 'x' AS value").write.save(format="kafka", topic=topic, **options)
    with refused("did you mean mistakes?"):
        batches(read("mistakse", spark.readStream), tmp_path)
    with socket.socket() as closed, refused("does not answer"):
        closed.bind(("127.0.0.1", 0))
        away = {"kafka.bootstrap.servers": f"127.0.0.1:{closed.getsockname()[1]}", "kafka.default.api.timeout.ms": 300}
        read(topic, **away).count()
    for words, frame in [
        ("max.request.size", spark.sql("SELECT repeat('x', 2000000) AS value")),
        ("column partition", spark.sql("SELECT 'x' AS value, 7 AS partition")),
    ]:
        with refused(words):
            frame.write.save(format="kafka", topic=topic, **{"kafka.bootstrap.servers": SERVERS})


def test_a_copy_keeps_order_and_bytes(topic, tmp_path):
    send(topic, *map(str, range(30000)), key=b"\0\xc8")
    create("copy")
    frame = read(topic, spark.readStream).where("value IS NOT NULL").selectExpr("string(key)", "string(value)")
    writer = frame.writeStream.format("kafka").option("kafka.bootstrap.servers", SERVERS).trigger(availableNow=True)
    writer.start(topic="copy", checkpointLocation=str(tmp_path / "copy")).awaitTermination()

    copy = read("copy", minPartitions=3).selectExpr("hex(key) AS key", "offset", "string(value) AS value")
    same(rows(copy.selectExpr("max(key)", "count_if(offset = value)", "last(value)")), [("00C8", 30000, "29999")])
    cached = copy.cache()
    same(rows(cached.groupBy("key").agg(F.first("value"), F.last("value"))), [("00C8", "0", "29999")])
    firsts = cached.withColumn("digit", F.col("offset") % 10).dropDuplicates(["digit"]).select("offset")
    same(rows(firsts), [(offset,) for offset in range(10)])
    cached.unpersist()
    same(batches(frame.selectExpr("first(value)", "last(value)"), tmp_path / "ends", "update"), [(0, [("0", "29999")])])


def test_a_backlog_of_change_data_is_cut_by_time(topic, tmp_path):
    topic += "_grown"
    create(topic, 2)
    began = int(time.time() * 1000)
    for number, partition in enumerate([1, 1, 1, 0, 0]):
        send(topic, str(number), partition=partition, timestamp=began + number)

    source = read(topic, spark.readStream, maxOffsetsPerTrigger=2, **{"firesteel.capByTime": True})
    found = batches(source.selectExpr("int(string(value))"), tmp_path)
    same(found, [(0, [(0,), (1,)]), (1, [(2,), (3,)]), (2, [(4,)])])
