import broker
from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import AdminClient

TOPICS = ["in", "out", "streamed"]
SERVERS = f"""
        servers = {{"kafka.bootstrap.servers": "{broker.SERVERS}"}}
"""


def state():
    admin = AdminClient(broker.CLIENT)
    topics = sorted(name for name in admin.list_topics(timeout=60).topics if not name.startswith("__"))
    consumer = Consumer({**broker.CLIENT, "group.id": "looking"})
    ends = [consumer.get_watermark_offsets(TopicPartition(topic, 0), timeout=60) for topic in TOPICS]
    consumer.close()
    return topics, ends, [group.group_id for group in admin.list_consumer_groups().result().valid]


def test_messages_are_recorded(team):
    for topic in TOPICS:
        broker.create(topic)
    broker.send("in", "a", "b")
    broker.send("out", "an earlier one")
    job = """
        source = spark.readStream.format("kafka").options(**servers, subscribe="in", startingOffsets="earliest").load()
        writer = source.selectExpr("upper(string(value)) AS value").writeStream.format("kafka")
        writer = writer.options(**servers, topic="streamed", checkpointLocation="checkpoint")
        writer.trigger(availableNow=True).start().awaitTermination()

        messages = stalling(numbers(0, 3)).selectExpr("string(k) AS key", "string(id) AS value")
        messages.write.format("kafka").options(**servers, topic="out").save()
    """
    team.prove(SERVERS + job, ["out", "streamed"], state)

    before = state()
    reading_back = """
        sql("SELECT 'x' AS value").write.format("kafka").options(**servers, topic="absent").save()
        try:
            spark.read.format("kafka").options(**servers, subscribePattern="abs.*").load().count()
        except Exception:
            pass
    """
    assert "a read of Kafka after a write" in team.refusals(SERVERS + reading_back)
    assert state() == before
