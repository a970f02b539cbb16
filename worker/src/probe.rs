//! What this machine can promise, found out by running a real child through the whole path.

use crate::programs::{Program, Programs};
use crate::sandbox::axis::{Axis, Mode, Shortfall, State, Table};
use crate::sandbox::cgroup::{Home, Membership};
use crate::sandbox::facts::{Facts, Means};
use crate::sandbox::files::{FileRules, RESOLVER, hidden, home_in_passwd, place_of, started};
use crate::sandbox::inside::{Complaint, PROBE_FLAG};
use crate::sandbox::spec::{DiskLimit, Groups, Holds, Limits, MemoryLimit, Namespaces, Sandbox};
use crate::sandbox::users::{UserRange, Users};
use crate::shuffle;
use crate::supervisor::in_words;
use crate::supervisor::spec::{End, Report, Spec};
use crate::workdir::WorkDir;
use firesteel_common::settings::CPU_HARD;
use firesteel_common::{PortRange, ProcessId, Resources, Secret, hex};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

/// Processes and threads of one payload, at least. An executor has a few per core and up to 512 for blocking calls.
const PIDS_MIN: u64 = 2048;
const PIDS_PER_CORE: u64 = 64;
/// What an application's map outputs may take beyond their quota, which the executors keep by themselves: they count bytes, and files
/// take whole blocks.
const QUOTA_MARGIN_BYTES: u64 = 256 << 20;
/// Trusted certificates, wherever they are.
const CERTIFICATES: [&str; 2] = ["SSL_CERT_FILE", "SSL_CERT_DIR"];
/// The limit of a launch whose payload does nothing. The next try has more.
const PROBE_TIMEOUT: Duration = Duration::from_secs(20);
const PROBE_TRIES: u32 = 3;
const PROBE_MEMORY_MIB: u64 = 64;
const PROBE_DISK_BYTES: u64 = 1 << 30;

/// What the operator wants.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Wishes {
    pub mode: Mode,
    /// A payload gets only what is named, and users' code no guarded warehouse. Otherwise the worker does not start.
    pub is_closed: bool,
    /// The file with the keys of a guarded warehouse in a store.
    pub warehouse_keys: Option<PathBuf>,
    /// Directories of tables; `None`: anywhere.
    pub data_dirs: Option<Vec<PathBuf>>,
    pub run_as: Option<UserRange>,
    /// TCP ports that nothing here may connect to.
    pub refused_ports: BTreeSet<u16>,
    /// Hidden from all, beside what always is: the worker's own keys, and what the operator names.
    pub hidden: Vec<PathBuf>,
}

/// Why a worker does not offer itself.
#[derive(Debug, thiserror::Error)]
pub enum ProbeError {
    #[error("--sandbox require is not met:{}", lines(.0))]
    Refused(Vec<Shortfall>),
    // All jobs of a cluster with security need this, so the worker would be of no use to the scheduler. Its operator hears it at once.
    #[error("this machine cannot keep jobs from keys and from other users' tables: {0}")]
    Open(String),
    #[error("--run-as needs a worker that runs as root")]
    RunAs,
    #[error("nothing can be launched here: {0}")]
    Unusable(String),
    #[error("a launch that does nothing did not end, {} times in a row, the last time within {} s", PROBE_TRIES, .0.as_secs())]
    Slow(Duration),
    #[error("cannot {what}: {source}")]
    System { what: &'static str, source: io::Error },
}

fn lines(shortfalls: &[Shortfall]) -> String {
    shortfalls.iter().map(|shortfall| format!("\n  {shortfall}")).collect()
}

impl ProbeError {
    /// A way out; empty when there is none to name.
    pub fn hint(&self) -> String {
        match self {
            Self::Refused(shortfalls) => {
                let mut remedies: Vec<String> =
                    shortfalls.iter().map(|s| format!("{}: {}", s.axis, s.axis.remedy())).collect();
                remedies.push("or require less: --sandbox require=AXIS[,AXIS…]".to_owned());
                // Below each other, behind `hint: `.
                remedies.join("\n      ")
            }
            Self::Open(_) => {
                "use Linux 5.19 or later with Landlock switched on, or accept with --insecure-jobs that every job may do what this user may"
                    .to_owned()
            }
            Self::RunAs => "leave --run-as out: applications then share the worker's user".to_owned(),
            Self::Unusable(_) => "try --sandbox none to see whether the sandbox is the cause".to_owned(),
            Self::Slow(_) => {
                "start the worker again when the machine is less busy; if that does not help, look for a mount that does not answer"
                    .to_owned()
            }
            Self::System { .. } => String::new(),
        }
    }
}

/// How payloads are isolated here, and what that amounts to.
#[derive(Debug)]
pub struct Isolation {
    template: Sandbox,
    table: Table,
    wishes: Wishes,
    users: Option<Users>,
    group_prefix: String,
    home: Option<Home>,
    launches: AtomicU64,
}

impl Isolation {
    /// `--sandbox none`.
    pub fn none() -> Self {
        Self {
            template: Sandbox::default(),
            table: Facts::default().table(),
            wishes: Wishes::default(),
            users: None,
            group_prefix: String::new(),
            home: None,
            launches: AtomicU64::new(0),
        }
    }

