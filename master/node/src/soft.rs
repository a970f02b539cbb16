//! What the leader knows without writing it down: heartbeats, usage, progress, who is connected.
//!
//! It is gone with the process; workers and drivers tell it again when they attach to the next leader.

use crate::consumption::Consumption;
use crate::counts::Counts;
use firesteel_common::{ApplicationId, ProcessId, WorkerId};
use firesteel_master_core::Traffic;
use firesteel_proto::v1;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

/// Progress of one application; the newest report replaces the one before. `None` until the first.
pub type ProgressReceiver = watch::Receiver<Option<Arc<v1::Progress>>>;

/// Shared soft state. Cloning shares it.
#[derive(Clone, Default)]
pub struct Soft {
    inner: Arc<Mutex<Inner>>,
    /// Something happened that moves a deadline nearer.
    deadlines: Arc<Notify>,
    counts: Arc<Counts>,
}

#[derive(Default)]
struct Inner {
    next_session: u64,
    master_disks: HashMap<u64, v1::DiskSpace>,
    workers: HashMap<WorkerId, WorkerEntry>,
    drivers: HashMap<ApplicationId, DriverEntry>,
}

struct WorkerEntry {
    session: u64,
    incarnation: u64,
    pub attached: bool,
    pub last_heartbeat: Instant,
    pub usage: Usage,
    /// Of what runs there, as of its last heartbeat.
    processes: HashMap<ProcessId, v1::ProcessUsage>,
    sandbox: Option<Arc<v1::Sandbox>>,
    disk: Option<v1::DiskSpace>,
    /// Ends the session's streams when another takes its place.
    pub replaced: CancellationToken,
    /// Counts heartbeats and detachments, for those who wait for a sign of life.
    signs: watch::Sender<u64>,
}

struct DriverEntry {
    consumption: Arc<Consumption>,
    pub attached: u32,
    /// When the last stream ended; `None` while one is open or none ever was.
    gone_since: Option<Instant>,
    /// With how often a driver had been started when it was told.
    traffic: Option<(u32, Traffic)>,
    progress: watch::Sender<Option<Arc<v1::Progress>>>,
    /// Until a driver attaches again.
    has_final_progress: bool,
}

/// A worker's machine, as of its last heartbeat.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Usage {
    /// Percent of the whole machine, 0 to 100.
    pub cpu_percent: f32,
    pub memory_used_mib: u64,
}

/// What is known of a worker beyond the replicated state.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct WorkerSigns {
    pub incarnation: u64,
    /// Whether its stream is open.
    pub attached: bool,
    pub last_heartbeat: Instant,
    pub usage: Usage,
}

/// What is known of an application's driver.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DriverSigns {
    NeverAttached,
    Attached,
    GoneSince(Instant),
}

/// One worker stream's place in the soft state.
#[derive(Debug, Clone)]
pub struct WorkerSession {
    id: WorkerId,
    number: u64,
    /// Cancelled when the same worker has attached anew.
    pub replaced: CancellationToken,
}

