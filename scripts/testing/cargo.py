"""Builds the tests, lists them, and has nextest or `cargo test` run the chosen ones."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from suites import RunError, TestId


@dataclass
class Build:
    # By nextest's name of each binary.
    test_programs: dict[str, Path] = field(default_factory=dict)
    # Cargo repeats those of a crate that it has not compiled again.
    warnings: int = 0


def binary_id(artifact: dict[str, Any]) -> str:
    """A package id ends in `DIRECTORY#NAME@VERSION`, or in `NAME#VERSION` where the two are the same."""
    location, _, rest = artifact["package_id"].rpartition("#")
    package: str = rest.partition("@")[0] if "@" in rest else location.rpartition("/")[2]

    target = artifact["target"]
    kind = target["kind"][0]
    if kind == "test":
        return f"{package}::{target['name']}"
    return f"{package}::{kind}/{target['name']}" if kind in ("bin", "example", "bench") else package


def build(cargo_flags: Sequence[str]) -> Build:
    message_format = "json-diagnostic-rendered-ansi" if sys.stderr.isatty() else "json"
    command = ["cargo", "test", *cargo_flags, "--no-run", f"--message-format={message_format}"]

    built = Build()
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as cargo:
        for line in cargo.stdout or ():
            # A procedural macro may print other lines.
            message: dict[str, Any] = json.loads(line) if line.startswith("{") else {"reason": None}
            if message["reason"] == "compiler-message":
                print(message["message"]["rendered"], end="", file=sys.stderr)
                built.warnings += message["message"]["level"] == "warning"
            elif message["reason"] == "compiler-artifact" and message["profile"]["test"]:
                built.test_programs[binary_id(message)] = Path(message["executable"])

    if cargo.returncode != 0:
        raise RunError("the build has failed", "Cargo's messages above say why")
    return built


def list_tests(built: Build) -> list[TestId]:
    tests = []
    for binary, program in built.test_programs.items():
        lines = subprocess.check_output([program, "--list", "--format=terse"], text=True).splitlines()
        tests += [TestId(binary, line.removesuffix(": test")) for line in lines if line.endswith(": test")]
    return tests


def nextest_filters(chosen: Collection[TestId], existing: Collection[TestId]) -> list[str]:
    """One filterset for each binary, because one argument has at most 128 KiB. nextest runs their union."""
    names = defaultdict(list)
    for test in chosen:
        names[test.binary].append(re.escape(test.name))
    partly_chosen = {test.binary for test in existing if test not in chosen}

    filters = []
    for binary, own in names.items():
        condition = f" & test(/^({'|'.join(own)})$/)" if binary in partly_chosen else ""
        filters += ["-E", f"binary_id(={binary}){condition}"]
    return filters


def libtest_filters(chosen: Collection[TestId]) -> list[str]:
    """`cargo test` gives these to every binary. A test with the same name in another one runs too."""
    return ["--exact", *sorted({test.name for test in chosen})]
