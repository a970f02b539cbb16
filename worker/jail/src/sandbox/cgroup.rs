//! Control groups, versions 1 and 2, by their files.
//!
//! A payload's groups are directly below the group that the worker itself was started in: what limits the worker limits its
//! payloads. In version 2 a group with processes cannot hand controllers down, so the worker first moves itself into a leaf
//! ([`Home::find`]); that works where the group was delegated to it and holds nobody else.
//!
//! Every path may be below another root, so that the files of either version can be played in tests.

use super::spec::Limits;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// What a group can limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Controller {
    Memory,
    Pids,
    Cpu,
}

impl Controller {
    pub const ALL: [Self; 3] = [Self::Memory, Self::Pids, Self::Cpu];

    pub fn name(self) -> &'static str {
        match self {
            Self::Memory => "memory",
            Self::Pids => "pids",
            Self::Cpu => "cpu",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Version {
    V1,
    V2,
}

/// A directory in which groups can be made.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Place {
    pub version: Version,
    pub dir: PathBuf,
}

/// Where the groups of payloads go, for each controller that there is; a reason where there is none.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Home {
    pub places: BTreeMap<Controller, Place>,
    /// The version 2 hierarchy: its groups can be killed as one, also when it has no controllers.
    pub unified: Option<PathBuf>,
    pub why_not: BTreeMap<Controller, String>,
}

/// The groups that a process is in.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Membership {
    v1: BTreeMap<Controller, PathBuf>,
    v2: Option<PathBuf>,
}

/// Where the worker itself goes in version 2.
const LEAF: &str = "daemon";
/// Linux's and Docker's period.
const QUOTA_PERIOD_US: u64 = 100_000;
/// The weight of a group with one core, in version 1 and 2.
const SHARES_PER_CORE: u64 = 1024;
const WEIGHT_PER_CORE: u64 = 100;

impl Membership {
    /// From `/proc/self/cgroup` and `/proc/self/mountinfo`; `root` goes before every mount point.
    pub fn parse(cgroup: &str, mountinfo: &str, root: &Path) -> Self {
        // (controllers, of which "" means version 2) → (mount point, what of the hierarchy is mounted there)
        let mut mounts: Vec<(Vec<&str>, PathBuf, &str)> = Vec::new();
        for line in mountinfo.lines() {
            let Some((head, tail)) = line.split_once(" - ") else { continue };
            let (head, mut tail) = (head.split(' ').collect::<Vec<_>>(), tail.split(' '));
            let (Some(&mounted), Some(&point)) = (head.get(3), head.get(4)) else { continue };
            let point = root.join(point.trim_start_matches('/'));
            match (tail.next(), tail.nth(1)) {
                (Some("cgroup2"), _) => mounts.push((vec![""], point, mounted)),
                (Some("cgroup"), Some(options)) => {
                    mounts.push((options.split(',').collect(), point, mounted))
                }
                _ => {}
            }
        }
        let mut found = Self::default();
        for line in cgroup.lines() {
            let mut fields = line.splitn(3, ':');
            let (Some(_), Some(controllers), Some(path)) = (fields.next(), fields.next(), fields.next())
            else {
                continue;
            };
            for controller in controllers.split(',') {
                let mount = mounts.iter().find(|(names, _, _)| names.contains(&controller));
                // A group outside of what is mounted cannot be reached.
                let Some(dir) = mount.and_then(|(_, point, mounted)| {
                    let inside = Path::new(path).strip_prefix(mounted).ok()?;
                    Some(if inside.as_os_str().is_empty() { point.clone() } else { point.join(inside) })
                }) else {
                    continue;
                };
                match Controller::ALL.into_iter().find(|c| c.name() == controller) {
                    Some(controller) => drop(found.v1.insert(controller, dir)),
                    None if controller.is_empty() => found.v2 = Some(dir),
                    None => {}
                }
            }
        }
        found
    }

