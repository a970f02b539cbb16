//! The loop that owns the state of this worker: assignments and events in, launches, stops and snapshots out.

use crate::adoption::{Fate, Found};
use crate::boottime::{self, Alarm};
use crate::kept::Kept;
use crate::launcher::{Launcher, Stop};
use crate::lease::{Attachment, Lease};
use crate::processes::{Action, Assignment, Event, Process, Processes, StaleEpoch};
use crate::records::RecordDir;
use crate::retention;
use crate::shuffle::store::Store;
use crate::workdir::WorkDir;
use firesteel_common::{Epoch, ExecutorState, ProcessEnd, ProcessId, Resources};
use firesteel_telemetry::traces::{Span, Subject, Traces};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::sync::{mpsc, oneshot, watch};

/// Old logs go when an application ends; this catches those that only grow old, and those that were spared on a full disk.
const RETENTION_INTERVAL: Duration = retention::RECENT;
/// How many ended processes the worker's page shows.
const FINISHED_SHOWN: usize = 100;

/// What everyone else may know: a picture after every change.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Snapshot {
    pub epoch: Epoch,
    /// What the masters are told: live processes, and ended ones that they still ask for.
    pub processes: Vec<Process>,
    /// Ended ones that they no longer ask for, newest first.
    pub finished: Vec<Process>,
    pub launches_total: u64,
    pub launch_failures_total: u64,
}

impl Snapshot {
    pub fn is_live(&self, id: &ProcessId) -> bool {
        self.processes.iter().any(|p| p.id == *id && p.is_live())
    }

    pub fn used(&self) -> Resources {
        Resources::total(self.processes.iter().filter(|p| p.is_live()).map(|p| p.resources))
    }
}

enum Request {
    Assign { attachment: Attachment, assignment: Assignment, reply: oneshot::Sender<Result<(), StaleEpoch>> },
    Drain { reply: oneshot::Sender<()> },
    KillAll,
    Settle { reply: oneshot::Sender<()> },
}

/// How the connection and the daemon talk to the loop.
#[derive(Debug, Clone)]
pub struct Handle {
    requests: mpsc::Sender<Request>,
    snapshots: watch::Receiver<Arc<Snapshot>>,
    lease: SharedLease,
    lease_end: Kept<Duration>,
}

/// Written by the connection and by the loop, read by the page.
#[derive(Debug, Clone, Default)]
struct SharedLease(Arc<Mutex<Lease>>);

impl SharedLease {
    fn lock(&self) -> MutexGuard<'_, Lease> {
        // Each step of it leaves it whole.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Handle {
    /// Starts a new count of reports.
    pub fn attach(&self) -> Attachment {
        self.lease.lock().new_attachment()
    }

    /// To be called before the report goes out.
    pub fn report_sent(&self, attachment: Attachment, sequence: u64) {
        self.lease.lock().sent(attachment, sequence, boottime::now());
    }

    pub fn lease_in_words(&self) -> String {
        self.lease.lock().in_words(boottime::now())
    }

    /// Zero when it has run out; `None` when there was none.
    pub fn lease_left(&self) -> Option<Duration> {
        self.lease.lock().ends_at().map(|end| end.saturating_sub(boottime::now()))
    }

    /// Returns when all that has happened up to now is written down, as far as supervisors without a worker and a later run need it.
    pub async fn settle(&self) {
        let (reply, answer) = oneshot::channel();
        let _ = self.requests.send(Request::Settle { reply }).await;
        let _ = answer.await;
        self.lease_end.flushed().await;
    }

    /// Answers when the assignment, which came over `attachment`, has been accepted. It is carried out in a moment.
    pub async fn assign(&self, attachment: Attachment, assignment: Assignment) -> Result<(), StaleEpoch> {
        let (reply, answer) = oneshot::channel();
        // The loop outlives every handle that asks; were it gone, the daemon would be ending.
        let _ = self.requests.send(Request::Assign { attachment, assignment, reply }).await;
        answer.await.unwrap_or(Ok(()))
    }

    /// Stops everything gracefully and answers when nothing runs any more. Nothing is launched from then on.
    pub async fn drain(&self) {
        let (reply, answer) = oneshot::channel();
        let _ = self.requests.send(Request::Drain { reply }).await;
        let _ = answer.await;
    }

    /// Ends the grace of a [`Handle::drain`].
    pub async fn kill_all(&self) {
        let _ = self.requests.send(Request::KillAll).await;
    }

    pub fn snapshots(&self) -> watch::Receiver<Arc<Snapshot>> {
        self.snapshots.clone()
    }
}

