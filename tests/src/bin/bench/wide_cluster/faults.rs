//! What each fault of a host adds to a query's time, with default settings.

use super::Shape;
use crate::Args;
use firesteel_common::exclusion::ExclusionReason;
use firesteel_tests::Share;
use firesteel_tests::faults::{FAULTS, Fault, HOSTS, NO_FAULT, Trial};

const SHAPE: Shape = Shape { hosts: HOSTS, cores: 1 };
/// More clusters would starve each other, so that a host which lacks CPU time is no worse off than the others.
const CLUSTERS_WITH_SLOW_HOSTS_MAX: usize = 3;

pub fn run(args: &Args) {
    let rounds = args.fault_rounds;
    println!("== wide-cluster: faults of one of {HOSTS} hosts, {rounds} rounds");
    let healthy = NO_FAULT.strike_query(&SHAPE.start(), 0, &[]).time;
    println!("  without a fault the query takes {:.1} s", healthy.as_secs_f64());

    for fault in Share::ALL.take(FAULTS) {
        let trials = trials(fault, args);
        let right = trials.iter().filter(|trial| trial.is_right()).count();
        let named = trials.iter().filter(|trial| !trial.exclusions().is_empty()).count();
        let longest = trials.iter().map(|trial| trial.time.saturating_sub(healthy)).max().unwrap_or_default();
        let name = fault.name;
        let seconds = longest.as_secs_f64();
        println!(
            "  {name:<34} {right} of {rounds} right, at most {seconds:.0} s more; {named} with an exclusion"
        );
        for trial in trials.iter().filter(|trial| !trial.is_right()) {
            println!("{}{}", trial.run.stdout, trial.run.stderr);
        }
    }
}

/// Each has a cluster of its own, which mostly waits. One that has panicked has said why, and is missing.
fn trials(fault: Fault, args: &Args) -> Vec<Trial> {
    let flags = Vec::from_iter(args.conf.iter().flat_map(|setting| ["--conf", setting]));
    let is_slow = fault.exclusion == Some(ExclusionReason::Slow);
    let at_once = if is_slow { CLUSTERS_WITH_SLOW_HOSTS_MAX } else { args.fault_rounds.max(1) };

    let side_by_side = |rounds: &[usize]| {
        std::thread::scope(|scope| {
            let flags = &flags;
            let start = |round| scope.spawn(move || fault.strike_query(&SHAPE.start(), round % HOSTS, flags));
            let threads = Vec::from_iter(rounds.iter().copied().map(start));
            Vec::from_iter(threads.into_iter().filter_map(|thread| thread.join().ok()))
        })
    };
    Vec::from_iter(0..args.fault_rounds).chunks(at_once).flat_map(side_by_side).collect()
}
