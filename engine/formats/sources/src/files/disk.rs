//! This machine's disks as an object store.
//!
//! `object_store`'s own writes a file as `NAME#1` and then renames it, so it hides all such names, also a user's `export#1`. This one reads
//! them, and writes under a name that is hidden from every reader.

use super::chunks::{disk_error, sandbox_hint};
use crate::warehouse::file_access::{self, FileAccess, Rights};
use async_trait::async_trait;
use chrono::{DateTime, Utc};
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{
    Attributes, CopyOptions, Error, GetOptions, GetResult, GetResultPayload, ListResult, MultipartUpload,
    ObjectMeta, ObjectStore, PutMode, PutMultipartOptions, PutOptions, PutPayload, PutResult, RenameOptions,
    RenameTargetMode, Result, UploadPart,
};
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::{Arc, LazyLock};
use std::time::SystemTime;
use std::{fmt, fs, io};
use walkdir::{DirEntry, WalkDir};

static STARTED: LazyLock<DateTime<Utc>> = LazyLock::new(|| SystemTime::now().into());

#[derive(Debug)]
pub struct LocalDisk {
    inner: Arc<LocalFileSystem>,
}

impl Default for LocalDisk {
    fn default() -> Self {
        LazyLock::force(&STARTED);
        Self { inner: Arc::new(LocalFileSystem::new()) }
    }
}

/// Whether a path has meant the same bytes since this process first used a disk: nothing has touched the file, and no link or directory
/// on the way to it has been put in place since.
pub(super) fn is_older_than_process(path: &std::path::Path) -> bool {
    // File times come from a coarser clock, hence the margin.
    let is_old = |entry: &Metadata| entry.ctime() + 1 < STARTED.timestamp();
    // A new entry sets both times of its directory; a rename sets only one.
    let has_stayed = |entry: Metadata| {
        is_old(&entry)
            || (entry.is_dir() && (entry.ctime(), entry.ctime_nsec()) == (entry.mtime(), entry.mtime_nsec()))
    };
    fs::metadata(path).is_ok_and(|file| is_old(&file))
        && path.ancestors().all(|part| fs::symlink_metadata(part).is_ok_and(has_stayed))
}

pub(super) fn modified(file: &Metadata) -> DateTime<Utc> {
    DateTime::from_timestamp(file.mtime(), file.mtime_nsec() as u32).unwrap_or_default()
}

fn on_disk(path: &Path) -> PathBuf {
    PathBuf::from(format!("/{path}"))
}

async fn rights(location: &Path, access: FileAccess) -> Result<Rights> {
    let path = on_disk(location);
    file_access::rights(&path, access)
        .await
        .map_err(|error| disk_error(&path, file_access::as_io_error(error)))
}

async fn rights_of_both(from: &Path, access: FileAccess, to: &Path) -> Result<Rights> {
    let both = file_access::same_rights(rights(from, access).await?, rights(to, FileAccess::Write).await?);
    both.map_err(|error| disk_error(&on_disk(to), file_access::as_io_error(error)))
}

fn object(location: Path, file: &Metadata) -> ObjectMeta {
    let last_modified = modified(file);
    // As the library makes it for what it writes.
    let tag = format!("{:x}-{:x}-{:x}", file.ino(), last_modified.timestamp_micros().max(0), file.len());
    ObjectMeta { location, last_modified, size: file.len(), e_tag: Some(tag), version: None }
}

async fn listed(root: Path, depth: usize) -> Result<ListResult> {
    let rights = rights(&root, FileAccess::List).await?;
    rights.blocking(move || walk(&on_disk(&root), depth)).await?
}

/// Files and directories below `root`. What vanishes meanwhile is left out, as are broken links.
fn walk(root: &std::path::Path, depth: usize) -> Result<ListResult> {
    let mut found = ListResult { common_prefixes: Vec::new(), objects: Vec::new() };
    for entry in WalkDir::new(root).min_depth(1).max_depth(depth).follow_links(true) {
        let (metadata, entry) = match entry.map_err(with_hint).and_then(with_metadata) {
            Ok(found) => found,
            Err(error) => match error.kind() {
                io::ErrorKind::NotFound
                | io::ErrorKind::NotADirectory
                | io::ErrorKind::StaleNetworkFileHandle => continue,
                _ => return Err(Error::Generic { store: "LocalFileSystem", source: error.into() }),
            },
        };
        if metadata.is_file() {
            found.objects.push(object(Path::from_absolute_path(entry.path())?, &metadata));
        } else if metadata.is_dir() && depth == 1 {
            found.common_prefixes.push(Path::from_absolute_path(entry.path())?);
        }
    }
    found.common_prefixes.sort_unstable();
    Ok(found)
}

