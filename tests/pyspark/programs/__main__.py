"""Runs random DataFrame programs on Spark and on a Firesteel cluster, and shrinks those whose answers differ."""

import argparse
import functools
import os
import shutil
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from .compare import Difference, compared_actions, differences
from .engines import PRELUDE, Cached, Command, Engine, EngineError, digest
from .generator import generate
from .ledger import Ledger, Verdict, kind_of, summary
from .shrink import Case, shrink
from .tree import Program

SPREAD = ["spark.sql.files.openCostInBytes=0", "firesteel.scan.bytesPerPartition=32k", "firesteel.staged.maxTasks=5"]
MODES = {
    "small": [],
    "pipelined": [*SPREAD, "firesteel.execution.mode=pipelined"],
    "staged": [*SPREAD, "firesteel.execution.mode=staged"],
    "spilling": [*SPREAD, "firesteel.test.spillAlways=true", "datafusion.execution.batch_size=4"],
}


@dataclass
class Judge:
    reference: Engine
    tested: Mapping[str, Engine]
    ledger: Ledger
    rounds: int

    def trial(self, mode: str, programs: Sequence[Program]) -> list[list[Difference]]:
        lines = [program.lines() for program in programs]
        answers = zip(programs, self.reference.answers(lines), self.tested[mode].answers(lines), strict=True)
        return [list(differences(*each)) for each in answers]

    def run(self, programs: Mapping[int, Program]) -> None:
        """A program that differs in one mode is not run in the next."""
        expected = self.reference.answers([program.lines() for program in programs.values()])
        agreeing = {
            seed: Verdict(seed, digest(program.lines()), list(self.tested), compared_actions(program, answer))
            for (seed, program), answer in zip(programs.items(), expected, strict=True)
        }
        for mode in self.tested:
            results = zip(agreeing, self.trial(mode, [programs[seed] for seed in agreeing]), strict=True)
            cases = {seed: Case(programs[seed], found[0]) for seed, found in results if found}
            shrunk = shrink(list(cases.values()), functools.partial(self.trial, mode), self.rounds)
            for seed, case in zip(cases, shrunk, strict=True):
                script = self.ledger.keep_script(seed, mode, case)
                self.ledger.add(replace(agreeing.pop(seed), kind=kind_of(case)))
                print(script, end="\n\n", flush=True)
        for verdict in agreeing.values():
            self.ledger.add(verdict)

    def is_done(self, seed: int, program: Program, again: bool) -> bool:
        verdict = self.ledger.verdicts.get(seed)
        if verdict is None or verdict.digest != digest(program.lines()):
            return False
        return not again if verdict.kind else set(verdict.modes) >= self.tested.keys()


def seeds(text: str) -> list[int]:
    ranges = (part.split("-") for part in text.split(","))
    return [seed for ends in ranges for seed in range(int(ends[0]), int(ends[-1]) + 1)]


def program_path(name: str) -> str:
    found = shutil.which(name)
    if found is None:
        raise argparse.ArgumentTypeError(f"there is no program {name}")
    return os.path.abspath(found)


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m programs", description=__doc__)
    add = parser.add_argument
    add("seeds", type=seeds, help="such as 0-4999 or 7,12")
    add("--print", action="store_true", help="only print the programs")
    add("--spark", type=program_path, metavar="PYTHON", help="the Python of a full PySpark, for answers not yet cached")
    add("--submit", default="submit", metavar="PATH", help="Firesteel's submit; FIRESTEEL_MASTER names the cluster")
    add("--mode", choices=MODES, action="append", help="may be repeated (default: all)")
    add("--dir", type=Path, default=Path("found"), help="for verdicts and shrunk scripts (default: found)")
    add("--answers", type=Path, metavar="FILE", help="the cache of Spark's answers (default: DIR/answers.jsonl)")
    add("--again", action="store_true", help="run the seeds again that have differed")
    add("--rounds", type=int, default=16, help="of shrinking (default: 16)")
    add("--batch", type=int, default=250, help="programs between two saves (default: 250)")
    add("--session-seconds", type=float, default=600, help="after which a new session goes on (default: 600)")
    return parser.parse_args()


def firesteel(submit: str, mode: str, seconds: float) -> Command:
    settings = [*MODES[mode], "spark.sql.warehouse.dir={directory}/warehouse", "spark.sql.shuffle.partitions=3"]
    return Command([submit, "-q", *(word for setting in settings for word in ("--conf", setting))], seconds)


def main() -> int:
    given = arguments()
    if given.print:
        print(PRELUDE, *("\n".join(generate(seed).lines()) for seed in given.seeds), sep="\n\n")
        return 0
    given.dir.mkdir(parents=True, exist_ok=True)
    spark = Command([given.spark], given.session_seconds) if given.spark else None
    submit = program_path(given.submit)
    judge = Judge(
        Cached(given.answers or given.dir / "answers.jsonl", spark),
        {mode: firesteel(submit, mode, given.session_seconds) for mode in given.mode or MODES},
        Ledger(given.dir),
        given.rounds,
    )
    for start in range(0, len(given.seeds), given.batch):
        programs = {seed: generate(seed) for seed in given.seeds[start : start + given.batch]}
        judge.run({seed: each for seed, each in programs.items() if not judge.is_done(seed, each, given.again)})
    verdicts = [judge.ledger.verdicts[seed] for seed in given.seeds]
    print(summary(verdicts))
    return int(any(verdict.is_unexplained for verdict in verdicts))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (EngineError, argparse.ArgumentTypeError) as error:
        print(f"error: {error}", file=sys.stderr)
        sys.exit(2)
