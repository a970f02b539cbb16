"""For `bench lake`: speed.py ORDERS_AS_JSON STEP

Each line that it prints has milliseconds, here and of what that is compared with. Its tables stay in the working directory.
"""

import json
import math
import sys
import time
from functools import cache, partial
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq
from pyspark.sql import SparkSession

ORDERS = json.loads(Path(sys.argv[1]).read_text())
FORMAT, DATA, ROUNDS, FILES = ORDERS["format"], Path(ORDERS["data"]), ORDERS["rounds"], ORDERS["files"]
HOME = Path.cwd() / FORMAT
COMMITS = 30

spark = SparkSession.builder.getOrCreate()


class Deltalake:
    def __init__(self):
        import deltalake

        self.library = deltalake

    def create(self, path, schema):
        self.library.DeltaTable.create(path, schema)

    def append(self, path, rows):
        self.library.write_deltalake(path, rows, mode="append")

    def merge(self, path, rows):
        merger = self.library.DeltaTable(path).merge(rows, "t.o_orderkey = s.o_orderkey", "s", "t")
        merger.when_matched_update_all().when_not_matched_insert_all().execute()

    def open(self, path):
        return self.library.DeltaTable(path)

    def find(self, table, id):
        query = self.library.QueryBuilder().register("t", table).execute(f"SELECT * FROM t WHERE id = {id}")
        return query.read_all().num_rows

    def count(self, path):
        return self.open(path).count()


class Pyiceberg:
    def __init__(self):
        from pyiceberg.catalog.sql import SqlCatalog
        from pyiceberg.table import StaticTable

        self.static = StaticTable
        self.catalog = SqlCatalog("theirs", uri=f"sqlite:///{HOME}/catalog.db", warehouse=f"file://{HOME}")
        self.catalog.create_namespace_if_not_exists("db")

    def create(self, path, schema):
        self.catalog.create_table(("db", path.name), schema, location=f"file://{path}")

    def append(self, path, rows):
        self.catalog.load_table(("db", path.name)).append(rows)

    def open(self, path):
        version = (path / "metadata/version-hint.text").read_text().strip()
        return self.static.from_metadata(f"{path}/metadata/v{version}.metadata.json")

    def find(self, table, id):
        return table.scan(f"id = {id}").to_arrow().num_rows

    def count(self, path):
        return self.catalog.load_table(("db", path.name)).scan().count()


def library():
    HOME.mkdir(exist_ok=True)
    return Deltalake() if FORMAT == "delta" else Pyiceberg()


def named(path):
    return f"{FORMAT}.`{path}`"


def sql(text, session=spark):
    """The rows of all its statements."""
    return [row for statement in text.split(";") if statement.strip() for row in session.sql(statement).collect()]


def in_turn(turn, ours, theirs):
    """The milliseconds of both, and their results. Who goes first alternates."""
    millis, results = {}, {}
    for work in (ours, theirs) if turn % 2 else (theirs, ours):
        begin = time.perf_counter()
        results[work] = work()
        millis[work] = (time.perf_counter() - begin) * 1000
    return (millis[ours], millis[theirs]), (results[ours], results[theirs])


def report(name, pairs):
    ours, theirs = zip(*pairs)
    print(json.dumps({"name": name, "ours": ours, "theirs": theirs}))


def are_alike(ours, theirs):
    ours, theirs = ([value for row in sorted(rows, key=str) for value in row] for rows in (ours, theirs))
    return len(ours) == len(theirs) and all(
        math.isclose(a, b) if isinstance(a, float) else a == b for a, b in zip(ours, theirs)
    )


def tpch():
    """The Parquet tables have links to the lake tables' own data files."""
    lake, plain = f"{FORMAT}_tables", f"{FORMAT}_files"
    sql(f"CREATE DATABASE {lake}; CREATE DATABASE {plain}")
    codec = "" if FORMAT == "delta" else "TBLPROPERTIES ('write.parquet.compression-codec' = 'snappy')"
    for source in DATA.glob("[!.]*"):
        table, files = HOME / "tables" / source.name, HOME / "files" / source.name
        rows = f"SELECT * FROM parquet.`{source}`"
        sql(f"CREATE TABLE {lake}.{source.name} USING {FORMAT} LOCATION '{table}' {codec} AS {rows}")
        files.mkdir(parents=True)
        for file in table.rglob("*.parquet"):
            (files / file.name).hardlink_to(file)
        sql(f"CREATE TABLE {plain}.{source.name} USING parquet LOCATION '{files}'")
    sessions = [spark.newSession(), spark.newSession()]
    for session, database in zip(sessions, [lake, plain]):
        session.sql(f"USE {database}")
    for round in range(ROUNDS + 1):
        pairs = []
        for at, text in enumerate(ORDERS["queries"]):
            pair, results = in_turn(round + at, *(partial(sql, text, session) for session in sessions))
            assert are_alike(*results), text
            pairs.append(pair)
        report("tpch", pairs)