    pub fn own() -> io::Result<Self> {
        let read = |name| fs::read_to_string(Path::new("/proc/self").join(name));
        Ok(Self::parse(&read("cgroup")?, &read("mountinfo")?, Path::new("/")))
    }
}

impl Home {
    /// Tries which controllers can be used. In version 2 this moves the process `pid`, which must be the only one in its
    /// group, into a leaf of it.
    pub fn find(membership: &Membership, pid: u32) -> Self {
        let mut home = Self::default();
        let mut unified = membership.v2.clone();
        // Started again by hand inside the leaf of an earlier run.
        if let Some(dir) = unified.as_mut().filter(|dir| dir.ends_with(LEAF)) {
            dir.pop();
        }
        for controller in Controller::ALL {
            let place = match (membership.v1.get(&controller), &unified) {
                (Some(dir), _) => Ok(Place { version: Version::V1, dir: dir.clone() }),
                (None, Some(dir)) => {
                    hand_down(dir, controller, pid).map(|()| Place { version: Version::V2, dir: dir.clone() })
                }
                (None, None) => Err("no control groups are mounted".to_owned()),
            };
            match place.and_then(|place| can_make_groups(&place.dir).map(|()| place)) {
                Ok(place) => drop(home.places.insert(controller, place)),
                Err(why) => drop(home.why_not.insert(controller, why)),
            }
        }
        home.unified = unified.filter(|dir| can_make_groups(dir).is_ok());
        home
    }

    /// Without the groups that only serve to kill their members: where something else does that at once, each launch is spared
    /// the way into one.
    pub fn without_kill_groups(mut self) -> Self {
        self.unified = self.unified.take().filter(|dir| self.places.values().any(|place| place.dir == *dir));
        self
    }

    pub fn why_not(&self, controller: Controller) -> String {
        self.why_not.get(&controller).cloned().unwrap_or_else(|| "not looked for".to_owned())
    }

    fn dirs(&self) -> BTreeSet<&Path> {
        let places = self.places.values().map(|place| place.dir.as_path());
        places.chain(self.unified.as_deref()).collect()
    }

    /// Gives version 2's group back as it was found, without the leaf. Not while there are groups of payloads: those would lose their
    /// limits.
    pub fn leave(&self, pid: u32) -> io::Result<()> {
        let Some(dir) = &self.unified else { return Ok(()) };
        let leaf = dir.join(LEAF);
        let is_mine = fs::read_to_string(leaf.join("cgroup.procs"))
            .is_ok_and(|members| members.split_whitespace().all(|member| member == pid.to_string()));
        let others = fs::read_dir(dir)?
            .flatten()
            .any(|entry| entry.file_name() != LEAF && entry.file_type().is_ok_and(|kind| kind.is_dir()));
        if !is_mine || others {
            return Ok(());
        }
        for place in self.places.iter().filter(|(_, place)| place.version == Version::V2) {
            fs::write(dir.join("cgroup.subtree_control"), format!("-{}", place.0.name()))?;
        }
        fs::write(dir.join("cgroup.procs"), pid.to_string())?;
        remove_group(&leaf)
    }

    /// The names of the groups below this home that begin with `prefix`.
    pub fn groups(&self, prefix: &str) -> BTreeSet<String> {
        let entries =
            self.dirs().into_iter().flat_map(|dir| fs::read_dir(dir).into_iter().flatten().flatten());
        entries.filter_map(|e| e.file_name().into_string().ok()).filter(|n| n.starts_with(prefix)).collect()
    }

    /// Removes the groups below this home whose name begins with `prefix` and in which nothing runs.
    pub fn sweep(&self, prefix: &str) -> usize {
        let mut removed = 0;
        for dir in self.dirs() {
            for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
                if entry.file_name().to_str().is_some_and(|name| name.starts_with(prefix))
                    && remove_group(&entry.path()).is_ok()
                {
                    removed += 1;
                }
            }
        }
        removed
    }
}