/// The loop's state.
#[derive(Debug)]
pub struct Node {
    processes: Processes,
    launcher: Launcher,
    lease: SharedLease,
    /// Time since boot. For supervisors without a worker; where the disk lags behind, they end too soon and not too late.
    lease_end: Kept<Duration>,
    /// The highest that a later run will know.
    epoch: Kept<Epoch>,
    /// Accepted, and to be carried out when its epoch is stored.
    orders: Option<Assignment>,
    /// Rings at the end of the lease.
    alarm: Alarm,
    workdir: Arc<WorkDir>,
    limits: retention::Limits,
    /// Locked while old logs are being removed.
    overdue: Arc<tokio::sync::Mutex<retention::Overdue>>,
    shuffle: Store,
    snapshots: watch::Sender<Arc<Snapshot>>,
    requests: mpsc::Receiver<Request>,
    events: mpsc::Receiver<(ProcessId, Event)>,
    drained: Vec<oneshot::Sender<()>>,
    launches_total: u64,
    launch_failures_total: u64,
    traces: Traces,
}

impl Node {
    /// `launcher` builds the launcher around the channel of its events. Call [`Self::take_over`] before it runs if there is something.
    /// Must be called within a Tokio runtime.
    pub fn new(
        workdir: Arc<WorkDir>,
        processes: Processes,
        alarm: Alarm,
        limits: retention::Limits,
        shuffle: Store,
        launcher: impl FnOnce(mpsc::Sender<(ProcessId, Event)>) -> Launcher,
    ) -> (Self, Handle) {
        let (events_in, events) = mpsc::channel(64);
        let (requests_in, requests) = mpsc::channel(16);
        let (snapshots, snapshots_out) = watch::channel(Arc::default());
        let lease = SharedLease::default();
        let dir = workdir.clone();
        let lease_end = Kept::new(Duration::ZERO, move |end| {
            if let Err(error) = dir.store_lease(end) {
                tracing::warn!(
                    "cannot store the end of the lease, supervisors without a worker will end sooner: {error}"
                );
            }
        });
        let dir = workdir.clone();
        let epoch = Kept::new(processes.epoch(), move |epoch| {
            if let Err(error) = dir.store_epoch(epoch) {
                tracing::error!(term = epoch.0, "cannot store the epoch, a restart may forget it: {error}");
            }
        });
        let node = Self {
            processes,
            launcher: launcher(events_in),
            lease: lease.clone(),
            lease_end: lease_end.clone(),
            epoch,
            orders: None,
            alarm,
            workdir,
            limits,
            overdue: Arc::default(),
            shuffle,
            snapshots,
            requests,
            events,
            drained: Vec::new(),
            launches_total: 0,
            launch_failures_total: 0,
            traces: Traces::default(),
        };
        (node, Handle { requests: requests_in, snapshots: snapshots_out, lease, lease_end })
    }

    /// From now on tells of launches.
    pub fn set_traces(&mut self, traces: Traces) {
        self.traces = traces;
    }

    /// Goes on with what an earlier run has left, and with its lease.
    pub fn take_over(&mut self, found: Vec<Found>) {
        if let Some(end) = self.workdir.stored_lease() {
            *self.lease.lock() = Lease::ending(end);
            self.set_alarm(Some(end));
        }
        self.processes.take_over(found.iter().map(Found::earlier), now_ms());
        for Found { id, fate, .. } in found {
            if let ProcessId::Executor(executor) = &id {
                self.shuffle.expect(&executor.application);
                if let Fate::Ended { .. } = &fate {
                    self.shuffle.executor_ended(executor);
                }
            }
            match fate {
                Fate::Runs(supervisor) => self.launcher.adopt(id, *supervisor),
                Fate::Ended { end, .. } => {
                    tracing::info!(process = %id, "ended while this worker was away: {end}")
                }
            }
        }
        self.publish();
    }

    /// Runs until every handle is gone.
    pub async fn run(mut self) {
        let mut retention = tokio::time::interval(RETENTION_INTERVAL);
        loop {
            tokio::select! {
                request = self.requests.recv() => match request {
                    Some(request) => self.serve(request),
                    None => return,
                },
                Some((id, event)) = self.events.recv() => self.observe(&id, event),
                () = self.epoch.changed() => self.obey(),
                () = self.alarm.rings() => self.lease_may_be_over(),
                _ = retention.tick() => { self.clean_logs(); continue }
            }
            self.publish();
            if !self.processes.any_live() {
                for reply in self.drained.drain(..) {
                    let _ = reply.send(());
                }
            }
        }
    }