    /// What a launch achieves, or it fails.
    pub fn table(&self) -> &Table {
        &self.table
    }

    pub fn wishes(&self) -> &Wishes {
        &self.wishes
    }

    /// With `--run-as`: the group through which applications of any user id share the warehouse.
    pub fn shared_group(&self) -> Option<u32> {
        self.template.run_as
    }

    /// At the end of this process: leaves the control group as it was found.
    pub fn leave(&self) {
        if let Some(Err(error)) = self.home.as_ref().map(|home| home.leave(std::process::id())) {
            tracing::warn!("cannot leave the control group as it was: {}", in_words(&error));
        }
    }

    /// Removes control groups of an earlier run in which nothing runs any more.
    pub fn sweep(&self) -> usize {
        self.home.as_ref().map_or(0, |home| home.sweep(&self.group_prefix))
    }

    /// Control groups of an earlier run in which something runs.
    pub fn groups_left(&self) -> Vec<Groups> {
        let Some(home) = &self.home else { return Vec::new() };
        let names = home.groups(&self.group_prefix).into_iter();
        names.map(|name| Groups { home: home.clone(), name }).collect()
    }

    /// The orders for one launch. The error is in words for the user.
    pub fn sandbox(&self, launch: &LaunchLimits<'_>, workdir: &WorkDir) -> Result<Sandbox, String> {
        if self.template == Sandbox::default() {
            return Ok(Sandbox::default());
        }
        let mut sandbox = self.template.clone();
        sandbox.limits = launch.limits();
        sandbox.ports = launch.ports;
        sandbox.files.needs_tmp = launch.is_program;
        sandbox.files.own = launch.own().map(Path::to_owned).collect();
        if let Some(home) = &self.home {
            let number = self.launches.fetch_add(1, Ordering::Relaxed);
            let name = format!("{}{}-{number}", self.group_prefix, std::process::id());
            sandbox.groups = Some(Groups { home: home.clone(), name });
        }
        if let Some(users) = &self.users {
            let directories = [workdir.scratch_root(), workdir.shuffle_root()];
            let id = users.user(launch.id.application(), &directories);
            sandbox.run_as = Some(id.ok_or("every user id of the worker's --run-as range is taken")?);
        }
        Ok(sandbox)
    }
}

/// What decides about the limits of a launch.
#[derive(Debug)]
pub struct LaunchLimits<'a> {
    pub id: &'a ProcessId,
    pub resources: Resources,
    pub conf: &'a BTreeMap<String, String>,
    pub scratch: &'a Path,
    /// Of its application, if it writes any.
    pub map_outputs: Option<&'a Path>,
    /// On which it shall listen.
    pub ports: Option<PortRange>,
    /// The application's own, not the engine.
    pub is_program: bool,
    pub scratch_bytes_max: u64,
    pub shuffle: shuffle::Limits,
}

