//! Random statements, always the same ones: the cluster, with rules on and off, agrees with one process without any, and that with DuckDB.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::judge::duckdb::DuckDb;
use firesteel_tests::judge::engine::{Distributed, OneProcess};
use firesteel_tests::judge::reduce::Options;
use firesteel_tests::judge::trial::{Other, Panel};
use firesteel_tests::judge::world::Tables;
use firesteel_tests::rounds;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

/// Runs so many statements over the tables of a seed.
fn agree(other: Other<'_>, tables: Tables, seed: u64, statements: u64) {
    let dir = tempfile::tempdir().unwrap();
    let options = Options {
        without: Vec::new(),
        tables,
        rules_off: None,
        counts_rules: false,
        copies: 1,
        shrink: Duration::from_secs(40),
    };
    let mut panel = Panel { reference: OneProcess::Reference, others: vec![other], options };
    let tried = panel.try_seed(seed, 0..statements, &BTreeSet::new(), dir.path());
    for (name, count) in &tried.counts {
        assert_eq!(count.different, 0, "{name}: {count}\n{}", tried.findings.join("\n"));
        assert!(count.without_rows * 2 < count.same, "{name}: too many results are empty: {count}");
        assert!(
            count.same * 10 > statements * 9,
            "{name}: too little is compared: {count}: {:?}",
            count.nothing
        );
    }
}

fn tested(mode: Distributed<'_>) -> Other<'_> {
    Other::Tested(Box::new(mode))
}

#[test]
fn pipelined_queries_have_the_rows_of_one_process() {
    let cluster = RefCell::new(Cluster::start(2, 1));
    agree(tested(Distributed::new(&cluster, "pipelined", &[])), Tables::Small, 0, rounds(25, 50));
}

#[test]
fn staged_queries_have_the_rows_of_one_process() {
    let cluster = RefCell::new(Cluster::start(2, 1));
    agree(tested(Distributed::new(&cluster, "staged", &[])), Tables::Small, 1, rounds(25, 40));
}

/// Batches of a few rows make window partitions large, too.
#[test]
fn queries_that_spill_have_the_rows_of_one_process() {
    let cluster = RefCell::new(Cluster::start(2, 1));
    let settings =
        ["firesteel.test.spillAlways=true", "datafusion.execution.batch_size=4"].map(str::to_owned);
    agree(tested(Distributed::new(&cluster, "auto", &settings)), Tables::Small, 5, rounds(25, 50));
}

/// Among 44 statements, every one of eleven rules is the only one that is off.
#[test]
fn rules_change_no_row() {
    let cluster = RefCell::new(Cluster::start(2, 1));
    for (mode, seed, statements) in [("pipelined", 1, 44), ("staged", 2, 16)] {
        agree(tested(Distributed::new(&cluster, mode, &[])), Tables::Keyed, seed, statements);
    }
}

#[test]
fn executors_that_die_cost_no_row() {
    let cluster = RefCell::new(Cluster::start(2, 1));
    for (mode, seed) in [("pipelined", 4), ("staged", 5)] {
        agree(
            tested(Distributed::new(&cluster, mode, &[]).with_kills(seed)),
            Tables::Small,
            seed,
            rounds(20, 30),
        );
    }
}

#[test]
fn one_process_has_the_rows_of_duckdb() {
    for (tables, statements) in [(Tables::Small, 60), (Tables::Keyed, 20)] {
        let Some(duckdb) = DuckDb::start() else { return };
        agree(Other::Right(duckdb), tables, 7, statements);
    }
}