    fn serve(&mut self, request: Request) {
        match request {
            Request::Assign { attachment, assignment, reply } => {
                let _ = reply.send(self.assign(attachment, assignment));
            }
            Request::Drain { reply } => {
                let actions = self.processes.drain(now_ms());
                self.perform(actions);
                self.drained.push(reply);
            }
            Request::KillAll => self.launcher.stop_all(Stop::Now),
            Request::Settle { reply } => {
                while let Ok((id, event)) = self.events.try_recv() {
                    self.observe(&id, event);
                }
                let _ = reply.send(());
            }
        }
    }

    fn assign(&mut self, attachment: Attachment, assignment: Assignment) -> Result<(), StaleEpoch> {
        let epoch = assignment.epoch;
        self.processes.see_epoch(epoch)?;
        self.epoch.put(epoch);
        firesteel_telemetry::log::set_term(epoch.0);
        let now = boottime::now();
        let (lapsed, is_live, before, ends_at, reason) = {
            let mut lease = self.lease.lock();
            let (reason, before) = (lease.end_reason(now), lease.ends_at());
            let lapsed = lease.heard(attachment, assignment.heard, assignment.lease);
            (lapsed, lease.is_live(now), before, lease.ends_at(), reason)
        };
        if let Some(end) = ends_at.filter(|_| ends_at != before) {
            self.lease_end.put(end);
        }
        if lapsed {
            self.expire(&reason);
        }
        if is_live {
            self.set_alarm(ends_at);
        }
        // The whole desired set: it replaces one that still waits.
        self.orders = Some(assignment);
        self.obey();
        Ok(())
    }

    /// Carries out the orders, but not before their epoch is stored: a restart must not obey an older leader again, who would stop what
    /// they have started.
    fn obey(&mut self) {
        let stored = self.epoch.stored();
        let Some(assignment) = self.orders.take_if(|orders| orders.epoch <= stored) else { return };
        let has_lease = self.lease.lock().is_live(boottime::now());
        let tenants = assignment.shuffle_tenants.clone();
        match self.processes.assign(assignment, has_lease, now_ms()) {
            Ok(actions) => {
                self.shuffle.assign(tenants);
                self.perform(actions);
            }
            Err(stale) => tracing::error!("orders that were accepted are refused: {stale}"),
        }
    }

    fn set_alarm(&mut self, at: Option<Duration>) {
        if let Err(error) = self.alarm.set(at) {
            tracing::error!("cannot set the timer for the end of the lease: {error}");
        }
    }

    /// The alarm was set for the lease as it was then. It may have been extended by what is still waiting to be taken in.
    fn lease_may_be_over(&mut self) {
        while let Ok(request) = self.requests.try_recv() {
            self.serve(request);
        }
        let now = boottime::now();
        let (is_live, ends_at, reason) = {
            let lease = self.lease.lock();
            (lease.is_live(now), lease.ends_at(), lease.end_reason(now))
        };
        if is_live {
            self.set_alarm(ends_at);
        } else {
            self.expire(&reason);
        }
    }

    fn expire(&mut self, reason: &str) {
        let actions = self.processes.expire(reason);
        if !actions.is_empty() {
            tracing::warn!(processes = actions.len(), "{reason}; what may be started elsewhere is killed");
        }
        self.perform(actions);
    }

    fn observe(&mut self, id: &ProcessId, event: Event) {
        match &event {
            Event::Started { pid } => tracing::info!(process = %id, pid, "started"),
            Event::Ready { address } => tracing::info!(process = %id, address, "ready"),
            Event::Ended { end } => {
                if let ProcessEnd::LaunchFailed { .. } = end {
                    self.launch_failures_total += 1;
                    tracing::warn!(process = %id, "{end}");
                } else {
                    tracing::info!(process = %id, "{end}");
                }
                self.launcher.ended(id);
                retention::touch(&self.workdir.logs(id));
                if let ProcessId::Executor(executor) = id {
                    self.shuffle.executor_ended(executor);
                }
            }
        }
        let launched_ms = if self.traces.are_wanted() { self.launching_since(id) } else { None };
        let error = match &event {
            Event::Ended { end } => Some(end.to_string()),
            Event::Started { .. } | Event::Ready { .. } => None,
        };
        let actions = self.processes.observe(id, event, now_ms());
        // `processes` forgets an unwanted process as soon as it has ended.
        if let Some(start_ms) = launched_ms.filter(|_| self.launching_since(id).is_none()) {
            self.traces.tell(Span {
                application: id.application().clone(),
                subject: Subject::Launch(id.clone()),
                start_ms,
                end_ms: now_ms(),
                attributes: Vec::new(),
                error,
            });
        }
        self.perform(actions);
    }

