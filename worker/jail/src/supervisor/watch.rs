//! Whether a payload has taken more than it may: told by the kernel where a control group counts, looked at otherwise.

use super::reap::{Memory, Process, descendants};
use crate::sandbox::cgroup::{Counters, Group};
use crate::sandbox::excess::Excess;
use crate::sandbox::facts::Facts;
use crate::sandbox::spec::{DiskLimit, Limits};
use rustix::event::{EventfdFlags, PollFlags};
use rustix::fs::{AtFlags, CWD, Dir, FileType, Mode, OFlags, Stat, StatVfs};
use rustix::io::Errno;
use rustix::process::Pid;
use std::ffi::CStr;
use std::fs::File;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const PROCESSES_INTERVAL: Duration = Duration::from_millis(250);
const DISK_INTERVAL: Duration = Duration::from_secs(1);
/// Looks at the disk may take at most this part of the time: a scratch directory may hold very many files.
const DISK_SHARE: u32 = 10;
/// Entries of directories that one look at the disk counts. Then other limits and commands have their turn, and the next look goes on.
const ENTRIES_PER_LOOK: u32 = 4096;
const TIME_PER_LOOK: Duration = Duration::from_millis(20);
/// Directories within each other: each is open while what is in it is measured.
const DEPTH_MAX: usize = 128;

/// Looks after the limits of one payload.
pub struct Watch {
    limits: Limits,
    scratch: PathBuf,
    /// The namespace's init is no part of the payload.
    init: Option<Pid>,
    memory_counted: bool,
    pids_counted: bool,
    watched: bool,
    files: Vec<File>,
    oom: Option<OwnedFd>,
    before: Counters,
    peak_bytes: u64,
    disks: Vec<Disk>,
    result: Option<Printed>,
    /// The index of the disk that is being measured.
    measuring: usize,
    /// Whether one has grown since all of them were measured.
    grown: bool,
    next_processes: Instant,
    next_disk: Instant,
}

impl Watch {
    /// To be made before the payload runs: what it does at once has to count. `result`: a file that the payload prints to itself.
    pub fn new(
        limits: &Limits,
        scratch: &Path,
        result: Option<File>,
        init: Option<Pid>,
        group: Option<&Group>,
    ) -> Self {
        let files: Vec<File> = group
            .iter()
            .flat_map(|group| group.event_files())
            .filter_map(|path| File::open(path).ok())
            .collect();
        let oom = group.and_then(listen_for_oom);
        let now = Instant::now();
        Self {
            limits: limits.clone(),
            scratch: scratch.to_owned(),
            init,
            memory_counted: false,
            pids_counted: false,
            watched: false,
            files,
            oom,
            // The kernel's counters may have counted before.
            before: group.map(Group::counters).unwrap_or_default(),
            peak_bytes: 0,
            disks: limits.disk.iter().map(Disk::new).collect(),
            result: result.map(Printed::new),
            measuring: 0,
            grown: false,
            next_processes: now + PROCESSES_INTERVAL,
            next_disk: now + DISK_INTERVAL,
        }
    }

    /// What is in force, and so what need not be looked at.
    pub fn begin(&mut self, facts: &Facts) {
        self.memory_counted = facts.memory_group.is_done();
        self.pids_counted = facts.pids_group.is_done();
        self.watched = facts.watched;
    }

    /// Descriptors that tell of a change, and the event to wait for.
    pub fn descriptors(&self) -> impl Iterator<Item = (BorrowedFd<'_>, PollFlags)> {
        // The kernel reports a change of a group's file as an exceptional condition until it is read.
        let files = self.files.iter().map(|file| (file.as_fd(), PollFlags::PRI));
        files.chain(self.oom.iter().map(|fd| (fd.as_fd(), PollFlags::IN)))
    }

    fn looks_at_processes(&self) -> bool {
        self.watched
            && ((!self.memory_counted && self.limits.memory.is_some())
                || (!self.pids_counted && self.limits.pids_max.is_some()))
    }