fn can_make_groups(dir: &Path) -> Result<(), String> {
    let probe = dir.join(format!("firesteel-try-{}", std::process::id()));
    let made = fs::create_dir(&probe)
        .map_err(|error| said(&format!("cannot make a group in {}", dir.display()), &error));
    let _ = fs::remove_dir(&probe);
    made
}

/// Lets the groups below `dir` have `controller`.
fn hand_down(dir: &Path, controller: Controller, pid: u32) -> Result<(), String> {
    let words = |file: &str| fs::read_to_string(dir.join(file)).unwrap_or_default();
    let has = |text: &str| text.split_whitespace().any(|word| word == controller.name());
    if !has(&words("cgroup.controllers")) {
        return Err(format!("the controller {} is not delegated to {}", controller.name(), dir.display()));
    }
    if has(&words("cgroup.subtree_control")) {
        return Ok(());
    }
    let leaf = dir.join(LEAF);
    let move_away = || {
        match fs::create_dir(&leaf) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            _ => {}
        }
        fs::write(leaf.join("cgroup.procs"), pid.to_string())
    };
    move_away().map_err(|error| said(&format!("cannot move into {}", leaf.display()), &error))?;
    fs::write(dir.join("cgroup.subtree_control"), format!("+{}", controller.name())).map_err(|error| {
        let what = format!("cannot hand the controller {} down from {}", controller.name(), dir.display());
        // EBUSY: other processes are members.
        said(&what, &error)
    })
}

fn said(what: &str, error: &io::Error) -> String {
    format!("{what}: {}", crate::supervisor::in_words(error))
}

/// The groups of one payload. Dropping it removes nothing: see [`Group::remove`].
#[derive(Debug)]
pub struct Group {
    home: Home,
    name: String,
}

/// The way into one of a payload's groups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    pub members_file: PathBuf,
    /// A process of one thread that writes `0` to it is a member.
    pub join_file: PathBuf,
    /// What counts its members.
    pub controllers: Vec<Controller>,
    /// Whether its members can be killed as one.
    pub unified: bool,
}

/// Counters of a group, which only grow.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Counters {
    /// Members that were killed for memory, whoever lacked it.
    pub oom_kills: u64,
    /// How often the group's own limit was the reason; `None` when the kernel does not tell.
    pub own_ooms: Option<u64>,
    /// How often a process or thread was refused.
    pub pids_refused: u64,
    /// 0 when the kernel does not tell.
    pub memory_peak_bytes: u64,
}

impl Group {
    /// Makes the directories; the error says for which controllers that did not work.
    pub fn make(home: Home, name: String) -> (Self, BTreeMap<Controller, String>) {
        let mut failed = BTreeMap::new();
        let mut group = Self { home, name };
        for dir in group.home.dirs() {
            let path = dir.join(&group.name);
            if let Err(error) = fs::create_dir(&path) {
                let why = said(&format!("cannot make the group {}", path.display()), &error);
                for (controller, place) in &group.home.places {
                    if place.dir == dir {
                        failed.insert(*controller, why.clone());
                    }
                }
            }
        }
        group.home.places.retain(|controller, _| !failed.contains_key(controller));
        group.home.unified = group.home.unified.take().filter(|dir| dir.join(&group.name).is_dir());
        (group, failed)
    }

    /// A group that somebody else has made, and may have removed.
    pub fn made_by_another(home: Home, name: String) -> Self {
        Self { home, name }
    }

    fn dir(&self, controller: Controller) -> Option<(Version, PathBuf)> {
        self.home.places.get(&controller).map(|place| (place.version, place.dir.join(&self.name)))
    }

