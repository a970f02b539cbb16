//! Free space of this master, and on the leader of each worker.

use super::Gauges;
use crate::View;
use firesteel_proto::v1::DiskSpace;
use std::fmt::Write;

pub(super) fn add(view: &View, out: &mut Gauges) {
    let own = view.cluster.as_ref().and_then(|cluster| Some(("master", cluster.artifacts().disk()?)));
    let workers = view.published.state.alive_workers().filter(|_| view.published.leader);
    let workers = workers.filter_map(|worker| Some((worker.id.as_str(), view.soft.worker_disk(&worker.id)?)));
    let disks = Vec::from_iter(own.into_iter().chain(workers));

    let mut gauge = |name: &str, help: &str, value: fn(&DiskSpace) -> u64| {
        out.family(name, help);
        for (daemon, disk) in &disks {
            let _ = writeln!(out.0, "{name}{{daemon=\"{daemon}\"}} {}", value(disk));
        }
    };
    gauge("firesteel_disk_free_bytes", "Free space on the disk of a daemon's directory.", |disk| {
        disk.free_bytes
    });
    gauge("firesteel_disk_total_bytes", "The size of that disk.", |disk| disk.total_bytes);
    gauge("firesteel_disk_reserved_bytes", "With less free, that disk counts as full.", |disk| {
        disk.reserved_bytes
    });
}
