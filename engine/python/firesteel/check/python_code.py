"""Finds in Python's syntax tree what a script asks of Spark. Pure: nothing of the script is imported or run."""

from __future__ import annotations

import ast
import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from firesteel.check.findings import PLACEHOLDER, EngineQuestion, Finding, Place, PythonUse, Uses

COMPUTED_SQL = "the SQL is put together while the job runs"
READERS = {"read": False, "readStream": True}
WRITERS = {"write": False, "writeStream": True}
FORMAT_METHODS = {"csv", "json", "parquet", "orc", "text", "xml", "jdbc"}
# Parameters of those methods, and of `load`, `save` and their kin, that are no options of a format.
NOT_OPTIONS = {
    "path",
    "paths",
    "schema",
    "format",
    "mode",
    "partitionBy",
    "name",
    "outputMode",
    "queryName",
    "properties",
}
LAST_METHODS = {*FORMAT_METHODS, "load", "save", "saveAsTable", "start", "toTable"}
PATH_METHODS = LAST_METHODS - {"jdbc", "saveAsTable", "toTable"}
PATH_OPTIONS = {"path", "checkpointlocation", "basepath"}
RDD_PATH_METHODS = {"textFile", "wholeTextFiles", "binaryFiles", "saveAsTextFile", "setCheckpointDir"}
# Whether a format takes these does not depend on their values, which are mostly computed.
ANY_VALUE_OPTIONS = {"replacewhere", "txnappid", "txnversion", "versionasof", "timestampasof"}
SETTERS = {"set", "config", "setConf", "setIfMissing"}
SETTING = re.compile(r"(spark|fs|hive|dfs|mapreduce|mapred|hadoop)\.[\w.-]+")
SESSION_NAME = re.compile(r"spark|session|context|getOrCreate", re.IGNORECASE)
JVM_HANDLES = {"_jvm", "_jdf", "_jsc", "_jsparkSession"}
# Names are followed to their values through so many assignments.
MAX_ALIASES = 20


@dataclass(frozen=True)
class Text:
    value: str
    # Whether `PLACEHOLDER` stands for a part of it.
    is_computed: bool = False


@dataclass(frozen=True)
class Link:
    """`.name`, or `.name(…)`, in a chain of attributes."""

    name: str
    call: ast.Call | None = None


def scan_python(code: str, start: Place, uses: Uses) -> None:
    try:
        _Scanner(ast.parse(code), start, uses).scan()
    except (SyntaxError, ValueError) as error:
        line = getattr(error, "lineno", None) or 1
        uses.findings.append(Finding("unknown", "this Python cannot parse the file", start.below(line - 1)))
    except (RecursionError, MemoryError):
        uses.findings.append(Finding("unknown", "the code is nested too deeply to be checked", start))


def _constants(tree: ast.AST) -> dict[str, ast.expr]:
    """The names that are bound once in the whole file, with their values."""
    bindings: Counter[str] = Counter()
    values = {}
    for node in ast.walk(tree):
        if isinstance(node, ast.Name) and not isinstance(node.ctx, ast.Load):
            bindings[node.id] += 1
        elif isinstance(node, ast.arg):
            bindings[node.arg] += 1
        elif isinstance(node, (ast.Assign, ast.AnnAssign)) and node.value is not None:
            targets = node.targets if isinstance(node, ast.Assign) else [node.target]
            values.update({target.id: node.value for target in targets if isinstance(target, ast.Name)})
    return {name: value for name, value in values.items() if bindings[name] == 1}


