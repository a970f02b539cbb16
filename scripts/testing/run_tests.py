"""What scripts/test.sh does once the toolchain is there: choose tests, build, install tools, run, report."""

from __future__ import annotations

import argparse
import datetime
import os
import shlex
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import cargo
import report
from calibration import Calibration
from costs import cost_of_suites, exceeded_budgets, format_costs, merge_costs, parse_costs
from suites import RunError, Selection, Suite, SuiteTable, TestId

ROOT = Path(__file__).resolve().parents[2]
COSTS_FILE = ROOT / "tests/costs.tsv"
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
SCRATCH = TARGET / "tmp/test-run"

LINTS = ("check-python.sh", "check-dependencies.sh", "check-chart.sh", "check-workflows.sh")


def parse_options(arguments: Sequence[str]) -> tuple[argparse.Namespace, list[str]]:
    """The help is the comment at the top of scripts/test.sh."""
    parser = argparse.ArgumentParser(
        prog="scripts/test.sh", usage="%(prog)s --help", add_help=False, allow_abbrev=False
    )
    parser.add_argument("filters", nargs="*")
    parser.add_argument("--suite", action="append", default=[])
    parser.add_argument("--test", action="append", default=[])
    parser.add_argument("--case")
    parser.add_argument("--since")
    parser.add_argument("--seed", type=int)
    for flag in ("--all", "--changed", "--lint", "--list", "--long", "--record", "--release", "--workspace"):
        parser.add_argument(flag, action="store_true")

    options, runner_arguments = parser.parse_known_intermixed_args(arguments)
    if options.seed is not None and options.seed < 0:
        parser.error("--seed takes a number from 0")
    if options.record and (options.long or options.release or options.case):
        parser.error("--record measures the usual run: leave out --long, --release and --case")
    options.changed |= options.since is not None
    return options, runner_arguments


def changed_files(since: str | None) -> list[str]:
    # The mirror of .ci/run has no history, so it names the clone.
    clone = os.environ.get("FIRESTEEL_TEST_CLONE", ROOT)

    def git(*arguments: str) -> str | None:
        ended = subprocess.run(["git", "-C", clone, *arguments], capture_output=True, text=True, check=False)
        return ended.stdout if ended.returncode == 0 else None

    candidates = [since] if since else ["@{upstream}", "origin/HEAD", "HEAD"]
    for candidate in candidates:
        if base := git("merge-base", "HEAD", candidate):
            print(f"test: comparing with {candidate}; --since COMMIT chooses another")
            changed = git("diff", "--name-only", "--no-renames", "-z", base.strip()) or ""
            new = git("ls-files", "--others", "--exclude-standard", "-z") or ""
            return [file for file in (changed + new).split("\0") if file]
    raise RunError(f"Git cannot compare with {candidates[-1]}", "--since takes a commit of this clone")


def select(options: argparse.Namespace, table: SuiteTable, changed: Sequence[str]) -> Selection:
    suites = [table.named(name) for names in options.suite for name in names.split(",")]

    if options.changed:
        suites.append(table.core)
        for name, file in table.touched_by(changed).items():
            print(f"test: {name}, because of {file}")
            suites.append(table.named(name))

    is_narrowed = options.filters or options.test
    if options.all or (is_narrowed and not suites):
        suites = table.suites
    return Selection(tuple(suites or [table.core]), tuple(options.filters), tuple(options.test))


def seed_of_shares(options: argparse.Namespace, today: datetime.date) -> int | None:
    """None takes all cases. Only the plain run and --all take shares, so a chosen test or suite repeats any failure."""
    if options.long or options.case:
        return None
    if options.seed is not None:
        return int(options.seed)
    is_chosen = options.filters or options.test or options.suite or options.changed
    # Costs and budgets are those of a share.
    if is_chosen and not options.record:
        return None
    # By the day, so that runs go through all shares in turn, and a second run repeats the first.
    return today.toordinal() if options.all else 0


def find_nextest() -> str | None:
    return shutil.which("cargo-nextest", path=TARGET / "conda/cargo-nextest/bin") or shutil.which("cargo-nextest")