impl LaunchLimits<'_> {
    fn own(&self) -> impl Iterator<Item = &Path> {
        [self.scratch].into_iter().chain(self.map_outputs)
    }

    fn limits(&self) -> Limits {
        let scratch = DiskLimit {
            dir: self.scratch.to_owned(),
            holds: Holds::Scratch,
            bytes_max: self.scratch_bytes_max,
        };
        let quota = self.shuffle.quota_bytes;
        let map_outputs = self.map_outputs.map(|dir| DiskLimit {
            dir: dir.to_owned(),
            holds: Holds::MapOutputs,
            bytes_max: quota.saturating_add(QUOTA_MARGIN_BYTES.max(quota / 10)),
        });
        let is_executor = matches!(self.id, ProcessId::Executor(_));
        Limits {
            memory: Some(MemoryLimit::for_memory_mib(self.resources.memory_mib)),
            pids_max: Some(PIDS_MIN.max(u64::from(self.resources.cores) * PIDS_PER_CORE)),
            cpu_cores: Some(self.resources.cores),
            cpu_hard: is_executor && CPU_HARD.read(self.conf).unwrap_or(false),
            disk: [scratch].into_iter().chain(map_outputs).collect(),
            // Tables may be as large as their disk.
            file_bytes_max: None,
            // The engine keeps twice as much free, so its tasks fail first, with a reason of their own.
            free_floor_bytes: self.shuffle.free_floor_bytes / 2,
        }
    }
}

/// Where things are.
#[derive(Debug)]
pub struct Places<'a> {
    pub workdir: &'a WorkDir,
    pub programs: &'a Programs,
}

/// Finds the strongest isolation in which a payload can still do its work.
pub async fn probe(wishes: &Wishes, places: &Places<'_>) -> Result<Isolation, ProbeError> {
    let is_root = rustix::process::geteuid().is_root();
    if wishes.run_as.is_some() && !is_root {
        return Err(ProbeError::RunAs);
    }
    if wishes.mode == Mode::None {
        return Ok(Isolation::none());
    }
    let membership = Membership::own().map_err(|source| ProbeError::System {
        what: "find out in which control groups this process is",
        source,
    })?;
    let mut home = Home::find(&membership, std::process::id());
    let group_prefix = group_prefix(places.workdir)
        .map_err(|source| ProbeError::System { what: "look at the work directory", source })?;
    // Groups of an earlier run, in which nothing runs any more.
    home.sweep(&group_prefix);
    let mut unusable = Vec::new();
    for candidate in candidates(wishes, is_root, places) {
        let groups =
            Groups { home: home.clone(), name: format!("{group_prefix}probe-{}", std::process::id()) };
        match settle(candidate, &groups, places).await {
            Ok((candidate, facts, complaints)) => {
                let (mut template, table) = promise(candidate, &facts, &complaints);
                if facts.pid_namespace.is_done() {
                    home = home.without_kill_groups();
                    if home.unified.is_none() {
                        template.required_means.remove(&Means::KillGroup);
                    }
                }
                for reason in &unusable {
                    tracing::warn!("a stronger isolation does not work here: {reason}");
                }
                let refusals = wishes.mode.refusals(&table);
                if !refusals.is_empty() {
                    return Err(ProbeError::Refused(refusals));
                }
                let complaint = complaints.iter().find(|complaint| complaint.axis == Axis::Files);
                let why_open = facts.why_not_closed().or_else(|| Some(complaint?.what.clone()));
                if let Some(why) = why_open.filter(|_| wishes.is_closed) {
                    return Err(ProbeError::Open(why));
                }
                let users = template.run_as.and(wishes.run_as).map(Users::new);
                return Ok(Isolation {
                    template,
                    table,
                    wishes: wishes.clone(),
                    users,
                    group_prefix,
                    home: Some(home),
                    // Groups of a run before may still be in use, and process ids come again.
                    launches: AtomicU64::new(u64::from(rand::random::<u32>()) << 20),
                });
            }
            Err(Unfit::Payload(reason)) => unusable.push(reason),
            // A slow start says nothing about the isolation. A weaker candidate would be in force for the worker's whole life.
            Err(Unfit::Slow(limit)) => return Err(ProbeError::Slow(limit)),
        }
    }
    Err(ProbeError::Unusable(unusable.join("; ")))
}

