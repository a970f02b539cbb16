"""The decisions of scripts/testing, over a small table."""

import datetime
import os
import subprocess
import sys

import cargo
import costs
import measure
import pytest
import report
import run_tests
import suites

TABLE = suites.SuiteTable("""
[core]
about = "a little of everything"
budget = 10
tests = ["firesteel-engine::engine"]
cluster = ["delta::smoke"]
tools = ["pyspark client"]

[lakes]
about = "lake tables"
budget = 100
tests = ["firesteel-engine::engine lakes::slow"]
cluster = ["delta::"]
paths = ["engine/formats/delta", "tests/*.py"]
tools = ["minio"]
long_tools = ["hadoop --all"]
""")
CORE, LAKES = TABLE.suites

QUICK = suites.TestId("firesteel-engine::engine", "lakes::quick")
SLOW = suites.TestId("firesteel-engine::engine", "lakes::slow_commit")
SMOKE = suites.TestId(suites.CLUSTER_BINARY, "delta::smoke")
MERGE = suites.TestId(suites.CLUSTER_BINARY, "delta::merge")
ASSIGNED = TABLE.assign([QUICK, SLOW, SMOKE, MERGE])


def test_the_longest_prefix_decides():
    assert ASSIGNED == {QUICK: CORE, SLOW: LAKES, SMOKE: CORE, MERGE: LAKES}


def test_a_test_without_a_suite_is_named():
    with pytest.raises(suites.RunError, match="cluster hudi::read"):
        TABLE.assign([QUICK, suites.TestId(suites.CLUSTER_BINARY, "hudi::read")])


@pytest.mark.parametrize(
    ("more", "cause"),
    [
        ('[a]\nabout = ""\nbudget = 1\ntests = ["x"]', "core and a both have `x`"),
        ('[a]\nabout = ""\nbudget = 1\ntool = []', "does not take tool"),
        ('[a]\nabout = ""', "budget"),
        ("[a", "suites.toml"),
    ],
)
def test_a_mistake_in_the_table_is_named(more, cause):
    with pytest.raises(suites.RunError, match=cause):
        suites.SuiteTable(f'[core]\nabout = ""\nbudget = 1\ntests = ["x"]\n{more}')


def test_filters_and_binaries_narrow_the_suites():
    def taken(*arguments):
        return list(suites.Selection(*arguments).take(ASSIGNED))

    assert taken((CORE,)) == [QUICK, SMOKE]
    assert taken((CORE, LAKES), ("delta::",)) == [SMOKE, MERGE]
    assert taken((LAKES,), ("delta::",)) == [MERGE]
    assert taken((CORE, LAKES), (), ("engine",)) == [QUICK, SLOW]


def test_a_change_touches_a_suite_by_its_paths_and_its_own_tests():
    assert TABLE.touched_by(["README.md", "engine/formats/delta-sharing/a.rs"]) == {}
    assert TABLE.touched_by(["README.md", "engine/formats/delta/a.rs"]) == {"lakes": "engine/formats/delta/a.rs"}
    for file in ("tests/tests/cluster/delta.rs", "scripts/get-minio.sh", "tests/merge.py"):
        assert "lakes" in TABLE.touched_by([file])
    assert TABLE.touched_by(["tests/rdd/merge.py"]) == {}


def test_a_change_that_touches_no_suite_is_named():
    files = TABLE.without_suite(["README.md", "engine/formats/delta/a.rs", "tests/src/lib.rs"])

    assert files == ["tests/src/lib.rs"]
    assert "tests/src/lib.rs" in report.without_suite(files)[0]


@pytest.mark.parametrize(
    ("arguments", "seed"),
    [
        ("", 0),
        ("--all", 32),
        ("--since HEAD", None),
        ("--changed", None),
        ("--suite lakes", None),
        ("--suite lakes --record", 0),
        ("delta::", None),
        ("--suite lakes delta::", None),
        ("delta:: --seed 7", 7),
        ("delta:: --record", 0),
        ("--all --long", None),
    ],
)
def test_a_chosen_test_or_suite_runs_all_its_cases(arguments, seed):
    options, _ = run_tests.parse_options(arguments.split())

    assert run_tests.seed_of_shares(options, datetime.date.fromordinal(32)) == seed


