"""Where a comparison keeps its copies of a shadow's outputs."""

from __future__ import annotations

import sys
import uuid
from dataclasses import dataclass
from pathlib import Path

from pyspark.sql import SparkSession

from firesteel.compare.comparison import FAILURES, cause_of
from firesteel.compare.tables import file_system_of


def as_url(location: str) -> str:
    """A path without a scheme would be one of the default file system."""
    return f"file:{location}" if location.startswith("/") else location


@dataclass(frozen=True)
class Exports:
    # On this machine. `submit` removes it.
    directory: Path
    # In the shadow's store, if it has one. Then the rows are there.
    url: str | None

    def description(self, name: str) -> Path:
        return self.directory / f"{name}.json"

    def rows(self, name: str) -> str:
        return f"{self.url or as_url(str(self.directory))}/{name}"

    def for_executors(self, spark: SparkSession, path: str) -> str:
        """The URL of a file or directory of this machine. The executors of a cluster get a copy."""
        if self.url is None or spark.sparkContext.master.startswith("local"):
            return as_url(path)

        copy = f"{self.url}/{uuid.uuid4().hex}/{Path(path).name}"
        files, target = file_system_of(spark, copy)
        files.copyFromLocalFile(file_system_of(spark, as_url(path))[1], target)
        return copy

    def remove(self, spark: SparkSession) -> None:
        """The report counts for more than the space, so a failure is only told."""
        if self.url is None:
            return
        try:
            files, path = file_system_of(spark, self.url)
            files.delete(path, True)
        except FAILURES as error:
            print(f"warning: copies of the outputs may be left in {self.url}: {cause_of(error)}", file=sys.stderr)
