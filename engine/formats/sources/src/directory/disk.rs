//! [`Storage`] on a file system. `object_store` neither syncs files nor tells links from directories.

use super::error::StorageError;
use super::layout::{
    CONTROL_DIRECTORY, STAGING, WAS_ABSENT, WAS_FILE, WRITES, control_path, file_name, join, parent,
};
use super::storage::{AT_ONCE, Created, Entry, Result, Storage};
use crate::warehouse::file_access::FileAccess::{self, List, Read, Write};
use crate::warehouse::file_access::{as_io_error, on_disk, rights, same_rights};
use async_trait::async_trait;
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt};
use rustix::fs::{Access, AtFlags, CWD, FlockOperation, RenameFlags, accessat, flock, renameat_with};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::SystemTime;

/// Ends the name of a directory that is being deleted.
const DELETED: &str = ".deleted";
/// How often a directory is made again that another write deletes because it is empty.
const TRIES: u32 = 100;

/// The file system of this process.
pub struct DiskStorage;

/// Whether a write that has not ended has made this directory. If no file in it is committed, it does not exist for readers.
pub fn is_made_by_unfinished_write(directory: &Path) -> bool {
    directory.join(CONTROL_DIRECTORY).join(WAS_ABSENT).exists()
}

fn absolute(path: &str) -> String {
    format!("/{path}")
}

fn failed(path: &str) -> impl FnOnce(io::Error) -> StorageError {
    move |source| StorageError::Disk { path: path.to_owned(), source }
}

/// Runs `work` on a thread that may block. It gets the path from the root.
async fn blocking<T: Send + 'static>(
    path: &str,
    access: FileAccess,
    work: impl FnOnce(&str) -> io::Result<T> + Send + 'static,
) -> Result<T> {
    let whole = absolute(path);
    on_disk(whole.clone().into(), access, move |_| work(&whole)).await.map_err(failed(path))
}

/// `work` gets both paths from the root.
async fn moving(from: &str, to: &str, work: fn(&str, &str) -> io::Result<()>) -> Result<()> {
    let from = absolute(from);
    let of_both = async {
        same_rights(rights(Path::new(&from), Write).await?, rights(Path::new(&absolute(to)), Write).await?)
    };
    of_both.await.map_err(as_io_error).map_err(failed(to))?;
    blocking(to, Write, move |to| work(&from, to)).await
}

async fn for_each(paths: Vec<String>, access: FileAccess, work: fn(&str) -> io::Result<()>) -> Result<()> {
    let each = futures::stream::iter(paths).map(|path| async move { blocking(&path, access, work).await });
    each.buffer_unordered(AT_ONCE).try_collect().await
}

fn found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
        other => other.map(Some),
    }
}

/// A hidden name in the same directory.
fn temporary(path: &str) -> String {
    format!("{}/.firesteel-{}", parent(path), uuid::Uuid::new_v4().simple())
}

#[async_trait]
impl Storage for DiskStorage {
    async fn list(&self, directory: &str) -> Result<Vec<Entry>> {
        let root = directory.to_owned();
        let walk_all = move |_: &str| {
            let mut entries = Vec::new();
            Ok(walk(&root, &mut entries).map(|()| entries))
        };
        blocking(directory, List, walk_all).await?
    }

    async fn children(&self, directory: &str) -> Result<BTreeSet<String>> {
        blocking(directory, List, names).await
    }

    async fn size(&self, path: &str) -> Result<Option<u64>> {
        let metadata = blocking(path, List, |path| found(fs::metadata(path))).await?;
        Ok(metadata.filter(fs::Metadata::is_file).map(|metadata| metadata.len()))
    }

    async fn read(&self, path: &str) -> Result<Option<Bytes>> {
        Ok(blocking(path, Read, |path| found(fs::read(path))).await?.map(Bytes::from))
    }

