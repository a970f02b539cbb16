//! From a launch to a supervised process, and from its supervisor's reports to events.
//!
//! One task per process. It ends with exactly one [`Event::Ended`], and by then nothing of the process is left: no
//! process, but for what is stuck in a call into the kernel and dies with that; no scratch directory.

use crate::adoption;
use crate::environment;
use crate::log_files;
use crate::node::now_ms;
use crate::orphans::{self, Registration};
use crate::payload::{self, Payload};
use crate::probe::{Isolation, LaunchLimits};
use crate::processes::{Event, Launch};
use crate::programs::Programs;
use crate::python::Python;
use crate::records::{self, LaunchRecord, RecordDir};
use crate::sandbox::cgroup::Group;
use crate::sandbox::spec::{Groups, Sandbox};
use crate::shuffle::Limits;
use crate::shuffle::usage::disk;
use crate::supervisor::in_words;
use crate::supervisor::spec::{End, Keep, Logs, Report, Spec, command};
use crate::warehouse::{Access, Warehouse};
use crate::workdir::WorkDir;
use firesteel_common::settings::SHADOW_EXECUTORS;
use firesteel_common::{
    Authorities, MasterUrl, MemorySize, PortRange, ProcessEnd, ProcessId, Secret, WorkerId, hex, is_address,
};
use firesteel_proto::masters::Masters;
use firesteel_shadow::ExecutorOrders;
use std::collections::{BTreeMap, HashMap};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader, Lines};
use tokio::sync::{RwLock, RwLockReadGuard, mpsc};
use tokio::time::{Instant, sleep_until, timeout};

/// Less than this on the disk, and nothing is launched: the process could not even log why it fails.
pub(crate) const FREE_BYTES_MIN: u64 = 16 << 20;
const OPEN_FILES_MAX: u64 = 65_536;
const EXECUTOR_GRACE: Duration = Duration::from_secs(10);
const DRIVER_GRACE: Duration = Duration::from_secs(30);

/// What all launches share.
#[derive(Debug)]
pub struct Context {
    pub worker: WorkerId,
    pub workdir: Arc<WorkDir>,
    pub programs: Arc<Programs>,
    /// What executors bind and announce.
    pub host: String,
    /// Where they listen; `None`: wherever a port is free.
    pub executor_ports: Option<PortRange>,
    /// What drivers report to.
    pub master_url: MasterUrl,
    /// Where scripts are.
    pub masters: Masters,
    /// What processes are told of the cluster's security.
    pub authorities: Option<Authorities>,
    /// The part of the worker's own that payloads get.
    pub environment: BTreeMap<String, String>,
    /// A supervisor that has not started its process by then is killed.
    pub start_timeout: Duration,
    /// An executor that does not listen so long after its start is killed.
    pub ready_timeout: Duration,
    /// A supervisor that has not ended its process so long after it had to is killed.
    pub end_timeout: Duration,
    /// Held shared by launches that would be lost with this worker. Who holds it alone may end it.
    pub starting: RwLock<()>,
    pub logs: log_files::Limits,
    /// How long what runs goes on when this worker has been killed.
    pub adopt_within: Duration,
    pub shuffle: Limits,
    pub isolation: Isolation,
    pub python: crate::python::Found,
    pub inventory: crate::equipment::Inventory,
}

impl Context {
    /// Waits for the first look at it.
    pub async fn python(&self) -> Python {
        self.python
            .clone()
            .wait_for(Option::is_some)
            .await
            .ok()
            .and_then(|found| found.clone())
            .unwrap_or_default()
    }
}

/// How to end a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stop {
    /// SIGTERM, and SIGKILL after the grace period.
    Gracefully,
    Now,
}

/// Starts and stops processes; tells about them on a channel.
#[derive(Debug)]
pub struct Launcher {
    context: Arc<Context>,
    events: mpsc::Sender<(ProcessId, Event)>,
    running: HashMap<ProcessId, mpsc::UnboundedSender<Stop>>,
}

impl Launcher {
    pub fn new(context: Arc<Context>, events: mpsc::Sender<(ProcessId, Event)>) -> Self {
        Self { context, events, running: HashMap::new() }
    }

    pub fn launch(&mut self, launch: Launch) {
        let task = self.task(launch.id.clone());
        tokio::spawn(task.run(launch));
    }

