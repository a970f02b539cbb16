//! What `submit` and the engine need of the operating system beyond POSIX, so that local mode builds on macOS.
//!
//! Each facility has a form for Linux, which is faster or keeps secrets off the disk, and a portable one. `FIRESTEEL_TEST_PORTABLE`
//! chooses the portable forms on Linux too, so that tests run them. `firesteel/system.py` and `Startup.java` do the same for
//! Python and Java. Workers are for Linux alone, and call it directly.

mod child;
pub mod confinement;
mod file_waits;
mod files;
mod java;
mod memory;

pub use child::{TiedChild, die_with_parent};
pub use file_waits::{FileWait, file_waits};
pub use files::{SocketPath, anonymous_file, sealed_memory, secret_file};
pub use java::find_java;
pub use memory::{MemoryGauge, total_memory_bytes};

use std::io;
use std::sync::LazyLock;

fn uses_linux_forms() -> bool {
    static IS_PORTABLE: LazyLock<bool> =
        LazyLock::new(|| std::env::var_os("FIRESTEEL_TEST_PORTABLE").is_some());

    cfg!(target_os = "linux") && !*IS_PORTABLE
}

/// Keeps other processes of this user from reading this one's memory and descriptors. macOS does that for every process.
pub fn forbid_inspection() -> io::Result<()> {
    #[cfg(target_os = "linux")]
    rustix::process::set_dumpable_behavior(rustix::process::DumpableBehavior::NotDumpable)?;
    Ok(())
}

/// The id that all processes on this running kernel share, where the kernel has one.
pub fn boot_id() -> Option<String> {
    if !uses_linux_forms() {
        return None;
    }
    let id = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    Some(id.trim().to_owned())
}
