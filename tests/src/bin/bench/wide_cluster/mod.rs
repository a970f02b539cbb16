//! What queries cost on separate hosts, as the cluster grows.

mod cost;
mod faults;
mod files;
mod notebooks;
mod rows;
mod spark;

use crate::Args;
use cost::Cost;
use firesteel_tests::hosts::Hosts;

/// A textbook size.
const WIDE: Shape = Shape { hosts: 10, cores: 4 };

/// Each host has one executor with all its cores.
#[derive(Clone, Copy)]
struct Shape {
    hosts: usize,
    cores: u32,
}

impl Shape {
    fn start(self) -> Hosts {
        Hosts::start(self.hosts, self.cores).unwrap_or_else(|why| {
            eprintln!("error: wide-cluster needs root and `ip` ({why})");
            std::process::exit(1)
        })
    }

    fn name(self) -> String {
        format!("{} × {}", self.hosts, self.cores)
    }
}

pub fn run(args: &Args) {
    let is_wanted = |part: &str| args.jobs.as_deref().is_none_or(|wanted| wanted.contains(part));
    if is_wanted("sparse") {
        sparse(args);
    }
    if is_wanted("rows") {
        rows::run(args);
    }
    if is_wanted("files") {
        files::run(args);
    }
    if is_wanted("faults") {
        faults::run(args);
    }
    if is_wanted("notebooks") {
        notebooks::run();
    }
}

/// What a shuffle costs beside its bytes: a grouping of very few rows in very large files.
fn sparse(args: &Args) {
    const ROWS_PER_FILE: u64 = 100;
    const QUERY: &str =
        "SELECT count(*) AS groups, sum(n) AS n FROM (SELECT k, count(*) AS n FROM t GROUP BY k);";

    println!("== wide-cluster: 30 groups over sparse files, on {} cores", WIDE.name());
    for terabytes in [1, 10] {
        let hosts = WIDE.start();
        let files = terabytes << 10;
        let script = hosts.sparse_table(ROWS_PER_FILE, files, 1 << 30) + QUERY;
        let (cost, result) = Cost::of(&hosts, WIDE, &script, args);
        assert_eq!(result, format!("groups,n\n30,{}\n", files * ROWS_PER_FILE));
        println!("  {terabytes:>2} TiB: {cost}");
    }
}
