"""record.py JARS: records Debezium's messages for each step, and the table after it, in recorded.json.xz.

JARS has Maven's io.debezium:debezium-embedded and debezium-connector-postgres, 3.7.1.Final, with their dependencies.
PGPORT and PGUSER name a PostgreSQL on loopback that has wal_level=logical and trusts that user.
"""

import json
import lzma
import os
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).parent
TABLE = """CREATE EXTENSION IF NOT EXISTS hstore; DROP TABLE IF EXISTS t;
CREATE TABLE t (id int PRIMARY KEY, n int, price numeric(9, 2), at timestamp, note text, ints int[], uuids uuid[],
  tags hstore, blob bytea);
ALTER TABLE t ALTER note SET STORAGE EXTERNAL, ALTER tags SET STORAGE EXTERNAL, ALTER blob SET STORAGE EXTERNAL,
  ALTER ints SET STORAGE EXTERNAL, ALTER uuids SET STORAGE EXTERNAL;
INSERT INTO t SELECT id, id, 12.5 * id, at::timestamp, repeat(id::text, 3000), array_fill(id, '{800}'),
  array_fill(md5('')::uuid, '{200}'), hstore('k', repeat('v', 3000)), repeat('b', 3000)::bytea
FROM (VALUES (1, '9999-12-31'), (2, '1965-05-01'), (3, '1970-01-15'), (4, '2026-12-01')) v (id, at)"""
STEPS = [
    "SELECT",
    "UPDATE t SET n = n + 1; DELETE FROM t WHERE id = 4",
    "UPDATE t SET id = 9 WHERE id = 1; UPDATE t SET id = 1 WHERE id = 2; UPDATE t SET id = 2 WHERE id = 9",
    "ALTER TABLE t ALTER n TYPE float8, ALTER price TYPE numeric(12, 4); UPDATE t SET n = 2.5, price = 0.0049 WHERE id = 3",
]
ROWS = """SELECT json_agg(json_build_array(id, n, price, at::text, md5(note), cardinality(ints), cardinality(uuids),
  length(tags -> 'k'), length(blob)) ORDER BY id) FROM t"""


def psql(statement):
    return subprocess.check_output(["psql", "-h127.0.0.1", "-dpostgres", "-XAtc", statement], text=True)


def record(name, has_schemas):
    settings = f"""name=record connector.class=io.debezium.connector.postgresql.PostgresConnector topic.prefix=shop
        offset.storage=org.apache.kafka.connect.storage.MemoryOffsetBackingStore plugin.name=pgoutput slot.name={name}
        database.hostname=127.0.0.1 database.port={os.environ["PGPORT"]} database.user={os.environ["PGUSER"]}
        database.password=none database.dbname=postgres converter.schemas.enable={has_schemas}
        decimal.handling.mode={"precise" if has_schemas else "string"}"""
    psql(TABLE)
    command = ["java", "-cp", f"{sys.argv[1]}/*", HERE / "Record.java", *settings.split()]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as debezium:
        events = map(json.loads, debezium.stdout)
        messages = [next(events)]
        for step in STEPS:
            psql(f"{step}; SELECT pg_logical_emit_message(true, 'end of step', '')")
            while "end of step" not in str(message := next(events)):
                messages.append(message)
            yield {"messages": messages, "rows": json.loads(psql(ROWS))}
            messages = []
        debezium.kill()


recorded = {name: list(record(name, name == "with_schemas")) for name in ("with_schemas", "without_schemas")}
(HERE / "recorded.json.xz").write_bytes(lzma.compress(json.dumps(recorded).encode()))