fn with_hint(error: walkdir::Error) -> io::Error {
    match error.path().zip(error.io_error()).map_or("", |(path, cause)| sandbox_hint(path, cause)) {
        "" => error.into(),
        hint => io::Error::new(io::ErrorKind::PermissionDenied, format!("{error}{hint}")),
    }
}

/// The standard library's, which open files have too.
fn with_metadata(entry: DirEntry) -> io::Result<(Metadata, DirEntry)> {
    match fs::metadata(entry.path()) {
        Ok(metadata) => Ok((metadata, entry)),
        Err(error) => Err(io::Error::new(error.kind(), format!("{}: {error}", entry.path().display()))),
    }
}

/// A hidden name beside a file, for as long as that is being written.
fn temporary(location: &Path) -> Result<Path> {
    let name = location.filename().unwrap_or_default();
    let directory = &location.as_ref()[..location.as_ref().len() - name.len()];
    let (name, id) = (name[..name.floor_char_boundary(200)].replace('#', "_"), uuid::Uuid::new_v4().simple());
    Ok(Path::parse(format!("{directory}.{name}.{id}"))?)
}

/// Gives a temporary file its name. With `is_exclusive`, only if no file has that.
async fn publish(rights: Rights, temporary: &Path, location: &Path, is_exclusive: bool) -> Result<()> {
    let (from, to) = (on_disk(temporary), on_disk(location));
    let moved = rights.blocking(move || {
        let moved = if is_exclusive { fs::hard_link(&from, &to) } else { fs::rename(&from, &to) };
        if is_exclusive || moved.is_err() {
            let _ = fs::remove_file(&from);
        }
        moved.map_err(|error| match error.kind() {
            io::ErrorKind::AlreadyExists => {
                Error::AlreadyExists { path: to.display().to_string(), source: error.into() }
            }
            _ => disk_error(&to, error),
        })
    });
    moved.await?
}

/// Also through its wrappers.
pub fn is_disk(store: &dyn ObjectStore) -> bool {
    store.to_string().starts_with("LocalFileSystem")
}

impl fmt::Display for LocalDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.inner, f)
    }
}