    /// What a process has to write to in order to become a member.
    pub fn entries(&self) -> Vec<Entry> {
        // Moving a whole process takes a lock for which the kernel waits several milliseconds; a thread that moves itself needs none.
        // Version 2 has no such file for groups like these.
        let moves_threads = |dir: &Path| {
            self.home.places.values().any(|place| place.dir == dir && place.version == Version::V1)
        };
        let entry = |dir: &Path| Entry {
            members_file: dir.join(&self.name).join("cgroup.procs"),
            join_file: dir.join(&self.name).join(if moves_threads(dir) { "tasks" } else { "cgroup.procs" }),
            controllers: self
                .home
                .places
                .iter()
                .filter(|(_, place)| place.dir == dir)
                .map(|(c, _)| *c)
                .collect(),
            unified: self.home.unified.as_deref() == Some(dir),
        };
        self.home.dirs().into_iter().map(entry).collect()
    }

    /// Per controller what could not be limited. A controller without a limit is left alone.
    pub fn limit(&self, limits: &Limits) -> BTreeMap<Controller, String> {
        let mut failed = BTreeMap::new();
        for controller in Controller::ALL {
            let Some((version, dir)) = self.dir(controller) else { continue };
            for setting in settings(version, controller, limits) {
                let path = dir.join(setting.file);
                if setting.if_there && !path.exists() {
                    continue;
                }
                if let Err(error) = fs::write(&path, setting.value.to_string()) {
                    failed.insert(controller, said(&format!("cannot write {}", path.display()), &error));
                    break;
                }
            }
        }
        failed
    }

    pub fn counters(&self) -> Counters {
        let mut counters = Counters::default();
        if let Some((version, dir)) = self.dir(Controller::Memory) {
            let (events, peaks) = match version {
                // Alone, and with what was swapped: either has the limit.
                Version::V1 => (
                    "memory.oom_control",
                    ["memory.max_usage_in_bytes", "memory.memsw.max_usage_in_bytes"].as_slice(),
                ),
                Version::V2 => ("memory.events", ["memory.peak"].as_slice()),
            };
            let events = dir.join(events);
            counters.oom_kills = field(&events, "oom_kill").unwrap_or(0);
            counters.own_ooms = field(&events, "oom").filter(|_| version == Version::V2);
            let peak = |file: &&str| fs::read_to_string(dir.join(file)).ok()?.trim().parse().ok();
            counters.memory_peak_bytes = peaks.iter().filter_map(peak).max().unwrap_or(0);
        }
        if let Some((_, dir)) = self.dir(Controller::Pids) {
            counters.pids_refused = field(&dir.join("pids.events"), "max").unwrap_or(0);
        }
        counters
    }

    /// Files whose change (POLLPRI) means that a counter has grown.
    pub fn event_files(&self) -> Vec<PathBuf> {
        let mut files = Vec::new();
        if let Some((Version::V2, dir)) = self.dir(Controller::Memory) {
            files.push(dir.join("memory.events"));
        }
        if let Some((_, dir)) = self.dir(Controller::Pids) {
            files.push(dir.join("pids.events"));
        }
        files
    }

    /// In version 1 an event descriptor is told of processes that were killed for memory: the file that is watched, and the one
    /// into which the wish is written.
    pub fn oom_files(&self) -> Option<(PathBuf, PathBuf)> {
        match self.dir(Controller::Memory)? {
            (Version::V1, dir) => Some((dir.join("memory.oom_control"), dir.join("cgroup.event_control"))),
            (Version::V2, _) => None,
        }
    }

    /// The file into which `1` is written to kill every member at once, where the kernel has it.
    pub fn kill_file(&self) -> Option<PathBuf> {
        let path = self.home.unified.as_ref()?.join(&self.name).join("cgroup.kill");
        path.exists().then_some(path)
    }

    /// Kills every member, if the kernel can do that at once.
    pub fn kill(&self) -> bool {
        self.kill_file().is_some_and(|path| fs::write(path, "1").is_ok())
    }

    /// Removes the groups. Call when nothing runs in them; a member that is still being buried is waited for a moment.
    pub fn remove(&self) -> io::Result<()> {
        let mut result = Ok(());
        for dir in self.home.dirs() {
            if let Err(error) = remove_group(&dir.join(&self.name)) {
                result = Err(error);
            }
        }
        result
    }
}

