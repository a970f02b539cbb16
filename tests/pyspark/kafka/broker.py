"""The broker that KAFKA_SERVERS names, through Confluent's client."""

import json
import os

from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewPartitions, NewTopic, OffsetSpec

SERVERS = os.environ["KAFKA_SERVERS"]
CLIENT = {"bootstrap.servers": SERVERS, "log_level": 0, "reconnect.backoff.max.ms": 500}
admin = AdminClient(CLIENT)


def _done(futures):
    return [future.result() for future in futures.values()]


def _wait_for_leaders(topic, count):
    ends = {TopicPartition(topic, number): OffsetSpec.latest() for number in range(count)}
    for _ in range(1000):
        # A client would keep what it has learned of the topic.
        client = AdminClient(CLIENT)
        if not any(future.exception() for future in client.list_offsets(ends, request_timeout=2).values()):
            return
    raise AssertionError(f"{topic} has no leaders")


def create(topic, partitions=1):
    _done(admin.create_topics([NewTopic(topic, partitions)]))
    _wait_for_leaders(topic, partitions)


def recreate(topic):
    _done(admin.delete_topics([topic]))
    create(topic)


def grow(topic, partitions):
    _done(admin.create_partitions([NewPartitions(topic, partitions)]))
    _wait_for_leaders(topic, partitions)


def expire(topic, before, partition=0):
    _done(admin.delete_records([TopicPartition(topic, partition, before)]))


def producer(**settings):
    return Producer(CLIENT | {"enable.idempotence": True, "linger.ms": 1} | settings)


def send(topic, *values, through=None, **message):
    """Dictionaries are sent as JSON."""
    through, errors = producer() if through is None else through, []
    for value in values:
        value = json.dumps(value) if isinstance(value, dict) else value
        through.produce(topic, value, on_delivery=lambda error, _: errors.append(error), **({"partition": 0} | message))
    through.flush()
    assert errors == [None] * len(values), errors