    /// When [`Self::look`] wants to be called again at the latest.
    pub fn next(&self) -> Option<Instant> {
        let processes = self.looks_at_processes().then_some(self.next_processes);
        let disk = self.watched.then_some(self.next_disk);
        processes.into_iter().chain(disk).min()
    }

    /// Takes note of changes and looks at what is due.
    pub fn look(&mut self, group: Option<&Group>) -> Option<Excess> {
        self.acknowledge();
        let now = Instant::now();
        let mut excess = group.and_then(|group| self.counted(group));
        if excess.is_none() && self.looks_at_processes() && self.next_processes <= now {
            excess = self.processes();
            self.next_processes = Instant::now() + PROCESSES_INTERVAL;
        }
        if excess.is_none() && self.watched && self.next_disk <= now {
            excess = self.disk();
        }
        excess
    }

    fn acknowledge(&self) {
        let mut buffer = [0u8; 256];
        for file in &self.files {
            let _ = rustix::io::pread(file, &mut buffer, 0);
        }
        if let Some(oom) = &self.oom {
            let _ = rustix::io::read(oom, &mut buffer);
        }
    }

    /// From the kernel's own counters, compared with their value at the start.
    pub fn counted(&self, group: &Group) -> Option<Excess> {
        Excess::counted(&self.before, &group.counters(), &self.limits)
    }

    fn processes(&mut self) -> Option<Excess> {
        let all = descendants(self.init);
        let enough = self.limits.memory.map_or(u64::MAX, |limit| limit.bytes());
        let each: Vec<Memory> = all.iter().map(Process::memory).collect();
        let bytes = memory_bytes(&each, enough, |index| all[index].share_of_shared_bytes());
        self.peak_bytes = self.peak_bytes.max(bytes);
        if let Some(limit) = self.limits.memory
            && !self.memory_counted
            && bytes > limit.bytes()
        {
            return Some(Excess::Memory { limit, peak_bytes: self.peak_bytes });
        }
        let threads = all.iter().map(|process| process.threads).sum::<u64>();
        let max = self.limits.pids_max.filter(|max| !self.pids_counted && threads >= *max)?;
        Some(Excess::Pids { max })
    }

    /// Goes on measuring, for a moment.
    fn disk(&mut self) -> Option<Excess> {
        let begin = Instant::now();
        let mut budget = Budget { entries: ENTRIES_PER_LOOK, until: begin + TIME_PER_LOOK };
        while let Some(disk) = self.disks.get_mut(self.measuring) {
            let grown = disk.measure(&mut budget);
            if let Some(excess) = disk.excess() {
                return Some(excess);
            }
            let Some(grown) = grown else {
                self.next_disk = Instant::now() + begin.elapsed() * DISK_SHARE;
                return None;
            };
            self.grown |= grown;
            self.measuring += 1;
        }
        self.measuring = 0;
        self.next_disk = Instant::now() + DISK_INTERVAL.max(begin.elapsed() * DISK_SHARE);
        // A payload that has written nothing is not to blame.
        let grown = std::mem::take(&mut self.grown);
        let floor_bytes = self.limits.free_floor_bytes;
        let is_low = |disk: rustix::io::Result<StatVfs>| {
            disk.is_ok_and(|disk| disk.f_bavail * disk.f_frsize < floor_bytes)
        };
        if let Some(printed) = &mut self.result {
            printed.is_flood = printed.has_grown() && is_low(rustix::fs::fstatvfs(&printed.file));
        }
        let floods = self.result.as_ref().is_some_and(|printed| printed.is_flood);
        let to_blame = floods || (grown && is_low(rustix::fs::statvfs(&self.scratch)));
        to_blame.then_some(Excess::DiskFree { floor_bytes })
    }

