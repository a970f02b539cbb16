"""What a comparison takes and what it finds. The fields of `Comparison` are those of its JSON."""

from __future__ import annotations

from dataclasses import dataclass, field

NO_REAL_OUTPUT = "there is no real one; has Spark run this job?"


@dataclass(frozen=True)
class Tolerance:
    """Two floats are equal if `|a - b| <= atol + rtol * max(|a|, |b|)`. The default `rtol` is only for rounding errors."""

    rtol: float = 1e-9
    atol: float = 1e-12


@dataclass
class TableSummary:
    name: str
    format: str
    options: dict[str, str]
    rows: int = 0


@dataclass
class ChangedValue:
    key: dict[str, str | None]
    a: str | None
    b: str | None


@dataclass
class ChangedColumn:
    name: str
    rows: int
    examples: list[ChangedValue]


@dataclass
class UnmatchedRows:
    """The rows of one table that have no partner in the other."""

    rows: int = 0
    # How many of them are further copies of a row that both tables have.
    duplicates: int = 0
    examples: list[dict[str, str | None]] = field(default_factory=list)


@dataclass
class RowDifferences:
    equal: int = 0
    # How many of the equal rows have a float that is equal only within the tolerance.
    within_tolerance: int = 0
    key: list[str] = field(default_factory=list)
    key_is_guessed: bool = False
    changed: int = 0
    columns: list[ChangedColumn] = field(default_factory=list)
    only_in_a: UnmatchedRows = field(default_factory=UnmatchedRows)
    only_in_b: UnmatchedRows = field(default_factory=UnmatchedRows)


@dataclass
class SkippedColumn:
    name: str
    reason: str


@dataclass
class Comparison:
    a: TableSummary
    b: TableSummary
    tolerance: Tolerance
    schema: list[str]
    not_compared: list[SkippedColumn]
    rows: RowDifferences
    # What else a reader has to know.
    notes: list[str] = field(default_factory=list)
    # The rows differ only in these columns, which would differ between any two runs.
    undecided: list[SkippedColumn] = field(default_factory=list)

    @property
    def verdict(self) -> str:
        if self.undecided:
            return "incomplete"
        unequal = self.rows.changed + self.rows.only_in_a.rows + self.rows.only_in_b.rows
        return "different" if self.schema or unequal else "same"


@dataclass
class OutputResult:
    """One output of a shadow."""

    name: str
    job: str
    source_line: str
    verdict: str = "not compared"
    # Why there is no comparison.
    reason: str = ""
    comparison: Comparison | None = None


@dataclass
class JobResult:
    name: str
    verdict: str
    exit_code: int | None
    cpu_ms: int | None
    peak_memory_bytes: int | None
    refusals: list[str]
    changed_inputs: list[str]


@dataclass
class OtherFile:
    path: str
    state: str
    # Whether it may be a result of the job that is not the real one.
    is_undecided: bool = False


@dataclass
class ShadowResult:
    jobs: list[JobResult] = field(default_factory=list)
    outputs: list[OutputResult] = field(default_factory=list)
    # They are no tables, so only their bytes are compared.
    other_files: list[OtherFile] = field(default_factory=list)

    @property
    def verdict(self) -> str:
        verdicts = {output.verdict for output in self.outputs}
        if "different" in verdicts:
            return "different"
        is_whole = verdicts == {"same"} and all(job.verdict in ("same", "no output") for job in self.jobs)
        return "same" if is_whole and not any(file.is_undecided for file in self.other_files) else "incomplete"
