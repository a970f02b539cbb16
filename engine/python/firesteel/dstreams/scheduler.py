"""Runs a stream's batches one after the other, on a thread of the script's process."""

from __future__ import annotations

import pickle
import re
import sys
import threading
import traceback
from typing import TYPE_CHECKING, Any

from firesteel.dstreams.checkpoint import Checkpoint, Saved
from firesteel.dstreams.nodes import Node, Output, upstream
from firesteel.dstreams.sources import Source, now_ms
from firesteel.rdd import pieces, to_frame
from firesteel.rdd.api import RDD

if TYPE_CHECKING:
    from firesteel.context import SparkContext

# A restart does not run the function that has made the context, so the checkpoint has these.
KEPT_SETTINGS = re.compile(r"spark\.(default\.parallelism|sql\.(?!catalog\.|.*(?i:secret|password|token|key$)).*)")
# It also has those of Hadoop's that say where data is, and are never secrets.
KEPT_OF_HADOOP = re.compile(
    r"spark\.hadoop\.(fs\.defaultFS|fs\..*\.(endpoint|region|path\.style\.access|ssl\.enabled)"
    r"|dfs\.(nameservices|ha\.namenodes\..*|namenode\.rpc-address.*|client\.failover\..*)"
    r"|hive\.metastore\.uris|textinputformat\.record\.delimiter)"
)
# What is left of these may be secrets, but may also decide where rows go. So a restart is refused without them.
NEEDED_SETTINGS = ("spark.sql.", "spark.executorEnv.")


