"""What the jobs' own code has written to a disk, or moved there. The shadow's directory has it under its real path."""

from __future__ import annotations

import dataclasses
import filecmp
import os
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

from pyspark.sql import SparkSession

from firesteel.compare.comparison import FAILURES, CompareOptions, cause_of, compare_tables
from firesteel.compare.exports import Exports
from firesteel.compare.manifest import Manifest, is_within
from firesteel.compare.results import NO_REAL_OUTPUT, OtherFile, OutputResult, ShadowResult

CACHES = {".cache", ".firesteel", ".dropped", ".git"}
DATA_FILE = re.compile(
    r".*\.(parquet|orc|avro|csv|tsv|json|jsonl|ndjson|txt)(\.gz|\.bz2|\.zst)?|part-.*", re.IGNORECASE
)
# The name of such a file is made up by its writer, so the real table has others.
PART_FILE = re.compile(r"part-.*|.*[0-9a-f]{12}.*\.(parquet|orc|avro)")


def is_data_file(path: str) -> bool:
    return bool(DATA_FILE.fullmatch(os.path.basename(path)))


def _is_log(path: str) -> bool:
    """`job.log`, `job.log.1`, or a text in `logs`. The word alone says nothing: `log_returns.npy` is a result."""
    directory, name = os.path.split(path.lower())
    is_in_logs = os.path.basename(directory) == "logs" and name.endswith((".txt", ".out", ".err"))
    return is_in_logs or bool(re.search(r"\.log([._-][\d._-]+)?$", name))


def model_directories(tables: Iterable[str]) -> set[str]:
    """A saved model has a table `metadata` with the time and random ids, and names its stages by those."""
    return {os.path.dirname(path) for path in tables if os.path.basename(path) == "metadata"}


def _paths(manifest: Manifest, disk: Path) -> Iterator[str]:
    """The real paths of files, and of the directories of tables."""

    def is_own(directory: str, name: str) -> bool:
        return not name.startswith("_") and name not in CACHES and not manifest.is_written(f"{directory}/{name}")

    for directory, children, names in os.walk(disk):
        real = directory[len(str(disk)) :]
        children[:] = sorted(name for name in children if is_own(real, name))
        # The marker of a deleted file is a device.
        files = sorted(name for name in names if os.path.isfile(f"{directory}/{name}"))

        if "_SUCCESS" in files or any(PART_FILE.fullmatch(name) and is_own(real, name) for name in files):
            yield re.sub(r"(/[^/=]+=[^/]*)+$", "", real)
        else:
            yield from (f"{real}/{name}" for name in files if is_own(real, name) and not name.startswith("."))


def _is_table(path: str, own: str) -> bool:
    if os.path.isdir(own):
        return True
    if _is_log(path):
        return False
    if path.endswith(".json"):
        # `json.dump` with an indent writes a document, such as a job's metrics.
        with open(own, "rb") as file:
            if file.readline(3).strip() == b"{":
                return False
    return is_data_file(path) and (os.path.exists(path) or not path.endswith((".json", ".txt")))


def _compare_table(
    spark: SparkSession, manifest: Manifest, path: str, own: str, exports: Exports, options: CompareOptions
) -> OutputResult:
    run = manifest.run_at(os.stat(own).st_ctime_ns / 1e6)
    result = OutputResult(path, run.job if run else "", "")
    if not os.path.exists(path):
        return dataclasses.replace(result, reason=NO_REAL_OUTPUT)

    options = dataclasses.replace(options, variations=manifest.variations_in(run))
    try:
        if os.path.isfile(path) and filecmp.cmp(path, own, shallow=False):
            return dataclasses.replace(result, verdict="same")
        real_url = exports.for_executors(spark, path)
        found = compare_tables(spark, real_url, exports.for_executors(spark, own), options, lenient=True)
    except FAILURES as error:
        return dataclasses.replace(result, reason=cause_of(error))

    # The shadow has only the files that the job has added to the directory.
    if os.path.isdir(own) and not found.schema and 0 < found.rows.equal == found.b.rows < found.a.rows:
        reason = "the job has moved files into it. All their rows are real, but the real table has others too"
        return dataclasses.replace(result, reason=reason)
    return dataclasses.replace(result, verdict=found.verdict, comparison=found)


def compare(
    spark: SparkSession, manifest: Manifest, disk: Path, exports: Exports, options: CompareOptions, found: ShadowResult
) -> None:
    paths = [path for path in dict.fromkeys(_paths(manifest, disk)) if not options.skips(path)]
    models = model_directories([*paths, *(output.location for output in manifest.outputs.values())])
    outermost = [model for model in sorted(models) if not any(is_within(model, other) for other in models - {model})]
    found.other_files += [OtherFile(model, "a saved model", True) for model in outermost if not options.skips(model)]

    for path in (path for path in paths if not any(is_within(path, model) for model in models)):
        own = f"{disk}{path}"
        if _is_table(path, own):
            found.outputs.append(_compare_table(spark, manifest, path, own, exports, options))
        elif _is_log(path):
            found.other_files.append(OtherFile(path, "a log"))
        elif not os.path.isfile(path):
            is_temporary = os.path.basename(path).startswith("tmp") or os.path.dirname(path) == "/tmp"
            found.other_files.append(OtherFile(path, "no real file", not is_temporary))
        else:
            is_same = os.access(path, os.R_OK) and filecmp.cmp(path, own, shallow=False)
            found.other_files.append(OtherFile(path, "same bytes" if is_same else "other bytes", not is_same))