    /// A part of a result that has filled the disk is of no use, and would have whoever prints next killed, too. Call when nothing
    /// writes to it any more.
    pub fn drop_flood(&self) {
        if let Some(printed) = self.result.as_ref().filter(|printed| printed.is_flood) {
            // A file that cannot be cut stays until logs are cleared up.
            let _ = rustix::fs::ftruncate(&printed.file, 0);
        }
    }
}

/// The file that a payload's standard output is. It may become as large as the disk has room for it.
struct Printed {
    file: File,
    /// The last time that it was looked at.
    bytes: u64,
    /// It has just grown, on a disk with too little left.
    is_flood: bool,
}

impl Printed {
    fn new(file: File) -> Self {
        let bytes = Self::bytes(&file);
        Self { file, bytes, is_flood: false }
    }

    fn bytes(file: &File) -> u64 {
        rustix::fs::fstat(file).map_or(0, |stat| bytes_on_disk(&stat))
    }

    fn has_grown(&mut self) -> bool {
        let before = std::mem::replace(&mut self.bytes, Self::bytes(&self.file));
        self.bytes > before
    }
}

fn bytes_on_disk(stat: &Stat) -> u64 {
    u64::try_from(stat.st_blocks).unwrap_or(0) * 512
}

/// What all of them take together. Beyond `enough` it is told exactly: `share` is the part of its shared memory that falls to one.
fn memory_bytes(each: &[Memory], enough: u64, share: impl Fn(usize) -> Option<u64>) -> u64 {
    let private = each.iter().map(|memory| memory.private_bytes).sum::<u64>();
    let shared = each.iter().map(|memory| memory.shared_bytes).sum::<u64>();
    if private + shared <= enough || shared == 0 || each.len() < 2 {
        return private + shared;
    }
    // Memory that several processes map was counted several times.
    let shares = each.iter().enumerate().map(|(index, memory)| match memory.shared_bytes {
        0 => 0,
        bytes => share(index).unwrap_or(bytes),
    });
    private + shares.sum::<u64>()
}

/// A directory that is the payload's own.
struct Disk {
    limit: DiskLimit,
    /// The last time that all of it was looked at.
    bytes: u64,
    scan: Option<Scan>,
    /// What the scan under way has found so far, or the last one.
    seen_bytes: u64,
    too_deep: bool,
}

impl Disk {
    fn new(limit: &DiskLimit) -> Self {
        Self { limit: limit.clone(), bytes: 0, scan: None, seen_bytes: 0, too_deep: false }
    }

    /// When it has been seen whole: whether it has grown since the last time.
    fn measure(&mut self, budget: &mut Budget) -> Option<bool> {
        let scan = self.scan.get_or_insert_with(|| Scan::new(&self.limit.dir));
        let complete = scan.go_on(budget);
        self.seen_bytes = scan.bytes;
        self.too_deep |= scan.too_deep;
        if !complete {
            return None;
        }
        self.scan = None;
        let before = std::mem::replace(&mut self.bytes, self.seen_bytes);
        Some(self.bytes > before)
    }

    fn excess(&self) -> Option<Excess> {
        if self.too_deep {
            return Some(Excess::Depth { max: DEPTH_MAX });
        }
        let max_bytes = self.limit.bytes_max;
        (self.seen_bytes > max_bytes).then_some(Excess::Disk { holds: self.limit.holds, max_bytes })
    }
}

/// How much may still be looked at.
struct Budget {
    entries: u32,
    until: Instant,
}

/// Adds up what a tree takes on its disk, in as many parts as it needs. Follows no link.
struct Scan {
    /// From the top to where it is.
    open: Vec<Dir>,
    bytes: u64,
    too_deep: bool,
}

impl Scan {
    fn new(path: &Path) -> Self {
        let top = open_directory(CWD, path).and_then(Dir::new);
        Self { open: top.into_iter().collect(), bytes: 0, too_deep: false }
    }

