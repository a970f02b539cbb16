//! Tasks that stand still until a test lets them go: its side of `test_hold` (engine/execution/runtime/src/test_functions.rs).

use crate::cluster::Cluster;
use crate::procs::wait_for;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);

/// Makes the directory through which tasks and the test talk to each other.
pub fn signals(cluster: &Cluster, name: &str) -> PathBuf {
    let signals = cluster.dir().join(name);
    std::fs::create_dir(&signals).expect("a directory of this name is new");
    signals
}

/// The numbers of the executors on which a task has come to stand still, also of those that are dead.
pub fn held(signals: &Path) -> BTreeSet<u32> {
    let names = std::fs::read_dir(signals).into_iter().flatten().flatten();
    names.filter_map(|e| e.file_name().to_str()?.strip_prefix("held-")?.parse().ok()).collect()
}

/// Waits until tasks stand still on so many executors.
pub fn wait(cluster: &Cluster, signals: &Path, at_least: usize) -> BTreeSet<u32> {
    wait_for("tasks that stand still", LIMIT, || {
        let held = held(signals);
        if held.len() >= at_least { Ok(held) } else { Err(format!("{held:?}\n{}", cluster.logs())) }
    })
}

/// Lets all of them go on; whoever comes later does not stop.
pub fn go(signals: &Path) {
    std::fs::write(signals.join("go"), []).expect("the directory is there");
}
