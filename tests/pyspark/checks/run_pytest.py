"""Runs pytest in a submitted script, so that the cases of a file share one session: run_pytest.py PYTEST_ARGUMENT…

It adds the options --share, --answers and --without-sql, and exits with pytest's code. That is 5 if no case is chosen.
"""

import argparse
import os
import sys
import zlib
from pathlib import Path
from typing import NamedTuple

import pytest

ROOT = Path(__file__).resolve().parent.parent
DEFAULTS = [
    f"--rootdir={ROOT}",
    f"--confcutdir={ROOT}",
    f"--config-file={os.devnull}",
    "-pno:cacheprovider",
    "-pno:warnings",
    "--capture=sys",
    "--quiet",
    "--tb=short",
    "--durations=0",
    "--durations-min=0.05",
    "--override-ini=console_output_style=classic",
    # pytest would skip a test without cases, and succeed.
    "--override-ini=empty_parameter_set_mark=fail_at_collect",
]


class Share(NamedTuple):
    number: int
    total: int

    def has(self, name: str) -> bool:
        """By the name alone, so that a new case moves no other one."""
        return zlib.crc32(name.encode()) % self.total == self.number


def parse_share(text: str) -> Share:
    number, _, total = text.partition("/")
    if not (number.isdecimal() and total.isdecimal() and int(number) < int(total)):
        raise argparse.ArgumentTypeError(f"{text} is not I/N with 0 <= I < N")
    return Share(int(number), int(total))


class Plugin:
    def pytest_addoption(self, parser: pytest.Parser) -> None:
        add = parser.addoption
        add("--share", type=parse_share, default="0/1", metavar="I/N", help="the cases whose name's CRC-32 mod N is I")
        add("--answers", action="append", default=[], metavar="FOLDER", help="for test_answers.py; may be repeated")
        add("--without-sql", action="store_true", help="for test_answers.py: only the scripts of these folders")

    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]) -> None:
        share = config.getoption("share")
        config.hook.pytest_deselected(items=[item for item in items if not share.has(item.name)])
        items[:] = [item for item in items if share.has(item.name)]

    def pytest_runtest_protocol(self, item: pytest.Item) -> None:
        """The last line of a run that hangs names its case."""
        reporter = item.config.pluginmanager.get_plugin("terminalreporter")
        reporter.write(f"\n{item.nodeid}\n", flush=True)

    def pytest_runtest_setup(self, item: pytest.Function) -> None:
        """Executors cannot import a test module, so its functions travel by value, as those of a script do."""
        if "pyspark" in sys.modules:
            from pyspark import cloudpickle

            cloudpickle.register_pickle_by_value(item.module)


def main() -> int:
    sys.dont_write_bytecode = True
    os.environ["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"
    return int(pytest.main([*DEFAULTS, *sys.argv[1:]], plugins=[Plugin()]))


if __name__ == "__main__":
    sys.exit(main())
