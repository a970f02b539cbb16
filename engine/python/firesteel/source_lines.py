"""The line of a script that has started a job, and the SQL behind it, as the web UI shows them."""

import functools
import io
import linecache
import textwrap
import tokenize
from collections.abc import Iterator, Mapping
from types import FrameType
from typing import Any

CHARS_MAX = 500
SQL_CHARS_MAX = 1500
# How far below a DataFrame its SQL is looked for.
STEPS_MAX = 20
# Python 3.12 and 3.14 have tokens of their own for the text of f-strings and t-strings.
TEXT = {getattr(tokenize, name, None) for name in ("FSTRING_MIDDLE", "TSTRING_MIDDLE")}
# Their strings are names, paths and SQL. The driver takes the passwords out of the last two.
SHOWN_CALLS = {
    *("sql", "table", "saveAsTable", "insertInto", "writeTo", "mode", "partitionBy", "repartition"),
    *("select", "selectExpr", "filter", "where", "groupBy", "groupby", "agg", "orderBy", "sort", "join", "pivot"),
    *("withColumn", "withColumnRenamed", "drop", "dropDuplicates", "col", "expr", "alias", "cast", "asc", "desc"),
    *("sum", "avg", "mean", "min", "max", "count", "countDistinct", "parquet", "orc", "csv", "json", "save"),
}


def of(frame: FrameType | None) -> str:
    """Comments and other strings than those of a query may hold secrets, and are not shown. Empty if the source is not to be had."""
    if frame is None or not frame.f_lineno:
        return ""
    lines = _masked("".join(linecache.getlines(frame.f_code.co_filename)))
    line = lines[frame.f_lineno - 1] if frame.f_lineno <= len(lines) else ""
    return line.strip()[:CHARS_MAX].encode(errors="replace").decode()


def sql_of_call(variables: Mapping[str, Any]) -> str | None:
    """Of a frame of PySpark's: the statement that `spark.sql` runs, or the one that a DataFrame or a writer's rows come from."""
    if isinstance(text := variables.get("sqlQuery"), str):
        return text

    # `getattr` would ask a DataFrame for a column of this name.
    fields = getattr(variables.get("self"), "__dict__", {})
    plan = getattr(fields.get("_df"), "__dict__", fields).get("_plan", fields.get("_df"))
    for _ in range(STEPS_MAX):
        fields = getattr(plan, "__dict__", {})
        if "sql_text" in fields or not fields:
            return fields.get("sql_text")
        plan = fields.get("_original") or fields.get("_child")
    return None


def with_sql(line: str, sql: str | None) -> str:
    if not sql or sql.strip() in line:
        return line
    return f"{line}\n\n{textwrap.dedent(sql).strip()[:SQL_CHARS_MAX]}".strip().encode(errors="replace").decode()


def _private(tokens: list[tokenize.TokenInfo]) -> Iterator[tokenize.TokenInfo]:
    """All but the strings that are arguments of one of `SHOWN_CALLS`, alone or in a list."""
    is_shown = [False]
    for before, token, after in zip(tokens[:1] + tokens, tokens, tokens[1:], strict=False):
        if token.type == tokenize.OP and token.string in ("(", "[", "{"):
            is_list = token.string == "[" and is_shown[-1]
            is_shown.append(is_list or token.string == "(" and before.string in SHOWN_CALLS)
        elif token.type == tokenize.OP and token.string in (")", "]", "}") and len(is_shown) > 1:
            is_shown.pop()
        # A value that a column is compared with may be a secret.
        is_argument = before.string.strip() in ("(", "[", ",", "") and after.string.strip() in (")", "]", ",", "")
        if not (token.type == tokenize.STRING and is_shown[-1] and is_argument and "\n" not in token.string):
            yield token


@functools.lru_cache(maxsize=16)
def _masked(source: str) -> list[str]:
    """The whole file is read, because a line may begin inside a string."""
    lines = source.split("\n")
    try:
        tokens = list(_private(list(tokenize.generate_tokens(io.StringIO(source).readline))))
    except (tokenize.TokenError, SyntaxError, ValueError):
        return []
    for token in reversed(tokens):
        if token.type == tokenize.COMMENT:
            mask = ""
        elif token.type == tokenize.STRING:
            mask = '"…"'
        elif token.type in TEXT:
            mask = "…"
        else:
            continue
        (first, start), (last, end) = token.start, token.end
        if first == last:
            lines[first - 1] = lines[first - 1][:start] + mask + lines[first - 1][end:]
        else:
            between = [""] * (last - first - 1)
            lines[first - 1 : last] = [lines[first - 1][:start] + mask, *between, mask + lines[last - 1][end:]]
    return lines