fn remove_group(path: &Path) -> io::Result<()> {
    let mut pause = std::time::Duration::from_millis(1);
    for _ in 0..12 {
        match fs::remove_dir(path) {
            Err(error) if error.raw_os_error() == Some(libc::EBUSY) => {
                if fs::read_to_string(path.join("cgroup.procs"))
                    .is_ok_and(|members| !members.trim().is_empty())
                {
                    return Err(error);
                }
                // The kernel counts a process out a moment after it has been waited for, and tells nobody.
                std::thread::sleep(pause);
                pause *= 2;
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            result => return result,
        }
    }
    fs::remove_dir(path)
}

/// The number after `name` in a file of `NAME NUMBER` lines.
fn field(path: &Path, name: &str) -> Option<u64> {
    let text = fs::read_to_string(path).unwrap_or_default();
    let find = |line: &str| line.strip_prefix(name)?.strip_prefix(' ')?.trim().parse().ok();
    text.lines().find_map(find)
}

struct Setting {
    file: &'static str,
    value: Value,
    /// Not every kernel has the file; without it there is nothing to limit.
    if_there: bool,
}

enum Value {
    Number(u64),
    Quota { us: u64 },
}

impl std::fmt::Display for Value {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Number(number) => number.fmt(f),
            Self::Quota { us } => write!(f, "{us} {QUOTA_PERIOD_US}"),
        }
    }
}