    async fn write(&self, path: &str, content: Bytes) -> Result<()> {
        blocking(path, Write, move |path| {
            let part = temporary(path);
            fs::write(&part, content).and_then(|()| fs::rename(&part, path))
        })
        .await
    }

    async fn create(&self, path: &str, content: Bytes) -> Result<Created> {
        blocking(path, Write, move |path| create(path, &content)).await
    }

    async fn place(&self, from: &str, to: &str, _size: Option<u64>) -> Result<()> {
        moving(from, to, place).await
    }

    async fn place_success_marker(&self, from: &str, to: &str) -> Result<()> {
        moving(from, to, |from, to| {
            // Only its owner may set the time.
            let _ = File::open(from)?.set_modified(SystemTime::now());
            place(from, to)
        })
        .await
    }

    async fn delete(&self, paths: Vec<String>) -> Result<()> {
        for_each(paths, Write, |path| match found(fs::remove_file(path)) {
            // A later write has made a directory where a link was.
            Err(error) if error.kind() == ErrorKind::IsADirectory => Ok(()),
            deleted => deleted.map(drop),
        })
        .await
    }

    async fn delete_tree(&self, directory: &str) -> Result<()> {
        blocking(directory, Write, delete_tree).await
    }

    fn is_object_store(&self) -> bool {
        false
    }

    async fn open_target(&self, target: &str, directories: Vec<String>, replaces_file: bool) -> Result<()> {
        if self.size(target).await?.is_some() {
            if !replaces_file {
                return Err(StorageError::NotDirectory);
            }
            if blocking(target, List, |target| Ok(fs::symlink_metadata(target)?.is_symlink())).await? {
                return Err(StorageError::Link { path: absolute(target) });
            }
            blocking(target, Write, file_to_directory).await?;
        }
        blocking(target, Write, move |target| {
            let mut tries = 0;
            loop {
                tries += 1;
                match make_directories(target, &directories) {
                    Err(error) if error.kind() == ErrorKind::NotFound && tries < TRIES => {}
                    made => return made,
                }
            }
        })
        .await
    }

    async fn close_target(&self, target: &str) -> Result<()> {
        blocking(target, Write, close_target).await
    }

    async fn check_writable(&self, directories: Vec<String>) -> Result<()> {
        for_each(directories, List, |directory| {
            let access = accessat(CWD, directory, Access::WRITE_OK | Access::EXEC_OK, AtFlags::EACCESS);
            found(access.map_err(io::Error::from)).map(drop)
        })
        .await
    }

    async fn sync(&self, paths: Vec<String>) -> Result<()> {
        for_each(paths, List, sync).await
    }

    async fn delete_empty(&self, directories: Vec<String>) -> Result<()> {
        // In order: each may be in the next.
        for directory in directories {
            let _ = blocking(&directory, Write, |directory| fs::remove_dir(directory)).await;
        }
        Ok(())
    }
}

fn names(directory: &str) -> io::Result<BTreeSet<String>> {
    let mut names = BTreeSet::new();
    for entry in found(fs::read_dir(directory))?.into_iter().flatten() {
        let Some(entry) = found(entry)? else { break };
        let name = entry.file_name().into_string();
        names.insert(name.map_err(|name| io::Error::other(format!("the name {name:?} is not UTF-8")))?);
    }
    Ok(names)
}

fn walk(directory: &str, entries: &mut Vec<Entry>) -> Result<()> {
    let control = join(directory, CONTROL_DIRECTORY);
    if fs::symlink_metadata(absolute(&control)).is_ok_and(|metadata| metadata.is_dir()) {
        walk(&control, entries)?;
    }
    for name in names(&absolute(directory)).map_err(failed(directory))? {
        let path = join(directory, &name);
        match found(fs::symlink_metadata(absolute(&path))).map_err(failed(&path))? {
            Some(metadata) if !metadata.is_dir() => entries.push(Entry {
                size: metadata.len(),
                modified: metadata.modified().map_err(failed(&path))?,
                version: Some(metadata.ino().to_string()),
                is_link: metadata.is_symlink(),
                path,
            }),
            Some(_) if name != CONTROL_DIRECTORY => walk(&path, entries)?,
            _ => {}
        }
    }
    Ok(())
}

