"""Each accepted difference passes, and its near misses fail. No case needs a session."""

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from . import storage, transformations
from .__main__ import Judge
from .builder import Builder
from .chance import Chance
from .compare import differences
from .engines import HERE, Answer, Lines, Outcome, digest
from .generator import generate
from .ledger import Ledger
from .tree import Program, Statement, render, text
from .vocabulary import forms

ORC = ['df1.write.format("orc").save(f"{root}/path2")', 'df3 = spark.read.format("orc").load(f"{root}/path2")']
PARQUET = [line.replace("orc", "parquet") for line in ORC]


def program_of(commands: Lines, *actions: str) -> Program:
    return Program([Statement(text(line), is_action=line in actions) for line in [*commands, *actions]])


def answer_of(commands: Lines, *tables: str) -> Answer:
    return [Outcome("", "")] * len(commands) + [Outcome(f"value: string\n{rows}\n", "") for rows in tables]


def agree(commands: Lines, sparks: str, ours: str, action: str = "show(df3)") -> bool:
    return not list(differences(program_of(commands, action), answer_of(commands, sparks), answer_of(commands, ours)))


def test_half_an_emoji() -> None:
    cut = ['df3 = df1.select(F.format_string("%,d %.2s", F.col("int1"), F.col("string2")))']
    assert agree(cut, "'1,000 a?'", "'1,000 a😀'")
    assert not agree(cut, "'1,000 a?'", "'1000 a😀'")
    assert not agree(cut, "'1 a?'", "'1 ab'")
    assert not agree(cut, "'a?b'", "'a😀b'")
    assert not agree(PARQUET, "'1 a?'", "'1 a😀'")


def test_the_order_of_a_map_in_orc() -> None:
    assert agree(ORC, "'{a -> 1, b -> 2}'", "'{b -> 2, a -> 1}'")
    assert agree(ORC, "|{ -> 0, A -> NULL, é -> -1}|", "|{ -> 0, é -> -1, A -> NULL}|", "df3.show(truncate=False)")
    assert not agree(ORC, "'{a -> 1}'", "'{a -> 2}'")
    assert not agree(ORC, "'{a -> 1, b -> 2}'", "'{b -> 1, a -> 2}'")
    assert not agree(ORC, "'{1, 2}'", "'{2, 1}'")
    assert not agree(PARQUET, "'{a -> 1, b -> 2}'", "'{b -> 2, a -> 1}'")


def test_the_order_of_a_map_in_orc_as_json() -> None:
    assert agree(ORC, '{"a":1,"b":2}', '{"b":2,"a":1}')
    assert not agree(ORC, '{"a":1,"b":2}', '{"b":1,"a":2}')
    assert not agree(ORC, '{"a":1,"b":"x"}', '{"b":"x","a":1}')
    assert not agree(PARQUET, '{"a":1,"b":2}', '{"b":2,"a":1}')


def test_the_sign_of_a_zero_in_orc() -> None:
    assert agree(ORC, "0.0", "-0.0")
    assert not agree(ORC, "0.05", "-0.05")
    assert not agree(ORC, "'0.0'", "'-0.0'")
    assert not agree(ORC, "0.0\n1.0", "-0.0\n2.0")
    assert not agree(PARQUET, "0.0", "-0.0")


def test_the_days_between_two_calendars_in_orc() -> None:
    assert agree(ORC, "1582-10-15", "1582-10-05")
    assert agree(ORC, "1582-10-15", "1582-10-14")
    assert not agree(ORC, "1582-10-15", "1582-10-04")
    assert not agree(ORC, "1582-10-15", "1582-10-16")
    assert not agree(PARQUET, "1582-10-15", "1582-10-14")


def test_the_spare_digit_of_a_float() -> None:
    cast = ['df3 = df1.select(F.col("long2").cast("float").cast("string"))']
    assert agree(cast, "'2.14748365E9'", "'2.1474836E9'")
    assert agree(cast, "'-1.23456792E8'", "'-1.2345679E8'")
    assert not agree(cast, "'2.14748365E9'", "'2.1474839E9'")
    assert not agree(cast, "'1.23456789E8'", "'1.2345679E8'")
    assert not agree(PARQUET, "'2.14748365E9'", "'2.1474836E9'")


