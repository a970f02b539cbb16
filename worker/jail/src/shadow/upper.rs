//! What is put into the upper layer before the overlays are mounted. While they are, it must not be touched.

use super::overlays::below;
use firesteel_shadow::{Event, Orders, OutputKind, ShadowDirectory, without_links};
use rustix::fs::{Access, CWD, FileType, Mode};
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const LOG_BYTES_MAX: u64 = 256 << 20;
/// What a user namespace shows for all other users and groups.
const OVERFLOW_ID: u32 = 65534;

pub fn prepare(shadow: &ShadowDirectory, orders: &Orders, working_directory: &Path) -> io::Result<()> {
    remove_placeholders(shadow)?;
    fs::create_dir_all(shadow.disk())?;
    let upper = Upper {
        disk: shadow.disk(),
        shadow: shadow.root(),
        is_restricted: !rustix::process::geteuid().is_root(),
    };

    for (output, since) in outputs_on_disk(shadow)? {
        upper.hide_newer(&output, since)?;
        upper.adopt(&output, true)?;
    }
    for directory in &orders.shared_directories {
        upper.adopt(directory, true)?;
    }
    upper.adopt(&std::env::temp_dir(), false)?;
    let is_shared = upper.is_foreign(working_directory)
        && rustix::fs::access(working_directory, Access::WRITE_OK).is_ok();
    upper.adopt(working_directory, is_shared)
}

/// With the time at which the shadow has first written each.
fn outputs_on_disk(shadow: &ShadowDirectory) -> io::Result<BTreeMap<PathBuf, SystemTime>> {
    let mut outputs = BTreeMap::new();
    for event in shadow.events().map_err(io::Error::other)? {
        if let Event::Wrote { output, time_ms, .. } = event
            && matches!(output.kind, OutputKind::Files | OutputKind::Checkpoint)
            && output.location.starts_with('/')
        {
            outputs
                .entry(without_links(output.location.as_ref()))
                .or_insert(UNIX_EPOCH + Duration::from_millis(time_ms));
        }
    }
    Ok(outputs)
}

struct Upper<'a> {
    disk: PathBuf,
    shadow: &'a Path,
    /// Whether this is a user namespace, which knows one user and one group.
    is_restricted: bool,
}