class _Scanner:
    def __init__(self, tree: ast.AST, start: Place, uses: Uses) -> None:
        self._tree = tree
        self._start = start
        self._uses = uses
        self._constants = _constants(tree)
        # What each imported name of PySpark is called in full.
        self._imported: dict[str, str] = {}

        tries = [node for node in ast.walk(tree) if isinstance(node, ast.Try)]
        catching = [node for node in tries if any(_swallows(handler) for handler in node.handlers)]
        self._guarded = {inner for node in catching for statement in node.body for inner in ast.walk(statement)}

    def scan(self) -> None:
        nodes = list(ast.walk(self._tree))
        for node in nodes:
            if isinstance(node, (ast.Import, ast.ImportFrom)):
                self._import(node)

        for node in nodes:
            if isinstance(node, ast.Call):
                self._call(node)
            elif isinstance(node, ast.Dict):
                for key, value in zip(node.keys, node.values, strict=True):
                    self._setting(key, value, only_prefix="spark.")
            elif isinstance(node, ast.Tuple) and len(node.elts) == 2:
                self._setting(node.elts[0], node.elts[1], only_prefix="spark.")
            elif isinstance(node, ast.Constant) and (scheme := re.match(r"jdbc:(\w+):", str(node.value))):
                self._ask(node, kind="jdbc_scheme", name=scheme[1])

    def _place(self, node: ast.expr | ast.stmt) -> Place:
        # A chain of calls begins in its first line, and each method has a line of its own.
        method = node.func if isinstance(node, ast.Call) else node
        line = method.end_lineno if isinstance(method, ast.Attribute) else None
        return self._start.below((line or node.lineno) - 1)

    def _ask(self, node: ast.expr, /, **fields: Any) -> None:
        self._uses.questions.append(EngineQuestion(self._place(node), fields))

    def _use(self, node: ast.expr | ast.stmt, root: str, path: list[str]) -> None:
        self._uses.python.append(PythonUse(self._place(node), root, tuple(path), node in self._guarded))

    def _unknown(self, node: ast.expr, message: str) -> None:
        self._uses.findings.append(Finding("unknown", message, self._place(node)))

    def _resolved(self, node: ast.expr) -> ast.expr:
        for _ in range(MAX_ALIASES):
            if not isinstance(node, ast.Name) or node.id not in self._constants:
                break
            node = self._constants[node.id]
        return node

    def _text(self, node: ast.expr | None, depth: int = 0) -> Text:
        node = self._resolved(node) if node is not None and depth < MAX_ALIASES else None
        if isinstance(node, ast.Constant) and node.value is not None:
            return Text(str(node.value).lower() if isinstance(node.value, bool) else str(node.value))
        if isinstance(node, ast.FormattedValue) and node.conversion == -1 and node.format_spec is None:
            return self._text(node.value, depth + 1)

        if isinstance(node, ast.JoinedStr) or (isinstance(node, ast.BinOp) and isinstance(node.op, ast.Add)):
            operands = node.values if isinstance(node, ast.JoinedStr) else [node.left, node.right]
            parts = [self._text(operand, depth + 1) for operand in operands]
            return Text("".join(part.value for part in parts), any(part.is_computed for part in parts))
        if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and node.func.attr == "format":
            return _with_placeholders(self._text(node.func.value, depth + 1))
        return Text(PLACEHOLDER, is_computed=True)

    def _literal(self, node: ast.expr | None) -> str | None:
        text = self._text(node)
        return None if text.is_computed else text.value

    def _chain(self, node: ast.expr) -> list[Link]:
        """From the first name to the last call. An imported name of PySpark is spelt out."""
        links: list[Link] = []
        aliases = 0
        while True:
            call = node if isinstance(node, ast.Call) else None
            node = call.func if call else node
            if isinstance(node, ast.Attribute):
                links.append(Link(node.attr, call))
                node = node.value
            elif isinstance(node, ast.Name) and call is None and aliases < MAX_ALIASES and node.id in self._constants:
                # Its own name may be the only sign of what it is, as with `sc`.
                if node.id == "sc":
                    return [Link("sc"), *reversed(links)]
                aliases += 1
                node = self._constants[node.id]
            elif isinstance(node, ast.Name):
                *modules, name = self._imported.get(node.id, node.id).split(".")
                return [*map(Link, modules), Link(name, call), *reversed(links)]
            else:
                return [Link(""), *reversed(links)]

    def _import(self, node: ast.Import | ast.ImportFrom) -> None:
        module = [node.module or ""] if isinstance(node, ast.ImportFrom) else []
        for alias in node.names:
            path = ".".join([*module, alias.name]).split(".")
            if path[0] != "pyspark" or (isinstance(node, ast.ImportFrom) and node.level > 0):
                continue
            if module or alias.asname:
                self._imported[alias.asname or alias.name] = ".".join(path)
            self._use(node, "import", [part for part in path if part != "*"])

    def _call(self, node: ast.Call) -> None:
        links = self._chain(node)
        names = [link.name for link in links]
        first = node.args[0] if node.args else None

        if names[0] == "pyspark" and all(link.call is None for link in links[:-1]):
            self._use(node, "call", names)
        self._jvm(node, links)
        if names[-1] in RDD_PATH_METHODS and first:
            self._path(first)
        elif names[-2:] == ["DeltaTable", "forPath"] and len(node.args) > 1:
            self._path(node.args[1])

        if names[-1] == "sql" and len(names) > 1 and (first or node.keywords):
            # Another object's `sql` may be a wrapper that fills in names, or another engine.
            is_sparks = SESSION_NAME.search(names[-2]) is not None
            has_arguments = len(node.args) + len(node.keywords) > 1
            self._sql(first or node.keywords[0].value, "script", is_template=has_arguments or not is_sparks)
        elif names[-1] == "selectExpr" or names[-2:] == ["functions", "expr"]:
            for argument in node.args:
                self._sql(argument, "expression")
        elif names[-1] in SETTERS and len(node.args) == 2:
            self._setting(node.args[0], node.args[1])
        elif names[-1] in LAST_METHODS and {*READERS, *WRITERS} & set(names):
            self._source(node, links)
        elif names[-2:] == ["dataSource", "register"]:
            self._uses.registers_formats = True
        elif names[-1].startswith("register") and (name := self._literal(first)):
            self._uses.registered_functions.add(name.lower())
        elif names[-1] == "java_import" and len(node.args) == 2 and (name := self._literal(node.args[1])):
            self._uses.java_imports.add(name)
        elif names[-2:-1] in (["sc"], ["sparkContext"]):
            self._use(node, "SparkContext", names[-1:])
        elif names[-1].startswith("saveAs"):
            self._use(node, "RDD", names[-1:])

    def _jvm(self, node: ast.Call, links: list[Link]) -> None:
        """Only the first call behind a handle: what that returns is not known without making it."""
        start = max((at for at, link in enumerate(links) if link.name in JVM_HANDLES), default=len(links))
        path = links[start + 1 :]
        if path and all(link.call is None for link in path[:-1]):
            self._use(node, links[start].name, [link.name for link in path])

    def _sql(self, argument: ast.expr, kind: str, is_template: bool = False) -> None:
        text = self._text(argument)
        text = _with_placeholders(text) if is_template or "${" in text.value else text
        if text.is_computed:
            self._unknown(argument, COMPUTED_SQL)

        source = self._resolved(argument)
        has_own_lines = text.value.count("\n") == (source.end_lineno or 0) - source.lineno
        place = self._start.below(source.lineno - 1)
        fields = {"kind": kind, "text": text.value}
        self._uses.questions.append(EngineQuestion(place, fields, text.is_computed, has_own_lines))

    def _setting(self, key_node: ast.expr | None, value_node: ast.expr, only_prefix: str = "") -> None:
        key = self._literal(key_node) or ""
        value = self._literal(value_node)
        if key_node is None or not SETTING.fullmatch(key) or not key.startswith(only_prefix):
            return

        if value is not None:
            self._ask(key_node, kind="setting", key=key, value=value)
        elif key.startswith("spark.sql."):
            self._unknown(key_node, "a setting's value is computed while the job runs")

    def _source(self, node: ast.Call, links: list[Link]) -> None:
        start = max(at for at, link in enumerate(links) if link.name in READERS or link.name in WRITERS)
        steps = [(link.name, link.call) for link in links[start + 1 :] if link.call]
        if links[start].call or any(name in LAST_METHODS for name, _ in steps[:-1]):
            return

        named = [call.args[0] for name, call in steps if name == "format" and call.args]
        named += [keyword.value for keyword in node.keywords if keyword.arg == "format"]
        last = links[-1].name
        format_name = last if last in FORMAT_METHODS else self._literal(named[-1]) if named else None
        is_write = links[start].name in WRITERS
        options = list(self._options(steps, is_write))

        paths = [keyword.value for keyword in node.keywords if keyword.arg in ("path", "paths")]
        paths += [value for name, value in options if name.lower() in PATH_OPTIONS]
        paths += node.args if last == "parquet" and not is_write else node.args[:1] if last in PATH_METHODS else []
        for path in paths:
            self._path(path)

        if named and format_name is None:
            self._unknown(node, "the format is chosen while the job runs")
            return

        is_stream = {**READERS, **WRITERS}[links[start].name]
        fields = {"kind": "source", "format": format_name, "is_write": is_write, "is_stream": is_stream}
        format_calls = [call for name, call in steps if name == "format"]
        self._ask(format_calls[-1] if format_calls else node, **fields, options={})

        for name, value_node in options:
            if (value := self._literal(value_node)) is not None:
                self._ask(value_node, **fields, options={name: value})
            elif name.lower() in ANY_VALUE_OPTIONS:
                self._ask(value_node, **fields, options={name: ""})
            elif fields["format"]:
                self._ask(value_node, kind="computed_option", format=fields["format"], is_write=is_write, name=name)

    def _path(self, node: ast.expr) -> None:
        """Only the beginning counts, so the rest may be computed."""
        given = self._resolved(node)
        for path in given.elts if isinstance(given, (ast.List, ast.Tuple)) else [node]:
            if ":" in (start := self._text(path).value.partition(PLACEHOLDER)[0]):
                self._ask(path, kind="path", path=start)

    def _options(self, steps: list[tuple[str, ast.Call]], is_write: bool) -> Iterator[tuple[str, ast.expr]]:
        for method, call in steps:
            if method == "option" and len(call.args) == 2 and (name := self._literal(call.args[0])):
                yield name, call.args[1]
            if method != "options" and method not in LAST_METHODS:
                continue

            for keyword in call.keywords:
                given = self._resolved(keyword.value)
                if keyword.arg is None and isinstance(given, ast.Dict):
                    keys = map(self._literal, given.keys)
                    yield from ((key, value) for key, value in zip(keys, given.values, strict=True) if key)
                elif keyword.arg and (keyword.arg not in NOT_OPTIONS or (keyword.arg == "mode" and not is_write)):
                    yield keyword.arg, keyword.value


def _swallows(handler: ast.ExceptHandler) -> bool:
    return not any(isinstance(node, ast.Raise) for node in ast.walk(handler))


def _with_placeholders(template: Text) -> Text:
    return Text(re.sub(r"\$?\{[^{}]*\}", PLACEHOLDER, template.value), is_computed=True)
