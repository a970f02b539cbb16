//! Prometheus text format 0.0.4. Base units; no labels by application, whose number has no bound, but for streams.

mod disks;
mod exclusions;
mod streams;

use super::View;
use axum::http::header;
use axum::response::IntoResponse;
use firesteel_common::queues::lineage;
use firesteel_common::settings::START_AFTER;
use firesteel_common::{ApplicationState, ExecutorState, Resources, WorkerStatus};
use firesteel_master_core::{Application, ClusterState, Ledger};
use std::collections::BTreeMap;
use std::fmt::{Display, Write};
use std::sync::atomic::{AtomicU64, Ordering};

const MIB: u64 = 1 << 20;

pub async fn metrics(view: View) -> impl IntoResponse {
    let headers = [(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")];
    (headers, text(&view))
}

/// Gauges and counters in the order of their calls.
#[derive(Default)]
struct Gauges(String);

impl Gauges {
    fn family(&mut self, name: &str, help: &str) {
        let _ = writeln!(self.0, "# HELP {name} {help}\n# TYPE {name} gauge");
    }
    fn one(&mut self, name: &str, help: &str, value: impl Display) {
        self.family(name, help);
        let _ = writeln!(self.0, "{name} {value}");
    }
    fn counter(&mut self, name: &str, help: &str, values: &[(&str, u64)]) {
        let _ = writeln!(self.0, "# HELP {name} {help}\n# TYPE {name} counter");
        for (label, value) in values {
            let _ = writeln!(self.0, "{name}{label} {value}");
        }
    }
    /// Every value of the label, also those that count 0: a series must not come and go.
    fn by<'a>(
        &mut self,
        name: &str,
        help: &str,
        label: &str,
        values: impl IntoIterator<Item = (&'a str, usize)>,
    ) {
        self.family(name, help);
        for (value, number) in values {
            let _ = writeln!(self.0, "{name}{{{label}=\"{}\"}} {number}", value.to_lowercase());
        }
    }
}

fn counted<T: Copy + Ord, const N: usize>(
    all: [T; N],
    name: impl Fn(T) -> &'static str,
    found: impl Iterator<Item = T>,
) -> Vec<(&'static str, usize)> {
    let mut counts: BTreeMap<T, usize> = all.iter().map(|t| (*t, 0)).collect();
    for item in found {
        *counts.entry(item).or_default() += 1;
    }
    counts.into_iter().map(|(item, number)| (name(item), number)).collect()
}

fn text(view: &View) -> String {
    let published = &view.published;
    let state = &published.state;
    let capacity = Resources::total(state.alive_workers().map(|w| w.capacity));
    let used = Resources::total(state.alive_workers().map(|w| w.used));
    let mut out = Gauges::default();

    use WorkerStatus::{Alive, Dead, Left};
    let workers = counted([Alive, Dead, Left], WorkerStatus::as_str, state.workers().map(|w| w.status));
    out.by("firesteel_workers", "Workers that the cluster remembers, by status.", "status", workers);
    out.one("firesteel_cluster_cores", "Cores of all alive workers.", capacity.cores);
    out.one("firesteel_cluster_cores_used", "Cores granted to drivers and executors.", used.cores);
    let bytes = capacity.memory_mib.saturating_mul(MIB);
    out.one("firesteel_cluster_memory_bytes", "Memory that all alive workers offer.", bytes);
    let bytes = used.memory_mib.saturating_mul(MIB);
    out.one("firesteel_cluster_memory_used_bytes", "Memory granted to drivers and executors.", bytes);

    use ApplicationState as A;
    let applications = counted(
        [A::Waiting, A::Running, A::Finished, A::Failed, A::Killed],
        A::as_str,
        state.applications().map(|app| app.state),
    );
    let help = "Applications that the cluster remembers, by state.";
    out.by("firesteel_applications", help, "state", applications);
    use ExecutorState as E;
    let executors = counted(
        [E::Launching, E::Running, E::Exited, E::Failed, E::Killed, E::Lost],
        E::as_str,
        state.active().flat_map(|app| app.executors.values().map(|e| e.state)),
    );
    let help = "Executors of waiting and running applications, by state; of those that ended the newest.";
    out.by("firesteel_executors", help, "state", executors);

    queue(view, &mut out);
    counters(view, &mut out);
    history(view, &mut out);
    streams::add(view, &mut out);
    disks::add(view, &mut out);
    exclusions::add(view, &mut out);

    out.one(
        "firesteel_raft_term",
        "The Raft term, which is the epoch of all orders to workers.",
        published.epoch,
    );
    out.one("firesteel_raft_commit_index", "Log index known to be committed.", published.committed);
    out.one(
        "firesteel_raft_applied_index",
        "Log index up to which the state is worked out.",
        published.applied,
    );
    let leads = u8::from(published.leader);
    out.one("firesteel_raft_is_leader", "1 on the master that leads and is caught up, 0 elsewhere.", leads);

    let members = &view.members;
    out.one("firesteel_raft_voters", "Masters that vote.", members.voters.len());
    out.one(
        "firesteel_raft_learners",
        "Masters that receive everything and do not vote.",
        members.learners.len(),
    );
    let quorum = u8::from(members.quorum);
    out.one(
        "firesteel_raft_has_quorum",
        "1 while this master leads with, or hears from a leader of, a majority.",
        quorum,
    );
    out.one("firesteel_raft_first_index", "The first entry that the log still has.", members.first_index);
    out.one("firesteel_raft_last_index", "The last entry of the log.", members.last_index);
    if let Some((position, written_ms)) = members.snapshot {
        out.one("firesteel_raft_snapshot_index", "Log index of the newest snapshot.", position.index);
        let age = view.now_ms.saturating_sub(written_ms) as f64 / 1000.0;
        out.one("firesteel_raft_snapshot_age_seconds", "Seconds since the newest snapshot was written.", age);
    }
    if members.leading {
        out.family(
            "firesteel_raft_member_lag_entries",
            "Entries that a member is not known to have; on the leader.",
        );
        for (id, peer) in &members.peers {
            let lag = members.committed.saturating_sub(peer.matched);
            let _ = writeln!(out.0, "firesteel_raft_member_lag_entries{{member=\"{id:x}\"}} {lag}");
        }
        out.family(
            "firesteel_raft_member_silence_seconds",
            "Seconds since a member was heard; on the leader.",
        );
        for (id, peer) in &members.peers {
            if let Some(at) = peer.last_contact {
                let silence = view.now.saturating_duration_since(at).as_secs_f64();
                let _ = writeln!(
                    out.0,
                    "firesteel_raft_member_silence_seconds{{member=\"{id:x}\"}} {silence:.3}"
                );
            }
        }
    }

    if let Some(bytes) = resident_bytes() {
        out.one("process_resident_memory_bytes", "Resident memory size in bytes.", bytes);
    }
    let started = view.started_ms as f64 / 1000.0;
    out.one("process_start_time_seconds", "Start of the process in seconds since 1970.", started);
    out.family("firesteel_build_info", "1, labelled with the version of this master.");
    let _ = writeln!(out.0, "firesteel_build_info{{version=\"{}\"}} 1", env!("CARGO_PKG_VERSION"));
    out.0
}

fn queue(view: &View, out: &mut Gauges) {
    let state = &view.published.state;
    let waiting = || state.active().filter(|app| app.state == ApplicationState::Waiting);
    let depth = waiting().filter(|app| !app.is_held()).count();
    out.one("firesteel_queue_depth", "Applications that wait and are not held.", depth);
    let held = waiting().filter(|app| app.is_held()).count();
    out.one("firesteel_queue_held", "Applications that somebody holds.", held);
    let due = || state.active().filter_map(|app| Some((app, due_since_ms(view, app)?)));
    let waits = due().filter(|(app, _)| app.state == ApplicationState::Waiting);
    let waits: Vec<_> =
        waits.map(|(app, ms)| (app.queue(), view.now_ms.saturating_sub(ms) as f64 / 1000.0)).collect();
    let help = "The longest that a waiting application has been due and not held; 0 without any.";
    out.one(
        "firesteel_queue_oldest_age_seconds",
        help,
        waits.iter().map(|(_, age)| *age).fold(0.0, f64::max),
    );
    let missing: u64 = due().map(|(app, _)| u64::from(app.missing_executors())).sum();
    let help = "Executors that due applications are meant to have and have not been granted.";
    out.one("firesteel_executors_missing", help, missing);
    let draining = state.alive_workers().filter(|worker| worker.draining).count();
    out.one("firesteel_workers_draining", "Alive workers on which nothing new is placed.", draining);
    by_queue(state, &waits, out);
}

/// `None` for one that is held, or waits for its time or for another application: no lack of workers keeps it back.
fn due_since_ms(view: &View, app: &Application) -> Option<u64> {
    let state = &view.published.state;
    let predecessors = app.spec.said(&START_AFTER).split(',').filter(|id| !id.trim().is_empty());
    let ends = predecessors.filter_map(|id| state.find_application(id.trim()).ok()?.ended_ms);
    let since_ms = ends.chain(app.not_before_ms).fold(app.submitted_ms, u64::max);
    let is_early = app.not_before_ms.is_some_and(|ms| ms > view.now_ms);
    (!app.is_held() && app.after.is_empty() && !is_early).then_some(since_ms)
}

/// `waits`: the queue of each due application that waits, and for how many seconds. A queue counts those within it, too.
fn by_queue(state: &ClusterState, waits: &[(&str, f64)], out: &mut Gauges) {
    let (ledger, names) = (Ledger::of(state), state.queue_names());
    let mut gauge = |name: &str, help: &str, value: &dyn Fn(&str) -> f64| {
        out.family(name, help);
        for queue in &names {
            let _ = writeln!(out.0, "{name}{{queue=\"{queue}\"}} {}", value(queue));
        }
    };
    let ages = |queue: &str| -> Vec<f64> {
        waits.iter().filter(|(own, _)| lineage(own).any(|name| name == queue)).map(|(_, age)| *age).collect()
    };
    gauge("firesteel_queue_cores_used", "Cores granted in a queue.", &|queue| {
        ledger.account(queue).used.cores.into()
    });
    gauge("firesteel_queue_cores_guaranteed", "Cores that a queue is guaranteed.", &|queue| {
        state.queue(queue).guaranteed.or_zero().cores.into()
    });
    gauge("firesteel_queue_memory_used_bytes", "Memory granted in a queue.", &|queue| {
        ledger.account(queue).used.memory_mib.saturating_mul(MIB) as f64
    });
    gauge("firesteel_queue_running", "Applications that run in a queue.", &|queue| {
        ledger.account(queue).running.into()
    });
    gauge("firesteel_queue_waiting", "Applications that are due and wait in a queue.", &|queue| {
        ages(queue).len() as f64
    });
    gauge("firesteel_queue_wait_seconds", "The longest that one of those has waited.", &|queue| {
        ages(queue).into_iter().fold(0.0, f64::max)
    });
}

fn counters(view: &View, out: &mut Gauges) {
    let (submitted, ended) = view.published.state.submitted_and_ended();
    let help = "Applications that were ever submitted to the cluster.";
    out.counter("firesteel_applications_submitted_total", help, &[("", submitted)]);
    let help = "Applications that have ended, however.";
    out.counter("firesteel_applications_ended_total", help, &[("", ended)]);
    let counts = view.soft.counts();
    let of = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
    out.counter(
        "firesteel_launches_total",
        "Processes that were granted a place while this master led.",
        &[
            ("{kind=\"driver\"}", of(&counts.driver_launches)),
            ("{kind=\"executor\"}", of(&counts.executor_launches)),
        ],
    );
    out.counter(
        "firesteel_process_failures_total",
        "Processes whose worker reported that they failed or were killed, while this master led.",
        &[
            ("{kind=\"driver\"}", of(&counts.driver_failures)),
            ("{kind=\"executor\"}", of(&counts.executor_failures)),
        ],
    );
    let help = "Workers that were given up for their silence while this master led.";
    out.counter("firesteel_workers_lost_total", help, &[("", of(&counts.workers_lost))]);
}

fn history(view: &View, out: &mut Gauges) {
    let state = &view.published.state;
    let records = || state.finished().filter_map(|app| app.record.as_ref());
    let help = "Ended applications that the cluster remembers.";
    out.one("firesteel_history_applications", help, state.finished().count());
    out.one(
        "firesteel_history_records",
        "Of those, how many have a record of their work.",
        records().count(),
    );
    let bytes: u64 = records().map(|record| record.bytes).sum();
    out.one("firesteel_history_bytes", "What these records take on each master's disk.", bytes);
}

fn resident_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kib: u64 = line.trim().strip_suffix(" kB")?.parse().ok()?;
    kib.checked_mul(1024)
}
