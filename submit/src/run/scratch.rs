//! The private directory of a client-mode driver. Removed at the end; what a killed `submit` left behind is removed by
//! the next one.

use crate::containers::DriverContainer;
use rustix::fs::{FlockOperation, flock};
use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

/// A directory that exists as long as this value.
#[derive(Debug)]
pub struct Scratch {
    path: PathBuf,
    /// Locked while the directory is in use; the lock ends with the process, however that ends.
    _lock: File,
}

impl Scratch {
    /// Creates it under `TMPDIR`, for this user alone.
    pub fn create() -> io::Result<Self> {
        Self::create_below(None)
    }

    /// In a driver's container it is on the space that the manager has given it.
    pub fn create_for(container: Option<&DriverContainer>) -> io::Result<Self> {
        Self::create_below(container.map(|container| container.scratch.as_path()))
    }

    pub fn create_below(directory: Option<&Path>) -> io::Result<Self> {
        let uid = rustix::process::getuid().as_raw();
        let directory = directory.map_or_else(std::env::temp_dir, Path::to_owned);
        Self::create_in(&directory.join(format!("firesteel-submit-{uid}")))
    }

    pub fn create_in(base: &Path) -> io::Result<Self> {
        loop {
            // The last submit that ends removes the base, so it may be gone at any step.
            let path = base.join(format!("{:016x}", rand::random::<u64>()));
            match DirBuilder::new().mode(0o700).create(base) {
                Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
                _ => {}
            }
            match check_private(base).and_then(|()| DirBuilder::new().mode(0o700).create(&path)) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                created => created?,
            }
            // Another submit may sweep it away between its creation and its lock, or be about to.
            let lock = match File::open(&path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                lock => lock?,
            };
            match flock(&lock, FlockOperation::NonBlockingLockExclusive) {
                Err(rustix::io::Errno::WOULDBLOCK) => continue,
                locked => locked?,
            }
            if path.exists() {
                // Only now is it sure to stay the same directory.
                check_private(base)?;
                sweep(base);
                return Ok(Self { path, _lock: lock });
            }
        }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        drop(std::fs::remove_dir_all(&self.path));
        drop(self.path.parent().map(std::fs::remove_dir));
    }
}

/// In a shared `/tmp` somebody else may have made a directory of this name, or a link.
fn check_private(base: &Path) -> io::Result<()> {
    let metadata = std::fs::symlink_metadata(base)?;
    let own = metadata.is_dir()
        && metadata.uid() == rustix::process::getuid().as_raw()
        && metadata.permissions().mode() & 0o077 == 0;
    if own {
        Ok(())
    } else {
        let text =
            format!("{} is not a private directory of this user; remove it or set TMPDIR", base.display());
        Err(io::Error::new(io::ErrorKind::PermissionDenied, text))
    }
}

/// Removes directories whose owner is gone: nobody holds their lock.
fn sweep(base: &Path) {
    for entry in std::fs::read_dir(base).into_iter().flatten().flatten() {
        if let Ok(directory) = File::open(entry.path())
            && flock(&directory, FlockOperation::NonBlockingLockExclusive).is_ok()
        {
            drop(std::fs::remove_dir_all(entry.path()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn base(name: &str) -> PathBuf {
        std::env::temp_dir().join(format!("firesteel-scratch-test-{name}-{}", std::process::id()))
    }

    #[test]
    fn directories_live_as_long_as_their_owner() {
        let base = base("owner");
        let first = Scratch::create_in(&base).unwrap();
        std::fs::write(first.path().join("spill"), "x").unwrap();
        let mode = std::fs::metadata(first.path()).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o700);
        let abandoned = base.join("abandoned");
        std::fs::create_dir(&abandoned).unwrap();
        std::fs::write(abandoned.join("spill"), "x").unwrap();

        let second = Scratch::create_in(&base).unwrap();
        assert!(first.path().join("spill").exists(), "a directory in use stays");
        assert!(!abandoned.exists(), "what a killed submit left is gone");
        let (a, b) = (first.path().to_owned(), second.path().to_owned());
        drop((first, second));
        assert!(!a.exists() && !b.exists() && !base.exists());
    }

    #[test]
    fn many_begin_at_once() {
        let base = base("many");
        std::thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| {
                    for _ in 0..200 {
                        let scratch = Scratch::create_in(&base).unwrap();
                        assert!(scratch.path().exists(), "swept away by another");
                    }
                });
            }
        });
        assert!(!base.exists());
    }

    #[test]
    fn a_directory_open_to_others_is_refused() {
        let base = base("open");
        std::fs::create_dir(&base).unwrap();
        std::fs::set_permissions(&base, std::fs::Permissions::from_mode(0o777)).unwrap();
        let error = Scratch::create_in(&base).unwrap_err();
        assert!(error.to_string().contains("not a private directory"), "{error}");
        std::fs::remove_dir(&base).unwrap();
    }
}