/// Why an isolation is not taken.
#[derive(Debug, PartialEq, Eq)]
enum Unfit {
    /// A payload cannot work with it; the reason.
    Payload(String),
    /// The machine is too slow to tell. The longest time that a try had.
    Slow(Duration),
}

/// Runs a payload with `candidate`, and again without the means that did not work, until all that is asked for does: the others may
/// have to do their part in another way then, and the payload has to be able to live with that, too.
async fn settle(
    mut candidate: Sandbox,
    groups: &Groups,
    places: &Places<'_>,
) -> Result<(Sandbox, Facts, Vec<Complaint>), Unfit> {
    let mut earlier = Facts::default();
    loop {
        let mut tries = 0;
        let probed = patiently(PROBE_TIMEOUT, async || {
            tries += 1;
            // A try that did not end in time has left its group.
            let groups = Groups { name: format!("{}-{tries}", groups.name), ..groups.clone() };
            run(Sandbox { groups: Some(groups), ..candidate.clone() }, places).await
        });
        let (facts, complaints) = probed.await?;
        let facts = facts.after(&earlier);
        let works = working(&candidate, &facts);
        if works == candidate {
            return Ok((candidate, facts, complaints));
        }
        (candidate, earlier) = (works, facts);
    }
}

/// Tries again what does not end in time.
async fn patiently<T>(
    first: Duration,
    mut attempt: impl AsyncFnMut() -> Result<T, String>,
) -> Result<T, Unfit> {
    for limit in (1..=PROBE_TRIES).map(|number| first * number) {
        match tokio::time::timeout(limit, attempt()).await {
            Ok(result) => return result.map_err(Unfit::Payload),
            Err(_) => tracing::warn!("a launch that does nothing did not end within {} s", limit.as_secs()),
        }
    }
    Err(Unfit::Slow(first * PROBE_TRIES))
}

/// `candidate` without the means that did not work.
fn working(candidate: &Sandbox, facts: &Facts) -> Sandbox {
    Sandbox {
        run_as: candidate.run_as.filter(|_| facts.own_user.is_done()),
        mounts: candidate.mounts && facts.mounts.is_done(),
        namespaces: if facts.pid_namespace.is_done() { candidate.namespaces } else { Namespaces::None },
        landlock: candidate.landlock && facts.landlock.is_done(),
        seccomp: candidate.seccomp && facts.seccomp.is_done(),
        ..candidate.clone()
    }
}

/// Tells the groups of this worker from those of others below the same group. A worker that starts kills what runs in
/// groups of its prefix. So the prefix stands for the directory that it has locked, and its path does not suffice:
/// workers in other mount namespaces may have the same one.
fn group_prefix(workdir: &WorkDir) -> std::io::Result<String> {
    use sha2::{Digest, Sha256};
    use std::os::unix::fs::MetadataExt;
    let directory = std::fs::metadata(workdir.root())?;
    let digest =
        Sha256::digest(format!("{}:{}:{}", directory.dev(), directory.ino(), workdir.root().display()));
    Ok(format!("firesteel-{}-", hex(&digest[..5])))
}

