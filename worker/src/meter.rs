//! What each process takes: as its control groups count it, or else the sum over its processes.

use crate::records::RecordDir;
use crate::sandbox::cgroup::{Controller, Group};
use crate::sandbox::spec::Groups;
use crate::workdir::WorkDir;
use firesteel_common::ProcessId;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Between two looks: a report may be made for each of many changes.
const INTERVAL: Duration = Duration::from_millis(500);

/// What a process and all that it has started take.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Taken {
    /// Since its start.
    pub cpu_ms: u64,
    pub memory_bytes: u64,
    pub memory_peak_bytes: u64,
}

/// Measures on demand.
#[derive(Debug)]
pub struct Meter {
    /// `None` where nothing runs.
    workdir: Option<Arc<WorkDir>>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    at: Option<Instant>,
    /// Whose supervisors have been looked up.
    known: BTreeMap<ProcessId, Known>,
    last: BTreeMap<ProcessId, Taken>,
}

#[derive(Debug)]
struct Known {
    supervisor: i32,
    groups: Option<Groups>,
    /// The most memory that was seen.
    peak_bytes: u64,
}

impl Meter {
    pub fn new(workdir: Option<Arc<WorkDir>>) -> Self {
        Self { workdir, state: Mutex::default() }
    }

    /// Measures these live processes, but for those whose supervisor has not written its record yet.
    pub fn measure(&self, live: &BTreeSet<&ProcessId>) -> BTreeMap<ProcessId, Taken> {
        let Some(workdir) = &self.workdir else { return BTreeMap::new() };
        let mut guard = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let state = &mut *guard;
        state.known.retain(|id, _| live.contains(id));
        state.last.retain(|id, _| live.contains(id));
        for id in live {
            if !state.known.contains_key(id)
                && let Ok(Some(record)) = RecordDir::open(&workdir.run(id)).and_then(|dir| dir.supervisor())
            {
                let known = Known { supervisor: record.pid, groups: record.groups, peak_bytes: 0 };
                state.known.insert((*id).clone(), known);
            }
        }
        let is_fresh = state.at.is_some_and(|at| at.elapsed() < INTERVAL);
        if !is_fresh {
            state.last.clear();
            state.at = Some(Instant::now());
        }
        // Read only if somebody needs it.
        let mut tree = None;
        for (id, known) in &mut state.known {
            state.last.entry(id.clone()).or_insert_with(|| known.take(&mut tree, is_fresh));
        }
        state.last.clone()
    }
}

impl Known {
    /// The processor time of one that `is_new` since the last look is not worth a search through all processes of the machine.
    fn take(&mut self, tree: &mut Option<Tree>, is_new: bool) -> Taken {
        let (mut cpu_ms, mut memory, mut peak) = (None, None, None);
        if let Some(groups) = &self.groups {
            let group = Group::made_by_another(groups.home.clone(), groups.name.clone());
            let dir = |controller| directory(&group, controller);
            memory = dir(Controller::Memory).and_then(|dir| {
                peak = number(&dir, "memory.peak").or_else(|| number(&dir, "memory.max_usage_in_bytes"));
                number(&dir, "memory.current").or_else(|| number(&dir, "memory.usage_in_bytes"))
            });
            cpu_ms = dir(Controller::Cpu).and_then(|dir| {
                let us = field(&dir.join("cpu.stat"), "usage_usec");
                us.map(|us| us / 1000).or_else(|| number(&dir, "cpuacct.usage").map(|ns| ns / 1_000_000))
            });
        }
        if (cpu_ms.is_none() && !is_new) || memory.is_none() {
            let seen = tree.get_or_insert_with(Tree::read).below(self.supervisor);
            cpu_ms.get_or_insert(seen.cpu_ms);
            memory.get_or_insert(seen.memory_bytes);
        }
        let memory_bytes = memory.unwrap_or_default();
        self.peak_bytes = self.peak_bytes.max(memory_bytes).max(peak.unwrap_or_default());
        Taken { cpu_ms: cpu_ms.unwrap_or_default(), memory_bytes, memory_peak_bytes: self.peak_bytes }
    }
}

/// The directory of the group in which `controller` counts.
fn directory(group: &Group, controller: Controller) -> Option<PathBuf> {
    let entry = group.entries().into_iter().find(|entry| entry.controllers.contains(&controller))?;
    entry.members_file.parent().map(Path::to_owned)
}

fn number(dir: &Path, name: &str) -> Option<u64> {
    std::fs::read_to_string(dir.join(name)).ok()?.trim().parse().ok()
}