    /// Goes on with what an earlier run of this worker has launched.
    pub fn adopt(&mut self, id: ProcessId, supervisor: adoption::Supervisor) {
        tracing::info!(process = %id, supervisor = supervisor.record.pid, "adopted");
        let task = self.task(id);
        let registration = orphans::register(supervisor.record.pid);
        tokio::spawn(task.run_adopted(supervisor, registration));
    }

    fn task(&mut self, id: ProcessId) -> Task {
        let (stop, stops) = mpsc::unbounded_channel();
        self.running.insert(id.clone(), stop);
        Task { context: self.context.clone(), id, events: self.events.clone(), stops }
    }

    /// Without effect on a process that has ended.
    pub fn stop(&mut self, id: &ProcessId, how: Stop) {
        if let Some(task) = self.running.get(id) {
            let _ = task.send(how);
        }
    }

    pub fn stop_all(&mut self, how: Stop) {
        for task in self.running.values() {
            let _ = task.send(how);
        }
    }

    /// After [`Event::Ended`].
    pub fn ended(&mut self, id: &ProcessId) {
        self.running.remove(id);
    }
}

struct Task {
    context: Arc<Context>,
    id: ProcessId,
    events: mpsc::Sender<(ProcessId, Event)>,
    stops: mpsc::UnboundedReceiver<Stop>,
}

impl Task {
    async fn run(mut self, launch: Launch) {
        let record = self.record(&launch);
        let outcome = tokio::select! {
            biased;
            Some(_) = self.stops.recv() => Err("it was stopped before it started".to_owned()),
            prepared = prepare(&self.context, launch, &record) => prepared,
        };
        let (end, groups) = match outcome {
            Ok(spec) => {
                let groups = spec.sandbox.groups.clone();
                (self.supervise(spec, &record).await, groups)
            }
            Err(reason) => (ProcessEnd::LaunchFailed { reason }, None),
        };
        self.finish(end, groups).await;
    }

    async fn run_adopted(mut self, supervisor: adoption::Supervisor, registration: Registration) {
        let adoption::Supervisor { record, pidfd, first, reports, mut control } = supervisor;
        // A supervisor that has ended meanwhile has reported its payload's end.
        let _ = control.write_all(&[command::TENDED]).await;
        // To an executor that is still coming up, its time is given anew.
        let last = self.attend(reports, control, self.is_executor(), Some(first), None).await;
        // The line is closed by now, which ends a supervisor that is still there.
        let limit = self.context.end_timeout;
        let mut over = !last.hangs() && timeout(limit, adoption::exit(&pidfd)).await.is_ok();
        if !over {
            adoption::kill(&pidfd);
            over = timeout(limit, adoption::exit(&pidfd)).await.is_ok();
        }
        if over {
            registration.end();
        } else {
            tokio::spawn(async move {
                adoption::exit(&pidfd).await;
                registration.end();
            });
        }
        // Its last words may have been written down, but not come through.
        let records = RecordDir::open(&self.context.workdir.run(&self.id));
        let written = records.and_then(|records| records.end()).ok().flatten();
        let end = match (last, written.and_then(|reports| end_of(&reports, &self.id))) {
            (Last::Nothing, Some(end)) => end,
            (last, _) => self.end_after(last).await,
        };
        self.finish(end, record.groups).await;
    }

    /// What a later run has to know.
    fn record(&self, launch: &Launch) -> LaunchRecord {
        let key: [u8; 32] = rand::random();
        LaunchRecord {
            resources: launch.resources,
            application_name: launch.spec.as_ref().map(|s| s.name.clone()),
            user: launch.spec.as_ref().map(|s| s.user.clone()),
            grant_index: launch.grant_index,
            launched_ms: now_ms(),
            // Until it is known to be otherwise.
            bound_to_lease: true,
            key: Secret::new(hex(&key)),
        }
    }

    fn is_executor(&self) -> bool {
        matches!(self.id, ProcessId::Executor(_))
    }

    async fn finish(self, end: ProcessEnd, groups: Option<Groups>) {
        // The supervisor has done so, unless it never started or died.
        let (scratch, private) =
            (self.context.workdir.scratch(&self.id), self.context.workdir.private(&self.id));
        let cleared = tokio::task::spawn_blocking(move || clear_up(groups, &[&private, &scratch]));
        for error in cleared.await.unwrap_or_default() {
            tracing::warn!(process = %self.id, "{error}");
        }
        self.tell(Event::Ended { end }).await;
    }

