"""The command `firesteel`. `on`, `off` and a bare `status` choose and show the engine of PySpark in this environment; the rest is
`submit`'s.
"""

from __future__ import annotations

import argparse
import importlib
import importlib.util
import os
import sys
import sysconfig
from pathlib import Path
from typing import Any, NoReturn

COMMANDS = ("spark-submit", "spark-sql", "pyspark")
# Spark's own command keeps this suffix while ours has its name.
SUFFIX = ".jvm"


def _is_ours(command: Path) -> bool:
    return command.is_symlink() and command.readlink().name == "submit"


def _link_commands(directory: Path) -> None:
    for command in (directory / name for name in COMMANDS if not _is_ours(directory / name)):
        if os.path.lexists(command):
            command.replace(command.with_suffix(SUFFIX))
        command.symlink_to("submit")


def _restore_commands(directory: Path) -> None:
    for command in (directory / name for name in COMMANDS if _is_ours(directory / name)):
        command.unlink()
        if command.with_suffix(SUFFIX).exists():
            command.with_suffix(SUFFIX).replace(command)


def _print_status(hook: Any, directory: Path) -> None:
    hook.untold.clear()
    spec = importlib.util.find_spec("pyspark")
    if spec is None or spec.origin is None:
        print("PySpark is not installed: pip install 'firesteel[spark]'")
    else:
        is_ours, reason = hook.choice(spec.origin)
        print(f"PySpark runs on {'Firesteel' if is_ours else 'Spark'}: {reason}")

    for name in COMMANDS:
        if (directory / name).exists():
            print(f"{name} runs on {'Firesteel' if _is_ours(directory / name) else 'Spark'}")


def _is_about_the_environment(arguments: list[str]) -> bool:
    return arguments in ([], ["status"]) or arguments[0] in ("on", "off")


def _become_submit(directory: Path, arguments: list[str]) -> NoReturn:
    # With pipx and uv, or by its full path, the command runs outside of the environment that has PySpark.
    has_other_python = "VIRTUAL_ENV" in os.environ or "CONDA_PREFIX" in os.environ
    if not has_other_python and importlib.util.find_spec("pyspark") is not None:
        os.environ["PATH"] = os.pathsep.join([str(directory), *os.get_exec_path()])

    # `pip install --user` puts programs elsewhere than the environment's own.
    places = [Path(sys.argv[0]).resolve().with_name("submit"), directory / "submit"]
    program = next(filter(Path.exists, places), places[-1])
    try:
        os.execv(program, ["firesteel", *arguments])
    except OSError as error:
        sys.exit(f"error: cannot start {program}: {error.strerror}\nhint: install Firesteel again")


def main() -> None:
    directory = Path(sysconfig.get_path("scripts"))
    if not _is_about_the_environment(sys.argv[1:]):
        _become_submit(directory, sys.argv[1:])

    parser = argparse.ArgumentParser("firesteel", description="Chooses the engine of PySpark in this environment.")
    about = "on: Firesteel, whatever is installed later; off: Spark; status: show which"
    parser.add_argument("action", nargs="?", default="status", choices=["on", "off", "status"], help=about)
    action = parser.parse_args().action

    hook = importlib.import_module("_firesteel_hook")
    try:
        if action != "status":
            Path(hook.CHOICE_FILE).write_text(f"{action}\n", encoding="ascii")
        if action == "on" and (directory / "submit").exists():
            _link_commands(directory)
        if action == "off":
            _restore_commands(directory)
        _print_status(hook, directory)
        if not sys.argv[1:]:
            print("`firesteel run job.py` runs a job; `firesteel --help` lists all commands", file=sys.stderr)
    except (OSError, ImportError) as error:
        sys.exit(f"error: {error}\nhint: {hook.SWITCH}=on or off chooses for one command")


if __name__ == "__main__":
    main()
