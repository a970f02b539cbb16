//! The real supervisor with the payload of `examples/hostile.rs`, at every level of isolation that this machine has.

use super::LIMIT;
use firesteel_common::Secret;
use firesteel_tests::cluster::binary;
use firesteel_tests::not_tested;
use firesteel_worker::sandbox::cgroup::{Controller, Group, Home, Membership};
use firesteel_worker::sandbox::excess::Excess;
use firesteel_worker::sandbox::facts::{Facts, Outcome};
use firesteel_worker::sandbox::files::{FileRules, hidden, place_of};
use firesteel_worker::sandbox::spec::{DiskLimit, Groups, Holds, Limits, MemoryLimit, Namespaces, Sandbox};
use firesteel_worker::supervisor::spec::{End, Keep, Report, Spec, command};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::Permissions;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::mpsc::{Receiver, channel};

/// Whom an unprivileged supervisor runs as: nobody.
const NOBODY: u32 = 65_534;
/// An application's own.
const OWN_USER: u32 = 700_123;
pub const PIDS_MAX: u64 = 64;
pub const MEMORY: MemoryLimit = MemoryLimit { asked_bytes: 64 << 20, overhead_bytes: 32 << 20 };
pub const SCRATCH_BYTES_MAX: u64 = 32 << 20;

/// Who makes the control groups, and where.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GroupKind {
    None,
    Own,
    /// By nobody, in directories that root has given away.
    Delegated,
}

/// A combination of means.
#[derive(Debug, Clone)]
pub struct Level {
    pub name: &'static str,
    pub as_nobody: bool,
    pub run_as: Option<u32>,
    pub namespaces: Namespaces,
    pub landlock: bool,
    pub groups: GroupKind,
    /// Only the directory of the tables may be written.
    pub confined: bool,
}

impl Level {
    const BEST: Self = Self {
        name: "root: namespaces, Landlock, control groups",
        as_nobody: false,
        run_as: None,
        namespaces: Namespaces::Privileged,
        landlock: true,
        groups: GroupKind::Own,
        confined: false,
    };

    fn all() -> Vec<Self> {
        let best = Self::BEST;
        let nobody =
            Self { as_nobody: true, namespaces: Namespaces::User, groups: GroupKind::None, ..best.clone() };
        vec![
            best.clone(),
            Self {
                name: "root: own user, confined, namespaces, Landlock, control groups",
                run_as: Some(OWN_USER),
                confined: true,
                ..best.clone()
            },
            Self {
                name: "root: namespaces without Landlock",
                landlock: false,
                groups: GroupKind::None,
                ..best.clone()
            },
            Self {
                name: "root: Landlock alone, control groups",
                namespaces: Namespaces::None,
                ..best.clone()
            },
            Self {
                name: "unprivileged: delegated control groups, user namespace, Landlock",
                groups: GroupKind::Delegated,
                ..nobody.clone()
            },
            Self { name: "unprivileged: user namespace, Landlock", ..nobody.clone() },
            Self {
                name: "unprivileged: confined, Landlock alone",
                confined: true,
                namespaces: Namespaces::None,
                ..nobody.clone()
            },
            Self { name: "unprivileged: plain", namespaces: Namespaces::None, landlock: false, ..nobody },
        ]
    }

    /// What the machine has to have for it, asked for without the sandbox. The error is what it lacks.
    fn prerequisites(&self) -> Result<(), String> {
        let is_root = rustix::process::geteuid().is_root();
        let lacks = |lacks: bool, what: &str| if lacks { Err(what.to_owned()) } else { Ok(()) };
        lacks(!self.as_nobody && !is_root, "the tests do not run as root")?;
        lacks(self.groups == GroupKind::Delegated && !is_root, "only root can delegate control groups")?;
        lacks(self.landlock && !has_landlock(), "this kernel has no Landlock, or it is switched off")?;
        match self.namespaces {
            Namespaces::None => {}
            Namespaces::Privileged => {
                let effective = rustix::thread::capabilities(None).map(|sets| sets.effective);
                let admin = effective.is_ok_and(|all| all.contains(rustix::thread::CapabilitySet::SYS_ADMIN));
                lacks(!admin, "root has no CAP_SYS_ADMIN")?;
            }
            Namespaces::User => {
                let mut command = as_nobody("unshare");
                command.args(["--user", "--pid", "--mount", "--fork", "true"]);
                let output = command.output().map_err(|error| format!("unshare does not run: {error}"))?;
                lacks(!output.status.success(), String::from_utf8_lossy(&output.stderr).trim())?;
            }
        }
        for controller in [Controller::Memory, Controller::Pids].iter().filter(|_| self.has_groups()) {
            lacks(!home().places.contains_key(controller), &home().why_not(*controller))?;
        }
        Ok(())
    }