    async fn tell(&self, event: Event) {
        // Nobody listens only when the daemon is ending.
        let _ = self.events.send((self.id.clone(), event)).await;
    }

    async fn supervise(&mut self, spec: Spec, record: &LaunchRecord) -> ProcessEnd {
        let failed = |reason: String| ProcessEnd::LaunchFailed { reason };
        let mut orders = match serde_json::to_vec(&spec) {
            Ok(orders) => orders,
            Err(error) => return failed(format!("its orders cannot be written: {error}")),
        };
        orders.push(b'\n');
        let context = self.context.clone();
        let starting = context.starting.read().await;
        // From here on it may run, also when this worker is killed before it knows.
        let run = self.context.workdir.run(&self.id);
        if let Err(error) = RecordDir::open(&run).and_then(|records| records.put_launch(record)) {
            return failed(format!("cannot make a record of it in {}: {}", run.display(), in_words(&error)));
        }
        let mut command = self.context.programs.supervisor.command();
        // Its own environment is as clean as its payload's, which could read it in /proc.
        command
            .env_clear()
            .envs(&self.context.environment)
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        let (mut child, registration) = match orphans::spawn(&mut command) {
            Ok(spawned) => spawned,
            Err(error) => {
                let program = self.context.programs.supervisor.path().display();
                return failed(format!("cannot execute {program}: {}", in_words(&error)));
            }
        };
        let last = match (child.stdin.take(), child.stdout.take()) {
            (Some(mut control), Some(reports)) => {
                match timeout(self.context.start_timeout, control.write_all(&orders)).await {
                    // A supervisor that cannot read its orders tells why, or dies: both are seen below.
                    Ok(_) => {
                        let reports = BufReader::new(reports).lines();
                        self.attend(reports, control, spec.ready, None, Some(starting)).await
                    }
                    Err(_) => Last::NeverStarts,
                }
            }
            _ => Last::Nothing,
        };
        // Its standard input is closed by now, which ends a supervisor that is still there.
        let limit = self.context.end_timeout;
        let mut over = !last.hangs() && timeout(limit, child.wait()).await.is_ok();
        if !over {
            let _ = child.start_kill();
            over = timeout(limit, child.wait()).await.is_ok();
        }
        if over {
            registration.end();
        } else {
            tokio::spawn(async move {
                let _ = child.wait().await;
                registration.end();
            });
        }
        self.end_after(last).await
    }

    /// What has become of a process whose supervisor is gone. Kills what that has left.
    async fn end_after(&self, last: Last) -> ProcessEnd {
        const CAUSE: &str =
            "a file system that does not answer is the likely cause, such as a dead network mount";
        let end = match last {
            Last::Said(end) => return end,
            Last::Nothing => ProcessEnd::LaunchFailed { reason: "its supervisor died".into() },
            Last::NeverStarts => ProcessEnd::LaunchFailed {
                reason: format!("its supervisor did not come to start it: {CAUSE}"),
            },
            Last::NeverEnds => ProcessEnd::Killed {
                reason: format!("its supervisor did not come to end it in order: {CAUSE}"),
            },
        };
        if !orphans::kill_all(self.context.end_timeout).await {
            tracing::error!(process = %self.id, "something of it cannot be killed before a call into the kernel returns");
        }
        end
    }

