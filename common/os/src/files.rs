//! Files without a name, shared memory, and short paths for sockets.

use std::fs::File;
use std::io::{self, Seek, Write};
use std::os::fd::{AsRawFd, IntoRawFd, OwnedFd};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use tempfile::{NamedTempFile, TempDir};

/// A file without a name that holds `content`, ready to be read. On Linux it never reaches a disk.
pub fn anonymous_file(content: &[u8]) -> io::Result<File> {
    let mut file = match memory_file()? {
        Some(file) => file,
        None => tempfile::tempfile()?,
    };
    file.write_all(content)?;
    file.rewind()?;
    Ok(file)
}

/// A path at which this process can read `content` for the rest of its life. On Linux the content stays in memory. Elsewhere it
/// is a private file in `scratch_dir`, and goes with that directory.
pub fn secret_file(content: &[u8], scratch_dir: &Path) -> io::Result<PathBuf> {
    if let Some(mut file) = memory_file()? {
        file.write_all(content)?;
        return Ok(format!("/proc/{}/fd/{}", std::process::id(), file.into_raw_fd()).into());
    }

    let mut file = NamedTempFile::new_in(scratch_dir)?;
    file.write_all(content)?;
    Ok(file.into_temp_path().keep()?)
}

/// Memory that another process can map but not resize: a page beyond a shortened file would end this one with SIGBUS.
/// Only Linux has seals, so elsewhere the error is [`io::ErrorKind::Unsupported`].
pub fn sealed_memory(bytes: u64) -> io::Result<OwnedFd> {
    // The kernel would answer with a signal.
    let limit = rustix::process::getrlimit(rustix::process::Resource::Fsize).current;
    if limit.is_some_and(|limit| limit < bytes) {
        return Err(io::ErrorKind::FileTooLarge.into());
    }

    let file = memory_file()?.ok_or(io::ErrorKind::Unsupported)?;
    file.set_len(bytes)?;
    #[cfg(target_os = "linux")]
    {
        use rustix::fs::SealFlags;
        rustix::fs::fcntl_add_seals(&file, SealFlags::SHRINK | SealFlags::GROW | SealFlags::SEAL)?;
    }
    Ok(file.into())
}

/// `None` in the portable form.
fn memory_file() -> io::Result<Option<File>> {
    #[cfg(target_os = "linux")]
    if crate::uses_linux_forms() {
        use rustix::fs::MemfdFlags;
        let file = rustix::fs::memfd_create("firesteel", MemfdFlags::CLOEXEC | MemfdFlags::ALLOW_SEALING)?;
        return Ok(Some(file.into()));
    }
    Ok(None)
}

/// A short path to a Unix socket in any directory, valid while this value lives. A socket's address has only about 100 bytes.
#[derive(Debug)]
pub struct SocketPath {
    path: PathBuf,
    /// On Linux the path leads through this descriptor.
    _directory: Option<File>,
    /// Elsewhere it leads through a link in here.
    _link: Option<TempDir>,
}

impl SocketPath {
    pub fn new(directory: &Path, name: &str) -> io::Result<Self> {
        if crate::uses_linux_forms() {
            let opened = File::open(directory)?;
            let path = format!("/proc/self/fd/{}/{name}", opened.as_raw_fd()).into();
            return Ok(Self { path, _directory: Some(opened), _link: None });
        }

        // Not in TMPDIR, which is long on macOS.
        let private = PermissionsExt::from_mode(0o700);
        let holder = tempfile::Builder::new().prefix("firesteel-").permissions(private).tempdir_in("/tmp")?;
        let link = holder.path().join("link");
        symlink(std::path::absolute(directory)?, &link)?;
        Ok(Self { path: link.join(name), _directory: None, _link: Some(holder) })
    }

    // Not `AsRef`: a function that took this value would drop it before it used the address.
    pub fn as_path(&self) -> &Path {
        &self.path
    }
}