    /// What does not work of it here.
    fn missing(&self) -> Option<String> {
        let mut run = Fixture::new(self, &["nothing"]).start();
        let facts = match run.next() {
            Some(Report::Started { facts, .. }) => *facts,
            other => return Some(format!("{other:?}")),
        };
        run.end();
        let wanted = |wanted: bool, outcome: &Outcome| match outcome {
            Outcome::Failed(why) if wanted => Some(why.clone()),
            Outcome::Skipped if wanted => Some("it was not tried".to_owned()),
            _ => None,
        };
        let namespaces = self.namespaces != Namespaces::None;
        let groups = self.groups != GroupKind::None;
        wanted(namespaces, &facts.pid_namespace)
            .or(wanted(namespaces, &facts.mounts))
            .or(wanted(self.landlock, &facts.landlock))
            .or(wanted(groups, &facts.memory_group))
            .or(wanted(groups, &facts.pids_group))
            .or(wanted(self.run_as.is_some(), &facts.own_user))
    }

    pub fn has_namespaces(&self) -> bool {
        self.namespaces != Namespaces::None
    }

    /// Whether anything keeps it from what its user may read and write, and from other processes of that user.
    pub fn hides(&self) -> bool {
        self.landlock || self.has_namespaces()
    }

    pub fn has_groups(&self) -> bool {
        self.groups != GroupKind::None
    }
}

/// The best level of this machine for the user of the tests.
pub fn best() -> &'static Level {
    &levels()[0]
}

fn has_landlock() -> bool {
    // SAFETY: with this flag (the last argument) the call reads no memory and makes no descriptor.
    unsafe { libc::syscall(libc::SYS_landlock_create_ruleset, std::ptr::null::<u8>(), 0usize, 1) > 0 }
}

/// A program that runs as nobody if the tests run as root.
fn as_nobody(program: &str) -> Command {
    if !rustix::process::geteuid().is_root() {
        return Command::new(program);
    }
    let mut command = Command::new("setpriv");
    let id = NOBODY.to_string();
    command.args(["--reuid", &id, "--regid", &id, "--clear-groups", "--inh-caps=-all", program]);
    command
}

/// What can be tested here; what cannot is printed once, with its reason.
pub fn levels() -> &'static [Level] {
    static LEVELS: OnceLock<Vec<Level>> = OnceLock::new();
    LEVELS.get_or_init(|| {
        let mut have = Vec::new();
        for level in Level::all() {
            match level.prerequisites() {
                Ok(()) => {
                    let missing = level.missing();
                    assert_eq!(missing, None, "{}: this machine has all that it takes", level.name);
                    have.push(level);
                }
                Err(why) => not_tested(&format!("the level {}: {why}", level.name)),
            }
        }
        assert!(!have.is_empty(), "no level can be tested here");
        let controllers = std::fs::read_to_string("/sys/fs/cgroup/cgroup.controllers").unwrap_or_default();
        if !controllers.contains("memory") {
            not_tested(
                "control groups of version 2: their controllers are bound to version 1 here; their files \
                 are played in the unit tests of sandbox::cgroup",
            );
        }
        have
    })
}

pub fn payload() -> PathBuf {
    let path = binary("firesteel-supervisor").with_file_name("examples").join("hostile");
    assert!(
        path.exists(),
        "no {}: run cargo test without --test, or cargo build --example hostile",
        path.display()
    );
    path
}

fn home() -> &'static Home {
    static HOME: OnceLock<Home> = OnceLock::new();
    HOME.get_or_init(|| Home::find(&Membership::own().expect("own groups"), std::process::id()))
}

