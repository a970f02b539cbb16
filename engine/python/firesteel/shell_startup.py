"""What the shell of `submit shell`, or each of its Jupyter's kernels, has before the first line."""

import _thread
import builtins
import os
import signal
import sys
import threading
import time
from types import FrameType
from typing import Any

from firesteel import notebook

LOCKING = (threading.Condition.__enter__.__code__, threading.Condition.__exit__.__code__)


def interrupt(number: int, frame: FrameType | None) -> None:
    """Raised while a condition is entered or left, `KeyboardInterrupt` leaves it locked, and gRPC's channel hangs for good."""
    if frame is None or frame.f_code not in LOCKING:
        raise KeyboardInterrupt

    def again() -> None:
        time.sleep(0.01)
        signal.pthread_kill(threading.main_thread().ident or 0, number)

    # `threading.Thread` would take locks itself.
    _thread.start_new_thread(again, ())


def begin(variables: dict[str, Any]) -> None:
    ipython = getattr(builtins, "get_ipython", lambda: None)()
    try:
        from pyspark.version import __version__
    except ImportError as error:
        print(f"error: {error}", file=sys.stderr, flush=True)
        # Python would go on to its prompt after an exception. A kernel has to, or Jupyter starts it again and again.
        if hasattr(ipython, "kernel"):
            return
        os._exit(1)
    from pyspark.sql import SparkSession

    # What goes wrong at the prompt is no failure of the application.
    sys.excepthook = sys.__excepthook__ if ipython is None else sys.excepthook
    signal.signal(signal.SIGINT, interrupt)
    spark = SparkSession.builder.getOrCreate()
    variables.update(spark=spark, sc=spark.sparkContext, sql=spark.sql, SparkSession=SparkSession)
    if ipython is None:
        notebook.show_progress(in_page=False)
    else:
        ipython.extension_manager.load_extension("firesteel")
    print(f"PySpark {__version__} on Firesteel: spark, sc and sql are there. Ctrl-D leaves.", file=sys.stderr)
    own = os.environ.get("OLD_PYTHONSTARTUP", "")
    if os.path.isfile(own):
        with open(own, "rb") as file:
            exec(compile(file.read(), own, "exec"), variables)  # noqa: S102
