//! The files of a process's log, as its supervisor writes them and the worker reads them.
//!
//! A stream (`stdout`, `stderr`) is a sequence of bytes that is cut into files: the first has the stream's name, each later one
//! also the offset of its first byte in the stream (`stderr.16777216`). So an offset stays what it is when old files are removed,
//! and no file is ever renamed under a reader.

use rustix::fs::{Dir, Mode, OFlags};
use rustix::io::Errno;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::path::Path;

/// A third stream: what the process has taken, as JSON, once it has ended.
pub const USAGE: &str = "usage";

/// How much of a log is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    /// Of one file; the next begins when it is full.
    pub file_bytes_max: u64,
    /// Per stream; the oldest is removed when there are more.
    pub files_max: u32,
}

impl Default for Limits {
    fn default() -> Self {
        Self { file_bytes_max: 16 << 20, files_max: 5 }
    }
}

/// The name of the file that begins at `start`.
pub fn file_name(stream: &str, start: u64) -> String {
    if start == 0 { stream.to_owned() } else { format!("{stream}.{start}") }
}

/// Where the file of this name begins, if it belongs to `stream`.
fn start_of(stream: &str, name: &str) -> Option<u64> {
    let rest = name.strip_prefix(stream)?;
    let start = if rest.is_empty() { 0 } else { rest.strip_prefix('.')?.parse().ok()? };
    // Exactly as it would have been named.
    (file_name(stream, start) == name).then_some(start)
}

/// Opens a process's log directory, which is the worker's own.
pub fn open_directory(path: &Path) -> rustix::io::Result<OwnedFd> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    rustix::fs::open(path, flags, Mode::empty())
}

/// Where the files of `stream` begin, in order.
pub fn starts(directory: BorrowedFd<'_>, stream: &str) -> io::Result<Vec<u64>> {
    let mut starts = Vec::new();
    for entry in Dir::read_from(directory)? {
        starts.extend(entry?.file_name().to_str().ok().and_then(|name| start_of(stream, name)));
    }
    starts.sort_unstable();
    Ok(starts)
}

/// Opens one for reading. `None` when there is none (any more).
pub fn open(directory: BorrowedFd<'_>, stream: &str, start: u64) -> io::Result<Option<File>> {
    // NONBLOCK: a pipe put there must not hang the worker.
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::CLOEXEC | OFlags::NONBLOCK;
    match rustix::fs::openat(directory, file_name(stream, start), flags, Mode::empty()) {
        Ok(fd) => {
            let file = File::from(fd);
            if !file.metadata()?.is_file() {
                return Err(io::Error::new(io::ErrorKind::InvalidData, "it is not a regular file"));
            }
            Ok(Some(file))
        }
        Err(Errno::NOENT) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Opens one for appending, and makes it if it is not there.
pub fn create(directory: BorrowedFd<'_>, stream: &str, start: u64) -> io::Result<File> {
    let flags = OFlags::WRONLY | OFlags::APPEND | OFlags::CREATE | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    Ok(rustix::fs::openat(directory, file_name(stream, start), flags, Mode::RUSR | Mode::WUSR)?.into())
}

/// Removes the oldest files of `stream`, so that `kept` are left.
pub fn remove_oldest(directory: BorrowedFd<'_>, stream: &str, kept: u32) -> io::Result<()> {
    let starts = starts(directory, stream)?;
    for start in starts.iter().take(starts.len().saturating_sub(kept as usize)) {
        rustix::fs::unlinkat(directory, file_name(stream, *start), rustix::fs::AtFlags::empty())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::fd::AsFd;

    #[test]
    fn names_say_where_a_file_begins() {
        assert_eq!(file_name("stderr", 0), "stderr");
        assert_eq!(file_name("stderr", 42), "stderr.42");
        for (name, start) in [("stderr", Some(0)), ("stderr.42", Some(42))] {
            assert_eq!(start_of("stderr", name), start);
        }
        for other in ["stdout", "stderr.", "stderr.0", "stderr.042", "stderr.x", "stderr2", ""] {
            assert_eq!(start_of("stderr", other), None, "{other}");
        }
    }

    #[test]
    fn the_oldest_go_and_other_files_stay() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["stderr", "stderr.9", "stderr.100", "stdout", "stderr.bak"] {
            std::fs::write(dir.path().join(name), "x").unwrap();
        }
        let fd = open_directory(dir.path()).unwrap();
        assert_eq!(starts(fd.as_fd(), "stderr").unwrap(), [0, 9, 100]);
        remove_oldest(fd.as_fd(), "stderr", 2).unwrap();
        assert_eq!(starts(fd.as_fd(), "stderr").unwrap(), [9, 100]);
        assert_eq!(starts(fd.as_fd(), "stdout").unwrap(), [0]);
        assert!(dir.path().join("stderr.bak").exists());
        assert!(open(fd.as_fd(), "stderr", 0).unwrap().is_none());
        assert!(open(fd.as_fd(), "stderr", 9).unwrap().is_some());
    }
}