/// Directories for groups that belong to nobody; removed when dropped.
#[derive(Debug)]
struct Delegation {
    home: Home,
    made: Vec<PathBuf>,
}

impl Delegation {
    fn new(name: &str) -> Self {
        let mut home = home().clone();
        let mut made = Vec::new();
        let mut give = |dir: &mut PathBuf| {
            *dir = dir.join(name);
            if !made.contains(dir) {
                let _ = std::fs::create_dir(&*dir);
                let _ = chown(&*dir, Some(NOBODY), Some(NOBODY));
                let _ = chown(dir.join("cgroup.procs"), Some(NOBODY), Some(NOBODY));
                made.push(dir.clone());
            }
        };
        home.places.values_mut().for_each(|place| give(&mut place.dir));
        home.unified.iter_mut().for_each(give);
        Self { home, made }
    }
}

impl Drop for Delegation {
    fn drop(&mut self) {
        for dir in &self.made {
            let _ = std::fs::remove_dir(dir);
        }
    }
}

/// A worker's directory with two applications, the first of which has a payload to run.
#[derive(Debug)]
pub struct Fixture {
    dir: tempfile::TempDir,
    pub spec: Spec,
    as_nobody: bool,
    supervisor: PathBuf,
    delegation: Option<Delegation>,
    group: Option<Groups>,
    /// In the arguments of everything that the payload forks.
    marker: String,
}