def writes():
    """Both sides read their input from Parquet files. The first of each series is not counted."""
    other, ours, theirs = library(), HOME / "ours_row", HOME / "theirs_row"
    sql(f"CREATE TABLE {named(ours)} (id LONG) USING {FORMAT}")
    row = pa.table({"id": [1]})
    other.create(theirs, row.schema)
    insert = partial(sql, f"INSERT INTO {named(ours)} VALUES (1)")
    pairs = [in_turn(turn, insert, partial(other.append, theirs, row))[0] for turn in range(COMMITS + 1)]
    report("a commit of one row (the aim is 50 ms)", pairs[1:])

    # A tenth of the rows, spread over all files. Half of these have new keys.
    orders, changes = HOME / "orders", HOME / "changes"
    spark.read.parquet(str(DATA / "orders")).write.parquet(str(orders))
    changed = spark.read.parquet(str(orders)).where("pmod(hash(o_orderkey), 10) = 0")
    key = "if(pmod(xxhash64(o_orderkey), 2) = 0, o_orderkey, -o_orderkey) AS o_orderkey"
    changed.selectExpr(key, "* EXCEPT (o_orderkey)").write.parquet(str(changes))
    appends, merges = [], []
    for round in range(ROUNDS + 1):
        ours, theirs = HOME / f"ours_{round}", HOME / f"theirs_{round}"
        sql(f"CREATE TABLE {named(ours)} USING {FORMAT} AS SELECT * FROM parquet.`{orders}` LIMIT 0")
        other.create(theirs, pq.ParquetDataset(orders).schema)
        append = partial(sql, f"INSERT INTO {named(ours)} SELECT * FROM parquet.`{orders}`")
        appends.append(in_turn(round, append, lambda path=theirs: other.append(path, pq.read_table(orders)))[0])
        if FORMAT == "delta":
            clauses = "WHEN MATCHED THEN UPDATE SET * WHEN NOT MATCHED THEN INSERT *"
            merge = f"MERGE INTO {named(ours)} t USING parquet.`{changes}` s ON t.o_orderkey = s.o_orderkey {clauses}"
            pair, _ = in_turn(round, partial(sql, merge), lambda path=theirs: other.merge(path, pq.read_table(changes)))
            merges.append(pair)
        assert spark.table(named(ours)).count() == other.count(theirs)
    report("an append of all orders", appends[1:])
    if merges:
        report("a MERGE of a tenth of them", merges[1:])


def many_files():
    # Readers of Delta then start from a checkpoint, as they do in a table that has grown.
    properties = "TBLPROPERTIES (delta.checkpointInterval = 1)" if FORMAT == "delta" else ""
    sql(f"CREATE TABLE {named(HOME / 'many')} (id LONG) USING {FORMAT} {properties}")
    sql(f"SET spark.sql.files.maxRecordsPerFile = 1; INSERT INTO {named(HOME / 'many')} SELECT * FROM range({FILES})")
    assert sql(f"DESCRIBE DETAIL {named(HOME / 'many')}")[0].numFiles == FILES


def plan():
    """This driver has not seen the table. All its files but one are skipped, so the time is that of the plan."""
    other, path = library(), HOME / "many"
    opened = cache(other.open)
    sql("SELECT sum(id) FROM range(10)")

    def ours(id):
        return len(sql(f"SELECT * FROM {named(path)} WHERE id = {id}"))

    def theirs(id):
        return other.find(opened(path), id)

    turns = [in_turn(id, partial(ours, id), partial(theirs, id)) for id in range(ROUNDS + 1)]
    assert all(found == (1, 1) for _, found in turns), turns
    report(f"a row of {FILES} files, first (the aim is 1 s)", [turns[0][0]])
    report(f"a row of {FILES} files, again", [pair for pair, _ in turns[1:]])


{"tpch": tpch, "writes": writes, "many_files": many_files, "plan": plan}[sys.argv[2]]()
