"""Prints the licences and notices of the crates that the five programs are built from.

usage: licenses.py TARGET     such as x86_64-unknown-linux-gnu

It takes the files that each crate ships. cargo-about goes by a crate's declared licence, and so misses Apache's NOTICE files and the C
libraries inside crates, such as librdkafka and OpenSSL.
"""

from __future__ import annotations

import json
import re
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
LICENSE_NAME = re.compile(r"(un)?licen[cs]e|copying|copyright|notice", re.IGNORECASE)
SOURCE_SUFFIXES = {".c", ".h", ".pl", ".pm", ".py", ".rs", ".sh", ".toml", ".yml"}
# Nothing in these is compiled.
UNUSED_DIRECTORIES = {"contrib", "debian", "examples", "external", "packaging", "test", "tests"}
RULE = "=" * 100

INTRODUCTION = """\
Firesteel is under the Apache License 2.0. Its programs are built from the Rust standard library (MIT OR Apache-2.0,
copyright The Rust Project Contributors) and from the crates below, each under the licence beside it. The licence files
and notices that these crates ship follow the list. A crate that ships none is listed with its authors; the text of its
licence is among the others.
"""


@dataclass(frozen=True, order=True)
class Crate:
    name: str
    version: str
    license: str
    authors: str
    directory: Path


def cargo(*arguments: str) -> str:
    run = subprocess.run(["cargo", *arguments, "--locked"], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
    if run.returncode != 0:
        raise SystemExit(f"error: the dependencies cannot be listed, because `cargo {arguments[0]}` has failed")
    return run.stdout


def dependencies(target: str) -> list[Crate]:
    # Build dependencies count, because openssl-src is one. Only `cargo tree` knows which features the programs use.
    tree = cargo("tree", "--package=firesteel", "--edges=normal,build", f"--target={target}", "--prefix=none")
    used = {tuple(line.split()[:2]) for line in tree.splitlines()}

    packages = json.loads(cargo("metadata", "--format-version=1", f"--filter-platform={target}"))["packages"]
    return sorted(
        Crate(
            name=package["name"],
            version=package["version"],
            license=package["license"] or "see its licence file",
            authors=", ".join(package["authors"]) or package["repository"] or "",
            directory=Path(package["manifest_path"]).parent,
        )
        for package in packages
        if package["source"] is not None and (package["name"], f"v{package['version']}") in used
    )


def license_files(directory: Path) -> Iterator[Path]:
    is_license_directory = directory.name.lower() == "licenses"
    for path in sorted(directory.iterdir()):
        if path.is_dir():
            if path.name not in UNUSED_DIRECTORIES:
                yield from license_files(path)
        elif is_license_directory or (LICENSE_NAME.match(path.name) and path.suffix not in SOURCE_SUFFIXES):
            yield path


def report(crates: list[Crate]) -> str:
    """Each text stands once, under the names of all files that have it."""
    listed = []
    files_by_text: dict[str, list[str]] = defaultdict(list)
    for crate in crates:
        files = list(license_files(crate.directory))
        listed.append(f"{crate.name} {crate.version}: {crate.license}" + ("" if files else f"; by {crate.authors}"))
        for file in files:
            text = file.read_text(encoding="utf-8", errors="replace").strip("\n")
            files_by_text[text].append(f"{crate.name} {crate.version}: {file.relative_to(crate.directory)}")

    sections = ["\n".join([RULE, *names, RULE, "", text, ""]) for text, names in files_by_text.items()]
    return "\n".join([INTRODUCTION, *listed, "", *sections])


if __name__ == "__main__":
    if len(sys.argv) != 2:
        raise SystemExit(__doc__)
    sys.stdout.buffer.write(report(dependencies(sys.argv[1])).encode())