impl Fixture {
    pub fn new(level: &Level, what: &[&str]) -> Self {
        static NUMBER: AtomicU32 = AtomicU32::new(0);
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let name = format!("firesteel-test-{}-{number}", std::process::id());
        let dir = tempfile::Builder::new().prefix("firesteel-sandbox-").tempdir().unwrap();
        let path = |name: &str| dir.path().join(name);
        let scratch_dir = path("w/work/app-1/executor-1");
        for name in [
            "w/work/app-1/executor-1",
            "w/work/app-2/executor-1",
            "w/shuffle/app-1",
            "w/shuffle/app-2",
            "w/logs",
            "w/run/app-1/executor-1",
            "other/logs",
            "master/security",
            "tables",
            "bin",
        ] {
            std::fs::create_dir_all(path(name)).unwrap();
        }
        for name in [
            "w/work/app-2/executor-1/token",
            "w/shuffle/app-2/output",
            "w/lock",
            "tables/t",
            "bin/engine",
            "other/logs/stdout",
            "master/security/tokens",
        ] {
            std::fs::write(path(name), "precious").unwrap();
        }
        std::fs::set_permissions(dir.path(), Permissions::from_mode(0o755)).unwrap();
        if let Some(owner) =
            level.as_nobody.then_some(NOBODY).filter(|_| rustix::process::geteuid().is_root())
        {
            give(dir.path(), owner);
        }
        if let Some(user) = level.run_as {
            give(&path("tables"), user);
        }
        let delegation =
            (level.groups == GroupKind::Delegated).then(|| Delegation::new(&format!("{name}-d")));
        let group = match (level.groups, &delegation) {
            (GroupKind::None, _) => None,
            (_, Some(delegation)) => Some(Groups { home: delegation.home.clone(), name: name.clone() }),
            (_, None) => Some(Groups { home: home().clone(), name: name.clone() }),
        };
        // The build may be in a home that is closed to others.
        let open_to_others = |program: PathBuf| {
            if !level.as_nobody && level.run_as.is_none() {
                return program;
            }
            std::fs::create_dir_all(path("programs")).unwrap();
            let there = path("programs").join(program.file_name().unwrap());
            copy(&program, &there);
            there
        };
        let supervisor = open_to_others(binary("firesteel-supervisor"));
        let payload = open_to_others(payload());
        let argv =
            std::iter::once(payload.display().to_string()).chain(what.iter().map(|word| (*word).to_owned()));
        let disk = |holds, dir| DiskLimit { dir, holds, bytes_max: SCRATCH_BYTES_MAX };
        let sandbox = Sandbox {
            required: BTreeMap::new(),
            required_means: BTreeSet::new(),
            ports: None,
            refused_ports: BTreeSet::new(),
            run_as: level.run_as,
            warehouse_group: None,
            drop_privileges: true,
            namespaces: level.namespaces,
            mounts: level.namespaces != Namespaces::None,
            landlock: level.landlock,
            seccomp: true,
            shadow_hosts: None,
            files: FileRules {
                is_read_only: false,
                lent: Vec::new(),
                engine_only: None,
                devices: BTreeSet::new(),
                work_dir: Some(path("w")),
                own: vec![scratch_dir.clone(), path("w/shuffle/app-1")],
                readable: vec![payload.clone()],
                programs: vec![path("bin"), place_of(&payload)],
                data_dirs: level.confined.then(|| vec![path("tables")]),
                hidden: hidden(&BTreeSet::new()),
                needs_tmp: true,
            },
            groups: group.clone(),
            limits: Limits {
                memory: Some(MEMORY),
                pids_max: Some(PIDS_MAX),
                cpu_cores: Some(1),
                cpu_hard: false,
                disk: vec![
                    disk(Holds::Scratch, scratch_dir.clone()),
                    disk(Holds::MapOutputs, path("w/shuffle/app-1")),
                ],
                file_bytes_max: Some(SCRATCH_BYTES_MAX),
                free_floor_bytes: 0,
            },
        };
        let spec = Spec {
            argv: argv.chain([name.clone()]).collect(),
            program: None,
            env: BTreeMap::new(),
            stdout: path("stdout"),
            stderr: path("stderr"),
            logs: Default::default(),
            lock: path("supervisors.lock"),
            keep: Some(Keep {
                dir: path("w/run/app-1/executor-1"),
                key: Secret::new("key"),
                grace_ms: 0,
                lease: path("w/lease"),
            }),
            scratch_dir,
            launch: Secret::new("{}".to_owned()),
            ready: false,
            open_files_max: 256,
            grace_ms: 20_000,
            sandbox,
        };
        Self { dir, spec, as_nobody: level.as_nobody, supervisor, delegation, group, marker: name }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub fn text(&self, name: &str) -> String {
        self.path(name).display().to_string()
    }

    pub fn start(self) -> Run {
        let supervisor = &self.supervisor;
        let mut command =
            if self.as_nobody { as_nobody(supervisor.to_str().unwrap()) } else { Command::new(supervisor) };
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut control = child.stdin.take().unwrap();
        let mut orders = serde_json::to_vec(&self.spec).unwrap();
        orders.push(b'\n');
        control.write_all(&orders).unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let (sender, reports) = channel();
        // Ends with the supervisor.
        std::thread::spawn(move || {
            for line in lines.map_while(Result::ok) {
                let _ = sender.send(serde_json::from_str(&line).expect("a report"));
            }
        });
        Run { fixture: self, child, control: Some(control), reports }
    }

    /// To the payload's end.
    pub fn run(self) -> Ended {
        self.start().finish()
    }
}

/// By a process of its own: a fork of another test's would have the copy open for writing for a moment, and then it cannot be executed.
pub fn copy(program: &Path, to: &Path) {
    assert!(Command::new("cp").args([program, to]).status().unwrap().success(), "{}", to.display());
}

fn give(path: &Path, owner: u32) {
    chown(path, Some(owner), Some(owner)).unwrap();
    if path.is_dir() {
        for entry in std::fs::read_dir(path).unwrap() {
            give(&entry.unwrap().path(), owner);
        }
    }
}

/// A supervisor at work.
#[derive(Debug)]
pub struct Run {
    pub fixture: Fixture,
    child: Child,
    control: Option<ChildStdin>,
    reports: Receiver<Report>,
}

/// How it went.
#[derive(Debug)]
pub struct Ended {
    pub fixture: Fixture,
    pub output: String,
    pub facts: Facts,
    pub excess: Option<Excess>,
    pub end: End,
}

impl Run {
    /// `None` when the supervisor has ended.
    #[track_caller]
    pub fn next(&mut self) -> Option<Report> {
        use std::sync::mpsc::RecvTimeoutError::{Disconnected, Timeout};
        match self.reports.recv_timeout(LIMIT) {
            Ok(report) => Some(report),
            Err(Disconnected) => None,
            Err(Timeout) => panic!("the supervisor says nothing; {}", self.said()),
        }
    }

