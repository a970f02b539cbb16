"""`firesteel compare DIR`. A is the real output, and B the shadow's.

A table has the same path in the shadow and outside. So `export` runs inside and copies each output to Parquet files, and `compare_outputs`
runs outside.
"""

from __future__ import annotations

import dataclasses
import filecmp
import itertools
import json
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from pyspark.errors import PySparkException
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F

from firesteel.compare.comparison import CompareOptions, compare_opened, compare_tables
from firesteel.compare.manifest import Manifest, Output, Run
from firesteel.compare.results import JobResult, OtherFile, OutputResult, ShadowResult, TableSummary
from firesteel.compare.tables import EXTENSIONS, Location, Table, exists, find_floats, locate, open_table
from firesteel.own_command import CommandError

# Of an input, when it is asked whether that has changed.
MAX_FILES_LOOKED_AT = 10_000
# Files of these formats are compared as tables if the job's own code has written them. JSON and text are mostly logs and settings.
TABLE_FORMATS = {"parquet", "orc", "avro", "csv"}
# So the dates of an export are those that were read.
EXPORT_SETTINGS = {f"spark.sql.parquet.{kind}RebaseModeInWrite": "CORRECTED" for kind in ("datetime", "int96")}
CACHES = {".cache", ".firesteel", ".dropped", ".git"}
NO_REAL_OUTPUT = "there is no real one; has Spark run this job?"
FAILURES = (CommandError, PySparkException, OSError)


def session(manifest: Manifest) -> SparkSession:
    builder = SparkSession.builder
    for settings in [*(output.settings for output in manifest.outputs.values()), EXPORT_SETTINGS]:
        builder = builder.config(map=dict(settings))
    return builder.getOrCreate()


def _compared(manifest: Manifest) -> Iterator[tuple[str, Output]]:
    """Each with the name of its export. What a failed run has written is only a part."""
    for number, output in enumerate(manifest.outputs.values()):
        if output.kind != "checkpoint" and output.run.exit_code == 0:
            yield str(number), output


def _cause(error: Exception) -> str:
    return str(error).strip().partition("\n")[0]


def _open(spark: SparkSession, output: Output, options: CompareOptions) -> Table | None:
    """`None` if there is no such table."""
    if output.table:
        is_there = spark.catalog.tableExists(output.table)
        return open_table(spark, Location(output.table, "table"), {}) if is_there else None

    path = f"file:{output.location}" if output.location.startswith("/") else output.location
    if not exists(spark, path):
        return None
    location = locate(spark, path, output.format or options.format)
    defaults = {"sep": ",", "header": "false"} if location.format == "csv" else {}
    written = {"sep" if name == "delimiter" else name: value for name, value in output.options.items()}
    table = open_table(spark, location, {**defaults, **written, **options.reader_options})
    table.summary.name = output.location
    return table


def export(spark: SparkSession, manifest: Manifest, exports: Path, options: CompareOptions) -> None:
    for name, output in _compared(manifest):
        if not output.recording:
            try:
                about = _export(_open(spark, output, options), exports / name)
            except FAILURES as error:
                about = {"error": _cause(error)}
            (exports / f"{name}.json").write_text(json.dumps(about))


def _export(table: Table | None, directory: Path) -> dict[str, Any]:
    if table is None:
        return {}

    columns = None if table.frame is None else table.frame.columns
    if table.frame is not None:
        table.frame.toDF(*[f"c{index}" for index, _ in enumerate(table.frame.columns)]).write.parquet(
            f"file:{directory}"
        )
    return {"summary": dataclasses.asdict(table.summary), "columns": columns, "partitions": table.partition_columns}


def _exported(spark: SparkSession, directory: Path) -> Table | None:
    about = json.loads(directory.with_suffix(".json").read_text())
    if "error" in about:
        raise CommandError(f"the shadow's table cannot be read: {about['error']}")
    if not about:
        return None

    frame = spark.read.parquet(f"file:{directory}").toDF(*about["columns"]) if about["columns"] else None
    return Table(TableSummary(**about["summary"]), frame, about["partitions"])


def _recorded(spark: SparkSession, output: Output) -> tuple[Table, Table]:
    """The columns that the job has sent, in the types that the server gives them."""
    if output.kind == "topic" and "subscribe" not in output.options:
        raise CommandError(f"each message names its own topic; they are in {output.recording}")

    sent = spark.read.option("mergeSchema", "true").parquet(f"file:{output.recording}")
    real = spark.read.options(**output.options).load(format=output.format)
    if output.kind == "topic":
        # The broker chooses the partition. Bytes are mostly text, and examples should show that.
        names = [name for name in ("key", "value") if name in sent.columns]
        real, sent = (frame.select(*[F.col(name).cast("string") for name in names]) for frame in (real, sent))
    else:
        real, sent = _in_real_types(real, sent)

    a = Table(TableSummary(output.location, output.format or "", {}), real, None)
    return a, Table(TableSummary(output.location, "recorded", {}), sent, None)


def _in_real_types(real: DataFrame, sent: DataFrame) -> tuple[DataFrame, DataFrame]:
    fields = {field.name.lower(): field for field in real.schema.fields}
    partners = [fields.get(name.lower()) for name in sent.columns]
    columns = [
        sent[index].cast(field.dataType).alias(field.name) if field else sent[index]
        for index, field in enumerate(partners)
    ]
    return real.select(*[real[real.columns.index(field.name)] for field in partners if field]), sent.select(*columns)