/// From the strongest to the weakest. What the kernel refuses is noted in the facts and needs no candidate of its own; these are
/// for what it grants and the payload cannot live with, as a directory that its own user cannot reach.
fn candidates(wishes: &Wishes, is_root: bool, places: &Places<'_>) -> Vec<Sandbox> {
    let programs = [&places.programs.supervisor, &places.programs.engine].map(Program::path);
    let certificates = CERTIFICATES.iter().filter_map(std::env::var_os).map(PathBuf::from);
    let passwd = std::fs::read_to_string("/etc/passwd").unwrap_or_default();
    let homes =
        std::env::home_dir().into_iter().chain(home_in_passwd(&passwd, rustix::process::geteuid().as_raw()));
    let homes: BTreeSet<PathBuf> = homes.flat_map(|home| by_all_names([home])).collect();
    // Where a master of this user keeps its state, if not in the home.
    let state_home = std::env::var_os("XDG_STATE_HOME").map(PathBuf::from).filter(|home| home.is_absolute());
    let best = Sandbox {
        required: BTreeMap::new(),
        required_means: BTreeSet::new(),
        run_as: wishes.run_as.map(UserRange::first),
        warehouse_group: None,
        drop_privileges: true,
        namespaces: if is_root { Namespaces::Privileged } else { Namespaces::User },
        mounts: true,
        landlock: true,
        ports: None,
        refused_ports: wishes.refused_ports.clone(),
        seccomp: true,
        shadow_hosts: None,
        files: FileRules {
            is_read_only: false,
            work_dir: Some(places.workdir.root().to_owned()),
            own: Vec::new(),
            lent: Vec::new(),
            engine_only: None,
            devices: BTreeSet::new(),
            readable: programs
                .map(Path::to_owned)
                .into_iter()
                .chain(certificates)
                .chain([PathBuf::from(RESOLVER)])
                .collect(),
            programs: by_all_names(
                programs
                    .map(place_of)
                    .into_iter()
                    // Also where a link leads.
                    .chain(
                        programs
                            .iter()
                            .filter_map(|path| path.canonicalize().ok())
                            .map(|path| place_of(&path)),
                    )
                    .chain(started(&homes)),
            ),
            data_dirs: wishes.data_dirs.clone(),
            needs_tmp: true,
            hidden: by_all_names(
                hidden(&homes)
                    .into_iter()
                    .chain(state_home.map(|home| home.join("firesteel")))
                    .chain(wishes.hidden.iter().cloned()),
            ),
        },
        groups: None,
        limits: Limits {
            memory: Some(MemoryLimit::for_memory_mib(PROBE_MEMORY_MIB)),
            pids_max: Some(PIDS_MIN),
            cpu_cores: Some(1),
            ..Limits::default()
        },
    };
    let same_user = Sandbox { run_as: None, ..best.clone() };
    let no_mounts = Sandbox { mounts: false, ..same_user.clone() };
    let no_namespaces = Sandbox { namespaces: Namespaces::None, ..no_mounts.clone() };
    let no_landlock = Sandbox { landlock: false, ..no_namespaces.clone() };
    let mut all = vec![best, same_user, no_mounts, no_namespaces, no_landlock];
    all.dedup();
    all
}

/// Each path as it is given and without links.
fn by_all_names(paths: impl IntoIterator<Item = PathBuf>) -> Vec<PathBuf> {
    let names =
        paths.into_iter().flat_map(|path| [path.canonicalize().unwrap_or_else(|_| path.clone()), path]);
    names.collect::<BTreeSet<_>>().into_iter().collect()
}

/// What every launch has to achieve from now on, and how.
fn promise(candidate: Sandbox, facts: &Facts, complaints: &[Complaint]) -> (Sandbox, Table) {
    let mut table = facts.table();
    for complaint in complaints {
        table.set(
            complaint.axis,
            State::Off,
            format!("it was put in force without an error, but {}", complaint.what),
        );
    }
    let sandbox = Sandbox { required: table.states(), required_means: facts.means(), ..candidate };
    (sandbox, table)
}