impl Soft {
    pub fn new() -> Self {
        Self::default()
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        // Every section below leaves the maps whole, so a panic elsewhere does not spoil them.
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn master_disk(&self, id: u64) -> Option<v1::DiskSpace> {
        self.lock().master_disks.get(&id).cloned()
    }

    pub fn set_master_disk(&self, id: u64, disk: v1::DiskSpace) {
        self.lock().master_disks.insert(id, disk);
    }

    pub fn worker_disk(&self, id: &WorkerId) -> Option<v1::DiskSpace> {
        self.lock().workers.get(id)?.disk.clone()
    }

    pub fn set_worker_disk(&self, session: &WorkerSession, disk: Option<v1::DiskSpace>) {
        if let Some(worker) = self.lock().workers.get_mut(&session.id) {
            worker.disk = disk;
        }
    }

    /// What has happened while this master led.
    pub fn counts(&self) -> &Counts {
        &self.counts
    }

    /// Waits until a deadline may have moved nearer.
    pub async fn deadline_changed(&self) {
        self.deadlines.notified().await;
    }

    pub fn worker(&self, id: &WorkerId) -> Option<WorkerSigns> {
        self.lock().workers.get(id).map(|w| WorkerSigns {
            incarnation: w.incarnation,
            attached: w.attached,
            last_heartbeat: w.last_heartbeat,
            usage: w.usage,
        })
    }

    /// Takes the worker's place; the session that held it ends.
    pub fn attach_worker(&self, id: &WorkerId, incarnation: u64, now: Instant) -> WorkerSession {
        let mut inner = self.lock();
        inner.next_session += 1;
        let session = inner.next_session;
        let replaced = CancellationToken::new();
        let entry = WorkerEntry {
            session,
            incarnation,
            attached: true,
            last_heartbeat: now,
            usage: Usage::default(),
            processes: HashMap::new(),
            sandbox: None,
            disk: None,
            replaced: replaced.clone(),
            signs: watch::Sender::new(0),
        };
        if let Some(old) = inner.workers.insert(id.clone(), entry) {
            old.replaced.cancel();
        }
        WorkerSession { id: id.clone(), number: session, replaced }
    }

    pub fn heartbeat(&self, session: &WorkerSession, usage: Usage, now: Instant) {
        let mut inner = self.lock();
        if let Some(worker) = inner.workers.get_mut(&session.id)
            && worker.session == session.number
        {
            worker.last_heartbeat = now;
            worker.usage = usage;
            worker.signs.send_modify(|n| *n += 1);
        }
    }

    pub fn set_process_usage(&self, session: &WorkerSession, usage: HashMap<ProcessId, v1::ProcessUsage>) {
        let mut inner = self.lock();
        if let Some(worker) = inner.workers.get_mut(&session.id)
            && worker.session == session.number
        {
            let mut applications: HashMap<ApplicationId, Vec<_>> = HashMap::new();
            for (process, usage) in &usage {
                applications.entry(process.application().clone()).or_default().push((process.name(), *usage));
            }
            worker.processes = usage;
            for (id, processes) in applications {
                Arc::make_mut(&mut inner.driver(&id).consumption)
                    .report(&processes, crate::cluster::now_ms());
            }
        }
    }

    /// What the application has taken while this master led.
    pub fn consumption(&self, id: &ApplicationId) -> Arc<Consumption> {
        self.lock().drivers.get(id).map(|driver| driver.consumption.clone()).unwrap_or_default()
    }

    /// What a process takes, as its worker has told last.
    pub fn process_usage(&self, worker: &WorkerId, process: &ProcessId) -> Option<v1::ProcessUsage> {
        self.lock().workers.get(worker)?.processes.get(process).copied()
    }

    /// What the worker has said about its isolation, as of its registration.
    pub fn sandbox(&self, id: &WorkerId) -> Option<Arc<v1::Sandbox>> {
        self.lock().workers.get(id).and_then(|worker| worker.sandbox.clone())
    }

    pub fn set_sandbox(&self, session: &WorkerSession, sandbox: v1::Sandbox) {
        let mut inner = self.lock();
        if let Some(worker) = inner.workers.get_mut(&session.id)
            && worker.session == session.number
        {
            worker.sandbox = Some(Arc::new(sandbox));
        }
    }

    pub fn detach_worker(&self, session: &WorkerSession) {
        let mut inner = self.lock();
        if let Some(worker) = inner.workers.get_mut(&session.id)
            && worker.session == session.number
        {
            worker.attached = false;
            worker.signs.send_modify(|n| *n += 1);
        }
    }

    /// If another incarnation of this worker is attached: a receiver that changes with its next sign of life, or when
    /// it detaches.
    pub fn rival(&self, id: &WorkerId, incarnation: u64) -> Option<watch::Receiver<u64>> {
        let inner = self.lock();
        let worker = inner.workers.get(id)?;
        (worker.attached && worker.incarnation != incarnation).then(|| worker.signs.subscribe())
    }

    pub fn attach_driver(&self, id: &ApplicationId) {
        let mut inner = self.lock();
        let driver = inner.driver(id);
        driver.attached += 1;
        driver.has_final_progress = false;
        driver.gone_since = None;
    }

    pub fn detach_driver(&self, id: &ApplicationId, now: Instant) {
        let mut inner = self.lock();
        let driver = inner.driver(id);
        driver.attached = driver.attached.saturating_sub(1);
        if driver.attached == 0 {
            driver.gone_since = Some(now);
        }
        drop(inner);
        self.deadlines.notify_one();
    }

    pub fn driver(&self, id: &ApplicationId) -> DriverSigns {
        match self.lock().drivers.get(id) {
            Some(driver) if driver.attached > 0 => DriverSigns::Attached,
            Some(DriverEntry { gone_since: Some(since), .. }) => DriverSigns::GoneSince(*since),
            _ => DriverSigns::NeverAttached,
        }
    }

    pub fn set_progress(&self, id: &ApplicationId, progress: v1::Progress) {
        let mut inner = self.lock();
        let driver = inner.driver(id);
        if !driver.has_final_progress {
            driver.progress.send_replace(Some(Arc::new(progress)));
        }
    }

    /// Older reports may still be on their way, on the driver's stream. They do not replace this one.
    pub fn set_final_progress(&self, id: &ApplicationId, progress: v1::Progress) {
        let mut inner = self.lock();
        let driver = inner.driver(id);
        driver.has_final_progress = true;
        driver.progress.send_replace(Some(Arc::new(progress)));
    }

    pub fn set_traffic(&self, id: &ApplicationId, driver_starts: u32, traffic: Traffic) {
        self.lock().driver(id).traffic = Some((driver_starts, traffic));
    }

    pub fn traffic(&self, id: &ApplicationId) -> Option<(u32, Traffic)> {
        self.lock().drivers.get(id)?.traffic
    }

    /// The application's progress now and as it changes.
    pub fn progress(&self, id: &ApplicationId) -> ProgressReceiver {
        self.lock().driver(id).progress.subscribe()
    }

    /// The newest report, if there is one.
    pub fn latest_progress(&self, id: &ApplicationId) -> Option<Arc<v1::Progress>> {
        self.lock().drivers.get(id).and_then(|driver| driver.progress.borrow().clone())
    }

    /// The application's record has it.
    pub fn forget_progress(&self, id: &ApplicationId) {
        if let Some(driver) = self.lock().drivers.get_mut(id) {
            driver.consumption = Arc::default();
            driver.progress.send_replace(None);
        }
    }

    /// This master leads no more: workers and drivers tell another one how far they are, and what they have told here gets old.
    /// What `is_final` stays: the last word of a driver whose application has ended, for the record that may yet be written here.
    pub fn step_down(&self, is_final: impl Fn(&ApplicationId) -> bool) {
        let mut inner = self.lock();
        for (id, driver) in &inner.drivers {
            if !is_final(id) {
                driver.progress.send_replace(None);
            }
        }
        for worker in inner.workers.values_mut() {
            worker.usage = Usage::default();
            worker.processes.clear();
        }
    }

    /// Forgets the applications and workers that the replicated state has forgotten.
    pub fn retain(
        &self,
        mut application: impl FnMut(&ApplicationId) -> bool,
        mut worker: impl FnMut(&WorkerId) -> bool,
    ) {
        let mut inner = self.lock();
        inner.drivers.retain(|id, driver| driver.attached > 0 || application(id));
        inner.workers.retain(|id, entry| entry.attached || worker(id));
    }
}

impl Inner {
    pub fn driver(&mut self, id: &ApplicationId) -> &mut DriverEntry {
        self.drivers.entry(id.clone()).or_insert_with(|| DriverEntry {
            consumption: Arc::default(),
            attached: 0,
            gone_since: None,
            traffic: None,
            progress: watch::Sender::new(None),
            has_final_progress: false,
        })
    }
}
