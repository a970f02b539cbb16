//! No more rows leave the scans and joins of TPC-H than `flow.csv` allows: a plan that gets worse shows here, however fast the machine is.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::csv;
use firesteel_tests::flow::{self, Flow};
use firesteel_tests::suite::{TPCH, in_sparks_sql};

const BOUNDS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/flow.csv");
/// Set, the test writes the bounds anew.
const WRITE: &str = "FIRESTEEL_WRITE_FLOW";
const COLUMNS: [&str; 4] = ["pipelined scans", "pipelined joins", "staged scans", "staged joins"];
/// A scan may begin before a join of its own task has told it the keys, so a few numbers differ from run to run. A bound is the worst of
/// so many runs, and a plan has got worse if each of so many exceeds it.
const RUNS: usize = 5;

/// By query. A single executor, because a plan depends on how many have come when it is made.
fn flows(mode: &str) -> Vec<Flow> {
    let cluster = Cluster::start(1, 2);
    let (tables, queries) = (TPCH.views(&TPCH.data(0.01)), TPCH.queries());
    // At this scale q17 would find no part, and how far its other scans come before that ends it is a matter of time.
    let sql = in_sparks_sql(&queries.join(";\n")).replace("'MED BOX'", "'LG BOX'");
    let script = cluster.script("tpch.sql", &(tables.clone() + &sql));
    let watcher = flow::of_first_application(&cluster);
    let mode = format!("firesteel.execution.mode={mode}");
    let settings = [&mode, "firesteel.scan.bytesPerPartition=500k", "firesteel.speculation=false"];
    let flags = settings.map(|setting| ["--conf", setting]).concat();
    cluster.csv(
        "cluster",
        &script,
        &[&flags[..], &["--num-executors", "1", "--executor-cores", "2"]].concat(),
    );
    let flows = watcher.join().unwrap();
    assert_eq!(flows.len(), queries.len(), "each query is one job");
    flows
}

/// By query, as the columns of the file.
fn run() -> Vec<[u64; 4]> {
    let both = flows("pipelined").into_iter().zip(flows("staged"));
    let found: Vec<[u64; 4]> = both.map(|(a, b)| [a.scanned, a.joined, b.scanned, b.joined]).collect();
    assert!(
        found[0][0] > 50_000 && found[0][2] > 50_000 && found[2][1] > 0,
        "rows are not counted: {found:?}"
    );
    found
}

/// Leaves room for filters that decide by a task's first rows whether they are worth asking.
fn write_bounds() {
    let runs: Vec<_> = (0..RUNS).map(|_| run()).collect();
    let line = |(query, number): (usize, u32)| {
        let worst = [0, 1, 2, 3].map(|column| runs.iter().map(|run| run[query][column]).max().unwrap());
        format!(
            "q{number},{}\n",
            worst.map(|rows| (rows + rows / 10 + 1).next_multiple_of(500).to_string()).join(",")
        )
    };
    let lines: String = TPCH.numbers().enumerate().map(line).collect();
    std::fs::write(BOUNDS, format!("query,{}\n{lines}", COLUMNS.join(","))).unwrap();
}

#[test]
fn no_more_rows_leave_scans_and_joins_than_before() {
    if std::env::var_os(WRITE).is_some() {
        write_bounds();
    }
    let bounds = csv::parse(&std::fs::read_to_string(BOUNDS).unwrap()).rows;
    assert_eq!(bounds.len(), TPCH.numbers().count());
    let mut over: Vec<_> =
        (0..bounds.len()).flat_map(|query| [0, 1, 2, 3].map(|column| (query, column))).collect();
    let mut found = Vec::new();
    for _ in 0..RUNS {
        found = run();
        over.retain(|&(query, column)| found[query][column] > bounds[query][column + 1].parse().unwrap());
        if over.is_empty() {
            return;
        }
    }
    let line = |(query, column): (usize, usize)| {
        let (name, bound) = (&bounds[query][0], &bounds[query][column + 1]);
        format!("{name}, {}: {} rows, more than {bound}\n", COLUMNS[column], found[query][column])
    };
    let lines: String = over.into_iter().map(line).collect();
    panic!("{lines}If that is intended: {WRITE}=1 scripts/test.sh flow::");
}
