"""`submit shell`: becomes the Python that people type into, which runs `shell_startup.py` first."""

import importlib.util
import os
import shlex
import sys


def command() -> list[str]:
    options = shlex.split(os.environ.get("PYSPARK_DRIVER_PYTHON_OPTS", ""))
    named = os.environ.get("PYSPARK_DRIVER_PYTHON")
    if named:
        return [named, *options]
    if not options and sys.stdin.isatty() and importlib.util.find_spec("IPython"):
        return [sys.executable, "-m", "IPython", "--no-banner"]
    return [sys.executable, "-q", "-i", *options]


def main() -> None:
    os.environ["OLD_PYTHONSTARTUP"] = os.environ.get("PYTHONSTARTUP", "")
    # IPython puts the file's directory on the path, where the modules of this package would hide others.
    os.environ["PYTHONSTARTUP"] = os.path.join(os.environ["FIRESTEEL_DRIVER"], "startup.py")
    with open(os.environ["PYTHONSTARTUP"], "w") as file:
        file.write('__import__("firesteel.shell_startup").shell_startup.begin(globals())\n')
    try:
        program, *arguments = command()
        os.execvp(program, [program, *arguments])
    except ValueError as error:
        sys.exit(f"error: PYSPARK_DRIVER_PYTHON_OPTS: {error}")
    except OSError as error:
        sys.exit(
            f"error: cannot start {program}: {error.strerror}\nhint: PYSPARK_DRIVER_PYTHON names the shell's program"
        )


if __name__ == "__main__":
    main()
