//! Archives of applications, such as Python environments. Each is unpacked once, into a directory named by its hash, which payloads
//! only read.

use crate::artifact;
use crate::launcher::Context;
use crate::shuffle::usage::disk;
use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use tokio::sync::Mutex;

/// Of those that no process uses so many stay, the latest.
const UNUSED_MAX: usize = 4;

/// Held while the directory changes.
static CHANGING: Mutex<()> = Mutex::const_new(());

/// Makes `link` lead to the archive's files, and returns where they are. The error is in words for the user.
pub async fn provide(context: &Context, sha256: &str, link: &Path) -> Result<PathBuf, String> {
    let (root, scratch) = (context.workdir.archives_root(), context.workdir.scratch_root());
    let (directory, packed) = (root.join(sha256), root.join("packed"));
    let changing = CHANGING.lock().await;
    if !directory.exists() {
        artifact::fetch(&context.masters, sha256, &packed).await.map_err(|error| error.to_string())?;
    }
    let link = link.to_owned();
    // The lock goes along: the thread works on when a launch is given up.
    let provided = tokio::task::spawn_blocking(move || {
        let _changing = changing;
        if !directory.exists() {
            remove_unused(&root, &scratch);
            unpack(&packed, &root.join("part"), &directory)?;
        }
        fs::File::open(&directory)?.set_modified(SystemTime::now())?;
        std::os::unix::fs::symlink(&directory, link).map(|()| directory)
    });
    provided.await.map_err(io::Error::other).flatten().map_err(|error| error.to_string())
}

/// A directory has its hash for a name only once it is whole, also after a crash of the machine.
fn unpack(packed: &Path, part: &Path, directory: &Path) -> io::Result<()> {
    let room = disk(packed).map_or(u64::MAX, |disk| disk.free_bytes / 2);
    let _ = fs::remove_dir_all(part);
    let unpacked = firesteel_archives::unpack(packed, part, room)
        .and_then(|()| Ok(rustix::fs::syncfs(fs::File::open(part)?)?))
        .and_then(|()| fs::rename(part, directory));
    let _ = (fs::remove_file(packed), fs::remove_dir_all(part));
    unpacked
}

/// An archive is in use while the scratch directory of a process links to it.
fn remove_unused(root: &Path, scratch: &Path) {
    let entries =
        |directory: &Path| fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    let used: BTreeSet<PathBuf> = entries(scratch)
        .flat_map(|application| entries(&application))
        .flat_map(|process| entries(&process))
        .filter_map(|link| link.read_link().ok())
        .collect();
    let mut unused: Vec<PathBuf> =
        entries(root).filter(|path| path.is_dir() && !used.contains(path)).collect();
    unused.sort_by_cached_key(|path| {
        std::cmp::Reverse(path.metadata().and_then(|found| found.modified()).ok())
    });
    for directory in unused.iter().skip(UNUSED_MAX) {
        let part = root.join("part");
        if let Err(error) = fs::rename(directory, &part).and_then(|()| fs::remove_dir_all(&part)) {
            tracing::warn!("cannot remove {}: {error}", directory.display());
        }
    }
}