/// What is written where, in order.
fn settings(version: Version, controller: Controller, limits: &Limits) -> Vec<Setting> {
    let number = |file, value, if_there| Setting { file, value: Value::Number(value), if_there };
    let quota = |cores: u32| u64::from(cores) * QUOTA_PERIOD_US;
    match (controller, version) {
        (Controller::Memory, Version::V1) => limits.memory.map_or_else(Vec::new, |memory| {
            vec![
                number("memory.limit_in_bytes", memory.bytes(), false),
                // Memory and swap together: as much as memory alone is no swap.
                number("memory.memsw.limit_in_bytes", memory.bytes(), true),
            ]
        }),
        (Controller::Memory, Version::V2) => limits.memory.map_or_else(Vec::new, |memory| {
            vec![
                number("memory.max", memory.bytes(), false),
                number("memory.swap.max", 0, true),
                // The kernel kills all members or none.
                number("memory.oom.group", 1, true),
            ]
        }),
        (Controller::Pids, _) => {
            limits.pids_max.map_or_else(Vec::new, |max| vec![number("pids.max", max, false)])
        }
        (Controller::Cpu, Version::V1) => limits.cpu_cores.map_or_else(Vec::new, |cores| {
            // A driver without cores still gets a share.
            let shares = (u64::from(cores) * SHARES_PER_CORE).clamp(SHARES_PER_CORE / 4, 262_144);
            let mut settings = vec![number("cpu.shares", shares, false)];
            if limits.cpu_hard && cores > 0 {
                settings.push(number("cpu.cfs_period_us", QUOTA_PERIOD_US, false));
                settings.push(number("cpu.cfs_quota_us", quota(cores), false));
            }
            settings
        }),
        (Controller::Cpu, Version::V2) => limits.cpu_cores.map_or_else(Vec::new, |cores| {
            let weight = (u64::from(cores) * WEIGHT_PER_CORE).clamp(WEIGHT_PER_CORE / 4, 10_000);
            let mut settings = vec![number("cpu.weight", weight, false)];
            if limits.cpu_hard && cores > 0 {
                let value = Value::Quota { us: quota(cores) };
                settings.push(Setting { file: "cpu.max", value, if_there: false });
            }
            settings
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::super::spec::MemoryLimit;
    use super::*;

    const HYBRID: &str = "9:name=systemd:/\n8:pids:/\n4:memory:/api/16a0\n1:cpu,cpuacct:/x\n0::/\n";
    const HYBRID_MOUNTS: &str = "\
        25 20 0:22 / /sys/fs/cgroup rw - tmpfs tmpfs rw,mode=755\n\
        26 25 0:23 / /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct\n\
        28 25 0:25 / /sys/fs/cgroup/memory rw shared:9 - cgroup cgroup rw,memory\n\
        29 25 0:26 /elsewhere /sys/fs/cgroup/pids rw - cgroup cgroup rw,pids\n\
        30 25 0:27 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n";

    #[test]
    fn groups_are_found_in_either_version() {
        let found = Membership::parse(HYBRID, HYBRID_MOUNTS, Path::new("/r"));
        assert_eq!(found.v1[&Controller::Memory], Path::new("/r/sys/fs/cgroup/memory/api/16a0"));
        assert_eq!(found.v1[&Controller::Cpu], Path::new("/r/sys/fs/cgroup/cpu,cpuacct/x"));
        assert!(!found.v1.contains_key(&Controller::Pids), "its own group is not mounted there");
        assert_eq!(found.v2.as_deref(), Some(Path::new("/r/sys/fs/cgroup/unified")));
        let mounts = "30 25 0:27 /../.. /sys/fs/cgroup rw - cgroup2 cgroup2 rw,nsdelegate\n";
        assert_eq!(Membership::parse("0::/a\n", mounts, Path::new("/")), Membership::default());
        let mounts = "30 25 0:27 /docker/1 /sys/fs/cgroup rw - cgroup2 cgroup2 rw,nsdelegate\n";
        let found = Membership::parse("0::/docker/1/w\n", mounts, Path::new("/"));
        assert_eq!(found.v2.as_deref(), Some(Path::new("/sys/fs/cgroup/w")));
        assert_eq!(Membership::parse("garbage", "more\n- - -", Path::new("/")), Membership::default());
    }

    /// A version 2 directory as the kernel shows it, with `available` controllers.
    fn v2(available: &str) -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("cgroup.controllers"), available).unwrap();
        fs::write(dir.path().join("cgroup.subtree_control"), "").unwrap();
        dir
    }

    #[test]
    fn version_2_moves_the_worker_into_a_leaf_and_hands_controllers_down() {
        let dir = v2("cpu memory pids\n");
        let membership = Membership { v1: BTreeMap::new(), v2: Some(dir.path().into()) };
        // The kernel makes a group's files with it; here they are plain files and may be made by writing.
        let home = Home::find(&membership, 4711);
        assert_eq!(home.places.len(), 3, "{:?}", home.why_not);
        assert_eq!(fs::read_to_string(dir.path().join("daemon/cgroup.procs")).unwrap(), "4711");
        assert!(fs::read_to_string(dir.path().join("cgroup.subtree_control")).unwrap().starts_with('+'));
        let inside = Membership { v1: BTreeMap::new(), v2: Some(dir.path().join("daemon")) };
        assert_eq!(Home::find(&inside, 4711).unified.as_deref(), Some(dir.path()));
        // While there are payloads, the leaf stays.
        fs::create_dir(dir.path().join("firesteel-x")).unwrap();
        home.leave(4711).unwrap();
        assert!(!dir.path().join("cgroup.procs").exists());
        fs::remove_dir(dir.path().join("firesteel-x")).unwrap();
        home.leave(1).unwrap();
        assert!(!dir.path().join("cgroup.procs").exists(), "somebody else's");
        // A plain directory does not lose its files with itself.
        assert!(home.leave(4711).is_err());
        assert_eq!(fs::read_to_string(dir.path().join("cgroup.procs")).unwrap(), "4711");
        assert!(fs::read_to_string(dir.path().join("cgroup.subtree_control")).unwrap().starts_with('-'));
    }

    #[test]
    fn what_is_not_delegated_is_said() {
        let dir = v2("cpu\n");
        let membership = Membership { v1: BTreeMap::new(), v2: Some(dir.path().into()) };
        let home = Home::find(&membership, 1);
        assert!(home.places.contains_key(&Controller::Cpu));
        assert!(home.why_not(Controller::Memory).contains("memory is not delegated"), "{home:?}");
        let home = Home::find(&Membership::default(), 1);
        assert_eq!(home.why_not(Controller::Pids), "no control groups are mounted");
        let gone = Membership { v1: [(Controller::Pids, "/nonexistent/x".into())].into(), v2: None };
        assert!(
            Home::find(&gone, 1).why_not(Controller::Pids).contains("No such file"),
            "no group, no promise"
        );
    }

    fn limits() -> Limits {
        Limits {
            memory: Some(MemoryLimit { asked_bytes: 512 << 20, overhead_bytes: 384 << 20 }),
            pids_max: Some(99),
            cpu_cores: Some(2),
            cpu_hard: true,
            ..Limits::default()
        }
    }

    fn written(version: Version) -> Vec<(&'static str, String)> {
        let all = Controller::ALL.into_iter().flat_map(|c| settings(version, c, &limits()));
        all.map(|setting| (setting.file, setting.value.to_string())).collect()
    }

    #[test]
    fn limits_are_written_as_each_version_wants_them() {
        let v1 = written(Version::V1);
        assert!(v1.contains(&("memory.limit_in_bytes", (896u64 << 20).to_string())));
        assert!(v1.contains(&("pids.max", "99".into())) && v1.contains(&("cpu.shares", "2048".into())));
        assert!(v1.contains(&("cpu.cfs_quota_us", "200000".into())));
        let v2 = written(Version::V2);
        assert!(v2.contains(&("memory.max", (896u64 << 20).to_string())));
        assert!(
            v2.contains(&("memory.swap.max", "0".into())) && v2.contains(&("memory.oom.group", "1".into()))
        );
        assert!(
            v2.contains(&("cpu.weight", "200".into())) && v2.contains(&("cpu.max", "200000 100000".into()))
        );
        for controller in Controller::ALL {
            assert!(settings(Version::V2, controller, &Limits::default()).is_empty());
        }
    }

    #[test]
    fn a_group_is_made_limited_read_and_removed() {
        let dir = v2("memory pids cpu");
        let membership = Membership { v1: BTreeMap::new(), v2: Some(dir.path().into()) };
        let home = Home::find(&membership, 1);
        let (group, failed) = Group::make(home.clone(), "firesteel-x".into());
        assert!(failed.is_empty());
        let path = dir.path().join("firesteel-x");
        let entries = group.entries();
        assert_eq!((entries.len(), entries[0].controllers.len(), entries[0].unified), (1, 3, true));
        assert_eq!(entries[0].members_file, path.join("cgroup.procs"));
        assert!(group.limit(&limits()).is_empty());
        assert_eq!(fs::read_to_string(path.join("pids.max")).unwrap(), "99");
        assert!(!path.join("memory.swap.max").exists(), "where the kernel has no such file, none is made");
        fs::write(path.join("memory.events"), "low 0\nhigh 0\nmax 12\noom 3\noom_kill 2\noom_group_kill 1\n")
            .unwrap();
        fs::write(path.join("memory.peak"), "4096\n").unwrap();
        fs::write(path.join("pids.events"), "max 5\n").unwrap();
        let read = Counters { oom_kills: 2, own_ooms: Some(3), pids_refused: 5, memory_peak_bytes: 4096 };
        assert_eq!(group.counters(), read);
        let (_, failed) = Group::make(home, "firesteel-x".into());
        assert_eq!(failed.len(), 3, "a name that is taken is not shared");
        for entry in fs::read_dir(&path).unwrap() {
            fs::remove_file(entry.unwrap().path()).unwrap();
        }
        group.remove().unwrap();
        group.remove().unwrap();
        assert!(!path.exists());
    }
}