    /// Milliseconds since 1970; `None` when it is not being launched.
    fn launching_since(&self, id: &ProcessId) -> Option<u64> {
        let process = self.processes.get(id)?;
        (process.state == ExecutorState::Launching).then_some(process.launched_ms)
    }

    fn perform(&mut self, actions: Vec<Action>) {
        // Before the first file of a launch is there: a reader of its log must not take it for one that has ended.
        self.publish();
        let mut forgotten = false;
        for action in actions {
            match action {
                Action::Launch(launch) => {
                    self.launches_total += 1;
                    if let ProcessId::Executor(executor) = &launch.id {
                        self.shuffle.expect(&executor.application);
                    }
                    self.launcher.launch(*launch);
                }
                Action::Kill(id) => {
                    tracing::info!(process = %id, "killing");
                    self.launcher.stop(&id, Stop::Now);
                }
                Action::Bind { id, to_lease } => self.bind(&id, to_lease),
                Action::Ignore { id, why } => {
                    tracing::warn!(process = %id, "a launch is ignored: {why}");
                }
                Action::Stop(id) => {
                    tracing::info!(process = %id, "stopping");
                    self.launcher.stop(&id, Stop::Gracefully);
                }
                Action::Forget(id) => {
                    forgotten = true;
                    self.remove_record(&id);
                }
            }
        }
        if forgotten {
            self.clean_logs();
        }
        let processes = &self.processes;
        self.shuffle.tidy(|application| processes.may_write(application));
    }

    /// For the supervisor, should this worker be killed.
    fn bind(&self, id: &ProcessId, to_lease: bool) {
        let bind = || -> std::io::Result<()> {
            let records = RecordDir::open(&self.workdir.run(id))?;
            let Some(mut launch) = records.launch()? else { return Ok(()) };
            launch.bound_to_lease = to_lease;
            records.put_launch(&launch)
        };
        if let Err(error) = bind() {
            tracing::warn!(process = %id, "cannot write down whether it is bound to the lease: {error}");
        }
    }

    fn remove_record(&self, id: &ProcessId) {
        let path = self.workdir.run(id);
        let removed = crate::scratch::ScratchDir::pin(&path).map_or(Ok(()), |dir| dir.remove());
        if let Err(error) = removed {
            tracing::warn!(process = %id, "cannot remove its record: {error}");
        }
    }

    fn clean_logs(&self) {
        // While that is being done nobody waits for it: what it misses is there the next time.
        let Ok(mut overdue) = self.overdue.clone().try_lock_owned() else { return };
        let live: BTreeSet<ProcessId> = self.processes.known().map(|p| p.id.clone()).collect();
        let (workdir, limits) = (self.workdir.clone(), self.limits);
        tokio::task::spawn_blocking(move || retention::clean(&workdir, &live, limits, &mut overdue));
    }

    /// Wakes waiting readers for changes only. Otherwise a report would be answered by an assignment, that by a report, and so on
    /// without end.
    fn publish(&self) {
        let new = Snapshot {
            epoch: self.processes.epoch(),
            processes: self.processes.known().cloned().collect(),
            finished: self.processes.forgotten().take(FINISHED_SHOWN).cloned().collect(),
            launches_total: self.launches_total,
            launch_failures_total: self.launch_failures_total,
        };
        self.snapshots.send_if_modified(|old| {
            let changed = **old != new;
            if changed {
                *old = Arc::new(new);
            }
            changed
        });
    }
}

/// Milliseconds since 1970.
pub fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |d| d.as_millis() as u64)
}