/// Runs the probing payload. The error says why a payload cannot work like this.
async fn run(mut sandbox: Sandbox, places: &Places<'_>) -> Result<(Facts, Vec<Complaint>), String> {
    let scratch = places.workdir.scratch_root().join("probe").join("probe");
    let words = |error: io::Error| format!("cannot prepare a probe: {}", in_words(&error));
    let _ = crate::scratch::remove_tree(&scratch);
    std::fs::create_dir_all(&scratch).map_err(words)?;
    let (stdout, stderr) = (places.workdir.root().join("probe.out"), places.workdir.root().join("probe.err"));
    for path in [&stdout, &stderr] {
        match std::fs::remove_file(path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(words(error)),
            _ => {}
        }
    }
    sandbox.files.own = vec![scratch.clone()];
    sandbox.limits.disk =
        vec![DiskLimit { dir: scratch.clone(), holds: Holds::Scratch, bytes_max: PROBE_DISK_BYTES }];
    let supervisor = &places.programs.supervisor;
    let text = |path: &Path| path.display().to_string();
    let spec = Spec {
        argv: vec![
            text(supervisor.path()),
            PROBE_FLAG.to_owned(),
            text(&places.workdir.root().join("lock")),
            text(places.programs.engine.path()),
        ],
        program: supervisor.descriptor(),
        env: BTreeMap::new(),
        scratch_dir: scratch,
        stdout: stdout.clone(),
        stderr: stderr.clone(),
        logs: Default::default(),
        launch: Secret::new(String::new()),
        ready: false,
        open_files_max: 256,
        grace_ms: 1000,
        lock: places.workdir.supervisors_lock(),
        keep: None,
        sandbox,
    };
    let (facts, end) = attend(&spec, supervisor).await?;
    let said = std::fs::read_to_string(&stdout).unwrap_or_default();
    let complained = std::fs::read_to_string(&stderr).unwrap_or_default();
    let _ = std::fs::remove_file(&stdout);
    let _ = std::fs::remove_file(&stderr);
    match end {
        End::ExitCode(0) => serde_json::from_str(&said)
            .map(|complaints| (facts, complaints))
            .map_err(|error| format!("a probe said {said:?}: {error}")),
        end => Err(format!("a payload cannot work: {} ({end:?})", complained.trim())),
    }
}

