"""Finds the files of jobs below the given paths, and reads each kind."""

from __future__ import annotations

import codecs
import json
import os
import re
from collections.abc import Callable, Iterator
from pathlib import Path

from firesteel.check.findings import PLACEHOLDER, EngineQuestion, Finding, Place, Uses
from firesteel.check.python_code import COMPUTED_SQL, scan_python

# Far above any source; a larger file is a dump of data.
MAX_FILE_BYTES = 32 << 20
# Other people's code.
SKIPPED_DIRECTORIES = {"__pycache__", "node_modules", "site-packages"}
# Spark's variables, and those of Jinja, which Airflow and dbt fill in.
TEMPLATE = re.compile(r"\$\{[^}]*\}|\{\{.*?\}\}|\{%.*?%\}", re.DOTALL)
PROPERTY = re.compile(r"\s*(spark\.[^\s=:]+)\s*[=:]?\s*(.*?)\s*")
CONF_FLAG = re.compile(r"""--conf[ =]+["']?(spark\.[^\s=]+)=["']?([^\s"']*)""")


def scan_sql(text: str, start: Place, uses: Uses) -> None:
    plain = TEMPLATE.sub(lambda found: PLACEHOLDER + "\n" * found[0].count("\n"), text)
    if found := TEMPLATE.search(text):
        uses.findings.append(Finding("unknown", COMPUTED_SQL, start.below(text.count("\n", 0, found.start()))))
    uses.questions.append(EngineQuestion(start, {"kind": "script", "text": plain}, is_uncertain=plain != text))


def _ask_setting(place: Place, key: str, value: str, uses: Uses) -> None:
    if "$" not in value and "{{" not in value:
        uses.questions.append(EngineQuestion(place, {"kind": "setting", "key": key, "value": value}))


def scan_properties(text: str, start: Place, uses: Uses) -> None:
    for number, line in enumerate(text.split("\n")):
        if (found := PROPERTY.fullmatch(line)) and not line.endswith("\\"):
            _ask_setting(start.below(number), found[1], found[2], uses)


def scan_shell(text: str, start: Place, uses: Uses) -> None:
    for number, line in enumerate(text.split("\n")):
        for key, value in [] if line.lstrip().startswith("#") else CONF_FLAG.findall(line):
            _ask_setting(start.below(number), key, value, uses)


def scan_notebook(text: str, start: Place, uses: Uses) -> None:
    try:
        cells = [(cell["cell_type"], "".join(cell["source"])) for cell in json.loads(text)["cells"]]
    except (ValueError, LookupError, TypeError, RecursionError):
        uses.findings.append(Finding("unknown", "the file is no notebook of Jupyter's format 4", start))
        return

    for number, (kind, code) in enumerate(cells, 1):
        place = Place(start.file, 1, number)
        if kind != "code":
            continue
        if magic := re.match(r"%%?(spark)?sql\b.*\n", code):
            scan_sql(code[magic.end() :], place.below(1), uses)
        elif code.startswith("%%") and not code.startswith(("%%time", "%%capture", "%%pyspark")):
            uses.findings.append(Finding("unknown", "the cell is neither Python nor SQL", place))
        else:
            scan_python(re.sub(r"(?m)^([ \t]*)[%!][%a-zA-Z].*", r"\1pass", code), place, uses)


def scan_jvm_code(text: str, start: Place, uses: Uses) -> None:
    if "org.apache.spark" in text:
        uses.findings.append(Finding("unknown", "Scala and Java are not checked", start))


SCANNERS: dict[str, Callable[[str, Place, Uses], None]] = {
    ".py": scan_python,
    ".ipynb": scan_notebook,
    ".sql": scan_sql,
    ".hql": scan_sql,
    ".conf": scan_properties,
    ".properties": scan_properties,
    ".sh": scan_shell,
    ".scala": scan_jvm_code,
    ".java": scan_jvm_code,
}


def find_files(path: Path, uses: Uses) -> Iterator[Path]:
    def unreadable(error: OSError) -> None:
        uses.findings.append(Finding("unknown", f"it cannot be read: {error.strerror}", Place(error.filename)))

    if not path.is_dir():
        yield from [path] if path.suffix.lower() in SCANNERS else []
        return

    for directory, below, names in os.walk(path, onerror=unreadable):
        below[:] = sorted(name for name in below if name not in SKIPPED_DIRECTORIES and not name.startswith("."))
        if "pyvenv.cfg" in names:
            below.clear()
            continue
        files = (Path(directory, name) for name in sorted(names) if not name.startswith("."))
        yield from (file for file in files if file.suffix.lower() in SCANNERS and file.is_file())


def _decoded(content: bytes) -> str:
    is_utf_16 = content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    return content.decode("utf-16" if is_utf_16 else "utf-8-sig", errors="replace").replace("\r\n", "\n")


def scan_file(path: Path, uses: Uses) -> None:
    start = Place(str(path))
    try:
        with path.open("rb") as file:
            content = file.read(MAX_FILE_BYTES + 1)
    except OSError as error:
        uses.findings.append(Finding("unknown", f"it cannot be read: {error.strerror}", start))
        return

    if len(content) > MAX_FILE_BYTES:
        uses.findings.append(Finding("unknown", f"the file is larger than {MAX_FILE_BYTES >> 20} MiB", start))
        return

    text = _decoded(content)
    scan = SCANNERS[path.suffix.lower()]
    if scan in (scan_python, scan_sql) and " MAGIC" in text:
        uses.questions.append(EngineQuestion(start, {"kind": "notebook_export", "text": text}))
    scan(text, start, uses)