def test_only_rows_that_come_from_the_cause_are_normalized() -> None:
    commands = [
        'df1.write.format("orc").saveAsTable("stored2")',
        'df3 = spark.table("stored2")',
        'df3.createOrReplaceTempView("view4")',
        'df5 = spark.sql("SELECT * FROM view4 o")',
    ]
    assert agree(commands, "0.0", "-0.0", "show(df5)")
    assert not agree(commands, "0.0", "-0.0", "show(df1)")


def test_rows_are_sorted_again_unless_their_order_is_asked_for() -> None:
    assert agree(ORC, "-1.5\n0.0", "-0.0\n-1.5")
    assert not agree(ORC, "-1.5\n0.0", "-0.0\n-1.5", "show(df3, ordered=True)")
    assert not agree(ORC, "0.0", "-0.0\n0.0")


@dataclass
class FixedEngine:
    answer: Answer

    def answers(self, programs: Sequence[Lines]) -> list[Answer]:
        return [self.answer] * len(programs)


def test_later_actions_and_modes_are_judged(tmp_path: Path) -> None:
    def is_reported(staged_count: str) -> bool:
        modes = {
            "small": FixedEngine(answer_of(ORC, "-0.0", "1")),
            "staged": FixedEngine(answer_of(ORC, "-0.0", staged_count)),
        }
        judge = Judge(FixedEngine(answer_of(ORC, "0.0", "1")), modes, Ledger(tmp_path), rounds=0)
        judge.run({0: program_of(ORC, "show(df3)", "print(df3.count())")})
        return judge.ledger.verdicts[0].is_unexplained

    assert not is_reported("1")
    assert is_reported("2")


def builders(count: int) -> list[Builder]:
    return [Builder(Chance(seed), ansi=True) for seed in range(count)]


def test_no_empty_match_meets_an_emoji() -> None:
    for function in ("F.regexp_{count", "F.split("):
        (form,) = (form for form in forms()["scalar"] if form.template.startswith(function))
        calls = [render(b.over({"string1": "string"}).fill(form, 0)) for b in builders(300)]
        affected = [call for call in calls if "instr" not in call and (r"\\d*" in call or "a*?" in call)]
        assert affected
        assert affected == [call for call in calls if 'F.replace(F.col("string1"), F.lit("😀")' in call]

    count = ['df1 = spark.createDataFrame([["a😀b"]])', 'df3 = df1.select(F.regexp_count("_1", F.lit("a*?")))']
    assert not agree(count, "5", "4")


def test_no_csv_writer_trims_only_the_end() -> None:
    # The shrinker leaves out each of these as a whole.
    options = {render(option) for b in builders(100) for option in storage.options(b, "csv_writer")}
    leading = [option for option in options if "ignoreLeadingWhiteSpace=False" in option]
    assert leading
    assert all("ignoreTrailingWhiteSpace=False" in option for option in leading)

    written = [line.replace('"orc")', '"csv").options(ignoreLeadingWhiteSpace=False)') for line in ORC]
    assert not agree(written, r"""' \\"\\"'""", "'a'")


def test_no_correlated_column_is_selected_over_a_limit() -> None:
    seen = set()
    for b in builders(100):
        limited = b.assign('df0.orderBy("id0").limit(4)', {"id0": "int"}, ["id0"], 4)
        b.assign(f'{limited.name}.select("id0")', limited.columns, limited.key, 4, limited)
        transformations.subquery(b)
        commands = Program(b.statements).lines()
        is_affected = bool(re.search(r"SELECT \*, .*\(SELECT .* o\.id0", commands[4]))
        assert (".localCheckpoint()" in commands[2]) == is_affected
        assert not agree(commands, "1", "2", f"show({b.frames[-1].name})")
        seen.add(is_affected)
    assert seen == {True, False}


def test_the_recorded_programs_are_still_generated() -> None:
    seeds = (HERE / "recorded/seeds.txt").read_text().split()
    answers = (HERE / "recorded/answers.jsonl").read_text().splitlines()
    assert {digest(generate(int(seed)).lines()) for seed in seeds} == {json.loads(line)[0] for line in answers}
