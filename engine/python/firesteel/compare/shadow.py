"""`firesteel compare DIR`. A is the real output, and B the shadow's.

A table has the same path in the shadow and outside. So `export` runs inside and copies each output to Parquet files, and `compare_outputs`
runs outside.
"""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F

from firesteel.compare import own_files
from firesteel.compare.comparison import FAILURES, CompareOptions, cause_of, compare_opened
from firesteel.compare.exports import Exports, as_url
from firesteel.compare.manifest import Manifest, Output, Run, is_within
from firesteel.compare.results import NO_REAL_OUTPUT, Comparison, JobResult, OutputResult, ShadowResult, TableSummary
from firesteel.compare.tables import Location, Table, exists, file_system_of, find_floats, is_file, locate, open_table
from firesteel.own_command import CommandError
from firesteel.terminal import counted

# Of an input, when it is asked whether that has changed.
MAX_FILES_LOOKED_AT = 10_000
WRONG_ORDER = (
    "the real table has not changed since the shadow run; a job that appends or merges has to run in the shadow first"
)
# So the dates of an export are those that were read, and month=01 differs from month=1.
SETTINGS = {
    **{f"spark.sql.parquet.{kind}RebaseModeInWrite": "CORRECTED" for kind in ("datetime", "int96")},
    "spark.sql.sources.partitionColumnTypeInference.enabled": "false",
}


def session(manifest: Manifest) -> SparkSession:
    builder = SparkSession.builder
    for settings in [*(output.settings for output in manifest.outputs.values()), SETTINGS]:
        builder = builder.config(map=dict(settings))
    return builder.getOrCreate()


def _exported_outputs(manifest: Manifest, options: CompareOptions) -> Iterator[tuple[str, Output]]:
    """Each with the name of its export."""
    models = own_files.model_directories(output.location for output in manifest.outputs.values())
    for number, output in enumerate(manifest.outputs.values()):
        if (
            output.kind != "checkpoint"
            and not options.skips(output.name)
            and not any(is_within(output.location, model) for model in models)
        ):
            yield str(number), output


def _open(spark: SparkSession, output: Output, options: CompareOptions) -> Table | None:
    """`None` if there is no such table. A marker file is none."""
    if output.table:
        is_there = spark.catalog.tableExists(output.table)
        return open_table(spark, Location(output.table, "table"), {}) if is_there else None

    path = as_url(output.location)
    if not exists(spark, path):
        return None
    if not output.format and not own_files.is_data_file(path) and is_file(spark, path):
        return None

    location = locate(spark, path, output.format or options.format)
    defaults = {"sep": ",", "header": "false"} if location.format == "csv" else {}
    written = {"sep" if name == "delimiter" else name: value for name, value in output.options.items()}
    table = open_table(spark, location, {**defaults, **written, **options.reader_options})
    table.summary.name = output.location
    return table


def export(spark: SparkSession, manifest: Manifest, exports: Exports, options: CompareOptions) -> None:
    for name, output in _exported_outputs(manifest, options):
        if not output.recording and output.run.exit_code == 0:
            try:
                about = _export(_open(spark, output, options), exports.rows(name))
            except FAILURES as error:
                about = {"error": cause_of(error)}
            exports.description(name).write_text(json.dumps(about))


def _export(table: Table | None, url: str) -> dict[str, Any]:
    if table is None:
        return {}

    columns = None if table.frame is None else table.frame.columns
    if table.frame is not None:
        table.frame.toDF(*[f"c{index}" for index, _ in enumerate(table.frame.columns)]).write.parquet(url)
    return {"summary": dataclasses.asdict(table.summary), "columns": columns, "partitions": table.partition_columns}


def _exported(spark: SparkSession, exports: Exports, name: str) -> Table | None:
    about = json.loads(exports.description(name).read_text())
    if "error" in about:
        raise CommandError(f"the shadow's table cannot be read: {about['error']}")
    if not about:
        return None

    frame = spark.read.parquet(exports.rows(name)).toDF(*about["columns"]) if about["columns"] else None
    return Table(TableSummary(**about["summary"]), frame, about["partitions"])


def _recorded(spark: SparkSession, output: Output) -> tuple[Table, Table]:
    """The columns that the job has sent, in the types that the server gives them."""
    if output.kind == "topic" and "subscribe" not in output.options:
        raise CommandError(f"each message names its own topic; they are in {output.recording}")

    sent = spark.read.option("mergeSchema", "true").parquet(as_url(output.recording or ""))
    reader = spark.read.options(**output.options)
    real = (reader.option("includeHeaders", "true") if output.kind == "topic" else reader).load(format=output.format)
    if output.kind == "topic":
        # The broker chooses the partition. Bytes are mostly text, and examples should show that.
        names = [name for name in ("key", "value", "headers") if name in sent.columns]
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