    /// Until the supervisor has nothing more to say, or does not do what it is there for; closes the line to it. `first`: a report that
    /// has been read already. `starting`: dropped when the process runs.
    async fn attend(
        &mut self,
        mut reports: Lines<BufReader<impl AsyncRead + Unpin>>,
        mut control: impl AsyncWrite + Unpin,
        needs_ready: bool,
        mut first: Option<Report>,
        mut starting: Option<RwLockReadGuard<'_, ()>>,
    ) -> Last {
        let mut killed_for: Option<String> = None;
        let mut said: Vec<Report> = Vec::new();
        let mut start_by = Some(Instant::now() + self.context.start_timeout);
        // The deadline of an executor that has started and does not listen yet.
        let mut ready_by = None;
        let mut end_by: Option<Instant> = None;
        loop {
            let stop = tokio::select! {
                report = next_report(&mut first, &mut reports) => match report {
                    None => {
                        // A supervisor that has closed its pipe and still lives is broken: kill it.
                        send(&mut control, command::KILL).await;
                        return Last::Nothing;
                    }
                    Some(Report::Started { pid, facts }) => {
                        start_by = None;
                        ready_by = needs_ready.then(|| Instant::now() + self.context.ready_timeout);
                        tracing::debug!(process = %self.id, isolation = facts.table().label(), "in force");
                        self.tell(Event::Started { pid }).await;
                        drop(starting.take());
                        None
                    }
                    Some(Report::Ready { address }) if is_address(&address) => {
                        ready_by = None;
                        self.tell(Event::Ready { address }).await;
                        None
                    }
                    Some(Report::Ready { address }) => {
                        killed_for = Some(format!("it announced {address:?}, which is not HOST:PORT"));
                        Some(Stop::Now)
                    }
                    Some(report) => {
                        let is_last = report.is_last();
                        said.push(report);
                        if is_last {
                            let end = match (killed_for, end_of(&said, &self.id)) {
                                (Some(reason), Some(ProcessEnd::Exited { .. } | ProcessEnd::Signaled { .. })) => {
                                    Some(ProcessEnd::LaunchFailed { reason })
                                }
                                (_, end) => end,
                            };
                            return end.map_or(Last::Nothing, Last::Said);
                        }
                        None
                    }
                },
                Some(stop) = self.stops.recv() => Some(stop),
                () = at(ready_by) => {
                    let seconds = self.context.ready_timeout.as_secs_f32();
                    killed_for = Some(format!("it was not ready within {seconds} s"));
                    Some(Stop::Now)
                }
                () = at(start_by) => return Last::NeverStarts,
                () = at(end_by) => {
                    return if start_by.is_some() { Last::NeverStarts } else { Last::NeverEnds };
                }
            };
            if let Some(stop) = stop {
                ready_by = None;
                let (byte, grace) = match stop {
                    Stop::Gracefully if start_by.is_none() => (command::TERMINATE, grace(&self.id)),
                    Stop::Gracefully => (command::TERMINATE, Duration::ZERO),
                    Stop::Now => (command::KILL, Duration::ZERO),
                };
                send(&mut control, byte).await;
                let by = Instant::now() + grace + self.context.end_timeout;
                end_by = Some(end_by.map_or(by, |earlier| earlier.min(by)));
            }
        }
    }
}

/// How a supervisor has left off.
enum Last {
    Said(ProcessEnd),
    /// The supervisor has ended, and did not say how the process ended.
    Nothing,
    /// The supervisor hangs and has not started the process.
    NeverStarts,
    /// The supervisor hangs, although it was told to end the process.
    NeverEnds,
}

impl Last {
    fn hangs(&self) -> bool {
        matches!(self, Self::NeverStarts | Self::NeverEnds)
    }
}

/// Never, where there is no time.
async fn at(time: Option<Instant>) {
    match time {
        Some(time) => sleep_until(time).await,
        None => std::future::pending().await,
    }
}

fn grace(id: &ProcessId) -> Duration {
    match id {
        ProcessId::Executor(_) => EXECUTOR_GRACE,
        ProcessId::Driver { .. } => DRIVER_GRACE,
    }
}

/// Removes what is left of a process; one thing that cannot be removed keeps nothing else from it.
fn clear_up(groups: Option<Groups>, scratch: &[&Path]) -> Vec<String> {
    let removed_groups = groups.map_or(Ok(()), |groups| {
        orphans::kill_group(&groups);
        Group::made_by_another(groups.home, groups.name).remove()
    });
    let remove = |dir: &&Path| crate::scratch::ScratchDir::pin(dir).map_or(Ok(()), |dir| dir.remove());
    let removed_scratch = Vec::from_iter(scratch.iter().map(remove)).into_iter().collect();
    let failed = |what, result: io::Result<()>| {
        result.err().map(|error| format!("cannot remove its {what}: {}", in_words(&error)))
    };
    let errors = [failed("control group", removed_groups), failed("scratch directory", removed_scratch)];
    errors.into_iter().flatten().collect()
}

