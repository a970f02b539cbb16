//! Small files that change atomically, and the directories of tables, on disks and in object stores.

use super::file_access::{self, FileAccess, Rights};
use crate::catalog::{CatalogError, Result};
use crate::directory::committed_files;
use crate::files::directories;
use bytes::Bytes;
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_common::redacted;
use futures::{StreamExt, TryStreamExt};
use object_store::path::Path as ObjectPath;
use object_store::{Error, ObjectStore, ObjectStoreExt, PutMode, UpdateVersion};
use rustix::fs::{Access, CWD, FlockOperation, RenameFlags, flock, renameat_with};
use rustix::io::Errno;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Its verb in an error, and what it needs.
type Action = (&'static str, FileAccess);
const LIST: Action = ("list", FileAccess::List);
const READ: Action = ("read", FileAccess::Read);
const WRITE: Action = ("write", FileAccess::Write);
const CREATE: Action = ("create", FileAccess::Write);
const DELETE: Action = ("delete", FileAccess::Write);

/// A file as it was read.
#[derive(Debug, Clone)]
pub struct Version {
    pub bytes: Bytes,
    tag: UpdateVersion,
}

#[derive(Debug, Clone)]
pub enum Storage {
    /// Locations are absolute paths, or URLs of the runtime's stores.
    Durable(Arc<RuntimeEnv>),
    /// The same for the catalog of the guarded warehouse, which checks grants itself.
    Guarded(Arc<RuntimeEnv>),
    Memory(Arc<dyn ObjectStore>),
}

enum Entry {
    Disk(PathBuf),
    Object(Arc<dyn ObjectStore>, ObjectPath),
}

impl Storage {
    fn entry(&self, location: &str) -> Result<Entry> {
        let invalid = |why: String| failure("open", location, why, false);
        let path = |path: &str| ObjectPath::parse(path).map_err(|error| invalid(error.to_string()));
        match (self, location.split_once("://")) {
            (Self::Memory(store), _) => {
                Ok(Entry::Object(Arc::clone(store), path(&location.replace("://", "/"))?))
            }
            (Self::Durable(_) | Self::Guarded(_), None) => Ok(Entry::Disk(location.into())),
            (Self::Durable(runtime) | Self::Guarded(runtime), Some((scheme, rest))) => {
                let (authority, rest) = rest.split_once('/').unwrap_or((rest, ""));
                if let (Self::Guarded(_), Some((_, store))) = (self, file_access::own_store())
                    && file_access::rights_of_catalog(Path::new(location))? == Rights::Warehouse
                {
                    return Ok(Entry::Object(Arc::clone(store), path(rest)?));
                }
                let store = ObjectStoreUrl::parse(format!("{scheme}://{authority}"))
                    .and_then(|url| runtime.object_store(url))
                    .map_err(|error| invalid(error.strip_backtrace()))?;
                Ok(Entry::Object(store, path(rest)?))
            }
        }
    }

    async fn rights(&self, location: &str, (_, access): Action) -> Result<Rights> {
        match self {
            Self::Guarded(_) => file_access::rights_of_catalog(Path::new(location)),
            Self::Durable(_) => file_access::rights(Path::new(location), access).await,
            Self::Memory(_) => Ok(Rights::User),
        }
    }

    /// The work is finished even if the caller is cancelled.
    async fn on_disk<T: Send + 'static>(
        &self,
        action: Action,
        location: &str,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> Result<T> {
        let outcome = self.rights(location, action).await?.blocking(work).await;
        outcome.unwrap_or_else(|error| Err(io::Error::other(error))).map_err(|error| {
            let is_denied =
                matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem);
            failure(action.0, location, error.to_string(), is_denied)
        })
    }

    pub async fn read(&self, location: &str) -> Result<Option<Version>> {
        match self.entry(location)? {
            Entry::Disk(file) => {
                let bytes = self.on_disk(READ, location, move || if_present(fs::read(file))).await?;
                let tag = UpdateVersion { e_tag: None, version: None };
                Ok(bytes.map(|bytes| Version { bytes: bytes.into(), tag }))
            }
            Entry::Object(store, path) => match store.get(&path).await {
                Err(Error::NotFound { .. }) => Ok(None),
                found => {
                    let found = found.map_err(in_store("read", location))?;
                    let tag = UpdateVersion {
                        e_tag: found.meta.e_tag.clone(),
                        version: found.meta.version.clone(),
                    };
                    Ok(Some(Version { bytes: found.bytes().await.map_err(in_store("read", location))?, tag }))
                }
            },
        }
    }

    /// Compare and swap: false unless the file is still `expected`, where `None` is no file.
    pub async fn write(&self, location: &str, bytes: Bytes, expected: Option<Version>) -> Result<bool> {
        match self.entry(location)? {
            Entry::Disk(file) => {
                self.on_disk(WRITE, location, move || {
                    write_file(&file, &bytes, expected.map(|old| old.bytes))
                })
                .await
            }
            Entry::Object(store, path) => {
                let mode = expected.as_ref().map_or(PutMode::Create, |old| PutMode::Update(old.tag.clone()));
                match store.put_opts(&path, bytes.clone().into(), mode.into()).await {
                    Ok(_) => Ok(true),
                    // A request that was sent twice finds its own result.
                    Err(Error::AlreadyExists { .. } | Error::Precondition { .. }) => {
                        Ok(self.read(location).await?.is_some_and(|now| now.bytes == bytes))
                    }
                    // A store without conditional writes.
                    Err(Error::NotImplemented { .. }) => {
                        if self.read(location).await?.map(|now| now.bytes) != expected.map(|old| old.bytes) {
                            return Ok(false);
                        }
                        store
                            .put(&path, bytes.into())
                            .await
                            .map(|_| true)
                            .map_err(in_store("write", location))
                    }
                    Err(error) => Err(in_store("write", location)(error)),
                }
            }
        }
    }

    /// False unless the file is still `expected`. Object stores cannot compare while they delete.
    pub async fn delete(&self, location: &str, expected: Version) -> Result<bool> {
        match self.entry(location)? {
            Entry::Disk(file) => {
                let delete = move || {
                    let directory = lock(parent(&file))?;
                    if if_present(fs::read(&file))?.is_none_or(|now| now != expected.bytes) {
                        return Ok(false);
                    }
                    fs::remove_file(&file)?;
                    sync(&directory).map(|()| true)
                };
                self.on_disk(DELETE, location, delete).await
            }
            Entry::Object(store, path) => match store.delete(&path).await {
                Err(Error::NotFound { .. }) => Ok(false),
                deleted => deleted.map(|()| true).map_err(in_store("delete", location)),
            },
        }
    }

    /// The names of the files and directories in a directory.
    pub async fn children(&self, location: &str) -> Result<Vec<String>> {
        match self.entry(location)? {
            Entry::Disk(directory) => {
                let list = move || {
                    let entries = if_present(fs::read_dir(directory))?.into_iter().flatten();
                    entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
                };
                self.on_disk(LIST, location, list).await
            }
            Entry::Object(store, path) => {
                let listed =
                    store.list_with_delimiter(Some(&path)).await.map_err(in_store("list", location))?;
                let all = listed.objects.iter().map(|object| &object.location).chain(&listed.common_prefixes);
                Ok(all.filter_map(|path| Some(path.filename()?.to_owned())).collect())
            }
        }
    }

    /// All files below a directory, by their paths from there.
    pub async fn files(&self, location: &str) -> Result<BTreeSet<String>> {
        match self.entry(location)? {
            Entry::Disk(directory) => {
                let list = move || {
                    let mut files = BTreeSet::new();
                    walk(&directory, "", &mut files).map(|()| files)
                };
                self.on_disk(LIST, location, list).await
            }
            Entry::Object(store, path) => {
                let prefix = format!("{path}/");
                let relative = |file: ObjectPath| {
                    file.as_ref().strip_prefix(&prefix).map_or(file.to_string(), str::to_owned)
                };
                let listed =
                    files_and_markers(store.as_ref(), &path).await.map_err(in_store("list", location))?;
                Ok(listed.files.into_iter().map(relative).collect())
            }
        }
    }

    /// Fails if a new table there would have rows.
    pub async fn require_empty(&self, location: &str) -> Result<()> {
        match self.files(location).await?.iter().all(|file| super::is_hidden(file)) {
            true => Ok(()),
            false => Err(CatalogError::LocationNotEmpty(location.to_owned())),
        }
    }

    /// The files that a query of the directory would read, also after an interrupted commit.
    pub async fn committed_files(&self, location: &str) -> Result<Vec<String>> {
        let url = if location.starts_with('/') { format!("file://{location}") } else { location.to_owned() };
        let Entry::Object(store, path) = self.entry(&url)? else { return Ok(Vec::new()) };

        let files = committed_files(&store, &path, || store.list(Some(&path)).try_collect()).await;
        let files = files.map_err(|error| {
            let why = error.to_string();
            let is_denied = why.contains("Permission denied") || why.contains("403 Forbidden");
            failure("list", location, why, is_denied)
        });
        Ok(files?.into_iter().map(|file| file.location.into()).collect())
    }

    /// Copies these files of one directory into another of the same store. On a disk they are hard links.
    pub async fn copy(&self, from: &str, to: &str, files: &BTreeSet<String>) -> Result<()> {
        file_access::same_rights(self.rights(from, READ).await?, self.rights(to, WRITE).await?)?;
        match (self.entry(from)?, self.entry(to)?) {
            (Entry::Disk(source), Entry::Disk(target)) => {
                let files = files.clone();
                self.on_disk(WRITE, to, move || link_files(&source, &target, &files)).await
            }
            (Entry::Object(store, source), Entry::Object(_, target)) => {
                let copy = async |file: &String| {
                    let path = |directory: &ObjectPath| ObjectPath::parse(format!("{directory}/{file}"));
                    store.copy(&path(&source)?, &path(&target)?).await
                };
                for files in Vec::from_iter(files).chunks(16) {
                    let copies: Vec<_> = files.iter().map(|file| copy(file)).collect();
                    let copied = futures::future::join_all(copies).await;
                    copied.into_iter().collect::<Result<(), Error>>().map_err(in_store("write", to))?;
                }
                Ok(())
            }
            _ => Err(failure("write", to, "it is in another store".to_owned(), false)),
        }
    }

    /// Whether two files are of one size.
    pub async fn are_alike(&self, one: &str, other: &str) -> Result<bool> {
        Ok(self.size(one).await? == self.size(other).await?)
    }

    async fn size(&self, location: &str) -> Result<u64> {
        match self.entry(location)? {
            Entry::Disk(file) => {
                self.on_disk(READ, location, move || Ok(file.symlink_metadata()?.len())).await
            }
            Entry::Object(store, path) => {
                Ok(store.head(&path).await.map_err(in_store("read", location))?.size)
            }
        }
    }

    /// Creates a directory for all who may write to its parent.
    pub async fn share_directory(&self, location: &str) -> Result<()> {
        let Entry::Disk(directory) = self.entry(location)? else { return Ok(()) };
        self.on_disk(CREATE, location, move || create_directory(&directory, true)).await
    }

    /// Deletes these files of a directory.
    pub async fn delete_files(&self, location: &str, files: &BTreeSet<String>) -> Result<()> {
        let files = files.clone();
        match self.entry(location)? {
            Entry::Disk(directory) => {
                let delete = move || {
                    for file in files.iter().map(|file| directory.join(file)) {
                        if_present(fs::remove_file(&file))?;
                        // Only empty ones go.
                        let mut above =
                            file.ancestors().skip(1).take_while(|above| above.starts_with(&directory));
                        let _ = above.try_for_each(fs::remove_dir);
                    }
                    Ok(())
                };
                self.on_disk(DELETE, location, delete).await
            }
            Entry::Object(store, path) => {
                let paths =
                    files.into_iter().map(move |file| Ok(ObjectPath::parse(format!("{path}/{file}"))?));
                let deleted = store.delete_stream(futures::stream::iter(paths).boxed());
                deleted.try_collect::<Vec<_>>().await.map(drop).map_err(in_store("delete", location))
            }
        }
    }

    /// Deletes a directory with all that is in it.
    pub async fn delete_directory(&self, location: &str) -> Result<()> {
        let directory = match self.entry(location)? {
            Entry::Disk(directory) => directory,
            Entry::Object(store, path) => {
                // With the markers of its directories.
                let listed = store.list(Some(&path)).map_ok(|file| file.location).try_collect().await;
                let all = listed.map_err(in_store("list", location))?;
                delete_objects(store.as_ref(), all).await.map_err(in_store("delete", location))?;
                self.delete_if_empty(location).await;
                return Ok(());
            }
        };
        let delete = move || {
            // So no reader sees a part of the rows, also after a crash.
            let hidden = directory.with_file_name(format!(".deleted-{}", uuid::Uuid::new_v4()));
            match if_present(fs::rename(&directory, &hidden)) {
                Ok(None) => return Ok(()),
                // An overlay mount renames no directory of its lower layer.
                Err(error) if error.kind() == ErrorKind::CrossesDevices => {
                    return fs::remove_dir_all(&directory);
                }
                renamed => renamed?,
            };
            sync(&File::open(parent(&hidden))?)?;
            let left = |error: io::Error| format!("{error}; its files are left in {}", hidden.display());
            fs::remove_dir_all(&hidden).map_err(|error| io::Error::other(left(error)))
        };
        self.on_disk(DELETE, location, delete).await
    }

    /// Buckets have no empty directories.
    pub async fn delete_if_empty(&self, location: &str) {
        match self.entry(location) {
            Ok(Entry::Disk(directory)) => {
                drop(self.on_disk(DELETE, location, move || fs::remove_dir(directory)).await)
            }
            Ok(Entry::Object(store, path)) => drop(directories::delete_if_empty(store.as_ref(), &path).await),
            Err(_) => {}
        }
    }

    /// Makes room for a new table: a write that must not find its directory would find an empty one, or the marker of one.
    pub async fn delete_if_unused(&self, location: &str) {
        if let Ok(Entry::Object(store, path)) = self.entry(location)
            && let Ok(Listed { files, markers }) = files_and_markers(store.as_ref(), &path).await
            && files.is_empty()
        {
            let _ = delete_objects(store.as_ref(), markers).await;
        }
        self.delete_if_empty(location).await;
    }
}

