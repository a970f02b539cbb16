"""A DStream's checkpoint directory. After each batch it gets a manifest, which names the saved RDDs beside it."""

from __future__ import annotations

import pickle
import sys
import uuid
from typing import TYPE_CHECKING, Any, NamedTuple

from firesteel.jvm.hadoop import Path
from firesteel.rdd import jobs, pieces
from firesteel.rdd.api import RDD
from firesteel.rdd.lineage import Stored

if TYPE_CHECKING:
    from firesteel.context import SparkContext

FORMAT = 1
MANIFEST = "firesteel-dstreams-"
SPARKS_MANIFEST = "checkpoint-"
# Pickled functions fit one minor release.
PYTHON = f"{sys.version_info.major}.{sys.version_info.minor}"


class CannotRecover(RuntimeError):
    def __init__(
        self, directory: str, why: str, hint: str = "with an empty directory it starts without its state"
    ) -> None:
        super().__init__(f"the stream cannot go on from the checkpoint in {directory}: {why}\nhint: {hint}")


class Saved(NamedTuple):
    """An RDD as Parquet files of `pieces.SCHEMA`."""

    name: str
    partitions: int
    # Pickled, because its function may be a script's own.
    partitioner: bytes


class FromFiles(Stored):
    def __init__(self, url: str, partitions: int) -> None:
        super().__init__()
        self._url, self._count = url, partitions

    def store(self, session: Any) -> Any:
        return session.read.schema(jobs.ROWS).parquet(self._url)


class Checkpoint:
    def __init__(self, context: SparkContext, directory: str) -> None:
        self._context = context
        self._store = Path(directory).getFileSystem(context._jsc.hadoopConfiguration())
        self._directory = self._store.makeQualified(Path(directory))
        # Scripts that never recover use one directory again and again, and at the same time.
        self._rdds_name = f"rdds-{uuid.uuid4()}"
        self._manifest: Path | None = None
        self._saved_names: set[str] = set()

    def _rdd_path(self, name: str) -> Path:
        return Path(self._directory, f"{self._rdds_name}/{name}")

    def _names(self, directory: Path) -> list[str]:
        statuses = self._store.listStatus(directory) if self._store.exists(directory) else ()
        return [status.getPath().getName() for status in statuses]

    def save(self, name: str, rdd: RDD) -> Saved:
        # The job that caches it also adds up its accumulators.
        node = rdd.mapPartitions(iter).cache()._node
        jobs.prepare(self._context._session, node)
        rows = node.kept.where(f"p <> {pieces.UPDATES}")
        rows.write.mode("overwrite").parquet(self._rdd_path(name).toString())
        self._saved_names.add(name)
        return Saved(name, node.count, pieces.dumps(rdd.partitioner))

    def load(self, saved: Saved) -> RDD:
        node = FromFiles(self._rdd_path(saved.name).toString(), saved.partitions)
        return RDD(self._context, node, pickle.loads(saved.partitioner))

    def commit(self, time: int, content: dict[str, Any], needed: set[str]) -> None:
        """Afterwards the last manifest goes, and the saved RDDs that are not `needed`."""
        head = {"format": FORMAT, "python": PYTHON, "rdds": self._rdds_name, "content": pickle.dumps(content)}
        unfinished = Path(self._directory, f".{self._rdds_name}")
        file = self._store.create(unfinished)
        file.write(pickle.dumps(head, protocol=4))
        file.close()
        manifest = Path(self._directory, f"{MANIFEST}{time:015d}-{uuid.uuid4().hex[:8]}")
        if not self._store.rename(unfinished, manifest):
            raise OSError(f"cannot write {manifest}")

        if self._manifest is not None:
            self._store.delete(self._manifest)
        self._manifest = manifest
        for name in self._saved_names - needed:
            self._store.delete(self._rdd_path(name))
        self._saved_names &= needed

    def recover(self) -> dict[str, Any] | None:
        """The content of the newest manifest. `None` if no stream has used the directory."""
        directory = self._directory.toString()
        names = self._names(self._directory)
        newest = max((name for name in names if name.startswith(MANIFEST)), default=None)
        if any(name.startswith(SPARKS_MANIFEST) for name in names):
            raise CannotRecover(directory, "Spark has written it, and only firesteel.engine=spark reads that")
        if newest is None:
            return None

        self._manifest = Path(self._directory, newest)
        file = self._store.open(self._manifest)
        try:
            head = pickle.loads(file.readNBytes())
        except (pickle.UnpicklingError, EOFError) as error:
            raise CannotRecover(directory, f"{newest} is damaged") from error
        finally:
            file.close()
        if head["format"] != FORMAT:
            raise CannotRecover(directory, "a newer release of Firesteel has written it")
        if head["python"] != PYTHON:
            raise CannotRecover(directory, f"its functions are those of Python {head['python']}, and this is {PYTHON}")

        content: dict[str, Any] = pickle.loads(head["content"])
        if content["refusal"]:
            raise CannotRecover(directory, content["refusal"])
        if missing := sorted(content["needed_settings"] - self._context._session.conf.getAll.keys()):
            why = f"it needs settings that may be secrets, and were not saved: {', '.join(missing)}"
            raise CannotRecover(directory, why, "give them with --conf, or set them before getOrCreate")
        self._rdds_name = head["rdds"]
        self._saved_names = set(self._names(Path(self._directory, self._rdds_name)))
        if lost := {saved.name for saved in content["saved"].values()} - self._saved_names:
            raise CannotRecover(directory, f"{self._rdd_path(min(lost))} is missing")
        return content
