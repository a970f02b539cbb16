"""Glue's Data Catalog, with its limits for one call, versions of tables and resource links."""

import json
import re
import sqlite3
from contextlib import closing
from dataclasses import dataclass, field
from typing import Any

from .s3 import secret_of
from .server import Answer, Mock, RefusalError, Request, as_json

Json = dict[str, Any]
PAGE_MAX = 1000


@dataclass
class Table:
    fields: Json
    partitions: dict[tuple[str, ...], Json] = field(default_factory=dict)
    version: int = 0


def at_most(limit: int, items: list[Any]) -> list[Any]:
    if len(items) > limit:
        raise RefusalError(400, "ValidationException")
    return items


def errors(code: str, values: list[tuple[str, ...]]) -> Json:
    return {"Errors": [{"PartitionValues": each, "ErrorDetail": {"ErrorCode": code}} for each in values]}


class Glue(Mock):
    denial = RefusalError(400, "AccessDeniedException")
    failure = RefusalError(500, "InternalServiceException")
    missing = RefusalError(400, "EntityNotFoundException")

    databases: dict[str, Json]
    tables: dict[tuple[str, str], Table]
    # From the name of a resource link to that of the owner's database, which cannot be asked for.
    links: dict[str, str]
    denied_actions: set[str]

    def server_activate(self) -> None:
        super().server_activate()
        self.databases = {"default": {"Name": "default"}}
        self.tables = {}
        self.links = {}
        self.denied_actions = set()

    def refused(self, refusal: RefusalError) -> Answer:
        return as_json({"__type": refusal.code, "Message": refusal.code}, refusal.status)

    def carry_out(self, request: Request) -> Answer:
        action = request.headers["x-amz-target"].removeprefix("AWSGlue.")
        if action in self.denied_actions or not request.is_signed_with(secret_of(request.signer)):
            raise self.denial
        method = getattr(self, re.sub("(?<=.)(?=[A-Z])", "_", action).lower())
        return as_json(method(json.loads(request.body)) or {})

    def database(self, name: str) -> Json:
        if name not in self.databases:
            raise self.missing
        return self.databases[name]

    def table(self, call: Json) -> Table:
        name = call.get("TableName") or call.get("Name") or call["TableInput"]["Name"]
        if (call["DatabaseName"], name) not in self.tables:
            raise self.missing
        return self.tables[call["DatabaseName"], name]

    def get_databases(self, _: Json) -> Json:
        return {"DatabaseList": list(self.databases.values())}

    def get_database(self, call: Json) -> Json:
        return {"Database": self.database(call["Name"])}

    def create_database(self, call: Json) -> None:
        if call["DatabaseInput"]["Name"] in self.databases:
            raise RefusalError(400, "AlreadyExistsException")
        self.databases[call["DatabaseInput"]["Name"]] = call["DatabaseInput"]

    def get_tables(self, call: Json) -> Json:
        self.database(call["DatabaseName"])
        names = [name for database, name in self.tables if database == call["DatabaseName"]]
        return {"TableList": [self.get_table(call | {"Name": name})["Table"] for name in names]}

    def get_table(self, call: Json) -> Json:
        table = self.table(call)
        database = self.links.get(call["DatabaseName"], call["DatabaseName"])
        return {"Table": table.fields | {"DatabaseName": database, "VersionId": str(table.version)}}

    def create_table(self, call: Json) -> None:
        self.database(call["DatabaseName"])
        key = (call["DatabaseName"], call["TableInput"]["Name"])
        if key in self.tables:
            raise RefusalError(400, "AlreadyExistsException")
        self.tables[key] = Table(call["TableInput"])

    def update_table(self, call: Json) -> None:
        table = self.table(call)
        if int(call.get("VersionId", table.version)) != table.version:
            raise RefusalError(400, "ConcurrentModificationException")
        table.fields = call["TableInput"]
        table.version += 1

    def delete_table(self, call: Json) -> None:
        self.table(call)
        del self.tables[call["DatabaseName"], call["Name"]]

    def get_partitions(self, call: Json) -> Json:
        table = self.table(call)
        segment = call.get("Segment", {"SegmentNumber": 0, "TotalSegments": 1})
        values = matching(table, call["Expression"]) if call.get("Expression") else list(table.partitions)
        values = values[segment["SegmentNumber"] :: segment["TotalSegments"]]

        start = int(call.get("NextToken", 0))
        end = start + min(PAGE_MAX, call.get("MaxResults", PAGE_MAX))
        more = {"NextToken": str(end)} if end < len(values) else {}
        return {"Partitions": [table.partitions[each] for each in values[start:end]], **more}

    def batch_get_partition(self, call: Json) -> Json:
        known = self.table(call).partitions
        wanted = [tuple(key["Values"]) for key in at_most(1000, call["PartitionsToGet"])]
        return {"Partitions": [known[values] for values in wanted if values in known]}

    def batch_create_partition(self, call: Json) -> Json:
        table = self.table(call)
        new = {tuple(each["Values"]): each for each in at_most(100, call["PartitionInputList"])}
        if any(len(values) != len(table.fields.get("PartitionKeys", [])) for values in new):
            raise RefusalError(400, "InvalidInputException")
        taken = [values for values in new if values in table.partitions]
        table.partitions |= {values: each for values, each in new.items() if values not in taken}
        return errors("AlreadyExistsException", taken)

    def batch_update_partition(self, call: Json) -> Json:
        known = self.table(call).partitions
        new = {tuple(each["PartitionValueList"]): each["PartitionInput"] for each in at_most(100, call["Entries"])}
        known |= {values: each for values, each in new.items() if values in known}
        return errors("EntityNotFoundException", [values for values in new if values not in known])

    def batch_delete_partition(self, call: Json) -> Json:
        known = self.table(call).partitions
        dropped = [tuple(key["Values"]) for key in at_most(25, call["PartitionsToDelete"])]
        return errors("EntityNotFoundException", [values for values in dropped if not known.pop(values, None)])

    def delete_partition(self, call: Json) -> None:
        if not self.table(call).partitions.pop(tuple(call["PartitionValues"]), None):
            raise self.missing


def compare_dates(one: str, other: str) -> int:
    """Glue compares a key by its type, and so does moto: `2024-1-6` is `2024-01-06`."""
    left, right = ([part.zfill(2) for part in text.split("-")] for text in (one, other))
    return (left > right) - (left < right)


def matching(table: Table, expression: str) -> list[tuple[str, ...]]:
    """SQLite stands in for Glue's parser of SQL."""
    keys = table.fields["PartitionKeys"]
    kinds = {"date": "text COLLATE date"}
    columns = ", ".join(
        f"{key['Name']} {'integer' if key['Type'].endswith('int') else kinds.get(key['Type'], 'text')}" for key in keys
    )
    values = list(table.partitions)
    with closing(sqlite3.connect(":memory:")) as database:
        database.create_collation("date", compare_dates)
        database.execute(f"CREATE TABLE p ({columns})")
        database.executemany(f"INSERT INTO p VALUES ({', '.join('?' * len(keys))})", values)
        try:
            return [values[row - 1] for (row,) in database.execute(f"SELECT rowid FROM p WHERE {expression}")]
        except sqlite3.Error as error:
            raise RefusalError(400, "InvalidInputException") from error