fn sync(path: &str) -> io::Result<()> {
    match found(File::open(path))?.map(|file| file.sync_all()) {
        // Some file systems cannot sync a directory.
        Some(Err(error)) if !matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported) => {
            Err(error)
        }
        _ => Ok(()),
    }
}

fn create(path: &str, content: &[u8]) -> io::Result<Created> {
    let part = temporary(path);
    let mut file = File::create_new(&part)?;
    file.write_all(content)?;
    file.sync_all()?;
    // NFS has only the first of these, and file systems without hard links only the second.
    let linked = fs::hard_link(&part, path).or_else(|error| match error.kind() {
        ErrorKind::AlreadyExists | ErrorKind::NotFound => Err(error),
        _ => Ok(renameat_with(CWD, &part, CWD, path, RenameFlags::NOREPLACE)?),
    });
    let _ = fs::remove_file(&part);
    let created = match linked {
        Ok(()) => Created::Yes,
        Err(error) => match error.kind() {
            ErrorKind::AlreadyExists => Created::Exists,
            ErrorKind::InvalidInput | ErrorKind::Unsupported => return Ok(Created::Unsupported),
            _ => return Err(error),
        },
    };
    sync(parent(path))?;
    Ok(created)
}

fn place(from: &str, to: &str) -> io::Result<()> {
    let mut tries = 0;
    loop {
        tries += 1;
        let moved = match fs::rename(from, to) {
            Err(error) if error.kind() == ErrorKind::CrossesDevices => copy_across_disks(from, to),
            moved => moved,
        };
        match moved {
            Err(error) if error.kind() == ErrorKind::NotFound && tries < TRIES => {
                if !fs::exists(from)? {
                    // Another executor may be committing the same write.
                    return if fs::exists(to)? { Ok(()) } else { Err(error) };
                }
                found(fs::create_dir_all(parent(to)))?;
            }
            moved => return moved,
        }
    }
}

/// A partition may be on another disk. Kernels before 5.19 say the same of every move to another directory under Landlock.
fn copy_across_disks(from: &str, to: &str) -> io::Result<()> {
    let part = temporary(to);
    let copied = fs::copy(from, &part).and_then(|_| {
        File::open(&part)?.sync_all()?;
        // Fails if the write was aborted during the copy.
        fs::metadata(from)?;
        fs::rename(&part, to)
    });
    if copied.is_err() {
        let _ = fs::remove_file(&part);
    }
    copied
}

/// The directory is renamed first. So all its files vanish in one step, also those that another user owns.
fn delete_tree(directory: &str) -> io::Result<()> {
    let mut doomed = directory.to_owned();
    if !directory.ends_with(DELETED) {
        doomed = temporary(directory) + DELETED;
        match found(fs::rename(directory, &doomed)) {
            Ok(None) => return Ok(()),
            // An overlay mount renames no directory of its lower layer.
            Err(error) if error.kind() == ErrorKind::CrossesDevices => {
                return found(fs::remove_dir_all(directory)).map(drop);
            }
            renamed => renamed?,
        };
    }
    if let Err(error) = found(fs::remove_dir_all(&doomed)) {
        tracing::warn!("{doomed} could not be deleted: {error}");
    }
    Ok(())
}

