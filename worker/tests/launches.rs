//! Many launches: what they leave behind, and what they cost.

mod support;

use firesteel_worker::supervisor::spec::End;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};
use support::sandbox::{Fixture, best, levels, payload};

const COMPARED: usize = 100;

/// Everything that a launch could leave on the machine, but for its directory, which has a name of its own.
#[derive(Debug, PartialEq, Eq)]
struct Traces {
    groups: BTreeSet<PathBuf>,
    mounts: Vec<String>,
    descriptors: usize,
    children: usize,
}

fn traces() -> Traces {
    let list = |path: &Path| -> Vec<PathBuf> {
        std::fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
    };
    let own = format!("firesteel-test-{}-", std::process::id());
    let level = Fixture::new(best(), &["nothing"]);
    let home = level.spec.sandbox.groups.as_ref().map(|groups| groups.home.clone()).unwrap_or_default();
    let groups = home
        .places
        .values()
        .flat_map(|place| list(&place.dir))
        .chain(home.unified.iter().flat_map(|d| list(d)));
    Traces {
        groups: groups
            .filter(|path| path.file_name().is_some_and(|n| n.to_string_lossy().starts_with(&own)))
            .collect(),
        mounts: std::fs::read_to_string("/proc/self/mountinfo").unwrap().lines().map(str::to_owned).collect(),
        descriptors: list(Path::new("/proc/self/fd")).len(),
        children: firesteel_worker::supervisor::children().len(),
    }
}

#[test]
fn many_launches_leave_nothing_behind() {
    let level = best();
    let launch = || {
        // Looks for processes, groups and directories of this launch at its end.
        assert_eq!(Fixture::new(level, &["nothing"]).run().end, End::ExitCode(0));
    };
    launch();
    let before = traces();
    for _ in 0..firesteel_tests::rounds(100, 1000) {
        launch();
    }
    assert_eq!(traces(), before);
    if !firesteel_tests::is_long() {
        return;
    }
    let median = |mut times: Vec<Duration>| {
        times.sort();
        times[times.len() / 2]
    };
    let time = |what: &dyn Fn()| {
        let begin = Instant::now();
        what();
        begin.elapsed()
    };
    // Not asserted: other work on the machine decides as well.
    let bare = median(
        (0..COMPARED)
            .map(|_| time(&|| drop(Command::new(payload()).args(["nothing", ""]).status())))
            .collect(),
    );
    for level in levels() {
        let launches = (0..COMPARED).map(|_| {
            let run = Fixture::new(level, &["nothing"]).start();
            let begin = Instant::now();
            run.finish();
            begin.elapsed()
        });
        let all = median(launches.collect());
        eprintln!(
            "{}: {all:?} from the orders to the supervisor's end, a bare fork and exec takes {bare:?}",
            level.name
        );
    }
}
