"""Steps that make a DataFrame, from constants or from other DataFrames."""

from .builder import Builder, Frame, quoted
from .expressions import of_kind
from .tree import Node, Text, defining, halved, lineage, listed, optional, render, text
from .vocabulary import ELEMENTS, EXACT, NESTED, ORDERED, TYPES, constants

MAX_ROWS = 200
COMMON_KINDS = ("string", "amount", "date", "timestamp", "decimal", "bool", "double")


def source(b: Builder) -> None:
    key = b.name("id")
    kinds = ["int", *b.chance.shuffled(COMMON_KINDS)[:3], *b.chance.shuffled(TYPES)[:5]]
    columns = {b.name(kind): kind for kind in kinds}
    edits = {name: defining(name) for name in columns}
    count = b.chance.weighted({9: 12, 5: 4, 14: 3, 1: 1})
    # Values repeat within a column, so that groups and joins have something to find.
    pools = {name: [*b.chance.shuffled(constants()[kind])[:7], "None"] for name, kind in columns.items()}
    rows = []
    for number in range(count):
        cells = [optional(b.chance.pick(pools[name]), edits[name]) for name in columns]
        rows.append(text("[", listed([str(number * 5 % count if count % 5 else number), *cells]), "]"))
    fields = [optional(f"{name} {TYPES[kind]}", edits[name]) for name, kind in columns.items()]
    value = text("spark.createDataFrame([", halved(rows), '], "', listed([f"{key} int", *fields]), '")')
    b.sources.append(b.assign(value, {key: "int", **columns}, [key], count))


def project(b: Builder, role: str = "scalar") -> None:
    frame = b.some_frame()
    columns = frame.only([*frame.key, *b.some_columns(frame, 6)])
    items = b.kept(columns)
    for _ in range(b.chance.between(4, 9) if role == "scalar" else 1):
        items.append(b.aliased(columns, *b.over(frame.columns).any(role)))
    b.assign(text(f"{frame.name}.select(", listed(items), ")"), columns, frame.key, frame.rows, frame)


def udf(b: Builder) -> None:
    project(b, "udf")


def replace_column(b: Builder) -> None:
    frame = b.some_frame()
    name = b.chance.pick(of_kind(frame.columns, *TYPES))
    value, _ = b.over(frame.columns).any(results=[frame.columns[name]])
    key = () if name in frame.key else frame.key
    b.assign(text(f'{frame.name}.withColumn("{name}", ', value, ")"), frame.columns, key, frame.rows, frame)


def where(b: Builder) -> None:
    frame = b.some_frame()
    condition = b.over(frame.columns).condition()
    if b.chance.percent(50):
        condition = text(condition, optional(text(" | ", b.over(frame.columns).condition())))
    b.assign(text(f"{frame.name}.where(", condition, ")"), frame.columns, frame.key, frame.rows, frame)