/// The end that a supervisor's last reports describe.
pub fn end_of(reports: &[Report], id: &ProcessId) -> Option<ProcessEnd> {
    let mut reason = None;
    for report in reports {
        match report {
            Report::Started { .. } | Report::Ready { .. } => {}
            Report::LaunchFailed { reason, .. } => {
                return Some(ProcessEnd::LaunchFailed { reason: reason.clone() });
            }
            Report::Exceeded(excess) => reason = Some(excess.in_words(id)),
            Report::Abandoned { lease_is_over: true, .. } => {
                reason = Some("its worker was gone, and the worker's lease ran out".to_owned());
            }
            Report::Abandoned { after_ms, .. } => {
                reason = Some(format!("its worker was gone for {} s (--adopt-within)", after_ms / 1000));
            }
            Report::Ended(end) => {
                return Some(match (reason, end) {
                    (Some(reason), _) => ProcessEnd::Killed { reason },
                    (None, End::ExitCode(code)) => ProcessEnd::Exited { code: *code },
                    (None, End::Signal(signal)) => ProcessEnd::Signaled { signal: *signal },
                });
            }
        }
    }
    None
}

/// An error means that the supervisor is gone, which its reports will show.
async fn send(control: &mut (impl AsyncWrite + Unpin), byte: u8) {
    let _ = control.write_all(&[byte]).await;
}

/// The next that this version understands: a supervisor of another may have more to say. `None` at the end.
pub async fn next_report(
    first: &mut Option<Report>,
    lines: &mut Lines<BufReader<impl AsyncRead + Unpin>>,
) -> Option<Report> {
    if let Some(report) = first.take() {
        return Some(report);
    }
    loop {
        let line = lines.next_line().await.ok()??;
        match serde_json::from_str(&line) {
            Ok(report) => return Some(report),
            Err(error) => tracing::warn!("what a supervisor says is not understood: {error}"),
        }
    }
}

/// Directories, script and orders. The error is in words for the user.
async fn prepare(context: &Context, mut launch: Launch, record: &LaunchRecord) -> Result<Spec, String> {
    let free = disk(context.workdir.root()).map_or(u64::MAX, |disk| disk.free_bytes);
    if free < FREE_BYTES_MIN {
        return Err(format!(
            "the worker's disk is full: {} left at {}, {} needed",
            MemorySize::from_mib(free >> 20),
            context.workdir.root().display(),
            MemorySize::from_mib(FREE_BYTES_MIN >> 20),
        ));
    }
    context.workdir.prepare(&launch.id).map_err(|error| error.to_string())?;
    let scratch = context.workdir.scratch(&launch.id);
    environment::add_identity(&context.environment, &mut launch.conf);
    let warehouse = if context.isolation.wishes().is_closed {
        Warehouse::prepare(&launch, &context.isolation).await?
    } else {
        // Nothing keeps anybody from the files here.
        launch.user.iter_mut().for_each(|user| user.is_trusted = true);
        None
    };
    let mut payload = payload::prepare(context, &launch, &scratch).await?;
    let (map_outputs, ports) = match &launch.id {
        ProcessId::Executor(executor) => {
            (Some(context.workdir.shuffle(&executor.application)), context.executor_ports)
        }
        ProcessId::Driver { .. } => (None, None),
    };
    let limits = LaunchLimits {
        id: &launch.id,
        resources: launch.resources,
        conf: &launch.conf,
        scratch: &scratch,
        map_outputs: map_outputs.as_deref(),
        ports,
        is_program: matches!(launch.id, ProcessId::Driver { .. })
            && launch.spec.as_ref().is_some_and(|spec| !spec.kind.needs_executors()),
        scratch_bytes_max: disk(context.workdir.root()).map_or(u64::MAX, |disk| disk.total_bytes / 10 * 8),
        shuffle: context.shuffle,
    };
    let mut sandbox = context.isolation.sandbox(&limits, &context.workdir)?;
    if sandbox != Sandbox::default() {
        // The worker runs its Python at each start, and other users' scripts run in it: no payload may change it.
        let Python { prefixes: mut python, packages, .. } = context.python().await;
        python.retain(|prefix| prefix.parent().is_some());
        // The same holds for its Sparks.
        python.extend(environment::spark_homes(&context.environment));
        sandbox.files.programs.extend(python.iter().cloned());
        sandbox.files.readable.extend(python);
        sandbox.files.readable.extend(packages);
        sandbox.files.readable.extend(environment::java_home(&context.environment));
        sandbox.files.readable.extend(environment::token_paths(&context.environment));
        sandbox.files.lent.clone_from(&payload.archives);
        sandbox.files.devices = context.inventory.devices(&launch.addresses);
    }
    if let Some(orders) = launch.conf.get(SHADOW_EXECUTORS.about.name) {
        confine_to_shadow(&mut sandbox, &launch.id, orders)?;
    }
    if let Some(warehouse) = warehouse {
        let private = context.workdir.private(&launch.id);
        if warehouse.access == Access::EngineOnly {
            context.workdir.prepare_private(&launch.id).map_err(|error| error.to_string())?;
            payload.trust(&private)?;
        }
        let added = warehouse.add_to(&mut sandbox, private, map_outputs);
        added.map_err(|error| {
            format!("cannot hand the warehouse's keys to the engine: {}", in_words(&error))
        })?;
    }
    let keep = Keep {
        dir: context.workdir.run(&launch.id),
        key: record.key.clone(),
        grace_ms: context.adopt_within.as_millis() as u64,
        lease: context.workdir.lease(),
    };
    let mut spec = orders(context, &launch.id, scratch, payload, sandbox, keep);
    spec.env.extend(crate::equipment::environment(&launch.addresses));
    Ok(spec)
}