#[derive(Default)]
struct Listed {
    files: Vec<ObjectPath>,
    markers: Vec<ObjectPath>,
}

/// The marker of a directory is listed without its slash, under a name that nothing has.
async fn files_and_markers(store: &dyn ObjectStore, directory: &ObjectPath) -> Result<Listed, Error> {
    let objects: Vec<_> = store.list(Some(directory)).try_collect().await?;
    let mut listed = Listed::default();
    for object in objects {
        let is_marker = object.size == 0
            && (object.location == *directory
                || matches!(store.head(&object.location).await, Err(Error::NotFound { .. })));
        if is_marker { &mut listed.markers } else { &mut listed.files }.push(object.location);
    }
    Ok(listed)
}

async fn delete_objects(store: &dyn ObjectStore, paths: Vec<ObjectPath>) -> Result<(), Error> {
    let mut deleted = store.delete_stream(futures::stream::iter(paths).map(Ok).boxed());
    while let Some(outcome) = deleted.next().await {
        if let Err(error) = outcome
            && !matches!(error, Error::NotFound { .. })
        {
            return Err(error);
        }
    }
    Ok(())
}

/// Fails if this process could not create a file in a directory of a disk. A driver asks before executors write rows that it could
/// neither commit nor delete.
pub fn require_writable(directory: &str) -> Result<()> {
    let directory = Path::new(directory.strip_prefix("file:").unwrap_or(directory));
    let nearest = directory.ancestors().find(|above| above.is_absolute() && above.exists());
    match nearest.map(|nearest| (nearest, rustix::fs::access(nearest, Access::WRITE_OK))) {
        Some((nearest, Err(Errno::ACCESS))) => Err(CatalogError::NotWritable(nearest.display().to_string())),
        _ => Ok(()),
    }
}