#[async_trait]
impl ObjectStore for LocalDisk {
    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        let rights = rights(location, if options.head { FileAccess::List } else { FileAccess::Read }).await?;
        let (path, location) = (on_disk(location), location.clone());
        let answer = rights.blocking(move || {
            let file = fs::File::open(&path).map_err(|error| disk_error(&path, error))?;
            let metadata = file.metadata().map_err(|error| disk_error(&path, error))?;
            if metadata.is_dir() {
                return Err(disk_error(&path, io::Error::new(io::ErrorKind::NotFound, "is a directory")));
            }
            let meta = object(location, &metadata);
            options.check_preconditions(&meta)?;
            let range = options.range.map_or(Ok(0..meta.size), |range| range.as_range(meta.size));
            let range = range
                .map_err(|error| disk_error(&path, io::Error::other(format!("invalid range: {error}"))))?;
            Ok(GetResult {
                payload: GetResultPayload::File(file, path),
                meta,
                range,
                attributes: Attributes::default(),
            })
        });
        answer.await?
    }

    async fn get_ranges(
        &self,
        location: &Path,
        ranges: &[std::ops::Range<u64>],
    ) -> Result<Vec<bytes::Bytes>> {
        let (path, ranges) = (on_disk(location), ranges.to_vec());
        let read = move |path: &std::path::Path| {
            let file = fs::File::open(path)?;
            let size = file.metadata()?.len();
            ranges
                .into_iter()
                .map(|range| super::chunks::read_at(&file, range.start..range.end.min(size)))
                .collect::<io::Result<_>>()
        };
        rights(location, FileAccess::Read)
            .await?
            .blocking(move || read(&path).map_err(|error| disk_error(&path, error)))
            .await?
    }

    async fn put_opts(&self, location: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        let (temporary, is_exclusive) = (temporary(location)?, options.mode == PutMode::Create);
        let rights = rights(location, FileAccess::Write).await?;
        let (disk, path) = (Arc::clone(&self.inner), temporary.clone());
        let written = rights.run(async move { disk.put_opts(&path, payload, options).await }).await??;
        publish(rights, &temporary, location, is_exclusive).await?;
        Ok(written)
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        let temporary = temporary(location)?;
        let rights = rights(location, FileAccess::Write).await?;
        let (disk, path) = (Arc::clone(&self.inner), temporary.clone());
        let inner = rights.run(async move { disk.put_multipart_opts(&path, options).await }).await??;
        Ok(Box::new(Upload { inner: Some(inner), rights, temporary, location: location.clone() }))
    }

    fn delete_stream(&self, locations: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let delete = |location: Path| async move {
            let path = on_disk(&location);
            let rights = rights(&location, FileAccess::Write).await?;
            rights
                .blocking(move || fs::remove_file(&path).map_err(|error| disk_error(&path, error)))
                .await??;
            Ok(location)
        };
        locations.map(move |location| async move { delete(location?).await }).buffered(10).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let found = listed(prefix.cloned().unwrap_or_default(), usize::MAX);
        stream::once(found).map_ok(|found| stream::iter(found.objects).map(Ok)).try_flatten().boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        listed(prefix.cloned().unwrap_or_default(), 1).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        let rights = rights_of_both(from, FileAccess::Read, to).await?;
        let (disk, from, to) = (Arc::clone(&self.inner), from.clone(), to.clone());
        rights.run(async move { disk.copy_opts(&from, &to, options).await }).await?
    }

    async fn rename_opts(&self, from: &Path, to: &Path, options: RenameOptions) -> Result<()> {
        let rights = rights_of_both(from, FileAccess::Write, to).await?;
        if options.target_mode == RenameTargetMode::Create {
            let (disk, from, to) = (Arc::clone(&self.inner), from.clone(), to.clone());
            return rights.run(async move { disk.rename_opts(&from, &to, options).await }).await?;
        }
        let (from, to) = (on_disk(from), on_disk(to));
        let renamed = rights.blocking(move || {
            let renamed = match (fs::rename(&from, &to), to.parent()) {
                (Err(error), Some(parent)) if error.kind() == io::ErrorKind::NotFound && from.exists() => {
                    fs::create_dir_all(parent).and_then(|()| fs::rename(&from, &to))
                }
                (renamed, _) => renamed,
            };
            renamed.map_err(|error| disk_error(if from.exists() { &to } else { &from }, error))
        });
        renamed.await?
    }
}

#[derive(Debug)]
struct Upload {
    /// `None` once it has ended. It ends on a thread that has the rights for its file.
    inner: Option<Box<dyn MultipartUpload>>,
    rights: Rights,
    temporary: Path,
    location: Path,
}

impl Upload {
    fn ended(&self) -> Error {
        disk_error(&on_disk(&self.location), io::Error::other("its upload has ended"))
    }
}

#[async_trait]
impl MultipartUpload for Upload {
    fn put_part(&mut self, data: PutPayload) -> UploadPart {
        match &mut self.inner {
            Some(inner) => inner.put_part(data),
            None => Box::pin(std::future::ready(Err(self.ended()))),
        }
    }

    async fn complete(&mut self) -> Result<PutResult> {
        let Some(mut inner) = self.inner.take() else { return Err(self.ended()) };
        let written = self.rights.run(async move { inner.complete().await }).await??;
        publish(self.rights, &self.temporary, &self.location, false).await?;
        Ok(written)
    }

    async fn abort(&mut self) -> Result<()> {
        let Some(mut inner) = self.inner.take() else { return Ok(()) };
        self.rights.run(async move { inner.abort().await }).await?
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        if let Some(inner) = self.inner.take() {
            self.rights.dispose_of(inner);
        }
    }
}