fn confine_to_shadow(sandbox: &mut Sandbox, id: &ProcessId, orders: &str) -> Result<(), String> {
    let name = SHADOW_EXECUTORS.about.name;
    let orders: ExecutorOrders =
        serde_json::from_str(orders).map_err(|error| format!("{name} cannot be read: {error}"))?;
    if matches!(id, ProcessId::Driver { .. }) {
        return Err(format!("{name} is set by --shadow, whose driver runs in client mode"));
    }

    match sandbox.confine_to_shadow(orders.allowed_hosts) {
        true => Ok(()),
        false => Err("this worker cannot enforce a shadow run: its sandbox lacks mount namespaces or seccomp\n\
                      hint: `submit workers` says what each worker isolates; --master 'local[*]' needs no worker"
            .to_owned()),
    }
}

fn orders(
    context: &Context,
    id: &ProcessId,
    scratch: PathBuf,
    payload: Payload,
    sandbox: Sandbox,
    keep: Keep,
) -> Spec {
    let is_executor = matches!(id, ProcessId::Executor(_));
    let mut env = context.environment.clone();
    env.extend(payload.env.into_iter().map(|(name, value)| (name.to_owned(), value)));
    env.insert("TMPDIR".to_owned(), scratch.display().to_string());
    // A dedicated worker passes on its image's home, where libraries keep their models.
    env.entry("HOME".to_owned()).or_insert_with(|| scratch.display().to_string());
    let logs = context.workdir.logs(id);
    Spec {
        argv: payload.argv,
        program: payload.program,
        env,
        scratch_dir: scratch,
        stdout: logs.join("stdout"),
        stderr: logs.join("stderr"),
        // A driver's standard output is what its application was submitted for.
        logs: Logs { limits: context.logs, keeps_stdout: !is_executor },
        launch: Secret::new(payload.document),
        ready: is_executor,
        open_files_max: OPEN_FILES_MAX,
        grace_ms: grace(id).as_millis() as u64,
        lock: keep.dir.join(records::LOCK),
        keep: Some(keep),
        sandbox,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_that_stays_does_not_keep_the_scratch_directory() {
        use crate::sandbox::cgroup::Home;
        let dir = tempfile::tempdir().unwrap();
        let scratch = dir.path().join("work/app-1/executor-1");
        std::fs::create_dir_all(&scratch).unwrap();
        // A plain directory with something in it cannot be removed as a group.
        std::fs::create_dir_all(dir.path().join("groups/x/member")).unwrap();
        let home = Home { unified: Some(dir.path().join("groups")), ..Home::default() };
        let errors = clear_up(Some(Groups { home, name: "x".into() }), &[&scratch]);
        assert!(
            matches!(&errors[..], [error] if error.starts_with("cannot remove its control group")),
            "{errors:?}"
        );
        assert!(!dir.path().join("work/app-1").exists());
        assert_eq!(clear_up(None, &[&scratch]), Vec::<String>::new());
    }
}
