"""An expression as the JVM prints it. Libraries compare these texts, and parse names out of them.

Spark 3 prints Catalyst's expressions, `(a = x)`. Spark 4 prints the calls that have made the column, `=(a, 'x')`.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Any

from pyspark.sql import types

from firesteel.release import IS_SPARK_3

INFIX = {"==": "=", "and": "AND", "or": "OR"} | {sign: sign for sign in ["<=", ">=", "<=>", *"+-*/%<>&|^"]}
FORMS_OF_SPARK_3 = {
    "not": "(NOT {})",
    "negate": "(- {})",
    "negative": "(- {})",
    "isnull": "({} IS NULL)",
    "isnotnull": "({} IS NOT NULL)",
    "like": "{} LIKE {}",
    "rlike": "RLIKE({}, {})",
    "power": "POWER({}, {})",
}
NAMES_OF_SPARK_4 = {"==": "=", "not": "!", "startsWith": "startswith", "endsWith": "endswith"}
TYPE_NAMES = {"LONG": "BIGINT", "INTEGER": "INT", "SHORT": "SMALLINT", "BYTE": "TINYINT"}


def text(expression: Any) -> str:
    parts = vars(expression)
    match type(expression).__name__:
        case "LiteralExpression":
            return _literal(parts["_value"], parts["_dataType"])
        case "UnresolvedFunction" | "CallFunction":
            return _call(parts["_name"], parts["_args"])
        case "CommonInlineUserDefinedFunction":
            return f"{parts['_function_name']}({_listed(parts['_arguments'])})"
        case "ColumnAlias":
            return _alias(text(parts.get("_child", parts.get("_parent"))), parts["_alias"])
        case "CastExpression":
            keyword = "TRY_CAST" if parts.get("_eval_mode") == "try" else "CAST"
            return f"{keyword}({text(parts['_expr'])} AS {_type_name(parts['_data_type'])})"
        case "SortOrder":
            direction = "ASC" if parts["_ascending"] else "DESC"
            return f"{text(parts['_child'])} {direction} NULLS {'FIRST' if parts['_nullsFirst'] else 'LAST'}"
        case "UnresolvedExtractValue":
            return f"{text(parts['_child'])}[{text(parts['_extraction'])}]"
        case "CaseWhen":
            branches = "".join(f" WHEN {text(holds)} THEN {text(value)}" for holds, value in parts["_branches"])
            otherwise = "" if parts["_else_value"] is None else f" ELSE {text(parts['_else_value'])}"
            return f"CASE{branches}{otherwise} END"
        case "UnresolvedStar":
            return "unresolvedstar()" if IS_SPARK_3 else parts["_unparsed_target"] or "*"
        case "WindowExpression":
            return f"{text(parts['_windowFunction'])} OVER ({_window(parts['_windowSpec'])})"
        case "SQLExpression":
            return str(parts["_expr"])
        case "ColumnReference":
            return re.sub(r"`([^`.]+)`", r"\1", parts["_unparsed_identifier"])
    return repr(expression)


def quoted(name: str) -> str:
    is_plain = re.fullmatch(r"\w+", name, re.ASCII) and not name.isdigit()
    return name if is_plain else "`" + name.replace("`", "``") + "`"


def string_literal(value: str) -> str:
    return "'" + value.replace("\\", "\\\\").replace("'", "\\'") + "'"


def _listed(expressions: Iterable[Any]) -> str:
    return ", ".join(map(text, expressions))


def _call(name: str, arguments: list[Any]) -> str:
    if not IS_SPARK_3:
        return f"{NAMES_OF_SPARK_4.get(name, name)}({_listed(arguments)})"

    texts = list(map(text, arguments))
    if name in INFIX:
        return "(" + f" {INFIX[name]} ".join(texts) + ")"
    if name == "in":
        return f"({texts[0]} IN ({', '.join(texts[1:])}))"
    if (name, texts) == ("count", ["unresolvedstar()"]):
        return "count(1)"
    if name in FORMS_OF_SPARK_3 and FORMS_OF_SPARK_3[name].count("{}") == len(texts):
        return FORMS_OF_SPARK_3[name].format(*texts)
    return f"{name}({', '.join(texts)})"


def _alias(child: str, names: list[str]) -> str:
    if len(names) == 1:
        return f"{child} AS {quoted(names[0]) if IS_SPARK_3 else names[0]}"
    return f"multialias({child})" if IS_SPARK_3 else f"{child} AS ({', '.join(names)})"


def _literal(value: Any, data_type: Any) -> str:
    if value is None:
        return "NULL"
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(data_type, (types.DateType, types.TimestampType)):
        moment = data_type.fromInternal(value)
        if IS_SPARK_3:
            return f"{data_type.typeName().upper()} '{moment}'"
        return f"{moment}.0" if getattr(moment, "microsecond", None) == 0 else str(moment)

    if IS_SPARK_3:
        return str(value)
    if isinstance(value, str):
        return string_literal(value)
    return f"{value}L" if isinstance(data_type, types.LongType) else str(value)


def _type_name(data_type: Any) -> str:
    name = data_type if isinstance(data_type, str) else data_type.simpleString()
    return re.sub(r"\w+", lambda word: TYPE_NAMES.get(word[0], word[0]), name.upper())


def _window(spec: Any) -> str:
    clauses = [("PARTITION BY", spec._partitionSpec), ("ORDER BY", spec._orderSpec)]
    words = [f"{keyword} {_listed(keys)}" for keyword, keys in clauses if keys]
    if spec._frame is not None:
        words.append(repr(spec._frame))
    elif IS_SPARK_3:
        words.append("unspecifiedframe$()")
    return " ".join(words)