def _compare_output(spark: SparkSession, output: Output, export: Path, options: CompareOptions) -> OutputResult | None:
    """`None` for what neither side has, such as a temporary directory."""
    result = OutputResult(output.name, output.run.job, output.source_line)
    options = dataclasses.replace(
        options, variations=output.variations, is_part=bool(output.recording and output.is_append)
    )
    try:
        if output.recording:
            real, own = _recorded(spark, output)
        else:
            found = [_open(spark, output, options), _exported(spark, export)]
            if found[0] is None or found[1] is None:
                return _one_sided(result, found[0] is not None, found[1] is not None)
            real, own = found[0], found[1]

        if real.summary.format == own.summary.format == "csv":
            find_floats([real, own])
        result.comparison = compare_opened(real, own, options.for_columns_of(real, own))
        result.verdict = result.comparison.verdict
    except FAILURES as error:
        result.reason = _cause(error)
    return result


def _one_sided(result: OutputResult, is_real: bool, is_in_shadow: bool) -> OutputResult | None:
    if is_real:
        return dataclasses.replace(
            result, verdict="different", reason="the job has removed it in the shadow, but it exists"
        )
    return dataclasses.replace(result, reason=NO_REAL_OUTPUT) if is_in_shadow else None


def _has_changed(spark: SparkSession, location: str, since_ms: int) -> bool:
    def times(statuses: Any) -> Iterator[int]:
        for status in statuses or []:
            yield from (
                times(files.listStatus(status.getPath())) if status.isDirectory() else [status.getModificationTime()]
            )

    try:
        path = spark._jvm.org.apache.hadoop.fs.Path(f"file:{location}" if location.startswith("/") else location)
        files = path.getFileSystem(spark._jsc.hadoopConfiguration())
        return any(time > since_ms for time in itertools.islice(times(files.globStatus(path)), MAX_FILES_LOOKED_AT))
    except Exception:  # noqa: BLE001 (this only explains a difference, and an input may be no file at all)
        return False


def _own_paths(manifest: Manifest, disk: Path) -> Iterator[str]:
    """The real paths of what the jobs' own code has written: files, and tables that it has moved to their place."""

    def is_own(directory: str, name: str) -> bool:
        return not name.startswith("_") and name not in CACHES and not manifest.is_written(f"{directory}/{name}")

    for directory, children, names in os.walk(disk):
        real = directory[len(str(disk)) :]
        if "_SUCCESS" in names and os.path.isfile(f"{directory}/_SUCCESS"):
            children.clear()
            yield real
            continue

        children[:] = sorted(name for name in children if is_own(real, name))
        for name in sorted(names):
            # The marker of a deleted file is a device.
            if is_own(real, name) and not name.startswith(".") and os.path.isfile(f"{directory}/{name}"):
                yield f"{real}/{name}"


def _compare_own_files(
    spark: SparkSession, manifest: Manifest, disk: Path, options: CompareOptions, found: ShadowResult
) -> None:
    for path in _own_paths(manifest, disk):
        own = f"{disk}{path}"
        is_same = os.path.isfile(path) and os.access(path, os.R_OK) and filecmp.cmp(path, own, shallow=False)
        is_table = os.path.isfile(path) and EXTENSIONS.get(path.rpartition(".")[2].lower()) in TABLE_FORMATS
        if not is_table and not os.path.isdir(own):
            state = "same bytes" if is_same else "other bytes" if os.path.exists(path) else "no real file"
            found.other_files.append(OtherFile(path, state))
            continue

        result = OutputResult(path, "", "", "same")
        try:
            if not os.path.exists(path):
                raise CommandError(NO_REAL_OUTPUT)
            if not is_same:
                result.comparison = compare_tables(spark, f"file:{path}", f"file:{own}", options, lenient=True)
                result.verdict = result.comparison.verdict
        except FAILURES as error:
            result.verdict, result.reason = "not compared", _cause(error)
        found.outputs.append(result)


def compare_outputs(
    spark: SparkSession, manifest: Manifest, directory: Path, exports: Path, options: CompareOptions
) -> ShadowResult:
    found = ShadowResult()
    for name, output in _compared(manifest):
        found.outputs += filter(None, [_compare_output(spark, output, exports / name, options)])
    _compare_own_files(spark, manifest, directory / "disk", options, found)

    for run in manifest.runs.values():
        own = [output for output in found.outputs if output.job == run.job]
        differing = [output for output in own if output.verdict == "different"]
        inputs = [location for location in dict.fromkeys(run.inputs) if differing and not manifest.is_written(location)]
        changed = [location for location in inputs if _has_changed(spark, location, run.started_ms)]
        found.jobs.append(
            JobResult(
                run.job,
                _verdict(run, own, changed),
                run.exit_code,
                run.cpu_ms,
                run.peak_memory_bytes,
                run.refusals,
                changed,
            )
        )
    return found


def _verdict(run: Run, outputs: list[OutputResult], changed_inputs: list[str]) -> str:
    verdicts = {output.verdict for output in outputs}
    if "different" in verdicts:
        return "inputs changed" if changed_inputs else "different"
    if run.refusals:
        return "blocked"
    if run.exit_code != 0:
        return "failed"
    return "not compared" if "not compared" in verdicts else "same" if verdicts else "no output"
