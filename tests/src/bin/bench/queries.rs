//! A suite's queries on the cluster, in one mode or several, beside another build, DuckDB, or else one DataFusion process.

use crate::side::{Place, Side};
use crate::times::{Comparison, Times, print_table};
use crate::workload::Workload;
use crate::{Args, turns};
use firesteel_tests::cluster::Cluster;
use firesteel_tests::flow::Flow;
use firesteel_tests::suite::Suite;
use std::path::Path;

pub fn run(suite: Suite, args: &Args) {
    let workload = Workload::new(suite, args);
    println!(
        "== {}: scale {}, {} mode, {} executors of {} cores beside {}, {} rounds",
        suite.name,
        args.scale,
        args.deploy_mode,
        args.workers,
        args.cores,
        references(args),
        args.rounds
    );
    let (mut sides, pairs) = sides(&workload, args);
    for round in 0..=args.rounds {
        let scripts = sides.iter().map(|side| (&side.gate, side.command(args, round))).collect();
        let finished = turns::take(scripts, workload.numbers.len(), round);
        sides.iter_mut().zip(finished).for_each(|(side, finished)| side.note(round, &workload, finished));
    }
    let pairs: Vec<_> =
        pairs.into_iter().map(|(ours, reference)| (&sides[ours], &sides[reference])).collect();
    print_flows(&workload.numbers, &sides);
    if args.rounds > 0 {
        print_times("wall time", &workload.numbers, &pairs, |side| &side.wall);
        print_times("processor time", &workload.numbers, &pairs, |side| &side.processor);
    }
    if !are_results_equal(&workload.numbers, &pairs) {
        drop(sides);
        std::process::exit(1);
    }
}

fn references(args: &Args) -> String {
    let other = args.beside.iter().map(|dir| format!("the programs in {}", dir.display()));
    let all: Vec<_> =
        other.chain(args.duckdb.then(|| format!("DuckDB with {} threads", args.all_cores()))).collect();
    if all.is_empty() { format!("one process of {} cores", args.all_cores()) } else { all.join(" and ") }
}

/// All who run, and by their places who is compared with whom.
fn sides<'a>(workload: &Workload, args: &'a Args) -> (Vec<Side<'a>>, Vec<(usize, usize)>) {
    let (mut sides, mut pairs) = (Vec::new(), Vec::new());
    let mut add = |name, place| {
        sides.push(Side::new(name, place, workload, args));
        sides.len() - 1
    };
    let cluster = |programs: Option<&Path>, mode| {
        Place::Cluster(Box::new(Cluster::start_from(programs, args.workers, args.cores, "16g")), mode)
    };
    let dir = || tempfile::tempdir().expect("a directory");
    let of_all_modes = match (args.duckdb, &args.beside) {
        (true, _) => Some(add("DuckDB", Place::DuckDb(dir()))),
        (false, None) => Some(add("single", Place::Process(dir()))),
        (false, Some(_)) => None,
    };
    for mode in &args.mode {
        let ours = add(mode, cluster(None, mode));
        let other = args.beside.as_deref().map(|programs| add("other", cluster(Some(programs), mode)));
        pairs.extend(other.into_iter().chain(of_all_modes).map(|reference| (ours, reference)));
    }
    (sides, pairs)
}

fn print_flows(numbers: &[u32], sides: &[Side]) {
    let sides: Vec<_> = sides.iter().filter(|side| !side.flows.is_empty()).collect();
    println!("  rows that leave the scans, and the joins, in thousands");
    println!("  query{}", sides.iter().map(|side| format!(" | {:>19}", side.name)).collect::<String>());
    let line = |name: &str, flow: &dyn Fn(&Side) -> Flow| {
        let cell =
            |Flow { scanned, joined }| format!(" | {:9.1} {:9.1}", scanned as f64 / 1e3, joined as f64 / 1e3);
        println!("  {name:<5}{}", sides.iter().map(|side| cell(flow(side))).collect::<String>());
    };
    for (at, number) in numbers.iter().enumerate() {
        line(&format!("q{number}"), &|side| side.flows[at]);
    }
    line("sum", &|side| side.flows.iter().copied().sum());
}

fn print_times(
    title: &str,
    numbers: &[u32],
    pairs: &[(&Side, &Side)],
    times: for<'s> fn(&'s Side) -> &'s Times,
) {
    println!("  {title}, medians in ms");
    let comparisons = pairs.iter().map(|(ours, reference)| Comparison {
        name: ours.name,
        times: times(ours),
        reference_name: reference.name,
        reference: times(reference),
    });
    print_table(numbers, &comparisons.collect::<Vec<_>>());
}

fn are_results_equal(numbers: &[u32], pairs: &[(&Side, &Side)]) -> bool {
    let unequal = numbers.iter().enumerate().filter(|(query, number)| {
        let differences = pairs.iter().filter_map(|(ours, reference)| {
            let difference = ours.difference(reference, *query)?;
            Some(format!("  q{number} DIFFERENT, {} and {}: {difference}", ours.name, reference.name))
        });
        differences.inspect(|line| println!("{line}")).count() > 0
    });
    let (unequal, all) = (unequal.count(), numbers.len());
    println!("  {} of {all} results equal", all - unequal);
    unequal == 0
}