    /// `true` at the end.
    fn go_on(&mut self, budget: &mut Budget) -> bool {
        loop {
            let depth = self.open.len();
            let Some(directory) = self.open.last_mut() else { return true };
            if budget.entries == 0 || Instant::now() > budget.until {
                return false;
            }
            budget.entries -= 1;
            let Some(Ok(entry)) = directory.next() else {
                self.open.pop();
                continue;
            };
            let name = entry.file_name();
            if name == c"." || name == c".." {
                continue;
            }
            let Ok(at) = directory.fd() else { continue };
            let Ok(stat) = rustix::fs::statat(at, name, AtFlags::SYMLINK_NOFOLLOW) else { continue };
            self.bytes = self.bytes.saturating_add(bytes_on_disk(&stat));
            if FileType::from_raw_mode(stat.st_mode) != FileType::Directory {
                continue;
            }
            if depth >= DEPTH_MAX {
                self.too_deep = true;
            } else if let Ok(inner) = open_inner(at, name).and_then(Dir::new) {
                self.open.push(inner);
            }
        }
    }
}

fn open_directory(at: BorrowedFd<'_>, path: impl rustix::path::Arg) -> rustix::io::Result<OwnedFd> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    rustix::fs::openat(at, path, flags, Mode::empty())
}

/// A payload may have closed a directory that it goes on filling.
fn open_inner(at: BorrowedFd<'_>, name: &CStr) -> rustix::io::Result<OwnedFd> {
    match open_directory(at, name) {
        Err(Errno::ACCESS) => {}
        result => return result,
    }
    let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let place = rustix::fs::openat(at, name, flags, Mode::empty())?;
    // By the descriptor: whatever has taken the name meanwhile is left alone.
    rustix::fs::chmod(format!("/proc/self/fd/{}", place.as_raw_fd()), Mode::RWXU)?;
    open_directory(place.as_fd(), c".")
}

