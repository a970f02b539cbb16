"""Messages of Spark Connect that the installed client lacks, such as Delta's, or those of ML in PySpark 3.5.

The driver describes them, so there is one definition: `engine/spark/connect/protocol`. Relations and expressions inside
a message are bytes there.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

import grpc
import pyarrow as pa
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from google.protobuf.wrappers_pb2 import BytesValue
from pyspark.sql.connect import proto
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.plan import CachedRelation

from firesteel.rdd.sessions import accumulate

SERVICE = "/spark.connect.SparkConnectService/"

_pool: Any = None


def message_class(client: Any, name: str) -> Any:
    global _pool
    if _pool is None:
        described = BytesValue.FromString(_call(client, "DescribeProtocol", b"")).value
        pool = descriptor_pool.DescriptorPool()
        for file in descriptor_pb2.FileDescriptorSet.FromString(described).file:
            pool.AddSerializedFile(file.SerializeToString())
        _pool = pool

    descriptor = _pool.FindMessageTypeByName(f"spark.connect.{name}")
    if hasattr(message_factory, "GetMessageClass"):
        return message_factory.GetMessageClass(descriptor)
    return message_factory.MessageFactory(_pool).GetPrototype(descriptor)


def encode(client: Any, name: str, /, **fields: Any) -> bytes:
    """A nested message may be given as a dictionary."""
    return bytes(message_class(client, name)(**fields).SerializeToString())


def encode_frame(frame: Any, client: Any) -> bytes:
    return bytes(frame._plan.plan(client).SerializeToString())


def _call(client: Any, method: str, request: bytes) -> Any:
    try:
        return client._channel.unary_unary(SERVICE + method)(request, metadata=client._builder.metadata())
    except (grpc.RpcError, ValueError) as error:
        client._handle_error(error)


def call(client: Any, method: str, **fields: Any) -> Any:
    request = encode(client, f"{method}Request", session_id=client._session_id, **fields)
    return message_class(client, f"{method}Response").FromString(_call(client, method, request))


def responses(client: Any, **command: Any) -> Iterator[Any]:
    request = client._execute_plan_request_with_metadata()
    request.plan.command.MergeFromString(encode(client, "Command", **command))
    decode = message_class(client, "ExecutePlanResponse").FromString

    try:
        method = client._channel.unary_stream(SERVICE + "ExecutePlan")
        stream = method(request.SerializeToString(), metadata=client._builder.metadata())
        try:
            for response in map(decode, stream):
                client._record_observations(response.observed_metrics)
                for metrics in response.observed_metrics:
                    accumulate(metrics.name, metrics.values)
                yield response
        finally:
            stream.cancel()
    except (grpc.RpcError, ValueError) as error:
        client._handle_error(error)


def execute(client: Any, result: str | None = None, **command: Any) -> Any:
    """Runs a command to its end. Returns the field `result` of the response that has it."""
    found = [getattr(one, result) for one in responses(client, **command) if result and one.HasField(result)]
    return found[-1] if found else None


def execute_external(client: Any, runner: str, name: str, options: dict[str, str]) -> Any:
    """For commands that answer with one value in JSON."""
    command = {"runner": runner, "command": name, "options": options}
    result = execute(client, "sql_command_result", execute_external_command=command)
    rows = pa.ipc.open_stream(proto.Relation.FromString(result.relation).local_relation.data).read_all()
    return json.loads(rows[0][0].as_py())


def frame(session: Any, **relation: Any) -> Any:
    # Protobuf keeps the fields that the client does not know.
    encoded = encode(session.client, "Relation", **relation)
    return DataFrame(CachedRelation(proto.Relation.FromString(encoded)), session)
