//! A disk that a test can fill.

use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};
use tempfile::TempDir;

/// A tmpfs of some MiB; goes with the value.
pub struct SmallDisk(TempDir);

impl SmallDisk {
    pub fn mount(mib: u32) -> Option<Self> {
        let dir = tempfile::tempdir().expect("temporary directory");
        let mounted = Command::new("mount")
            .args(["-t", "tmpfs", "-o", &format!("size={mib}m"), "tmpfs"])
            .arg(dir.path())
            .stderr(Stdio::null())
            .status();
        mounted.is_ok_and(|status| status.success()).then_some(Self(dir))
    }

    pub fn path(&self) -> &Path {
        self.0.path()
    }

    /// Until at most so many bytes are free.
    pub fn fill(&self, left_bytes: u64) {
        let has_room =
            || rustix::fs::statvfs(self.path()).is_ok_and(|disk| disk.f_bavail * disk.f_frsize > left_bytes);
        let mut filler = std::fs::File::create(self.path().join("filler")).expect("a file");
        let block = vec![7; 64 << 10];
        while has_room() && filler.write_all(&block).is_ok() {}
    }

    pub fn free(&self) {
        std::fs::remove_file(self.path().join("filler")).expect("it was filled");
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(self.path()).status();
    }
}