def _compare_output(
    spark: SparkSession, manifest: Manifest, output: Output, exports: Exports, name: str, options: CompareOptions
) -> OutputResult | None:
    """`None` for what neither side has, such as a temporary directory."""
    result = OutputResult(output.name, output.run.job, output.source_line)
    if output.run.exit_code != 0:
        return dataclasses.replace(result, reason="the run that has written it has failed, so it may be incomplete")

    variations = output.variations if output.format else manifest.variations_in(output.run)
    options = dataclasses.replace(options, variations=variations, is_part=bool(output.recording and output.is_append))
    try:
        if output.recording:
            real, own = _recorded(spark, output)
        else:
            found = [_open(spark, output, options), _exported(spark, exports, name)]
            if found[0] is None or found[1] is None:
                return _one_sided(result, found[0] is not None, found[1] is not None)
            real, own = found[0], found[1]

        if real.summary.format == own.summary.format == "csv":
            find_floats([real, own])
        result.comparison = compare_opened(real, own, options.for_columns_of(real, own))
        result.reason = (
            _doubt(spark, output, result.comparison)
            if output.is_append and result.comparison.verdict != "different"
            else ""
        )
        result.verdict = "not compared" if result.reason else result.comparison.verdict
    except FAILURES as error:
        result.reason = cause_of(error)
    return result


def _doubt(spark: SparkSession, output: Output, found: Comparison) -> str:
    """Why equal rows prove nothing about an append or a merge. Empty if they do."""
    since_ms = output.first_run.started_ms
    if not output.recording:
        return WRONG_ORDER if _has_changed(spark, output.location, since_ms) is False else ""

    if output.kind == "topic":
        messages = spark.read.options(**output.options).load(format=output.format)
        added = messages.filter(f"unix_millis(timestamp) >= {since_ms}").count()
    else:
        added = found.a.rows - (output.rows_before or 0)
    counts = f"the shadow has recorded {counted(found.b.rows, 'row')}, all of which are real, but production has added {added:,} since"
    return "" if added == found.b.rows else counts


def _one_sided(result: OutputResult, is_real: bool, is_in_shadow: bool) -> OutputResult | None:
    if is_real:
        return dataclasses.replace(
            result, verdict="different", reason="the job has removed it in the shadow, but it exists"
        )
    return dataclasses.replace(result, reason=NO_REAL_OUTPUT) if is_in_shadow else None


def _has_changed(spark: SparkSession, location: str, since_ms: int) -> bool | None:
    """`None` if that cannot be told."""

    def times(statuses: Any) -> Iterator[int]:
        for status in statuses or []:
            yield from (
                times(files.listStatus(status.getPath())) if status.isDirectory() else [status.getModificationTime()]
            )

    try:
        files, path = file_system_of(spark, as_url(location))
        for number, time in enumerate(times(files.globStatus(path))):
            # Object stores tell whole seconds.
            if time >= (since_ms if location.startswith("/") else since_ms // 1000 * 1000):
                return True
            if number == MAX_FILES_LOOKED_AT:
                return None
    except Exception:  # noqa: BLE001 (an input may be no file at all)
        return None
    return False


def compare_outputs(
    spark: SparkSession, manifest: Manifest, directory: Path, exports: Exports, options: CompareOptions
) -> ShadowResult:
    found = ShadowResult()
    for name, output in _exported_outputs(manifest, options):
        found.outputs += filter(None, [_compare_output(spark, manifest, output, exports, name, options)])
    own_files.compare(spark, manifest, directory / "disk", exports, options, found)

    def is_written(location: str) -> bool:
        return manifest.is_written(location) or any(is_within(location, output.name) for output in found.outputs)

    for run in manifest.runs.values():
        own = [output for output in found.outputs if output.job == run.job]
        differs = any(output.verdict == "different" for output in own)
        inputs = [location for location in dict.fromkeys(run.inputs) if differs and not is_written(location)]
        changed = [location for location in inputs if _has_changed(spark, location, run.started_ms)]
        verdict = _verdict(run, own, changed)
        found.jobs.append(
            JobResult(run.job, verdict, run.exit_code, run.cpu_ms, run.peak_memory_bytes, run.refusals, changed)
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
    return next((verdict for verdict in ("not compared", "incomplete", "same") if verdict in verdicts), "no output")