fn failure(action: &'static str, location: &str, why: String, is_denied: bool) -> CatalogError {
    let (location, why) = (redacted(location).into_owned(), redacted(&why).into_owned());
    CatalogError::Storage { action, location, why, is_denied }
}

fn in_store(action: &'static str, location: &str) -> impl Fn(Error) -> CatalogError {
    move |error| failure(action, location, error.to_string(), matches!(error, Error::PermissionDenied { .. }))
}

fn if_present<T>(outcome: io::Result<T>) -> io::Result<Option<T>> {
    match outcome {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
        outcome => outcome.map(Some),
    }
}

fn parent(path: &Path) -> &Path {
    path.parent().unwrap_or(path)
}

/// Some file systems cannot sync a directory.
fn sync(directory: &File) -> io::Result<()> {
    match directory.sync_all() {
        Err(error) if matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported) => Ok(()),
        outcome => outcome,
    }
}

/// Held until the result is dropped. Where a directory cannot be locked, creating a file is still atomic, and replacing one is not.
fn lock(directory: &Path) -> io::Result<File> {
    let directory = File::open(directory)?;
    while flock(&directory, FlockOperation::LockExclusive) == Err(rustix::io::Errno::INTR) {}
    Ok(directory)
}

/// A new directory gets its parent's rights if `inherits`, so that whoever may write to a warehouse may create tables in it.
fn create_directory(directory: &Path, inherits: bool) -> io::Result<()> {
    if directory.is_dir() {
        return Ok(());
    }
    let above = parent(directory);
    let inherited = inherits.then(|| fs::metadata(above).ok()).flatten();
    create_directory(above, above.extension().is_some_and(|extension| extension == "db"))?;
    match fs::create_dir(directory) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists && directory.is_dir() => return Ok(()),
        created => created?,
    }
    // Neither is possible everywhere: the parent may be closed to readers, and the file system may know no rights.
    let _ = inherited.map(|above| fs::set_permissions(directory, above.permissions()));
    File::open(above).map_or(Ok(()), |above| sync(&above))
}

