"""Has Spark and Firesteel read random inputs, and shrinks those whose answers differ."""

import argparse
import sys
from collections import Counter, defaultdict
from dataclasses import dataclass
from importlib.metadata import version
from pathlib import Path

from programs.__main__ import program_path, seeds
from programs.engines import Cached, Engine, EngineError

from . import sessions
from .compare import RAISES, Difference, answer_lines, difference
from .generator import FORMS, generate, statements
from .inputs import Input
from .shrink import shrink


@dataclass(frozen=True)
class Judge:
    reference: Engine
    tested: Engine

    def lines(self, source: Input) -> list[str]:
        """Spark's answer to a frame of pandas depends on the release of pandas, so its key in the cache does, too."""
        release = [f"assert pd.__version__.startswith('{version('pandas')[0]}.')"] if source.form == "pandas" else []
        return [*release, *statements(source)]

    def difference(self, source: Input) -> Difference | None:
        lines = self.lines(source)
        expected = self.reference.answers([lines])[0]
        if source.form == "pandas" and expected[0].error:
            raise EngineError(f"the Python of --spark needs pandas {version('pandas')[0]}, as this one has")
        return difference(expected, self.tested.answers([lines])[0])

    def spark_fails(self, source: Input) -> bool:
        return all(line.startswith(RAISES) for line in answer_lines(self.reference.answers([self.lines(source)])[0]))

    def shrunk(self, source: Input, kind: str) -> Input:
        return shrink(source, lambda smaller: (found := self.difference(smaller)) is not None and found.kind == kind)


def report(seed: int, source: Input, found: Difference) -> str:
    heading = f"# Seed {seed}, {source.form}, {found.kind}\n#   Spark: {found.spark}\n#   here:  {found.here}"
    return "\n".join([heading, *statements(source), ""])


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m readers", description=__doc__)
    add = parser.add_argument
    add("seeds", type=seeds, help="such as 0-4999 or 7,12")
    add("--print", action="store_true", help="only print the inputs, as one script")
    add("--spark", type=program_path, metavar="PYTHON", help="the Python of a full PySpark, for answers not yet cached")
    add("--submit", default="submit", metavar="PATH", help="Firesteel's submit")
    add(
        "--answers", type=Path, default=Path("found/readers.jsonl"), metavar="FILE", help="the cache of Spark's answers"
    )
    add("--form", choices=FORMS, action="append", help="only the seeds of this form; may be repeated")
    add("--shrink", type=int, default=5, metavar="N", help="differences of each form and kind to shrink (default: 5)")
    add("--strict", action="store_true", help="fail for a loud difference, too")
    return parser.parse_args()


def run(judge: Judge, inputs: dict[int, Input], shrinks: int) -> tuple[str, Counter[bool]]:
    """Returns the summary, and how many differences were silent and how many were not."""
    kinds: dict[tuple[bool, str, str], list[int]] = defaultdict(list)
    for seed, source in inputs.items():
        if found := judge.difference(source):
            alike = kinds[found.is_silent, source.form, found.kind]
            alike.append(seed)
            smallest = judge.shrunk(source, found.kind) if len(alike) <= shrinks else source
            print(report(seed, smallest, judge.difference(smallest) or found), flush=True)

    counts = Counter(is_silent for (is_silent, _, _), alike in kinds.items() for _ in alike)
    lines = [
        f"{len(alike):5}  {'silent' if is_silent else 'loud'}  {form}: {kind} (seeds {str(alike[:5])[1:-1]})"
        for (is_silent, form, kind), alike in sorted(kinds.items())
    ]
    failing = sum(map(judge.spark_fails, inputs.values()))
    total = f"{len(inputs)} inputs, of which Spark refuses {failing}: {counts[True]} silent, {counts[False]} loud"
    return "\n".join([*lines, total]), counts


def main() -> int:
    given = arguments()
    inputs = {seed: source for seed in given.seeds if (source := generate(seed)).form in (given.form or FORMS)}
    if given.print:
        print(sessions.PRELUDE, *("\n".join(statements(source)) for source in inputs.values()), sep="\n\n")
        return 0

    given.answers.parent.mkdir(parents=True, exist_ok=True)
    with sessions.spark(given.spark) as spark, sessions.firesteel(program_path(given.submit), sys.executable) as tested:
        reference = Cached(given.answers, spark if given.spark else None, sessions.PRELUDE)
        summary, counts = run(Judge(reference, tested), inputs, given.shrink if given.spark else 0)
    print(summary)
    return int(counts[True] > 0 or (given.strict and counts[False] > 0))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (EngineError, argparse.ArgumentTypeError) as error:
        print(f"error: {error}", file=sys.stderr)
        sys.exit(2)
