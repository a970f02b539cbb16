"""Has `import pyspark` run on Firesteel. Every Python of the environment imports this at its start, so it is small.

The thin client has no engine of its own, so it gets ours. The full PySpark keeps its JVM until `firesteel on`.
"""

from __future__ import annotations

import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from importlib.machinery import ModuleSpec
    from types import ModuleType
    from typing import Any

SWITCH = "FIRESTEEL_PYSPARK"
VALUES = {"on": True, "1": True, "true": True, "off": False, "0": False, "false": False}
# `firesteel on` and `firesteel off` write it. No package owns it, so no installation changes it.
CHOICE_FILE = os.path.join(os.path.dirname(__file__), "_firesteel_choice")
NOT_CHOSEN = "`firesteel on` switches this environment to Firesteel, and `firesteel off` keeps Spark without this note"
NOT_OUR_COMMAND = "its own spark-submit has started this script; `firesteel on` replaces that command"
# A driver's script and the UDFs of an executor, ours or Spark's, have their engine already.
INSIDE_AN_ENGINE = ("FIRESTEEL_DRIVER", "FIRESTEEL_SHELF", "PYTHON_WORKER_FACTORY_SECRET")

untold = {NOT_CHOSEN, NOT_OUR_COMMAND}


def choice(origin: str) -> tuple[bool, str]:
    """Whether the PySpark with this `__init__.py` runs on Firesteel, and why."""
    said = os.environ.get(SWITCH, "").lower()
    if said and said not in VALUES:
        raise ImportError(f"{SWITCH} is on or off, not {said!r}")
    if said:
        return VALUES[said], f"{SWITCH}={said}"

    if os.path.exists(CHOICE_FILE):
        with open(CHOICE_FILE, "rb") as file:
            if file.read().strip() != b"on":
                return False, "`firesteel off` has chosen it"
        if "PYSPARK_GATEWAY_PORT" in os.environ:
            return False, NOT_OUR_COMMAND
        return True, "`firesteel on` has chosen it"

    is_full = any(os.path.exists(os.path.join(os.path.dirname(origin), name)) for name in ("core", "context.py"))
    return (False, NOT_CHOSEN) if is_full else (True, "pyspark-client has no other engine")


def is_wanted(spec: ModuleSpec) -> bool:
    if spec.origin is None or any(name in os.environ for name in INSIDE_AN_ENGINE):
        return False

    is_ours, reason = choice(spec.origin)
    if reason in untold and sys.stderr is not None:
        untold.remove(reason)
        print(f"note: PySpark runs on Spark's JVM, not on Firesteel: {reason}", file=sys.stderr)
    return is_ours


class Loader:
    def __init__(self, plain: Any) -> None:
        self.plain = plain

    def __getattr__(self, name: str) -> Any:
        return getattr(self.plain, name)

    def exec_module(self, module: Any) -> None:
        import firesteel

        module.__spec__.loader = module.__loader__ = self.plain
        firesteel.run_pyspark(module, self.plain, f"or set {SWITCH}=off")
        __import__("firesteel.launcher").launcher.install()


class Finder:
    def find_spec(self, name: str, path: Any, target: ModuleType | None = None) -> ModuleSpec | None:
        if name != "pyspark" or target is not None:
            return None
        others = (finder for finder in sys.meta_path if not isinstance(finder, Finder) and hasattr(finder, "find_spec"))
        spec = next(filter(None, (finder.find_spec(name, path) for finder in others)), None)
        if spec is not None and is_wanted(spec):
            spec.loader = Loader(spec.loader)  # type: ignore[assignment]
        return spec


sys.meta_path.insert(0, Finder())
