"""How each format names, creates and reads the table or the path that a case works on."""

import os
import sqlite3
from contextlib import closing
from pathlib import Path

from pyspark.errors import AnalysisException
from pyspark.sql import DataFrame, DataFrameWriter, DataFrameWriterV2, SparkSession

NO_TABLE = "no table"


def create_catalogs(spark: SparkSession, root: Path) -> None:
    (root / "jdbc.db").touch()
    settings = {
        "iceberg_tables": "org.apache.iceberg.spark.SparkCatalog",
        "iceberg_tables.type": "hadoop",
        "iceberg_tables.cache-enabled": "false",
        "iceberg_tables.warehouse": f"{root}/iceberg",
        "paimon_tables": "org.apache.paimon.spark.SparkCatalog",
        "paimon_tables.warehouse": f"{root}/paimon",
        "jdbc_tables": "org.apache.spark.sql.execution.datasources.v2.jdbc.JDBCTableCatalog",
        "jdbc_tables.url": f"jdbc:sqlite:{root}/jdbc.db",
    }
    for key, value in settings.items():
        spark.conf.set(f"spark.sql.catalog.{key}", value)


def show(frame: DataFrame) -> str:
    rows = sorted(",".join("NULL" if value is None else str(value) for value in row) for row in frame.collect())
    columns = ", ".join(f"{name} {kind}" for name, kind in frame.dtypes)
    return f"{columns} | {' '.join(rows) or 'no rows'}"


class Target:
    """A table of the warehouse, or a directory."""

    def __init__(self, spark: SparkSession, root: Path, format_name: str, case_name: str) -> None:
        self.spark = spark
        self.root = root / format_name
        self.format = format_name
        self.name = f"{format_name}_{case_name}"
        self.other_path = str(self.root / f"{self.name}_other")

    @property
    def table(self) -> str:
        return f"spark_catalog.default.{self.name}"

    @property
    def path(self) -> Path:
        return self.root / self.name

    @property
    def using(self) -> str:
        return f"USING {self.format}"

    def sql(self, template: str) -> DataFrame:
        # RENAME TO takes a name without its catalog.
        other = self.table.partition(".")[2] + "_other"
        return self.spark.sql(template.format(t=self.table, using=self.using, other=other))

    def rows(self, condition: str | None = None) -> DataFrame:
        rows = self.spark.table("new")
        return rows.where(condition) if condition else rows

    def writer(self, mode: str, condition: str | None = None) -> DataFrameWriter:
        return self.rows(condition).write.format(self.format).mode(mode)

    def creator(self) -> DataFrameWriterV2:
        writer = self.rows().writeTo(self.table)
        return writer.using(self.format) if self.using else writer

    def save(self, writer: DataFrameWriter) -> None:
        writer.save(str(self.path))

    def create_table(self, *, partitioned: bool) -> None:
        partitions = "PARTITIONED BY (p)" if partitioned else ""
        self.sql(f"CREATE TABLE {{t}} {{using}} {partitions} AS SELECT * FROM old")

    def create_path(self, *, partitioned: bool) -> None:
        writer = self.spark.table("old").write.format(self.format)
        self.save(writer.partitionBy("p") if partitioned else writer)

    def show_path(self) -> str:
        if not self.path.exists():
            return NO_TABLE
        return show(self.spark.read.format(self.format).load(str(self.path)))

    def show_table(self, suffix: str = "") -> str:
        try:
            return show(self.spark.table(self.table + suffix))
        except AnalysisException as error:
            if error.getCondition() != "TABLE_OR_VIEW_NOT_FOUND":
                raise
            return NO_TABLE

    def show_other(self) -> str:
        return f"other: {self.show_table('_other')}"

    def show_team(self) -> str:
        properties = dict(self.sql("SHOW TBLPROPERTIES {t}").collect())
        return f"team: {properties.get('team', 'unset')}"


class LakeTarget(Target):
    """A table of an Iceberg or Paimon catalog in a directory. Its path is where that catalog keeps it."""

    @property
    def table(self) -> str:
        return f"{self.format}_tables.default.{self.name}"

    @property
    def path(self) -> Path:
        return self.root / ("default.db" if self.format == "paimon" else "default") / self.name

    def create_path(self, *, partitioned: bool) -> None:
        self.create_table(partitioned=partitioned)


class JdbcTarget(Target):
    """A table in SQLite. The options `url` and `dbtable` stand for its path, and Spark gives it no partitions."""

    @property
    def table(self) -> str:
        return f"jdbc_tables.{self.name}"

    @property
    def path(self) -> Path:
        return self.root.with_suffix(".db")

    @property
    def using(self) -> str:
        return ""

    @property
    def url(self) -> str:
        return f"jdbc:sqlite:{self.path}"

    def save(self, writer: DataFrameWriter) -> None:
        writer.save(url=self.url, dbtable=self.name)

    def create_table(self, *, partitioned: bool) -> None:
        self.create_path(partitioned=partitioned)

    def create_path(self, *, partitioned: bool) -> None:
        super().create_path(partitioned=False)

    def exists(self) -> bool:
        with closing(sqlite3.connect(self.path)) as database:
            return bool(database.execute("SELECT 1 FROM sqlite_master WHERE name = ?", [self.name]).fetchall())

    def show_path(self) -> str:
        return show(self.spark.read.jdbc(self.url, self.name)) if self.exists() else NO_TABLE


class PostgresTarget(JdbcTarget):
    """A table in the server that DATABASE_URL, DATABASE_USER and DATABASE_PASSWORD_FILE describe."""

    def __init__(self, spark: SparkSession, root: Path, format_name: str, case_name: str) -> None:
        super().__init__(spark, root, format_name, case_name)
        password = Path(os.environ["DATABASE_PASSWORD_FILE"]).read_text()
        self.login = {"url": os.environ["DATABASE_URL"], "user": os.environ["DATABASE_USER"], "password": password}
        for key, value in self.login.items():
            spark.conf.set(f"spark.sql.catalog.jdbc_tables.{key}", value)

    def save(self, writer: DataFrameWriter) -> None:
        writer.options(**self.login).save(dbtable=self.name)


def target_of(spark: SparkSession, root: Path, format_name: str, case_name: str) -> Target:
    kinds: dict[str, type[Target]] = {
        "iceberg": LakeTarget,
        "paimon": LakeTarget,
        "jdbc": JdbcTarget,
        "postgresql": PostgresTarget,
    }
    return kinds.get(format_name, Target)(spark, root, format_name, case_name)
