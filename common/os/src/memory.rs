//! How much memory the machine has, and how much a process holds.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use sysinfo::{Pid, ProcessRefreshKind, ProcessesToUpdate, System};

/// The machine's memory, or the container's limit if that is less. It is 0 where the system does not tell.
pub fn total_memory_bytes() -> u64 {
    let Ok(mut system) = System::new() else { return 0 };
    system.refresh_memory();

    let limit = system.cgroup_limits().map(|limits| limits.total_memory).filter(|bytes| *bytes > 0);
    system.total_memory().min(limit.unwrap_or(u64::MAX))
}

/// Measures one process again and again.
#[derive(Debug)]
pub struct MemoryGauge(Source);

#[derive(Debug)]
enum Source {
    /// The file stays open: finding it costs more than reading it.
    Statm(Option<File>),
    Sysinfo(Pid),
}

impl MemoryGauge {
    pub fn of_this_process() -> Self {
        Self::of(std::process::id(), Path::new("/proc/self"))
    }

    /// `proc_dir` is the process's directory in Linux's `/proc`, which may count in another namespace than `pid`.
    pub fn of(pid: u32, proc_dir: &Path) -> Self {
        if crate::uses_linux_forms() {
            Self(Source::Statm(File::open(proc_dir.join("statm")).ok()))
        } else {
            Self(Source::Sysinfo(Pid::from_u32(pid)))
        }
    }

    /// The resident bytes, or `None` for a process that cannot be seen. Linux leaves out the pages of files, which the kernel
    /// can take back.
    pub fn bytes(&self) -> Option<u64> {
        match &self.0 {
            Source::Statm(file) => anonymous_bytes(file.as_ref()?),
            Source::Sysinfo(pid) => resident_bytes(*pid),
        }
    }
}

fn anonymous_bytes(statm: &File) -> Option<u64> {
    let mut text = [0; 160];
    let length = statm.read_at(&mut text, 0).ok()?;

    let mut pages = str::from_utf8(&text[..length]).ok()?.split(' ').skip(1);
    let resident: u64 = pages.next()?.parse().ok()?;
    let of_files: u64 = pages.next()?.parse().ok()?;

    // SAFETY: the call only answers.
    let page_bytes = unsafe { libc::sysconf(libc::_SC_PAGESIZE) } as u64;
    Some(resident.saturating_sub(of_files) * page_bytes)
}

fn resident_bytes(pid: Pid) -> Option<u64> {
    let mut system = System::new().ok()?;
    let memory = ProcessRefreshKind::nothing().without_tasks().with_memory();
    system.refresh_processes_specifics(ProcessesToUpdate::Some(&[pid]), true, memory);
    Some(system.process(pid)?.memory())
}
