//! `judge`: random statements on real executors, compared with one process without rules, and that with DuckDB.

use clap::builder::ArgPredicate;
use clap::{Parser, ValueEnum};
use firesteel_common::settings::{Rule, Rules};
use firesteel_tests::cluster::Cluster;
use firesteel_tests::judge::duckdb::DuckDb;
use firesteel_tests::judge::engine::{Distributed, OneProcess};
use firesteel_tests::judge::ledger::Ledger;
use firesteel_tests::judge::reduce::Options;
use firesteel_tests::judge::rules;
use firesteel_tests::judge::trial::{Other, Panel};
use firesteel_tests::judge::world::Tables;
use firesteel_tests::programs;
use std::cell::RefCell;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// Runs random statements over random tables and compares their rows. Each seed is another set of tables.
///
/// The reference, one process with all of the optimizer's own rules off, answers each statement once; all modes are compared with it.
/// Of eight statements, they run four with all rules, two without one, one with only one, and one with none.
#[derive(Parser)]
#[command(name = "judge", version)]
struct Flags {
    /// The first seed.
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// How many seeds to run.
    #[arg(long, default_value_t = 1)]
    seeds: u64,
    /// Statements for each seed.
    #[arg(long, default_value_t = 200)]
    statements: u64,
    /// The first of them.
    #[arg(long, default_value_t = 0)]
    first: u64,
    /// Leave out statements with this text in them: what is known to differ hides what is not.
    #[arg(long, value_name = "TEXT")]
    without: Vec<String>,
    /// How the statements run that are tested: several with commas between them.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "auto")]
    mode: Vec<Mode>,
    /// Who is right. With `duckdb`, it is right about the reference, which is right about the modes.
    #[arg(long, value_enum, default_value_t = Right::OneProcess)]
    against: Right,
    /// Kill executors and workers at random moments while the modes run.
    #[arg(long)]
    kill: bool,
    /// Which tables the seeds make.
    #[arg(long, value_enum, default_value_t = Tables::Both, default_value_if("copies", ArgPredicate::IsPresent, "small"))]
    tables: Tables,
    /// Run all statements without these rules: none, all, or names with commas between them.
    #[arg(long, value_name = "RULES", value_parser = rules::parse)]
    rules_off: Option<Rules>,
    /// Do not ask EXPLAIN how many statements' plans each rule changes.
    #[arg(long)]
    no_rule_counts: bool,
    /// A directory with the programs to test, instead of those beside this one.
    #[arg(long, value_name = "DIR", value_parser = programs::directory)]
    programs: Option<PathBuf>,
    /// Make small tables so many times larger (4000, say), for executors whose memory is short.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    copies: u32,
    /// A further setting of the tested executors, as KEY=VALUE.
    #[arg(long)]
    conf: Vec<String>,
    /// How many seconds to make a statement smaller that differs, and then its tables.
    #[arg(long, default_value_t = 60)]
    shrink: u64,
    /// Where findings are kept, and what has been tried: the same command goes on there. A temporary directory by default.
    #[arg(long)]
    dir: Option<PathBuf>,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Mode {
    OneProcess,
    Pipelined,
    Staged,
    Auto,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Right {
    OneProcess,
    Duckdb,
}

impl Mode {
    fn setting(self) -> Option<&'static str> {
        match self {
            Self::OneProcess => None,
            Self::Pipelined => Some("pipelined"),
            Self::Staged => Some("staged"),
            Self::Auto => Some("auto"),
        }
    }
}

fn main() -> ExitCode {
    let flags = Flags::parse();
    let modes: Vec<&str> = flags.mode.iter().filter_map(|mode| mode.setting()).collect();
    if let Some(dir) = &flags.programs {
        programs::take_from(dir);
    }
    let temporary = tempfile::tempdir().expect("temporary directory");
    let dir = flags.dir.as_deref().unwrap_or(temporary.path());
    let mut ledger = match Ledger::open(dir) {
        Ok(ledger) => ledger,
        Err(error) => {
            eprintln!("error: {}: {error}", dir.display());
            return ExitCode::FAILURE;
        }
    };
    let cluster = (!modes.is_empty()).then(|| RefCell::new(Cluster::start(2, 1)));
    let mut others = Vec::new();
    if flags.against == Right::Duckdb {
        match DuckDb::start() {
            Some(duckdb) => others.push(Other::Right(duckdb)),
            None => return ExitCode::FAILURE,
        }
    }
    if flags.mode.contains(&Mode::OneProcess) {
        others.push(Other::Tested(Box::new(OneProcess::WithRules)));
    }
    for (cluster, mode) in cluster.iter().flat_map(|cluster| modes.iter().map(move |mode| (cluster, mode))) {
        let mode = Distributed::new(cluster, mode, &flags.conf);
        others.push(Other::Tested(Box::new(if flags.kill { mode.with_kills(flags.seed) } else { mode })));
    }
    let options = Options {
        without: flags.without,
        tables: flags.tables,
        rules_off: flags.rules_off,
        counts_rules: !flags.no_rule_counts,
        copies: flags.copies,
        shrink: Duration::from_secs(flags.shrink),
    };
    let mut panel = Panel { reference: OneProcess::Reference, others, options };
    let (tested, numbers) = (panel.tested(), flags.first..flags.first + flags.statements);
    let (begin, mut is_right) = (Instant::now(), true);
    for seed in flags.seed..flags.seed + flags.seeds {
        if ledger.has(seed, &numbers, &tested) {
            continue;
        }
        let tried = panel.try_seed(seed, numbers.clone(), &ledger.errors(), dir);
        is_right &= tried.counts.values().all(|count| count.different == 0);
        ledger.add(tried).expect("a line is written");
        let totals = ledger.totals().into_iter().map(|(name, count)| format!("{name} {count}"));
        println!(
            "seed {seed} after {:.0} s: {}",
            begin.elapsed().as_secs_f64(),
            totals.collect::<Vec<_>>().join("; ")
        );
    }
    for (name, count) in ledger.totals() {
        for (why, times) in &count.nothing {
            println!("{name}, not compared: {times} × {why}");
        }
    }
    if !flags.no_rule_counts {
        let counts: Vec<_> = Rule::ALL
            .iter()
            .map(|rule| format!("{} {}", rule.name(), ledger.changed_by(rule.name())))
            .collect();
        println!("plans that EXPLAIN says a rule has changed: {}", counts.join(", "));
    }
    if is_right { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