fn listen_for_oom(group: &Group) -> Option<OwnedFd> {
    let (watched, control) = group.oom_files()?;
    let watched = File::open(watched).ok()?;
    let event = rustix::event::eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK).ok()?;
    std::fs::write(control, format!("{} {}", event.as_raw_fd(), watched.as_raw_fd())).ok()?;
    Some(event)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sandbox::spec::Holds;
    use std::io::Write;

    #[test]
    fn memory_that_several_map_counts_once() {
        let memory = |private_bytes, shared_bytes| Memory { private_bytes, shared_bytes };
        let not_asked = |_| panic!("it costs time");
        assert_eq!(memory_bytes(&[memory(3, 40), memory(1, 40)], 100, not_asked), 84);
        assert_eq!(memory_bytes(&[memory(3, 400)], 100, not_asked), 403, "it is all its own");
        assert_eq!(memory_bytes(&[memory(101, 0), memory(1, 0)], 100, not_asked), 102);
        let four = [memory(5, 40), memory(1, 40), memory(1, 40), memory(1, 40)];
        assert_eq!(memory_bytes(&four, 100, |_| Some(10)), 48);
        assert_eq!(
            memory_bytes(&four, 100, |_| None),
            168,
            "who does not let itself be looked at hides nothing"
        );
    }

    fn whole(path: &Path) -> Scan {
        let mut scan = Scan::new(path);
        assert!(scan.go_on(&mut few(u32::MAX)));
        scan
    }

    fn few(entries: u32) -> Budget {
        Budget { entries, until: Instant::now() + Duration::from_secs(3600) }
    }

    #[test]
    fn a_tree_is_measured_without_following_links() {
        let dir = tempfile::tempdir().unwrap();
        let outside = tempfile::tempdir().unwrap();
        std::fs::write(outside.path().join("big"), vec![1u8; 8 << 20]).unwrap();
        std::fs::create_dir_all(dir.path().join("a/b")).unwrap();
        std::fs::write(dir.path().join("a/b/x"), vec![1u8; 1 << 20]).unwrap();
        std::os::unix::fs::symlink(outside.path(), dir.path().join("link")).unwrap();
        let bytes = whole(dir.path()).bytes;
        assert!((1 << 20..3 << 20).contains(&bytes), "{bytes}");
        assert_eq!(whole(Path::new("/nonexistent")).bytes, 0);
    }

    #[test]
    fn who_only_prints_is_to_blame_for_a_disk_that_is_full_and_who_does_not_is_not() {
        let dir = tempfile::tempdir().unwrap();
        let mut printed = File::create(dir.path().join("stdout")).unwrap();
        printed.write_all(&[1u8; 8192]).unwrap();
        let limits = Limits { free_floor_bytes: u64::MAX, ..Limits::default() };
        let scratch = dir.path().join("scratch");
        std::fs::create_dir(&scratch).unwrap();
        let mut watch = Watch::new(&limits, &scratch, Some(printed.try_clone().unwrap()), None, None);
        assert_eq!(watch.disk(), None, "what an attempt before has printed is not its own");
        printed.write_all(&[1u8; 8192]).unwrap();
        assert_eq!(watch.disk(), Some(Excess::DiskFree { floor_bytes: u64::MAX }));
        assert_eq!(watch.disk(), None, "it has stopped");
        watch.limits.free_floor_bytes = 1;
        printed.write_all(&[1u8; 8192]).unwrap();
        assert_eq!(watch.disk(), None, "there is room");
    }

    #[test]
    fn a_look_is_bounded_and_the_next_goes_on() {
        let dir = tempfile::tempdir().unwrap();
        for number in 0..40 {
            let inner = dir.path().join(format!("{number}"));
            std::fs::create_dir(&inner).unwrap();
            for number in 0..5 {
                std::fs::write(inner.join(format!("{number}")), "x").unwrap();
            }
        }
        let expected = whole(dir.path()).bytes;
        let limit = DiskLimit { dir: dir.path().into(), holds: Holds::Scratch, bytes_max: u64::MAX };
        let mut disk = Disk::new(&limit);
        let mut looks = 1;
        let grown = loop {
            let mut budget = few(10);
            match disk.measure(&mut budget) {
                Some(grown) => break grown,
                None => assert_eq!(budget.entries, 0, "as much as it may"),
            }
            looks += 1;
        };
        // 40 directories of 5 files, each with itself, its parent and its end.
        assert!(looks >= (40 * 9) / 10, "{looks}");
        assert!(grown && disk.bytes == expected && disk.excess().is_none());
        let late = Instant::now().checked_sub(Duration::from_secs(1)).unwrap_or_else(Instant::now);
        assert_eq!(disk.measure(&mut Budget { entries: 10, until: late }), None, "time is bounded, too");
        // What is too much is told before all of it has been seen.
        let mut disk = Disk::new(&DiskLimit { bytes_max: expected / 2, ..limit });
        while disk.measure(&mut few(10)).is_none() && disk.excess().is_none() {}
        assert!(disk.scan.is_some());
        assert_eq!(disk.excess(), Some(Excess::Disk { holds: Holds::Scratch, max_bytes: expected / 2 }));
    }

    #[test]
    fn neither_width_nor_depth_nor_closed_directories_hide_anything() {
        let dir = tempfile::tempdir().unwrap();
        for number in 0..600 {
            let inner = dir.path().join(format!("wide-{number}/inner"));
            std::fs::create_dir_all(&inner).unwrap();
            std::fs::write(inner.join("x"), vec![1u8; 4096]).unwrap();
        }
        let closed = dir.path().join("closed");
        std::fs::create_dir(&closed).unwrap();
        std::fs::write(closed.join("x"), vec![1u8; 1 << 20]).unwrap();
        rustix::fs::chmod(&closed, Mode::empty()).unwrap();
        let scan = whole(dir.path());
        assert!(scan.bytes >= 600 * 4096 + (1 << 20) && !scan.too_deep, "{}", scan.bytes);
        std::fs::create_dir_all(dir.path().join("d/".repeat(DEPTH_MAX + 1))).unwrap();
        assert!(whole(dir.path()).too_deep);
    }
}
