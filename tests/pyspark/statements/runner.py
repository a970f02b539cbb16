"""Runs a case, on Spark or on Firesteel.

An answer is `OUTCOME | COLUMNS | SORTED ROWS`. The outcome is `ok`, an error's condition, or `refused` for an error
with no condition or a legacy one.
"""

from pathlib import Path
from typing import Any

from cases import ABSENT, PARTITIONED, VIEWS, Case
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession
from targets import Target, create_catalogs, target_of

OK = "ok"
REFUSED = "refused"


def answers_file(format_name: str) -> Path:
    return Path(__file__).with_name(f"{format_name}.txt")


def read_answers(format_name: str) -> dict[str, str]:
    lines = answers_file(format_name).read_text().splitlines()
    return dict(line.split(maxsplit=1) for line in lines if not line.startswith("#"))


def start_session(root: Path) -> SparkSession:
    spark = SparkSession.builder.config("spark.sql.warehouse.dir", str(root / "warehouse")).getOrCreate()
    create_catalogs(spark, root)
    for name, rows in VIEWS.items():
        spark.sql(f"CREATE TEMPORARY VIEW {name} AS SELECT * FROM VALUES {rows} AS given(id, v, p)")
    return spark


def java_condition(error: Any) -> str | None:
    """Classic PySpark passes some errors on as Py4J's, although they or their causes have a condition."""
    while error is not None:
        if "getCondition" in dir(error) and error.getCondition():
            return str(error.getCondition())
        error = error.getCause()
    return None


def outcome_of(error: Exception) -> str:
    """Raises again what does not come from the engine, such as a mistake in a case."""
    if isinstance(error, PySparkException):
        condition = error.getCondition()
    elif hasattr(error, "java_exception"):
        condition = java_condition(error.java_exception)
    else:
        raise error

    print("   ", " ".join(str(error).split())[:400])
    return condition if condition and not condition.startswith("_LEGACY") else REFUSED


def act(target: Target, case: Case) -> str:
    for key, value in case.settings.items():
        target.spark.conf.set(key, value)
    try:
        if isinstance(case.action, str):
            target.sql(case.action)
        else:
            case.action(target)
    except Exception as error:  # noqa: BLE001
        return outcome_of(error)
    finally:
        for key in case.settings:
            target.spark.conf.unset(key)
    return OK


def observe(target: Target, case: Case) -> str:
    try:
        contents = target.show_path() if case.by_path else target.show_table()
        return f"{contents} | {case.observe(target)}" if case.observe else contents
    except Exception as error:  # noqa: BLE001
        return f"unreadable: {outcome_of(error)}"


def run_case(spark: SparkSession, root: Path, format_name: str, case: Case) -> str:
    target = target_of(spark, root, format_name, case.name)
    if case.start is not ABSENT:
        create = target.create_path if case.by_path else target.create_table
        create(partitioned=case.start is PARTITIONED)
    if case.prepare:
        target.sql(case.prepare)

    outcome = act(target, case)
    return f"{outcome} | {observe(target, case)}"
