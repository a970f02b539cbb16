"""Adds the programs and the scripts that start them to the wheel. pip installs the programs beside its own Python."""

from __future__ import annotations

import json
import mmap
import os
import platform
import re
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

PROGRAMS = ("submit", "firesteel-master", "firesteel-worker", "firesteel-supervisor", "firesteel-engine")
COMMANDS = ("start-all", "start-master", "start-worker", "restart-worker", "stop-all", "stop-master", "stop-worker")
GATEWAY_COMMANDS = ("start-thriftserver.sh", "stop-thriftserver.sh", "livy-server")
# launcher.sh looks for the scripts there.
SHARED = "share/firesteel/scripts"
# By the field e_machine of an ELF header.
MACHINES = {0x3E: "x86_64", 0xB7: "aarch64"}


class Programs(BuildHookInterface):  # type: ignore[misc]
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        if version == "editable":
            raise failure("an editable installation would hide PySpark behind engine/python/pyspark", "leave out -e")
        if platform.system() not in ("Linux", "Darwin"):
            hint = "use WSL; or pip install pyspark-client, which connects to a cluster elsewhere"
            raise failure("Firesteel builds on Linux and macOS only", hint)
        ready = os.environ.get("FIRESTEEL_BIN_DIR")
        programs = found_in(Path(self.root, ready)) if ready else built(self.root)

        scripts = Path(self.root, "scripts")
        commands = [*(f"{name}.sh" for name in COMMANDS), *GATEWAY_COMMANDS]
        # A file of the wheel has one name.
        self.copies = tempfile.TemporaryDirectory()
        launchers = [Path(shutil.copy(scripts / "install/launcher.sh", Path(self.copies.name, c))) for c in commands]
        shared = [*commands, "common.sh", "alerts.yml", "logrotate.conf", "systemd"]
        build_data["shared_scripts"] = {str(path): path.name for path in programs + launchers}
        build_data["shared_data"] = {str(scripts / name): f"{SHARED}/{name}" for name in shared}
        # scripts/release.sh has collected them.
        if licenses := os.environ.get("FIRESTEEL_LICENSES"):
            build_data["shared_data"][licenses] = "share/firesteel/THIRD-PARTY-LICENSES.txt"
        build_data["pure_python"] = False
        build_data["tag"] = f"py3-none-{platform_tag(programs)}"

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self.copies.cleanup()


def failure(text: str, hint: str) -> SystemExit:
    return SystemExit(f"error: {text}\nhint: {hint}")


def found_in(directory: Path) -> list[Path]:
    for name in PROGRAMS:
        if not (directory / name).is_file():
            raise failure(f"there is no {name} in {directory}", "without FIRESTEEL_BIN_DIR the programs are built")
    return [directory / name for name in PROGRAMS]


def built(root: str) -> list[Path]:
    if shutil.which("cargo") is None:
        raise failure("cargo is not installed", "https://rustup.rs installs Rust; a ready wheel needs none")
    profile = os.environ.get("FIRESTEEL_BUILD_PROFILE") or "release"
    command = ["cargo", "build", "--locked", "--workspace", f"--profile={profile}"]
    command += ["--message-format=json-render-diagnostics", *(f"--bin={name}" for name in PROGRAMS)]
    build = subprocess.run(command, cwd=root, stdout=subprocess.PIPE, check=False)
    if build.returncode != 0:
        raise failure(
            "the build failed", "it needs C and C++ compilers, make, Perl, and the Rust that Cargo.toml names"
        )
    # Only Cargo knows its build directory.
    messages = map(json.loads, build.stdout.splitlines())
    return [Path(message["executable"]) for message in messages if message.get("executable")]


def platform_tag(programs: list[Path]) -> str:
    """Names the newest glibc that a program asks for, so that pip refuses a machine on which it would not start."""
    with programs[0].open("rb") as file:
        header = file.read(20)
    if platform.system() == "Darwin" and not header.startswith(b"\x7fELF"):
        return f"macosx_11_0_{platform.machine()}"
    machine = MACHINES.get(int.from_bytes(header[18:], "little"), platform.machine())

    versions: list[int] = []
    for program in programs:
        with program.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content:
            versions += map(int, re.findall(rb"\0GLIBC_2\.(\d+)(?=[.\0])", content))
    return (f"manylinux_2_{max(versions)}_" if versions else "linux_") + machine
