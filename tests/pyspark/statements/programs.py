"""Random write programs. A seed gives the same steps on Spark and here, and the table is read after each."""

import random
from collections.abc import Callable, Iterator
from pathlib import Path

from cases import PLAIN, Case
from pyspark.sql import SparkSession
from pyspark.sql import functions as F
from runner import OK, REFUSED, act, observe
from targets import target_of

FORMATS = ("parquet", "delta", "iceberg", "paimon", "postgresql")
STEPS = 15
OVERWRITE_MODE = "spark.sql.sources.partitionOverwriteMode"
VALUES = {
    "BIGINT": ["1", "2", "3", "4", "5", "NULL"],
    "INT": ["0", "1", "NULL"],
    "STRING": ["'x'", "'x'", "'y'", "'a/b=c'", "NULL"],
}
PARTITION_CONDITIONS = ["p = 'x'", "p IS NULL", "p IN ('y', 'a/b=c')"]
CONDITIONS = [*PARTITION_CONDITIONS, "id > 3", "id <> 2", "NOT (q = 1 AND id < 4)", "id IS NULL OR p <> 'x'"]

# What a step does, in words, and as SQL or a call.
Step = tuple[str, str | Callable[[], object]]


def sql_step(statement: str) -> Step:
    return statement, statement


class Program:
    def __init__(self, spark: SparkSession, root: Path, format_name: str, seed: int) -> None:
        self.spark = spark
        self.format = format_name
        self.random = random.Random(f"{format_name} {seed}")
        self.target = target_of(spark, root, format_name, f"program_{seed}")
        self.columns = {"id": "BIGINT", "v": "STRING", "q": "INT", "p": "STRING"}
        layouts: list[list[str]] = [[], ["p"], ["p"], ["q", "p"]]
        self.partitions = [] if format_name == "postgresql" else self.random.choice(layouts)
        self.saved_version: int | None = None

    def query(self, *, without: str = "", condition: str = "true", shuffled: bool = False) -> str:
        """A few rows with different ids, or none."""
        names = [name for name in self.columns if name != without]
        if shuffled:
            self.random.shuffle(names)

        ids = self.random.sample(VALUES["BIGINT"], self.random.randint(1, 4))
        rows = [
            [key if name == "id" else self.random.choice(VALUES[self.columns[name]]) for name in names] for key in ids
        ]
        # `if` makes all columns nullable. Spark's write to a database would fail halfway at a NOT NULL.
        cells = [
            ", ".join(f"if(true, {self.columns[name]}({value}), NULL)" for name, value in zip(names, row, strict=True))
            for row in rows
        ]
        condition = self.random.choice([condition] * 6 + ["false", "id > 100"])
        return f"SELECT * FROM VALUES ({'), ('.join(cells)}) given({', '.join(names)}) WHERE {condition}"

    def create(self, verb: str = "CREATE") -> Step:
        layout = f"PARTITIONED BY ({', '.join(self.partitions)})" if self.partitions else ""
        mapping = "TBLPROPERTIES (delta.columnMapping.mode = 'name')" if self.format == "delta" else ""
        return sql_step(f"{verb} TABLE {{t}} {{using}} {layout} {mapping} AS {self.query()}")

    def replace(self) -> Step:
        self.saved_version = None
        self.partitions = self.random.choice([[], ["p"]])
        return self.create("CREATE OR REPLACE")

    def insert(self) -> Step:
        verb = "INTO" if self.format == "postgresql" else self.random.choice(["INTO", "INTO", "OVERWRITE"])
        if self.partitions and self.random.random() < 0.5:
            first, *rest = self.partitions
            value = self.random.choice(VALUES[self.columns[first]][:-1])
            spec = ", ".join([f"{first} = {value}", *rest])
            return sql_step(f"INSERT {verb} {{t}} PARTITION ({spec}) {self.query(without=first)}")
        if self.random.random() < 0.3:
            return sql_step(f"INSERT {verb} {{t}} BY NAME {self.query(shuffled=True)}")
        return sql_step(f"INSERT {verb} {{t}} {self.query()}")

    def insert_into(self) -> Step:
        query = self.query()
        overwrite = self.random.random() < 0.5
        writer = self.spark.sql(query).write
        return f"insertInto {overwrite=} {query}", lambda: writer.insertInto(self.target.table, overwrite)

    def save_as_table(self) -> Step:
        # Replacing a table is a step of its own in the lake formats.
        mode = self.random.choice(["append", "append", "ignore", "error"] + ["overwrite"] * (self.format == "parquet"))
        query = self.query(shuffled=mode == "append")
        writer = self.spark.sql(query).write.format(self.format).mode(mode)
        if self.partitions:
            writer = writer.partitionBy(self.partitions)
        return f"saveAsTable {mode} {query}", lambda: writer.saveAsTable(self.target.table)

    def save_to_database(self) -> Step:
        mode = self.random.choice(["append", "append", "overwrite", "overwrite", "ignore", "error"])
        choices = [("truncate", "true"), ("batchsize", "1"), ("numPartitions", "2"), ("isolationLevel", "NONE")]
        options = dict(self.random.sample(choices, 2))
        without = self.random.choice(["", "q"]) if mode == "append" or "truncate" in options else ""
        query = self.query(without=without, shuffled=mode == "append")
        writer = self.spark.sql(query).repartition(2).write.format("jdbc").mode(mode).options(**options)
        return f"save {mode} {options} {query}", lambda: self.target.save(writer)

    def write_to(self) -> Step:
        methods = ["append", "overwritePartitions"] + ["overwrite"] * bool(self.partitions)
        method = self.random.choice(methods)
        condition = "p = 'x'" if method == "overwrite" else "true"
        query = self.query(condition=condition, shuffled=True)
        arguments = [F.expr(condition)] if method == "overwrite" else []
        writer = self.spark.sql(query).writeTo(self.target.table)
        return f"writeTo {method} {query}", lambda: getattr(writer, method)(*arguments)

    def replace_where(self) -> Step:
        condition = self.random.choice(CONDITIONS)
        query = self.query(condition=self.random.choice([condition, condition, "true"]))
        writer = self.spark.sql(query).write.format("delta").mode("overwrite").option("replaceWhere", condition)
        return f"replaceWhere {condition} {query}", lambda: writer.saveAsTable(self.target.table)

    def change_rows(self) -> Step:
        condition = self.random.choice(CONDITIONS)
        merge = f"MERGE INTO {{t}} t USING ({self.query()}) s ON t.id = s.id"
        statements = [
            f"DELETE FROM {{t}} WHERE {condition}",
            f"UPDATE {{t}} SET id = id + 1 WHERE {condition}",
            f"UPDATE {{t}} SET p = NULL WHERE {condition}",
            f"{merge} WHEN MATCHED THEN UPDATE SET * WHEN NOT MATCHED THEN INSERT *",
            f"{merge} WHEN MATCHED AND s.q > 0 THEN DELETE WHEN NOT MATCHED BY SOURCE THEN UPDATE SET q = 1",
        ]
        return sql_step(self.random.choice(statements))

    def alter(self) -> Step:
        # Delta's RESTORE would bring the old columns back.
        self.saved_version = None
        name = self.random.choice(["v", "w"])
        other = "w" if name == "v" else "v"
        if name not in self.columns:
            self.columns[name] = "STRING"
            for partition in self.partitions if self.format == "parquet" else []:
                self.columns[partition] = self.columns.pop(partition)
            return sql_step(f"ALTER TABLE {{t}} ADD COLUMN {name} STRING")
        if self.format == "parquet":
            return self.insert()
        if other not in self.columns and self.random.random() < 0.5:
            self.columns = {other if own == name else own: kind for own, kind in self.columns.items()}
            return sql_step(f"ALTER TABLE {{t}} RENAME COLUMN {name} TO {other}")
        del self.columns[name]
        return sql_step(f"ALTER TABLE {{t}} DROP COLUMN {name}")

    def roll_back(self) -> Step:
        """Notes the table's version, or goes back to the one that was noted."""
        version, self.saved_version = self.saved_version, None
        if version is None:
            of_iceberg = "SELECT snapshot_id FROM {t}.history ORDER BY made_current_at DESC"
            newest = self.target.sql("DESCRIBE HISTORY {t}" if self.format == "delta" else of_iceberg).first()
            self.saved_version = newest[0] if newest else None
            return self.insert()
        if self.format == "delta":
            return sql_step(f"RESTORE TABLE {{t}} TO VERSION AS OF {version}")
        return sql_step(f"CALL iceberg_tables.system.rollback_to_snapshot('default.{self.target.name}', {version})")

    def maintain(self) -> Step:
        name = f"table => 'default.{self.target.name}'"
        # Only with Hive's metastore does Spark drop partitions by a part of their columns.
        spec = "q = 1, p = 'x'" if "q" in self.partitions else "p = 'x'"
        statements = {
            "parquet": ["TRUNCATE TABLE {t}", f"ALTER TABLE {{t}} DROP IF EXISTS PARTITION ({spec})"],
            "delta": ["OPTIMIZE {t}", "OPTIMIZE {t} ZORDER BY (id)", "VACUUM {t}"],
            "iceberg": [
                "TRUNCATE TABLE {t}",
                f"CALL iceberg_tables.system.rewrite_data_files({name}, options => map('min-input-files', '2'))",
                f"CALL iceberg_tables.system.expire_snapshots({name}, older_than => TIMESTAMP '2200-01-01')",
            ],
            "paimon": ["TRUNCATE TABLE {t}", f"CALL paimon_tables.sys.compact({name})"],
        }
        if self.format == "iceberg":
            self.saved_version = None
        return sql_step(self.random.choice(statements[self.format]))

    def next_step(self) -> Step:
        in_files = [self.insert, self.insert, self.insert_into, self.save_as_table, self.alter, self.maintain]
        in_lakes = [*in_files, self.write_to, self.write_to, self.change_rows, self.change_rows]
        with_history = [*in_lakes, self.replace, self.roll_back, self.roll_back, self.roll_back]
        kinds: dict[str, list[Callable[[], Step]]] = {
            "parquet": [*in_files],
            "delta": [*with_history, self.replace_where],
            "iceberg": [*with_history],
            "paimon": [*in_lakes],
            "postgresql": [self.insert, self.insert_into, *[self.save_to_database] * 4],
        }
        return self.random.choice(kinds[self.format])()

    def step(self, step: Step) -> tuple[str, str]:
        words, action = step
        mode = "static" if self.format == "postgresql" else self.random.choice(["static", "dynamic"])
        case = Case(
            words, PLAIN, action if isinstance(action, str) else lambda _: action(), settings={OVERWRITE_MODE: mode}
        )

        outcome = act(self.target, case)
        if outcome not in (OK, "INTERNAL_ERROR"):
            outcome = REFUSED
        return f"{mode}: {words}", f"{outcome} | {observe(self.target, case)}"

    def run(self) -> Iterator[tuple[str, str]]:
        """Each step in words, and its answer."""
        yield self.step(self.create())
        for _ in range(STEPS - 1):
            yield self.step(self.next_step())