def join(b: Builder) -> None:
    left, right = b.some_frame(), b.some_frame()
    common = [kind for kind in ORDERED if kind in left.columns.values() and kind in right.columns.values()]
    if not common or left.rows * right.rows > MAX_ROWS * 4:
        return
    kind = "int" if "int" in common and b.chance.percent(50) else b.chance.pick(common)
    ours, theirs = (b.chance.pick(of_kind(side.columns, kind)) for side in (left, right))
    how = b.chance.pick(["inner", "left", "right", "full", "left_semi", "left_anti"])
    renamed = {name: b.name(right.columns[name]) for name in [*right.key, *b.some_columns(right, 3)]}
    added = {new: right.columns[old] for old, new in renamed.items()}
    items: list[Text] = [optional(f'F.col("{old}").alias("{new}")', defining(new)) for old, new in renamed.items()]
    # A full join by name merges two columns, which would hide the rows of either side.
    by_name = b.chance.percent(30) and (how not in ("right", "full") or ours not in left.key)
    partner = ours if by_name else b.name(kind)
    items.append(f'F.col("{theirs}").alias("{partner}")')
    other = b.name("side")
    b.command(f"{other} = {right.name}.select(", listed(items), ")", edit=defining(other))
    on: Text = f'"{ours}"'
    if not by_name:
        added[partner] = kind
        operator = b.chance.weighted({" == ": 6, ".eqNullSafe": 2, " < ": 1})
        on = f'(F.col("{ours}"){operator}(F.col("{partner}")))'
        if b.chance.percent(35):
            more = b.over({**left.columns, **added}).condition()
            on = text(on, optional(text(b.chance.weighted({" & ": 3, " | ": 1}), more)))
    value = text(f"{left.name}.join({other}, ", on, f', "{how}")')
    if how.startswith("left_"):
        b.assign(value, left.columns, left.key, left.rows, left)
        return
    key = (*left.key, *(renamed[name] for name in right.key)) if left.key and right.key and how != "full" else ()
    b.assign(value, {**left.columns, **added}, key, max(left.rows, left.rows * right.rows // 4), left)


def self_join(b: Builder) -> None:
    """Both sides have the same names, which aliases tell apart."""
    frame = b.some_frame()
    if frame.rows**2 > MAX_ROWS * 4:
        return
    left, right = (b.chance.pick(of_kind(frame.columns, *ORDERED)) for _ in range(2))
    right = right if frame.columns[left] == frame.columns[right] else left
    on = f'F.col("l.{left}") {b.chance.pick(["==", "<"])} F.col("r.{right}")'
    columns: dict[str, str] = {}
    items = [
        b.aliased(columns, f'F.col("{side}.{name}")', frame.columns[name])
        for side in "lr"
        for name in b.some_columns(frame, 4)
    ]
    how = b.chance.pick(["inner", "left", "full"])
    value = text(f'{frame.name}.alias("l").join({frame.name}.alias("r"), {on}, "{how}").select(', listed(items), ")")
    b.assign(value, columns, (), frame.rows**2 // 3 + 1)


def group(b: Builder) -> None:
    frame = b.some_frame()
    method = b.chance.weighted({"groupBy": 8, "rollup": 1, "cube": 1})
    columns: dict[str, str] = {}
    names = b.some_columns(frame, 2, ORDERED) if method != "groupBy" or b.chance.percent(85) else []
    keys = [b.aliased(columns, f'F.col("{name}")', frame.columns[name]) for name in names]
    key = list(columns) if method == "groupBy" else []
    items = [b.aliased(columns, *b.over(frame.columns).any("aggregate")) for _ in range(b.chance.between(2, 6))]
    if frame.key and b.chance.percent(30):
        name = b.chance.pick(of_kind(frame.columns, *TYPES))
        latest = f'F.{b.chance.pick(["max_by", "min_by"])}("{name}", F.struct({quoted(frame.key)}))'
        items.append(b.aliased(columns, latest, frame.columns[name]))
    if method != "groupBy":
        items.append(b.aliased(columns, "F.grouping_id()", "long"))
    value = text(f"{frame.name}.{method}(", listed(keys), ").agg(", listed(items), ")")
    b.assign(value, columns, key, frame.rows)


def window_frame(b: Builder, method: str) -> Node:
    bounds = ["Window.unboundedPreceding", "-3", "-1", "0", "1", "2", "Window.unboundedFollowing"]
    start = b.chance.below(len(bounds) - 1)
    end = b.chance.between(max(start, 1), len(bounds) - 1)
    return optional(f".{method}({bounds[start]}, {bounds[end]})")


def window(b: Builder) -> None:
    frame = b.some_frame()
    partition = b.some_columns(frame, 1, ORDERED) if b.chance.percent(55) else []
    spec = text(".over(Window.partitionBy(", optional(quoted(partition)), ")")
    peers = f".orderBy({b.direction(b.chance.pick(of_kind(frame.columns, *ORDERED)))})"
    choices: list[tuple[str, Text]] = [("aggregate", ""), ("aggregate", peers), ("rank", peers)]
    if numbers := of_kind(frame.columns, "int", "amount", "decimal"):
        order = f".orderBy({b.direction(b.chance.pick(numbers))})"
        choices.append(("aggregate", text(order, window_frame(b, "rangeBetween"))))
    if frame.key:
        total = text(".orderBy(", b.total_order(frame), ")")
        framed = [text(total, window_frame(b, "rowsBetween")) for _ in range(3)]
        choices += [("offset", total), ("positional", framed[0]), ("aggregate", framed[1]), ("aggregate", framed[2])]
    columns = frame.only([*frame.key, *b.some_columns(frame, 6)])
    items = b.kept(columns)
    for _ in range(b.chance.between(2, 5)):
        role, rest = choices[b.chance.below(len(choices))]
        items.append(b.aliased(columns, *b.over(frame.columns).any(role, window=text(spec, rest, ")"))))
    b.assign(text(f"{frame.name}.select(", listed(items), ")"), columns, frame.key, frame.rows, frame)


def explode(b: Builder) -> None:
    frame = b.some_frame()
    names = of_kind(frame.columns, *ELEMENTS, "map")
    if not names or frame.rows > MAX_ROWS:
        return
    name = b.chance.pick(names)
    kind = frame.columns[name]
    function = b.chance.pick(["explode", "posexplode", *(["inline"] if kind == "structs" else [])])
    kinds = ["string", "int"] if kind == "map" else ["int", "string"] if function == "inline" else [ELEMENTS[kind]]
    added = {b.name(kind): kind for kind in (["int"] if function == "posexplode" else []) + kinds}
    key = (*frame.key, next(iter(added))) if frame.key and function == "posexplode" else ()
    call = f'F.{function}{b.chance.pick(["", "_outer"])}("{name}").alias({quoted(added)})'
    b.assign(f'{frame.name}.select("*", {call})', {**frame.columns, **added}, key, frame.rows * 2, frame)


def combine(b: Builder) -> None:
    sides = b.some_frame(), b.some_frame()
    method = b.chance.pick(["union", "unionByName", "intersect", "intersectAll", "subtract", "exceptAll"])
    allowed = TYPES if method.startswith("union") else EXACT
    common = [kind for kind in allowed if all(kind in side.columns.values() for side in sides)]
    columns = {b.name(kind): kind for kind in b.chance.shuffled(common)[: 4 if method.startswith("union") else 2]}
    if not columns:
        return
    edits = {name: defining(name) for name in columns}
    left, right = (
        [
            optional(text(b.over(side.columns).value(kind, 1), f'.alias("{name}")'), edits[name])
            for name, kind in columns.items()
        ]
        for side in sides
    )
    end = "))"
    if method == "unionByName":
        right.reverse()
        if len(right) > 1 and b.chance.percent(50):
            right, end = right[1:], "), allowMissingColumns=True)"
    value = text(f"{sides[0].name}.select(", listed(left), f").{method}({sides[1].name}.select(", listed(right), end)
    b.assign(value, columns, (), sides[0].rows + sides[1].rows)


def distinct(b: Builder) -> None:
    frame = b.some_frame()
    columns = frame.only(b.some_columns(frame, 3, ORDERED))
    method = b.chance.pick(["distinct", "dropDuplicates"])
    b.assign(text(f"{frame.name}.select(", listed(b.kept(columns)), f").{method}()"), columns, (), frame.rows, frame)


def top(b: Builder) -> None:
    frame = b.some_frame()
    if frame.key:
        cut = b.chance.pick([".limit(4)", ".limit(1)", ".offset(2)", ".offset(1).limit(5)", ".limit(6).offset(2)"])
        value = text(f"{frame.name}.orderBy(", b.total_order(frame), ")", cut)
        b.assign(value, frame.columns, frame.key, frame.rows, frame)


def missing_values(b: Builder) -> None:
    frame = b.some_frame()
    names = b.some_columns(frame, 3, [kind for kind in TYPES if kind not in NESTED])
    if not names:
        return
    subset = f"subset=[{quoted(names)}]"
    calls = [f"fillna({value}, {subset})" for value in ("0", "2.5", '"none"', "True")]
    calls += [f"dropna({how}, {subset})" for how in ('"any"', '"all"', "thresh=2")]
    calls += [f"replace({pair}, {subset})" for pair in ("1, 7", "nan, 0.0", '"a", None', '["", "b"], ["b", "c"]')]
    key = frame.key if set(names).isdisjoint(frame.key) else ()
    b.assign(f"{frame.name}.{b.chance.pick(calls)}", frame.columns, key, frame.rows, frame)


def unpivot(b: Builder) -> None:
    frame = b.some_frame()
    kind = frame.columns[b.chance.pick(of_kind(frame.columns, *TYPES))]
    values = [name for name in of_kind(frame.columns, kind) if name not in frame.key][:3]
    if values and frame.rows <= MAX_ROWS:
        label, value = b.name("string"), b.name(kind)
        call = f"{frame.name}.unpivot([{quoted(frame.key)}], [{quoted(values)}], {quoted([label, value])})"
        columns = {**frame.only(frame.key), label: "string", value: kind}
        b.assign(call, columns, (*frame.key, label) if frame.key else (), frame.rows * len(values), frame)


def layout(b: Builder) -> None:
    """Steps that must not change the rows."""
    frame = b.some_frame()
    name = b.chance.pick(of_kind(frame.columns, *ORDERED))
    calls = ["repartition(3)", f'repartition(2, "{name}")', f'repartitionByRange(2, "{name}")', "coalesce(1)"]
    calls += ["cache()", "localCheckpoint()", f'sortWithinPartitions("{name}")', 'hint("broadcast")']
    b.assign(f"{frame.name}.{b.chance.pick(calls)}", frame.columns, frame.key, frame.rows, frame)


def comes_from_limit(b: Builder, frame: Frame) -> bool:
    commands = [render(statement.node) for statement in b.statements if not statement.is_action]
    return any(".orderBy(" in command and ".limit(" in command for command in lineage(frame.name, commands))


def view(b: Builder, rows: str) -> str:
    name = b.name("view")
    b.command(f'{rows}.createOrReplaceTempView("{name}")', edit=defining(name))
    return name


def subquery(b: Builder) -> None:
    outer, inner = b.some_frame(), b.some_frame()
    shared = b.over(outer.only(of_kind(outer.columns, *inner.columns.values())))
    form = shared.form("subquery")
    if form is None:
        return
    parts = shared.fill(form, 0, inner=inner.columns).parts
    asked = "".join(map(str, parts))
    is_filter = form.result == "bool" and b.chance.percent(65)
    is_correlated = " o." in asked.partition("$INNER")[2]

    # Spark drops the sort below a limit where a correlated subquery in the select list refers to the view.
    needs_checkpoint = is_correlated and not is_filter and comes_from_limit(b, outer)
    outer_view = view(b, f"{outer.name}.localCheckpoint()" if needs_checkpoint else outer.name)
    inner_view = view(b, inner.name)
    asked = asked.replace("$INNER", inner_view)
    if is_filter:
        query, columns = f"SELECT * FROM {outer_view} o WHERE {asked}", outer.columns
    else:
        name = b.name(form.result)
        query, columns = f"SELECT *, {asked} AS {name} FROM {outer_view} o", {**outer.columns, name: form.result}
    b.assign(f'spark.sql("{query}")', columns, outer.key, outer.rows, outer)
    if b.chance.percent(25):
        # The DataFrame keeps the view that it was made from.
        b.command(f'{inner.name}.limit(0).createOrReplaceTempView("{inner_view}")')
