"""What the jobs beside this file print and need, for the tests on Kubernetes and on YARN."""

import random
import zipfile

TOTALS = "totals [(0, 149985000), (1, 149995000), (2, 150005000)]"
GATED_TOTALS = "totals (40000, 40000, 799980000)"
TASK_WITH_FILES = "task: helper one two 300000 tasks"
DRIVER_WITH_FILES = "driver: one two driver"


def conf(settings):
    return [word for key, value in settings.items() for word in ("--conf", f"{key}={value}")]


def make_files(directory):
    """Returns the flags for with_files.py. The archive is too large to travel with the request, so it is staged."""
    (directory / "words.txt").write_text("one two")
    (directory / "helper.py").write_text("NAME = 'helper'\n")
    with zipfile.ZipFile(directory / "data.zip", "w") as archive:
        archive.writestr("large.bin", random.randbytes(300_000))
    return [
        *("--files", f"{directory}/words.txt"),
        *("--py-files", f"{directory}/helper.py"),
        *("--archives", f"{directory}/data.zip#data"),
        *("--conf", "spark.executorEnv.TEAM=tasks"),
    ]


def dynamic_allocation(most):
    settings = {"enabled": "true", "minExecutors": 1, "maxExecutors": most, "executorIdleTimeout": "1s"}
    return conf({f"spark.dynamicAllocation.{key}": value for key, value in settings.items()})