impl Upper<'_> {
    /// Whether the shadow has deleted or replaced this directory or one above it, so that nothing real shows there.
    fn covers(&self, directory: &Path) -> bool {
        directory.ancestors().any(|above| {
            let own = below(&self.disk, above);
            let mut value = [0];
            let is_opaque =
                rustix::fs::lgetxattr(&own, "user.overlay.opaque", &mut value).is_ok() && value == *b"y";
            above == self.shadow
                || is_opaque
                || fs::symlink_metadata(own).is_ok_and(|metadata| !metadata.is_dir())
        })
    }

    /// Freezes a table: what production has added to it since the shadow's first write stays out of sight. Otherwise the shadow would show
    /// its own rows beside Spark's.
    fn hide_newer(&self, path: &Path, since: SystemTime) -> io::Result<()> {
        let (Ok(real), Some(parent)) = (fs::symlink_metadata(path), path.parent()) else { return Ok(()) };
        let own = below(&self.disk, path);
        let appeared = if real.is_dir() { real.created() } else { real.modified() };

        if appeared.is_ok_and(|time| time > since) && fs::symlink_metadata(&own).is_err() {
            if !self.covers(parent) {
                fs::create_dir_all(below(&self.disk, parent))?;
                // A whiteout.
                rustix::fs::mknodat(CWD, &own, FileType::CharacterDevice, Mode::empty(), 0)?;
            }
        } else if real.is_dir() && !self.covers(path) {
            for entry in fs::read_dir(path).into_iter().flatten().flatten() {
                self.hide_newer(&entry.path(), since)?;
            }
        }
        Ok(())
    }

    fn is_unmapped(&self, real: &fs::Metadata) -> bool {
        self.is_restricted && [real.uid(), real.gid()].contains(&OVERFLOW_ID)
    }

    fn is_foreign(&self, directory: &Path) -> bool {
        fs::metadata(directory).is_ok_and(|real| real.is_dir() && self.is_unmapped(&real))
    }

    /// The one kind of file that jobs change in place. All files would be too much to copy.
    fn is_foreign_log(&self, path: &Path) -> bool {
        path.extension().is_some_and(|extension| extension == "log")
            && fs::symlink_metadata(path)
                .is_ok_and(|real| real.is_file() && real.len() <= LOG_BYTES_MAX && self.is_unmapped(&real))
            && rustix::fs::access(path, Access::READ_OK | Access::WRITE_OK).is_ok()
    }

    /// The kernel cannot copy a directory of another user or group into the upper layer, so nothing below it could be written. This
    /// copies those on the way to `path`, and if `recursively` those below it.
    fn adopt(&self, path: &Path, recursively: bool) -> io::Result<()> {
        if !self.is_restricted {
            return Ok(());
        }
        let path = without_links(path);
        if let Some(deepest) = path.ancestors().find(|above| self.is_foreign(above) && !self.covers(above)) {
            fs::create_dir_all(below(&self.disk, deepest))?;
        }
        if recursively { self.adopt_below(&path) } else { Ok(()) }
    }

    fn adopt_below(&self, directory: &Path) -> io::Result<()> {
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            let path = entry.path();
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) && !self.covers(&path) {
                if self.is_foreign(&path) {
                    fs::create_dir_all(below(&self.disk, &path))?;
                }
                self.adopt_below(&path)?;
            } else if self.is_foreign_log(&path) && !self.covers(&path) {
                fs::create_dir_all(below(&self.disk, directory))?;
                fs::copy(&path, below(&self.disk, &path))?;
            }
        }
        Ok(())
    }
}

/// The mount points and links in split directories. They are listed before they are made, so that the next run can remove them: left
/// there, they would cover real files.
pub struct Placeholders {
    disk: PathBuf,
    list: File,
}

impl Placeholders {
    pub fn begin(shadow: &ShadowDirectory) -> io::Result<Self> {
        fs::create_dir_all(shadow.mounts())?;
        Ok(Self { disk: shadow.disk(), list: File::create(shadow.placeholders())? })
    }

    /// False if the shadow has something of its own there.
    fn make(&mut self, path: &Path, make: impl FnOnce(&Path) -> io::Result<()>) -> io::Result<bool> {
        let own = below(&self.disk, path);
        if fs::symlink_metadata(&own).is_ok() {
            return Ok(false);
        }
        self.list.write_all(&[path.as_os_str().as_bytes(), b"\0"].concat())?;
        make(&own).map(|()| true)
    }

    /// False if the shadow has a file of its own there.
    pub fn directory(&mut self, path: &Path) -> io::Result<bool> {
        self.make(path, |own| fs::create_dir(own))?;
        Ok(fs::symlink_metadata(below(&self.disk, path))?.is_dir())
    }

    pub fn file(&mut self, path: &Path) -> io::Result<bool> {
        self.make(path, |own| File::create(own).map(drop))
    }

    pub fn link(&mut self, path: &Path) -> io::Result<()> {
        self.make(path, |own| std::os::unix::fs::symlink(fs::read_link(path)?, own)).map(drop)
    }
}

pub fn remove_placeholders(shadow: &ShadowDirectory) -> io::Result<()> {
    let list = fs::read(shadow.placeholders()).unwrap_or_default();
    for path in list.split(|byte| *byte == 0).rev().filter(|path| !path.is_empty()) {
        let own = below(&shadow.disk(), OsStr::from_bytes(path).as_ref());
        // A directory stays if the job has written there.
        let _ = match fs::symlink_metadata(&own) {
            Ok(metadata) if metadata.is_symlink() || metadata.is_file() && metadata.len() == 0 => {
                fs::remove_file(own)
            }
            _ => fs::remove_dir(own),
        };
    }
    match fs::remove_dir_all(shadow.mounts()) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}
