"""Prints the fields of PySpark's requests that have no class, and the classes that have no field.

protobuf drops a field that the server does not declare. So each field is either declared and named in the server's
code, or listed in protocol/unread.txt with a reason.
"""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from pyspark.sql.connect.proto import base_pb2

CONNECT = Path(__file__).resolve().parents[3] / "engine/spark/connect"


def declared_fields() -> set[tuple[str, str, int]]:
    text = "".join(file.read_text() for file in CONNECT.glob("protocol/*.proto"))
    fields = set()
    scopes: list[str] = []
    for kind, scope, name, number in re.findall(r"(\w+) (\w+) \{|(\w+) = (\d+)|\}", re.sub(r"//.*", "", text)):
        if kind:
            scopes.append(scopes[-1] if kind == "oneof" else scope)
        elif name:
            fields.add((scopes[-1], name, int(number)))
        else:
            scopes.pop()
    return fields


def unread_fields() -> Iterator[str]:
    declared = declared_fields()
    messages = {message for message, _, _ in declared}
    # What our own client fills in says nothing of what the server reads.
    code = "".join(file.read_text() for file in CONNECT.glob("src/**/*.rs") if file != CONNECT / "src/client.rs")
    words = set(re.findall(r"\w+", re.sub(r"//.*|_", "", code).lower()))

    service = base_pb2.DESCRIPTOR.services_by_name["SparkConnectService"]
    reached: list[Any] = [method.input_type for method in service.methods]
    for message in reached:
        if message.name not in messages and message.fields:
            yield f"{message.name}.*"
            continue
        for field in message.fields:
            is_declared = (message.name, field.name, field.number) in declared
            inner = field.message_type
            if not is_declared or field.name.replace("_", "").lower() not in words:
                yield f"{message.name}.{field.name}"
            elif inner and inner not in reached and not inner.GetOptions().map_entry:
                reached.append(inner)


lines = (CONNECT / "protocol/unread.txt").read_text().splitlines()
listed = {name for line in lines if line.startswith(" ") for name in line.split()}
for unclassed in sorted(set(unread_fields()) ^ listed):
    print(unclassed)
