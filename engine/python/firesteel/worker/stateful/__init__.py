"""Functions of streams that have a state for each key. The driver keeps the states as bytes (`engine/streaming/state/src/groups.rs`)."""

from __future__ import annotations

from collections.abc import Callable

from firesteel.worker.call import Call, Runner
from firesteel.worker.stateful import group_state, processor

RUNNERS: dict[int, Callable[[Call], Runner]] = {208: group_state.runner} | dict.fromkeys(
    range(211, 215), processor.runner
)