def test_a_suite_installs_its_own_tools_and_those_of_the_core():
    assert TABLE.tools_of([CORE], is_long=True) == ["pyspark client"]
    assert TABLE.tools_of([LAKES], is_long=False) == ["pyspark client", "minio"]
    assert TABLE.tools_of([LAKES], is_long=True) == ["pyspark client", "minio", "hadoop --all"]


def test_a_tool_of_another_suite_is_reported():
    said = frozenset({"USES TOOL: minio", "USES TOOL: pyspark client"})
    outcomes = [report.Outcome(test, 1.0, said) for test in (SMOKE, MERGE)]

    lines = report.undeclared_tools(outcomes, ASSIGNED, TABLE, is_long=False)

    assert lines == [f"{SMOKE} uses `minio`, which is not among the tools of core"]


def test_the_last_lines_count_what_is_left_out():
    assert report.left_out(ASSIGNED, [QUICK, SMOKE], is_long=False)[0] == "Left out: 2 of 4 tests, in lakes (2)."
    assert "--long" in report.left_out(ASSIGNED, ASSIGNED, is_long=False)[0]
    assert report.left_out(ASSIGNED, ASSIGNED, is_long=True) == []


def test_nextest_gets_whole_binaries_or_whole_names():
    assert cargo.nextest_filters([QUICK, SLOW, SMOKE], ASSIGNED) == [
        *("-E", "binary_id(=firesteel-engine::engine)"),
        *("-E", "binary_id(=firesteel-tests::cluster) & test(/^(delta::smoke)$/)"),
    ]


@pytest.mark.parametrize(
    ("package_id", "kind", "expected"),
    [
        ("path+file:///a/common#firesteel-common@0.4.0", "lib", "firesteel-common"),
        ("path+file:///a/tests#firesteel-tests@0.4.0", "test", "firesteel-tests::name"),
        ("path+file:///a/firesteel#0.4.0", "bin", "firesteel::bin/name"),
    ],
)
def test_binaries_have_nextests_names(package_id, kind, expected):
    assert cargo.binary_id({"package_id": package_id, "target": {"kind": [kind], "name": "name"}}) == expected


def test_a_new_test_counts_as_the_mean_of_its_binary():
    totals = costs.cost_of_suites(ASSIGNED, {QUICK: 1.0, SLOW: 5.0, MERGE: 20.0})

    assert totals == {CORE: 21.0, LAKES: 25.0}
    assert costs.exceeded_budgets(totals) == ["core costs 21 CPU seconds, and its budget is 10"]


def test_recording_keeps_what_has_not_changed_and_drops_what_is_gone():
    gone = suites.TestId("firesteel-engine::engine", "gone")
    recorded = {QUICK: 1.0, SLOW: 10.0, SMOKE: 10.0, gone: 1.0}

    merged = costs.merge_costs(recorded, {SLOW: 10.5, SMOKE: 20.0, MERGE: 3.0}, ASSIGNED)

    assert merged == {QUICK: 1.0, SLOW: 10.0, SMOKE: 20.0, MERGE: 3.0}
    assert costs.parse_costs(costs.format_costs(merged)) == merged


# The grandchild loses its parent at once. The test polls until the grandchild is gone.
WORK_IN_AN_ORPHAN = """
import os, sys, time
reading, writing = os.pipe()
if os.fork() == 0:
    if os.fork() == 0:
        os.write(writing, str(os.getpid()).encode())
        while time.process_time() < 0.3:
            pass
    os._exit(0)
os.close(writing)
orphan = os.read(reading, 32).decode()
while os.path.exists(f"/proc/{orphan}"):
    time.sleep(0.01)
sys.exit(int(sys.argv[1]))
"""


def test_the_cost_of_a_test_includes_its_orphans(tmp_path):
    file = tmp_path / "costs"
    names = {"FIRESTEEL_TEST_COSTS": str(file), "NEXTEST_BINARY_ID": QUICK.binary, "NEXTEST_TEST_NAME": QUICK.name}

    def exit_code_of_test(code):
        command = [sys.executable, measure.__file__, sys.executable, "-c", WORK_IN_AN_ORPHAN, code]
        return subprocess.run(command, env=os.environ | names, check=False).returncode

    assert exit_code_of_test("101") == 101
    assert not file.exists()
    assert exit_code_of_test("0") == 0
    assert costs.parse_costs(file.read_text())[QUICK] >= 0.28