/// The number after `name` in a file of `NAME NUMBER` lines.
fn field(path: &Path, name: &str) -> Option<u64> {
    let text = std::fs::read_to_string(path).ok()?;
    text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.trim().parse().ok())
}

/// All processes of the machine at one moment.
#[derive(Debug, Default)]
struct Tree {
    processes: Vec<Process>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Process {
    pid: i32,
    parent: i32,
    /// Processor time of the process itself, and of children that it has waited for.
    own_ticks: u64,
    waited_ticks: u64,
    resident_pages: u64,
}

impl Process {
    /// From `/proc/PID/stat`.
    fn parse(pid: i32, stat: &[u8]) -> Option<Self> {
        // The second field is the program's name in parentheses and may hold anything.
        let after_name = stat.iter().rposition(|b| *b == b')')? + 1;
        let fields: Vec<&str> =
            std::str::from_utf8(&stat[after_name..]).ok()?.split_ascii_whitespace().collect();
        let number = |index: usize| fields.get(index)?.parse::<u64>().ok();
        Some(Self {
            pid,
            parent: fields.get(1)?.parse().ok()?,
            own_ticks: number(11)? + number(12)?,
            waited_ticks: number(13)? + number(14)?,
            resident_pages: number(21)?,
        })
    }
}

impl Tree {
    fn read() -> Self {
        let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
        let processes = entries.filter_map(|entry| {
            let pid = entry.file_name().to_str()?.parse().ok()?;
            Process::parse(pid, &std::fs::read(format!("/proc/{pid}/stat")).ok()?)
        });
        Self { processes: processes.collect() }
    }

    /// The sum over the descendants of `top`, and those that it has buried. Pages that several share count for each.
    fn below(&self, top: i32) -> Taken {
        let mut family = BTreeSet::from([top]);
        // As many rounds as generations: ids need not ascend.
        loop {
            let before = family.len();
            family.extend(
                self.processes
                    .iter()
                    .filter(|p| family.contains(&p.parent))
                    .map(|p| p.pid)
                    .collect::<Vec<_>>(),
            );
            if family.len() == before {
                break;
            }
        }
        let (mut ticks, mut pages) = (0, 0);
        for process in self.processes.iter().filter(|process| family.contains(&process.pid)) {
            ticks += process.waited_ticks;
            if process.pid != top {
                ticks += process.own_ticks;
                pages += process.resident_pages;
            }
        }
        // SAFETY: these ask for numbers and touch no memory of ours.
        let (per_second, page_bytes) =
            unsafe { (libc::sysconf(libc::_SC_CLK_TCK), libc::sysconf(libc::_SC_PAGESIZE)) };
        let positive = |value: libc::c_long, otherwise: u64| {
            u64::try_from(value).ok().filter(|v| *v > 0).unwrap_or(otherwise)
        };
        Taken {
            cpu_ms: ticks * 1000 / positive(per_second, 100),
            memory_bytes: pages * positive(page_bytes, 4096),
            memory_peak_bytes: 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_is_read_whatever_it_is_called() {
        let stat = b"7 (a) R 1 (b) S 3 7 7 0 -1 4194304 100 0 0 0 11 22 33 44 20 0 1 0 555 1000 66 18446744073709551615";
        let process = Process::parse(7, stat).unwrap();
        assert_eq!(
            process,
            Process { pid: 7, parent: 3, own_ticks: 33, waited_ticks: 77, resident_pages: 66 }
        );
        assert_eq!(Process::parse(7, b"garbage"), None);
        assert_eq!(Process::parse(7, b"7 (x) S 3"), None);
    }

    #[test]
    fn a_tree_is_what_descends_and_what_its_top_has_buried() {
        let process = |pid, parent, own_ticks, waited_ticks, resident_pages| Process {
            pid,
            parent,
            own_ticks,
            waited_ticks,
            resident_pages,
        };
        let tree = Tree {
            processes: vec![
                process(30, 20, 100, 0, 1),
                process(10, 1, 5000, 200, 500),
                process(20, 10, 100, 100, 2),
                process(40, 1, 9000, 9000, 900),
            ],
        };
        let taken = tree.below(10);
        // The supervisor itself is no part of it.
        assert_eq!(taken.memory_bytes % 3, 0);
        assert_eq!(
            taken,
            Tree { processes: tree.processes.iter().filter(|p| p.pid != 40).copied().collect() }.below(10)
        );
        assert!(taken.cpu_ms > 0);
        assert_eq!(tree.below(99), Taken::default());
    }

    #[test]
    fn this_process_takes_something() {
        let parent = rustix::process::getppid().map_or(1, |pid| pid.as_raw_nonzero().get());
        assert!(Tree::read().below(parent).memory_bytes > 1 << 20);
    }
}