async fn attend(spec: &Spec, supervisor: &Program) -> Result<(Facts, End), String> {
    let words = |error: io::Error| format!("cannot run a supervisor: {}", in_words(&error));
    let mut child = supervisor
        .command()
        .env_clear()
        .process_group(0)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .map_err(words)?;
    let mut orders = serde_json::to_vec(spec).map_err(|error| error.to_string())?;
    orders.push(b'\n');
    // Held open: its end would end the payload.
    let mut control = child.stdin.take().ok_or("a supervisor has no standard input")?;
    let _ = control.write_all(&orders).await;
    let mut reports =
        BufReader::new(child.stdout.take().ok_or("a supervisor has no standard output")?).lines();
    let mut in_force = None;
    let mut outcome = Err("a supervisor ended without a word".to_owned());
    while let Some(line) = reports.next_line().await.map_err(words)? {
        match serde_json::from_str(&line) {
            Ok(Report::Started { facts, .. }) => in_force = Some(*facts),
            Ok(Report::LaunchFailed { reason, .. }) => outcome = Err(reason),
            Ok(Report::Ended(end)) => outcome = in_force.take().map(|f| (f, end)).ok_or(line),
            Ok(Report::Ready { .. } | Report::Exceeded(_) | Report::Abandoned { .. }) => {}
            Err(error) => outcome = Err(format!("a supervisor said {line:?}: {error}")),
        }
    }
    let _ = child.wait().await;
    outcome
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sandbox::facts::Outcome;

    #[test]
    fn another_work_directory_at_the_same_path_has_other_groups() {
        let parent = tempfile::tempdir().unwrap();
        let path = parent.path().join("work");
        let prefix = || group_prefix(&WorkDir::open(&path).unwrap()).unwrap();
        let first = prefix();
        assert_eq!(prefix(), first, "a restarted worker finds its groups");

        std::fs::rename(&path, parent.path().join("hidden")).unwrap();
        assert_ne!(prefix(), first);
    }

    #[tokio::test]
    async fn a_slow_machine_says_nothing_about_an_isolation() {
        let tries = std::cell::Cell::new(0);
        let after = |slow: u32, result: Result<(), String>| {
            tries.set(0);
            let tries = &tries;
            patiently(Duration::from_millis(1), async move || {
                tries.set(tries.get() + 1);
                if tries.get() <= slow {
                    std::future::pending::<()>().await;
                }
                result.clone()
            })
        };
        assert_eq!(after(PROBE_TRIES - 1, Ok(())).await, Ok(()));
        assert_eq!(after(1, Err("no".into())).await, Err(Unfit::Payload("no".into())));
        assert_eq!(tries.get(), 2);
        assert!(matches!(after(PROBE_TRIES, Ok(())).await, Err(Unfit::Slow(_))));
    }

    #[test]
    fn what_does_not_hold_is_not_promised() {
        let facts = Facts {
            seccomp: Outcome::Done,
            landlock: Outcome::Done,
            landlock_abi: 7,
            mounts: Outcome::Failed("no".into()),
            pid_namespace: Outcome::Failed("no".into()),
            ..Facts::default()
        };
        let complaint = Complaint { axis: Axis::Syscalls, what: "unshare was allowed".into() };
        let candidate = Sandbox {
            mounts: true,
            landlock: true,
            seccomp: true,
            namespaces: Namespaces::User,
            ..Sandbox::default()
        };
        let (sandbox, table) = promise(working(&candidate, &facts), &facts, &[complaint]);
        assert_eq!(table.state(Axis::Syscalls), State::Off);
        assert_eq!(table.state(Axis::Files), State::Partial);
        assert!(!sandbox.mounts && sandbox.landlock && sandbox.namespaces == Namespaces::None);
        assert_eq!(sandbox.required[&Axis::Files], State::Partial);
        assert_eq!(sandbox.required_means, [Means::Landlock, Means::Seccomp].into());
        assert_eq!(working(&sandbox, &facts), sandbox, "all that is asked for works");
    }

    #[test]
    fn limits_grow_with_the_cores_and_count_all_that_is_the_payloads_own() {
        let id = ProcessId::from_name("app-1".parse().unwrap(), "executor-3").unwrap();
        let limits = |cores, quota_bytes| {
            let conf = BTreeMap::new();
            let launch = LaunchLimits {
                id: &id,
                resources: Resources::new(cores, 512),
                conf: &conf,
                scratch: Path::new("/w/s"),
                map_outputs: Some(Path::new("/w/m")),
                ports: None,
                is_program: false,
                scratch_bytes_max: 7,
                shuffle: shuffle::Limits { quota_bytes, free_floor_bytes: 8 },
            };
            launch.limits()
        };
        assert_eq!(limits(1, 1).pids_max, Some(2048));
        assert_eq!(limits(128, 1).pids_max, Some(8192));
        let disk = limits(1, 10 << 30).disk;
        assert_eq!((disk[0].holds, disk[0].bytes_max), (Holds::Scratch, 7));
        assert_eq!((disk[1].holds, disk[1].bytes_max), (Holds::MapOutputs, 11 << 30));
        assert_eq!(limits(1, u64::MAX).disk[1].bytes_max, u64::MAX);
    }

    #[test]
    fn a_refusal_names_every_axis_and_its_remedy() {
        let mode: Mode = "require=memory,files".parse().unwrap();
        let error = ProbeError::Refused(mode.refusals(&Facts::default().table()));
        assert!(error.to_string().contains("memory is OFF instead of ENFORCED"), "{error}");
        assert!(error.hint().contains("Delegate=yes") && error.hint().contains("--data-dir"));
    }
}