class TestRun:
    def __init__(self, options: argparse.Namespace, runner_arguments: list[str], table: SuiteTable) -> None:
        self.options = options
        self.runner_arguments = runner_arguments
        self.table = table
        changed = changed_files(options.since) if options.changed else []
        self.selection = select(options, table, changed)
        self.cargo_flags = ["--locked", "--workspace", *(["--release"] if options.release else [])]

        self.began = time.monotonic()
        self.times: list[str] = []
        # These end the run with exit code 1, but only after the tests have run.
        self.failures: list[str] = []
        self.closing_lines = report.without_suite(table.without_suite(changed))
        self.tried_tools: set[str] = set()

    @contextmanager
    def phase(self, name: str) -> Iterator[None]:
        print(f"\n== {name}")
        began = time.monotonic()
        try:
            yield
        finally:
            self.times.append(f"{time.monotonic() - began:6.0f} s  {name}")

    def check(self, name: str, command: Sequence[str]) -> None:
        if subprocess.run(command, check=False).returncode != 0:
            self.failures.append(f"{name} has failed")

    def install(self, suites: Sequence[Suite]) -> None:
        is_complete_run = bool(os.environ.get("FIRESTEEL_REQUIRE_TOOLS"))
        for tool in ["nextest", *self.table.tools_of(suites, self.options.long)]:
            # It is a package of the system, which only a run that must be complete installs unasked.
            if tool in self.tried_tools or (tool == "browser" and not is_complete_run):
                continue
            self.tried_tools.add(tool)

            script, *arguments = tool.split()
            if subprocess.run([f"scripts/get-{script}.sh", *arguments], check=False).returncode == 0:
                continue
            if is_complete_run or tool in self.table.core.tools:
                raise RunError(f"the tests need {tool}, and it cannot be installed", "the message above says why")
            print(f"test: going on without {tool}")
            if tool != "nextest":
                self.closing_lines.append(f"{report.NOT_TESTED}what needs {tool}, which could not be installed")

    def check_runner_arguments(self) -> None:
        """nextest reads its arguments up to --help, so a typo shows before the build."""
        nextest = find_nextest()
        if not (nextest and self.runner_arguments):
            return
        command = [nextest, "nextest", "run", *self.runner_arguments, "--help"]
        if subprocess.run(command, capture_output=True, check=False).returncode != 0:
            raise RunError(
                f"neither scripts/test.sh nor nextest takes {shlex.join(self.runner_arguments)}",
                "scripts/test.sh --help lists the options; join a value to its option with =",
            )

    def build(self) -> cargo.Build:
        if self.options.lint:
            # Clippy is the compiler with more lints. `cargo clippy` would check every dependency once more.
            clippy = shutil.which("clippy-driver")
            if clippy is None:
                raise RunError("there is no clippy-driver, which --lint needs", "rustup component add clippy")
            os.environ["RUSTC_WORKSPACE_WRAPPER"] = clippy

        # What ends the run does so before the long build.
        self.install([self.table.core])
        self.check_runner_arguments()

        # Only the built tests tell in which suites a filter finds some.
        known_suites = [] if self.selection.is_narrowed else self.selection.suites
        with ThreadPoolExecutor() as beside:
            installed = beside.submit(self.install, known_suites)
            # Always the whole workspace, because tests start the programs of other crates.
            built = cargo.build(self.cargo_flags)
            installed.result()
        return built

    def lint(self, built: cargo.Build) -> None:
        if built.warnings:
            self.failures.append(f"the build has given {built.warnings} warnings")
        for script in LINTS:
            self.check(f"scripts/{script}", [f"scripts/{script}"])

    def set_environment(self, existing: Sequence[TestId]) -> None:
        # Many tests wait, for an election or a timeout.
        threads = os.environ.setdefault("RUST_TEST_THREADS", str(len(os.sched_getaffinity(0)) + 2))
        os.environ.setdefault("NEXTEST_TEST_THREADS", threads)
        # The threads of NumPy spin for a while in each Python that imports it.
        os.environ["OPENBLAS_NUM_THREADS"] = "1"
        # guard.sh gives it back to the tests, in the place of nextest's.
        os.environ["FIRESTEEL_TEST_LIBRARY_PATH"] = os.environ.get("LD_LIBRARY_PATH", "")

        # The test of the budgets counts tests without a recorded cost, too.
        listing = SCRATCH / "tests.tsv"
        listing.write_text("".join(f"{test.binary}\t{test.name}\n" for test in existing))
        os.environ["FIRESTEEL_TEST_LISTING"] = str(listing)

        if self.options.case:
            os.environ["FIRESTEEL_TEST_CASE"] = self.options.case
        if self.options.long:
            os.environ["FIRESTEEL_TEST_LONG"] = "1"
            os.environ.setdefault("PROPTEST_CASES", "10000")

        seed = seed_of_shares(self.options, datetime.datetime.now(datetime.timezone.utc).date())
        os.environ["FIRESTEEL_TEST_SEED"] = "all" if seed is None else str(seed)
        if seed is not None:
            self.closing_lines.append(
                f"The costliest tests have run a share of their cases: --seed {seed} repeats it, "
                f"and {seed + 1} takes the next."
            )

    def run_with_nextest(self, nextest: str, assigned: dict[TestId, Suite], chosen: dict[TestId, Suite]) -> None:
        profile = "long" if self.options.long else "default"
        # nextest keeps its reports here, whatever CARGO_TARGET_DIR says.
        junit = ROOT / f"target/nextest/{profile}/junit.xml"
        junit.unlink(missing_ok=True)

        command = [nextest, "nextest", "run", *self.cargo_flags, f"--profile={profile}"]
        self.check("a test", [*command, *cargo.nextest_filters(chosen, assigned), *self.runner_arguments])

        outcomes = report.read_outcomes(junit) if junit.exists() else []
        print("", *report.slowest(outcomes), sep="\n")
        self.closing_lines += report.not_tested(outcomes)
        self.failures += report.undeclared_tools(outcomes, assigned, self.table, self.options.long)

    def run_with_cargo(self, chosen: dict[TestId, Suite]) -> None:
        print("test: without cargo-nextest, no test is timed or has a time limit")
        command = ["cargo", "test", *self.cargo_flags, "--tests", "--no-fail-fast"]
        self.check("a test", [*command, "--", *cargo.libtest_filters(chosen), *self.runner_arguments])

    @contextmanager
    def recording(self, assigned: dict[TestId, Suite]) -> Iterator[None]:
        measurements = SCRATCH / "costs.tsv"
        measurements.write_text("")
        os.environ["FIRESTEEL_TEST_COSTS"] = str(measurements)
        # guard.sh starts measure.py with it.
        os.environ["FIRESTEEL_TEST_PYTHON"] = sys.executable
        calibration = Calibration(SCRATCH)
        yield

        scale = calibration.finish()
        measured = {test: seconds * scale for test, seconds in parse_costs(measurements.read_text()).items()}
        # Under .ci/run the file goes to the clone, because the next run overwrites the mirror's.
        file = Path(os.environ.get("FIRESTEEL_TEST_CLONE", ROOT), COSTS_FILE.relative_to(ROOT))
        costs = merge_costs(parse_costs(COSTS_FILE.read_text()), measured, assigned)
        file.write_text(format_costs(costs))

        totals = cost_of_suites(assigned, costs)
        print(f"test: recorded {len(measured)} costs in {file}; a CPU second here counts as {scale:.2f}")
        print(*report.describe_suites(self.table, totals), sep="\n")
        self.failures += exceeded_budgets(totals)

    def run_tests(self, assigned: dict[TestId, Suite], chosen: dict[TestId, Suite]) -> None:
        SCRATCH.mkdir(parents=True, exist_ok=True)
        self.set_environment(list(assigned))

        nextest = find_nextest()
        if nextest and self.options.record:
            with self.recording(assigned):
                self.run_with_nextest(nextest, assigned, chosen)
        elif nextest:
            self.run_with_nextest(nextest, assigned, chosen)
        elif self.options.record:
            raise RunError("--record needs cargo-nextest, for a process per test", "scripts/get-nextest.sh installs it")
        else:
            self.run_with_cargo(chosen)
        self.closing_lines += report.left_out(assigned, chosen, self.options.long)

    def run(self) -> None:
        if not self.selection.is_narrowed:
            with self.phase("format"):
                self.check("cargo fmt --all --check", ["cargo", "fmt", "--all", "--check"])

        with self.phase("build"):
            built = self.build()
            assigned = self.table.assign(cargo.list_tests(built))
            chosen = self.selection.take(assigned)
            if not chosen:
                raise RunError(
                    f"no test is chosen by {shlex.join(sys.argv[1:])}",
                    "a filter is a part of a test's name; tests/costs.tsv lists the names",
                )
            self.install(list(dict.fromkeys(chosen.values())))

        if self.options.lint:
            with self.phase("lints"):
                self.lint(built)

        with self.phase("tests"):
            self.run_tests(assigned, chosen)

    def print_summary(self) -> None:
        print("", *self.times, f"{time.monotonic() - self.began:6.0f} s  in all", "", sep="\n")
        for line in [*self.closing_lines, *(f"error: {failure}" for failure in self.failures)]:
            print(line)


def main() -> int:
    # The lines of this process and of its children stay in order in a log.
    sys.stdout.reconfigure(line_buffering=True)  # type: ignore[union-attr]
    options, runner_arguments = parse_options(sys.argv[1:])
    table = SuiteTable((ROOT / "tests/suites.toml").read_text())

    if options.list:
        costs = parse_costs(COSTS_FILE.read_text())
        assigned = table.assign(test for test in costs if table.prefix_of(test))
        print(*report.describe_suites(table, cost_of_suites(assigned, costs)), sep="\n")
        return 0

    run = TestRun(options, runner_arguments, table)
    try:
        run.run()
    finally:
        run.print_summary()
    return 1 if run.failures else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except RunError as error:
        sys.exit(f"error: {error}\nhint: {error.hint}")
    except KeyboardInterrupt:
        sys.exit(130)
