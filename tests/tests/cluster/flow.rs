//! No more rows leave the scans and joins of TPC-H than `flow.csv` allows: a plan that gets worse shows here, however fast the machine is.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::csv;
use firesteel_tests::flow::{self, Flow};
use firesteel_tests::suite::TPCH;

const BOUNDS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/flow.csv");
/// Set, the test writes the bounds anew.
const WRITE: &str = "FIRESTEEL_WRITE_FLOW";

/// By query. A single executor, because a plan depends on how many have come when it is made.
fn flows(mode: &str) -> Vec<Flow> {
    let cluster = Cluster::start(1, 2);
    let (tables, queries) = (TPCH.tables(&TPCH.data(0.01)), TPCH.queries());
    // At this scale q17 would find no part, and how far its other scans come before that ends it is a matter of time.
    let sql = queries.join(";\n").replace("'MED BOX'", "'LG BOX'");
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
    let mut statements = watcher.join().unwrap().into_iter().skip(tables.lines().count());
    queries.iter().map(|text| statements.by_ref().take(text.split(';').count()).sum()).collect()
}

/// Leaves room for filters that decide by a task's first rows whether they are worth asking.
fn bound(rows: u64) -> u64 {
    (rows + rows / 10 + 1).next_multiple_of(100)
}

#[test]
fn no_more_rows_leave_scans_and_joins_than_before() {
    let header = ["query", "pipelined scans", "pipelined joins", "staged scans", "staged joins"];
    let both = flows("pipelined").into_iter().zip(flows("staged"));
    let found: Vec<[u64; 4]> = both.map(|(a, b)| [a.scanned, a.joined, b.scanned, b.joined]).collect();
    assert!(
        found[0][0] > 50_000 && found[0][2] > 50_000 && found[2][1] > 0,
        "rows are not counted: {found:?}"
    );
    if std::env::var_os(WRITE).is_some() {
        let line = |(number, rows): (u32, &[u64; 4])| {
            format!("q{number},{}\n", rows.map(|rows| bound(rows).to_string()).join(","))
        };
        std::fs::write(
            BOUNDS,
            header.join(",") + "\n" + &TPCH.numbers().zip(&found).map(line).collect::<String>(),
        )
        .unwrap();
    }
    let bounds = csv::parse(&std::fs::read_to_string(BOUNDS).unwrap()).rows;
    assert_eq!(bounds.len(), found.len());
    let mut over = Vec::new();
    for (bounds, found) in bounds.iter().zip(&found) {
        for ((what, bound), rows) in header.iter().zip(bounds).skip(1).zip(found) {
            if *rows > bound.parse().unwrap() {
                over.push(format!("{}, {what}: {rows} rows, more than {bound}\n", bounds[0]));
            }
        }
    }
    assert!(
        over.is_empty(),
        "{}If that is intended: {WRITE}=1 scripts/test.sh --workspace --test cluster flow::",
        over.concat()
    );
}