class Scheduler:
    def __init__(self, context: SparkContext, interval: int) -> None:
        self.context, self.interval = context, interval
        self.outputs: list[Output] = []
        self.checkpoint: Checkpoint | None = None
        self.remembered = 0
        # Batches are at multiples of their durations after it.
        self.zero_time = 0
        self.last_time = 0
        # Whether the batch that runs may have run before a restart.
        self.may_repeat = False
        # The names of the settings before `getOrCreate` ran that function. `None` for a script that never recovers.
        self.settings_at_restart: set[str] | None = None
        self.failure: BaseException | None = None
        self.ended = threading.Event()
        self.thread: threading.Thread | None = None
        self._nodes: list[Node] = []
        # By a node's place among those, and the time.
        self._saved: dict[tuple[int, int], Saved] = {}
        # The DataFrames that each batch has made of RDDs.
        self._frames: dict[int, list[Any]] = {}
        # What every manifest repeats.
        self._definition: dict[str, Any] = {}
        self._stopping = threading.Event()
        self._stop_time = 0

    @classmethod
    def recovered(cls, context: SparkContext, checkpoint: Checkpoint, content: dict[str, Any]) -> Scheduler:
        self = cls(context, content["interval"])
        self.checkpoint, self.may_repeat = checkpoint, True
        self.zero_time, self.last_time, self._saved = content["zero_time"], content["time"], content["saved"]
        self._definition = content
        self.outputs = pickle.loads(content["graph"])
        self._nodes = upstream(self.outputs)
        for (place, time), saved in self._saved.items():
            self._nodes[place].rdds[time] = checkpoint.load(saved)
        for source, progress in zip(self._sources(), content["progress"], strict=True):
            source.resume(progress)
        for key, value in content["settings"].items():
            if KEPT_OF_HADOOP.fullmatch(key) or context._session.conf.isModifiable(key):
                context._session.conf.set(key, value)
        return self

    def _sources(self) -> list[Source]:
        return [node for node in self._nodes if isinstance(node, Source)]

    def start(self) -> None:
        if not self._definition:
            self._define()
        for source in self._sources():
            source.start()
        self.thread = threading.Thread(target=self._run, name="DStream batches", daemon=True)
        self.thread.start()

    def _define(self) -> None:
        self._nodes = upstream(self.outputs)
        if not self.outputs:
            raise ValueError("No output operations registered, so nothing to execute")
        if self.checkpoint is None and any(node.has_state for node in self._nodes):
            raise ValueError(
                "The checkpoint directory has not been set. Please set it by StreamingContext.checkpoint()."
            )
        for node in self._nodes:
            node.remember(self.remembered)
        self.zero_time = self.last_time = now_ms() // self.interval * self.interval
        if self.checkpoint is None:
            return

        self._definition = {"interval": self.interval, "zero_time": self.zero_time, **self._settings_to_save()}
        try:
            self._definition.update(graph=pieces.dumps(self.outputs), refusal=None)
        except Exception as error:  # noqa: BLE001
            # The stream gives right rows all the same. It is the restart that has to be refused.
            self._definition.update(graph=b"", refusal=f"its functions could not be saved: {error}")
            if self.settings_at_restart is not None:
                print(f"warning: this stream cannot go on after a restart: {error}", file=sys.stderr)

    def _settings_to_save(self) -> dict[str, Any]:
        settings = self.context._session.conf.getAll
        kept = {key: settings[key] for key in settings if KEPT_SETTINGS.fullmatch(key) or KEPT_OF_HADOOP.fullmatch(key)}
        added = set() if self.settings_at_restart is None else settings.keys() - self.settings_at_restart
        unsaved = sorted(key for key in added - kept.keys() if key.startswith((*NEEDED_SETTINGS, "spark.hadoop.")))
        if unsaved:
            names = ", ".join(unsaved)
            print(f"warning: a checkpoint does not keep {names}; give them to a restart with --conf", file=sys.stderr)
        return {"settings": kept, "needed_settings": {key for key in unsaved if key.startswith(NEEDED_SETTINGS)}}

    def stop(self, is_graceful: bool) -> None:
        """A graceful stop waits for the batches of all that has been received."""
        if self.thread is not None and not self._stopping.is_set():
            for source in self._sources():
                source.stop()
            self._stop_time = now_ms() + self.interval if is_graceful else 0
            self._stopping.set()
        if self.thread is not None and self.thread is not threading.current_thread():
            self.thread.join()
        self.ended.set()

    def _run(self) -> None:
        try:
            # As in Spark, a restart runs the batches of the time in between, too.
            while self._wait_for(self.last_time + self.interval):
                self._run_batch(self.last_time + self.interval)
        except BaseException as error:  # noqa: BLE001
            # A batch that has stopped the context cannot go on.
            if not (self._stopping.is_set() and self.context._session.is_stopped):
                self.failure = error
                traceback.print_exc()
                self.stop(is_graceful=False)

    def _wait_for(self, time: int) -> bool:
        """Whether the batch of this time is to run."""
        while not self._stopping.is_set() and (early := time - now_ms()) > 0:
            self._stopping.wait(early / 1000)
        return not self._stopping.is_set() or time <= self._stop_time

    def _run_batch(self, time: int) -> None:
        to_frame.HOLDER.set(self._frames.setdefault(time, []))
        for source in self._sources():
            source.take(time, self)
        # State follows every batch, also when only a window asks for it.
        for node in [node for node in self._nodes if node.has_state] + self.outputs:
            node.rdd_at(time, self)

        self.last_time, self.may_repeat = time, False
        for node in self._nodes:
            node.forget(time)
        oldest = time - max(node.remembered for node in self._nodes)
        self._frames = {at: frames for at, frames in self._frames.items() if at > oldest}
        if self.checkpoint is not None:
            self._saved = {key: saved for key, saved in self._saved.items() if key[1] in self._nodes[key[0]].rdds}
            progress = [source.progress() for source in self._sources()]
            content = {**self._definition, "time": time, "saved": self._saved, "progress": progress}
            self.checkpoint.commit(time, content, {saved.name for saved in self._saved.values()})

    def saved(self, node: Node, time: int, rdd: RDD) -> RDD:
        """The same elements, read from the checkpoint."""
        assert self.checkpoint is not None
        place = self._nodes.index(node)
        saved = self._saved[place, time] = self.checkpoint.save(f"{place}-{time}", rdd)
        return self.checkpoint.load(saved)
