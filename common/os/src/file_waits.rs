//! Threads of this process that wait for a file system, as they do for ever on a hung mount.
//!
//! The kernel is asked, so it makes no difference which library has made the call.

/// Two looks that find equal values have found one and the same call.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileWait {
    pub thread: u32,
    /// How often the thread has left its processor.
    pub context_switches: u64,
    /// The file, where the call names one that is open.
    pub path: Option<String>,
}

/// Only Linux tells them.
#[cfg(not(target_os = "linux"))]
pub fn file_waits() -> Vec<FileWait> {
    Vec::new()
}

#[cfg(target_os = "linux")]
pub use linux::file_waits;

#[cfg(target_os = "linux")]
mod linux {
    use super::FileWait;
    use std::fs;

    const CALLS_BY_NAME: [libc::c_long; 6] = [
        libc::SYS_openat,
        libc::SYS_statx,
        libc::SYS_newfstatat,
        libc::SYS_mkdirat,
        libc::SYS_unlinkat,
        libc::SYS_renameat2,
    ];
    /// These may also wait for a pipe or a socket.
    const CALLS_BY_DESCRIPTOR: [libc::c_long; 8] = [
        libc::SYS_read,
        libc::SYS_pread64,
        libc::SYS_write,
        libc::SYS_writev,
        libc::SYS_pwrite64,
        libc::SYS_fsync,
        libc::SYS_fdatasync,
        libc::SYS_getdents64,
    ];

    pub fn file_waits() -> Vec<FileWait> {
        let threads = fs::read_dir("/proc/self/task").into_iter().flatten().flatten();
        threads.filter_map(|thread| wait_of(thread.file_name().to_str()?.parse().ok()?)).collect()
    }

    fn wait_of(thread: u32) -> Option<FileWait> {
        let call = fs::read_to_string(format!("/proc/self/task/{thread}/syscall")).unwrap_or_default();
        let mut words = call.split(' ');
        let number = words.next().and_then(|number| number.parse().ok()).unwrap_or(-1);
        let path = words.next().filter(|_| CALLS_BY_DESCRIPTOR.contains(&number)).and_then(file_of);

        let status = fs::read_to_string(format!("/proc/self/task/{thread}/status")).ok()?;
        let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
        let is_uninterruptible = field("State:")?.starts_with('D');
        let context_switches = field("voluntary_ctxt_switches:")?.parse().ok()?;
        (is_uninterruptible || path.is_some() || CALLS_BY_NAME.contains(&number)).then_some(FileWait {
            thread,
            context_switches,
            path,
        })
    }

    /// Reading this link does not touch the file system of the file.
    fn file_of(descriptor: &str) -> Option<String> {
        let descriptor = u32::from_str_radix(descriptor.strip_prefix("0x")?, 16).ok()?;
        let path = fs::read_link(format!("/proc/self/fd/{descriptor}")).ok()?.display().to_string();
        // Standard input and output wait for whoever is at their other end.
        (descriptor > 2 && path.starts_with('/') && !path.starts_with("/dev/")).then_some(path)
    }
}