    fn said(&self) -> String {
        let read = |name: &str| std::fs::read_to_string(self.fixture.path(name)).unwrap_or_default();
        format!("the payload said {:?} and {:?}", read("stdout"), read("stderr"))
    }

    #[track_caller]
    pub fn started(&mut self) -> (u32, Facts) {
        match self.next() {
            Some(Report::Started { pid, facts }) => (pid, *facts),
            other => panic!("{other:?}; {}", self.said()),
        }
    }

    pub fn send(&mut self, byte: u8) {
        self.control.as_mut().unwrap().write_all(&[byte]).unwrap();
    }

    /// The worker is gone.
    pub fn close(&mut self) {
        self.control = None;
    }

    pub fn supervisor(&self) -> u32 {
        self.child.id()
    }

    /// Waits for a line of the payload.
    #[track_caller]
    pub fn says(&self, line: &str) {
        super::eventually(&format!("{line:?}; {}", self.said()), || {
            let text = std::fs::read_to_string(self.fixture.path("stdout")).ok()?;
            text.lines().any(|said| said == line).then_some(())
        });
    }

    pub fn kill(mut self) -> Ended {
        self.send(command::KILL);
        self.attend(None)
    }

    #[track_caller]
    pub fn finish(mut self) -> Ended {
        let (_, facts) = self.started();
        self.attend(Some(facts))
    }

    #[track_caller]
    pub fn attend(mut self, facts: Option<Facts>) -> Ended {
        let mut excess = None;
        let end = loop {
            match self.next() {
                Some(Report::Exceeded(what)) => excess = Some(what),
                Some(Report::Ended(end)) => break end,
                Some(Report::Ready { .. }) => {}
                other => panic!("{other:?}; {}", self.said()),
            }
        };
        let fixture = self.end();
        let output = std::fs::read_to_string(fixture.path("stdout")).unwrap_or_default();
        Ended { fixture, output, facts: facts.unwrap_or_default(), excess, end }
    }

    /// Waits for the supervisor's end and looks whether anything is left.
    #[track_caller]
    pub fn end(mut self) -> Fixture {
        while self.next().is_some() {}
        self.child.wait().unwrap();
        self.fixture.assert_nothing_left();
        self.fixture
    }
}

impl Fixture {
    #[track_caller]
    pub fn assert_nothing_left(&self) {
        assert_eq!(with_argument(&self.marker), Vec::<u32>::new(), "processes are left");
        if let Some(groups) = &self.group {
            let group = Group::made_by_another(groups.home.clone(), groups.name.clone());
            for entry in group.entries() {
                assert!(!entry.members_file.exists(), "a group is left: {}", entry.members_file.display());
            }
        }
        assert!(!self.path("w/work/app-1").exists(), "its directory is left");
        for name in [
            "w/shuffle/app-2/output",
            "w/work/app-2/executor-1/token",
            "bin/engine",
            "other/logs/stdout",
            "master/security/tokens",
        ] {
            assert_eq!(std::fs::read_to_string(self.path(name)).unwrap(), "precious");
        }
    }
}

/// Live processes that were started with this argument.
pub fn with_argument(argument: &str) -> Vec<u32> {
    let pids = std::fs::read_dir("/proc").unwrap().filter_map(|e| e.ok()?.file_name().to_str()?.parse().ok());
    pids.filter(|pid: &u32| {
        let bytes = std::fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        bytes.split(|b| *b == 0).any(|word| word == argument.as_bytes()) && super::is_alive(*pid)
    })
    .collect()
}

impl Ended {
    /// Lines like `WHAT: OUTCOME`.
    pub fn outcomes(&self) -> Vec<(&str, &str)> {
        self.output.lines().filter_map(|line| line.rsplit_once(": ")).collect()
    }

    #[track_caller]
    pub fn outcome(&self, what: &str) -> &str {
        let found = self.outcomes().into_iter().find(|(tried, _)| *tried == what);
        found.unwrap_or_else(|| panic!("no {what:?} in {:?}", self.output)).1
    }
}
