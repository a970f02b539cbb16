"""The judge of random inputs tells silent differences from loud ones, and shrinks them."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from programs.engines import Outcome

from readers.compare import difference
from readers.inputs import Column, Input
from readers.shrink import shrink


def kind(theirs, ours):
    answers = ([Outcome("", text[1:]) if text[0] == "!" else Outcome(text + "\n", "")] for text in (theirs, ours))
    found = difference(*answers)
    return found and (found.kind, found.is_silent)


def test_what_counts_as_silent():
    table = 'struct<a:int>\n{"a":1}'
    assert kind(table, table) is None
    assert kind("!ONE: x", "!OTHER: y") is None
    assert kind(table, 'struct<a:bigint>\n{"a":1}') == ("schema", True)
    assert kind(table, "struct<a:int>") == ("rows", True)
    assert kind("!MALFORMED: x", table) == ("no error", True)
    assert kind(table, "!MALFORMED: x") == ("refused MALFORMED", False)


def test_a_refused_value_hides_no_wrong_one():
    assert kind("x 1\nx 2", "raises A: b\nx 3") == ("rows", True)


def test_shrinking_keeps_only_what_a_difference_needs():
    columns = (Column("a", ("1", "2")), Column("b", ("3", "1,50"), spelling="quoted"))
    source = Input("csv", columns, ("long", "short"), options={"sep": ";", "mode": "FAILFAST"})

    def differs(smaller):
        return "sep" in smaller.options and any("1,50" in column.cells for column in smaller.columns)

    assert shrink(source, differs) == Input("csv", (Column("b", ("1,50",)),), ("",), options={"sep": ";"})