fn write_file(file: &Path, bytes: &[u8], expected: Option<Bytes>) -> io::Result<bool> {
    create_directory(parent(file), true)?;
    // Listings leave out names that end in `#` and digits.
    let temporary = PathBuf::from(format!("{}#{}", file.display(), uuid::Uuid::new_v4().as_u64_pair().1));
    let publish = || {
        let mut written = File::create_new(&temporary)?;
        written.write_all(bytes)?;
        written.sync_all()?;
        let directory = lock(parent(file))?;
        if if_present(fs::read(file))?.as_deref() != expected.as_deref() {
            return Ok(false);
        }
        let moved = match expected {
            Some(_) => fs::rename(&temporary, file),
            None => rename_if_absent(&temporary, file),
        };
        match moved {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(false),
            moved => moved.and_then(|()| sync(&directory)).map(|()| true),
        }
    };
    let outcome = publish();
    let _ = fs::remove_file(&temporary);
    outcome
}

/// NFS has no such rename, and some other file systems have no hard links.
fn rename_if_absent(from: &Path, to: &Path) -> io::Result<()> {
    let unless_taken = |error: io::Error, other: &dyn Fn() -> io::Result<()>| match error.kind() {
        ErrorKind::AlreadyExists => Err(error),
        _ => other(),
    };
    renameat_with(CWD, from, CWD, to, RenameFlags::NOREPLACE)
        .or_else(|error| unless_taken(error.into(), &|| fs::hard_link(from, to)))
        .or_else(|error| unless_taken(error, &|| fs::rename(from, to)))
}

/// A symbolic link counts as a file.
fn walk(directory: &Path, prefix: &str, files: &mut BTreeSet<String>) -> io::Result<()> {
    for entry in if_present(fs::read_dir(directory))?.into_iter().flatten() {
        let entry = entry?;
        let path = format!("{prefix}{}", entry.file_name().to_string_lossy());
        if entry.file_type()?.is_dir() {
            walk(&entry.path(), &format!("{path}/"), files)?;
        } else {
            files.insert(path);
        }
    }
    Ok(())
}

fn link_files(source: &Path, target: &Path, files: &BTreeSet<String>) -> io::Result<()> {
    let mut directories = BTreeSet::new();
    for file in files {
        let (from, to) = (source.join(file), target.join(file));
        create_directory(parent(&to), false)?;
        if fs::hard_link(&from, &to).is_err_and(|error| error.kind() != ErrorKind::AlreadyExists) {
            let mut copy = File::create_new(&to)?;
            io::copy(&mut File::open(&from)?, &mut copy)?;
            copy.sync_all()?;
        }
        directories.insert(parent(&to).to_owned());
    }
    directories.iter().try_for_each(|directory| sync(&File::open(directory)?))
}