#[cfg(test)]
impl Node {
    /// A node in a directory that is gone already: for tests that never launch anything.
    pub(crate) fn for_tests() -> (Self, Handle) {
        let dir = tempfile::tempdir().unwrap();
        let workdir = Arc::new(WorkDir::open(dir.path()).unwrap());
        let url = firesteel_common::MasterUrl::new("127.0.0.1", 1);
        let context = Arc::new(crate::launcher::Context {
            worker: firesteel_common::WorkerId::new(0, "test"),
            workdir: workdir.clone(),
            programs: Arc::new(crate::programs::Programs::open(
                "/nonexistent".as_ref(),
                "/nonexistent".as_ref(),
            )),
            host: "127.0.0.1".into(),
            executor_ports: None,
            python: tokio::sync::watch::channel(None).1,
            inventory: Default::default(),
            master_url: url.clone(),
            masters: firesteel_proto::masters::Masters::new(&url),
            authorities: None,
            environment: Default::default(),
            start_timeout: Duration::from_secs(1),
            ready_timeout: Duration::from_secs(1),
            end_timeout: Duration::from_secs(1),
            starting: Default::default(),
            logs: Default::default(),
            adopt_within: Duration::ZERO,
            shuffle: crate::shuffle::Limits::new(None, None, 0),
            isolation: crate::probe::Isolation::none(),
        });
        let limits = retention::Limits::default();
        let alarm = Alarm::new().unwrap();
        let shuffle = Store::open(workdir.shuffle_root(), true, &BTreeSet::new()).unwrap();
        let processes = Processes::new(Default::default(), 0, crate::lease::OnLeaseEnd::Stop);
        Self::new(workdir, processes, alarm, limits, shuffle, |events| Launcher::new(context, events))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::processes::Launch;

    #[tokio::test]
    async fn an_assignment_that_changes_nothing_wakes_nobody() {
        let (node, handle) = Node::for_tests();
        tokio::spawn(node.run());
        let attachment = handle.attach();
        let assign = || {
            let (epoch, heartbeat) = (Epoch(1), Duration::from_secs(1));
            let nothing = Assignment {
                epoch,
                processes: vec![],
                heartbeat,
                heard: 0,
                lease: Duration::ZERO,
                shuffle_tenants: Default::default(),
            };
            handle.assign(attachment, nothing)
        };
        let mut snapshots = handle.snapshots();
        // What an assignment changed has been published when the next one is answered.
        assign().await.unwrap();
        assign().await.unwrap();
        assert_eq!(snapshots.borrow_and_update().epoch, Epoch(1));
        assign().await.unwrap();
        assign().await.unwrap();
        assert!(!snapshots.has_changed().unwrap());
    }

    fn bound_executor() -> Launch {
        Launch {
            id: ProcessId::from_name("app-1".parse().unwrap(), "executor-1").unwrap(),
            resources: Resources::new(1, 512),
            token: firesteel_common::Secret::new("t"),
            spec: None,
            conf: Default::default(),
            grant_index: 1,
            addresses: Default::default(),
            incarnation: 0,
            ends_with_lease: true,
            user: None,
            warehouse: String::new(),
        }
    }

    fn wants(epoch: u64, launch: Launch) -> Assignment {
        Assignment {
            epoch: Epoch(epoch),
            processes: vec![launch],
            heartbeat: Duration::from_secs(1),
            heard: 1,
            lease: Duration::from_secs(3600),
            shuffle_tenants: Default::default(),
        }
    }

    #[tokio::test]
    async fn a_lease_that_has_been_renewed_is_not_over_because_the_loop_was_busy() {
        let (mut node, handle) = Node::for_tests();
        node.processes.assign(wants(0, bound_executor()), true, 0).unwrap();
        let end = boottime::now() + Duration::from_millis(50);
        *node.lease.lock() = Lease::ending(end);
        let attachment = handle.attach();
        // Before the end, as the clock of the lease would have it.
        node.lease.lock().sent(attachment, 1, end - Duration::from_millis(1));
        node.set_alarm(Some(end));
        node.alarm.rings().await;
        let (reply, answer) = oneshot::channel();
        let assignment = wants(0, bound_executor());
        handle.requests.try_send(Request::Assign { attachment, assignment, reply }).unwrap();
        node.lease_may_be_over();
        answer.await.unwrap().unwrap();
        assert_eq!(node.processes.expire("it would be").len(), 1, "nothing has been killed yet");
    }

    #[tokio::test]
    async fn a_disk_that_is_busy_holds_up_the_orders_of_a_new_leader_and_not_the_lease() {
        let (mut node, handle) = Node::for_tests();
        let (let_go, goes) = std::sync::mpsc::channel::<()>();
        let goes = Mutex::new(goes);
        node.epoch = Kept::new(Epoch(0), move |_| {
            let _ = goes.lock().unwrap().recv();
        });
        tokio::spawn(node.run());
        let attachment = handle.attach();
        handle.report_sent(attachment, 1);
        handle.assign(attachment, wants(1, bound_executor())).await.unwrap();
        assert!(handle.lease_left().unwrap() > Duration::from_secs(60));
        let stale = handle.assign(attachment, wants(0, bound_executor())).await;
        assert!(stale.is_err(), "the former leader has no say any more");
        let mut snapshots = handle.snapshots();
        assert_eq!((snapshots.borrow().epoch, snapshots.borrow().launches_total), (Epoch(1), 0));
        let_go.send(()).unwrap();
        let launched = snapshots.wait_for(|snapshot| snapshot.launches_total == 1);
        tokio::time::timeout(Duration::from_secs(30), launched).await.unwrap().unwrap();
    }
}