fn make_directories(target: &str, directories: &[String]) -> io::Result<()> {
    let control = join(target, CONTROL_DIRECTORY);
    let is_new = match fs::exists(target)? {
        // A task that outlived its write may have made the target again.
        true => names(target)?.iter().eq([CONTROL_DIRECTORY]) && !fs::exists(control_path(target, WRITES))?,
        false => {
            let absent = Path::new(target).ancestors().take_while(|above| !above.exists());
            let absent: Vec<_> = absent.collect();
            fs::create_dir_all(target)?;
            for above in absent.iter().filter_map(|made| made.parent()?.to_str()) {
                // A directory may be writable without being readable.
                let _ = sync(above);
            }
            true
        }
    };
    let model = fs::metadata(target)?;
    let areas = [control.clone(), control_path(target, WRITES), control_path(target, STAGING)];
    for directory in areas.into_iter().chain(directories.iter().map(|directory| absolute(directory))) {
        match fs::create_dir(&directory) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => continue,
            made => made?,
        }
        // Whoever may write the target must be able to lock it, and to finish this write. Not all file systems have modes.
        let _ = std::os::unix::fs::chown(&directory, None, Some(model.gid()));
        let _ = fs::set_permissions(&directory, model.permissions());
    }
    if is_new {
        // Another user's write may have made it.
        let _ = File::create(join(&control, WAS_ABSENT));
    }
    Ok(())
}

fn close_target(target: &str) -> io::Result<()> {
    let control = join(target, CONTROL_DIRECTORY);
    let writes = control_path(target, WRITES);
    for name in names(&writes)? {
        // Empty if its writer was killed before it wrote the marker file.
        let _ = fs::remove_dir(join(&writes, &name));
    }
    for area in [WRITES, STAGING] {
        if found(fs::remove_dir(control_path(target, area))).is_err() {
            return Ok(());
        }
    }
    let origin =
        [WAS_FILE, WAS_ABSENT].into_iter().filter(|flag| fs::remove_file(join(&control, flag)).is_ok());
    let origin = origin.max();
    if found(fs::remove_dir(&control)).is_err() {
        // Another write has begun, and inherits the duty.
        return origin.map_or(Ok(()), |flag| found(File::create(join(&control, flag))).map(drop));
    }
    match origin {
        Some(WAS_FILE) if names(target)?.iter().eq([file_name(target)]) => directory_to_file(target),
        Some(WAS_ABSENT) => fs::remove_dir(target).or(Ok(())),
        _ => Ok(()),
    }
}

/// Turns `out.csv` into `out.csv/out.csv`. Readers of the path get the same rows, and the commit replaces the file like any other.
fn file_to_directory(target: &str) -> io::Result<()> {
    let file = File::open(target)?;
    // Against a second write that does the same. Not all file systems have locks.
    let _ = flock(&file, FlockOperation::LockExclusive);
    if !fs::metadata(target)?.is_file() {
        return Ok(());
    }
    let other = temporary(target);
    let control = join(&other, CONTROL_DIRECTORY);
    let swapped = fs::create_dir_all(&control).and_then(|()| {
        File::create(join(&control, WAS_FILE))?;
        link_or_copy(target, &join(&other, file_name(target)))?;
        sync(&other)?;
        swap(&other, target)
    });
    match swapped {
        Ok(()) => fs::remove_file(&other),
        Err(error) => {
            let _ = fs::remove_dir_all(&other);
            Err(error)
        }
    }
}

fn directory_to_file(target: &str) -> io::Result<()> {
    let other = temporary(target);
    link_or_copy(&join(target, file_name(target)), &other)?;
    swap(&other, target)?;
    fs::remove_file(join(&other, file_name(target)))?;
    fs::remove_dir(&other)
}

fn link_or_copy(from: &str, to: &str) -> io::Result<()> {
    fs::hard_link(from, to).or_else(|_| fs::copy(from, to).and_then(|_| sync(to)))
}

/// In one step where the file system can.
fn swap(other: &str, target: &str) -> io::Result<()> {
    if renameat_with(CWD, other, CWD, target, RenameFlags::EXCHANGE).is_err() {
        let aside = temporary(target);
        fs::rename(target, &aside)?;
        if let Err(error) = fs::rename(other, target) {
            return fs::rename(&aside, target).and(Err(error));
        }
        fs::rename(&aside, other)?;
    }
    Ok(())
}
