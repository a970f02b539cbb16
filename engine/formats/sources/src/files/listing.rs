//! Which objects at a path are files, and committed.

use super::directories::is_directory;
use super::error::address;
use super::lake::LakeTable;
use super::stream_log;
use crate::directory::{committed_files_below, is_made_by_unfinished_write};
use datafusion::error::Result;
use datafusion::execution::object_store::ObjectStoreUrl;
use futures::TryStreamExt;
use futures::future::{BoxFuture, OptionFuture};
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use std::collections::HashSet;
use std::sync::Arc;

/// Ends the names of the objects by which EMR and old versions of Hadoop mark directories.
const FOLDER_MARKER: &str = "_$folder$";

/// Of a listing's first page, where a few files tell all that is wanted.
const SHORT_PAGE: usize = 20;

tokio::task_local! {
    static FIRST_PAGE_KEYS: usize;
}

/// For a listing of which only the beginning is read. `ObjectStore::list` has no option for that.
pub async fn with_short_first_page<T>(listing: impl Future<Output = T>) -> T {
    FIRST_PAGE_KEYS.scope(SHORT_PAGE, listing).await
}

/// For the client that sends the request.
pub fn first_page_keys() -> Option<usize> {
    FIRST_PAGE_KEYS.try_with(|keys| *keys).ok()
}

/// What the user's spelling says of a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PathKind {
    FileOrDirectory,
    /// It ends with a slash.
    Directory,
    /// The directory above a pattern, by which the user chooses files whatever table they belong to.
    AbovePattern,
}

/// A file, or all files below a directory.
#[derive(Debug, Clone)]
pub struct Listing {
    pub root: Path,
    pub is_file: bool,
    /// Ordered by their paths. Hidden ones are among them, markers of directories are not.
    pub files: Vec<ObjectMeta>,
    /// Files of a stream's batches that its log does not name.
    pub uncommitted: Vec<ObjectMeta>,
}

/// Whether files and directories of this name are no data of the directory that they are in, as Spark and Hive have it: `_SUCCESS`,
/// `.part.crc`, `_temporary`. `_year=2024` is a partition.
pub fn is_hidden(name: &str) -> bool {
    name.starts_with('.')
        || (name.starts_with('_') && !name.contains('='))
        || name.ends_with("._COPYING_")
        || name.ends_with(FOLDER_MARKER)
}

/// `None` if there is neither a file nor a directory.
///
/// # Errors
/// The store fails, or the directory is a [`LakeTable`].
pub async fn list(
    store: &Arc<dyn ObjectStore>,
    url: &ObjectStoreUrl,
    root: &Path,
    kind: PathKind,
) -> Result<Option<Listing>> {
    list_with_warm_up(store, url, root, kind, None).await
}

/// Gets a store's first listing, and runs while the second confirms it.
pub type WarmUp<'a> = dyn Fn(&Arc<dyn ObjectStore>, &[ObjectMeta]) -> BoxFuture<'a, ()> + Send + Sync + 'a;

/// As [`list`].
pub async fn list_with_warm_up(
    store: &Arc<dyn ObjectStore>,
    url: &ObjectStoreUrl,
    root: &Path,
    kind: PathKind,
    warm_up: Option<&WarmUp<'_>>,
) -> Result<Option<Listing>> {
    let as_file =
        |file| Listing { root: root.clone(), is_file: true, files: vec![file], uncommitted: Vec::new() };
    let mut first = Box::pin(async { store.list(Some(root)).try_collect::<Vec<_>>().await });
    let mut listed = None;
    let mut file = None;
    let mut denial = None;
    if kind == PathKind::FileOrDirectory {
        let mut head = std::pin::pin!(head(store, root));
        let may_list = has_directories(url) && !is_local(url) && root.extension().is_none();
        file = loop {
            tokio::select! {
                file = &mut head => break match file {
                    // A policy for `t/*` says nothing of the key `t`.
                    Err(error @ object_store::Error::PermissionDenied { .. }) if has_directories(url) && !is_local(url) => {
                        denial = Some(error);
                        None
                    }
                    file => file?,
                },
                objects = &mut first, if may_list && listed.is_none() => listed = Some(objects),
            }
        };
        // An empty object may mark the directory of its name.
        if let Some(file) = file.take_if(|file| file.size > 0 || !has_directories(url) || is_local(url)) {
            return Ok(Some(as_file(file)));
        }
    }
    let objects = match listed {
        Some(objects) => objects?,
        None => first.await?,
    };
    let is_marked = objects.iter().any(|object| object.location == *root);
    let warming =
        OptionFuture::from(warm_up.filter(|_| !is_local(url)).map(|warm_up| warm_up(store, &objects)));
    let mut files = futures::join!(committed_files_below(store, root, objects), warming).0?;
    if files.is_empty() && !is_marked {
        let directory = std::path::PathBuf::from(address(url, root));
        let is_on_disk = is_local(url) && directory.is_dir() && !is_made_by_unfinished_write(&directory);
        if is_on_disk || is_directory(store.as_ref(), root).await {
            return Ok(Some(Listing { root: root.clone(), is_file: false, files, uncommitted: Vec::new() }));
        }
        if let Some(denial) = denial
            && may_be_file(store.as_ref(), root).await
        {
            return Err(denial.into());
        }
        return Ok(file.map(as_file));
    }
    // Stores do not promise an order, and the same statement is to make the same plan.
    files.sort_unstable_by(|a, b| a.location.cmp(&b.location));
    if !is_local(url) {
        remove_markers(root, &mut files);
    }
    let lake_table = LakeTable::find(root, &files).into_iter().find(|table| table.directory == *root);
    if let Some(table) = lake_table.filter(|_| kind != PathKind::AbovePattern) {
        return Err(table.refusal(&address(url, root)).into());
    }
    let uncommitted = stream_log::take_uncommitted(store.as_ref(), url, root, &mut files).await?;
    Ok(Some(Listing { root: root.clone(), is_file: false, files, uncommitted }))
}

/// Refuses to read files of a [`LakeTable`] somewhere below `root`, whose listing `objects` is.
pub fn check_lake_tables<'a>(
    url: &ObjectStoreUrl,
    root: &Path,
    objects: &[ObjectMeta],
    read: impl IntoIterator<Item = &'a ObjectMeta>,
) -> Result<()> {
    let tables = LakeTable::find(root, objects);
    if tables.is_empty() {
        return Ok(());
    }
    match read.into_iter().find_map(|file| tables.iter().find(|table| table.contains(&file.location))) {
        Some(table) => Err(table.refusal(&address(url, &table.directory)).into()),
        None => Ok(()),
    }
}

/// For a path below which nothing is listed, and whose own key is denied. The directory above tells, if it may be listed. Otherwise the
/// path is taken for missing if the keys below it may be read, as with a policy for `t/*`.
async fn may_be_file(store: &dyn ObjectStore, path: &Path) -> bool {
    match store.list_with_delimiter(path.parent().as_ref()).await {
        Ok(above) => above.objects.iter().any(|file| file.location == *path),
        Err(_) => !matches!(
            store.head(&path.clone().join("_SUCCESS")).await,
            Err(object_store::Error::NotFound { .. })
        ),
    }
}

fn is_local(url: &ObjectStoreUrl) -> bool {
    url.as_str().starts_with("file:")
}

/// A web server is not asked for a listing without need: few can give one.
fn has_directories(url: &ObjectStoreUrl) -> bool {
    !url.as_str().starts_with("http")
}

async fn head(store: &Arc<dyn ObjectStore>, path: &Path) -> object_store::Result<Option<ObjectMeta>> {
    if path.is_root() {
        return Ok(None);
    }
    match store.head(path).await {
        Ok(file) => Ok(Some(file)),
        Err(object_store::Error::NotFound { .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

/// A key `t/y=2024/` arrives without its slash, as an empty file `t/y=2024`. No empty file has rows, so all go that look like directories.
fn remove_markers(root: &Path, objects: &mut Vec<ObjectMeta>) {
    let directories: HashSet<String> = objects
        .iter()
        .map(|object| object.location.as_ref())
        .flat_map(|path| path.match_indices('/').map(|(at, _)| &path[..at]))
        .collect::<HashSet<&str>>()
        .into_iter()
        .map(str::to_owned)
        .collect();
    objects.retain(|object| {
        let name = object.location.filename().unwrap_or_default();
        let is_like_directory =
            directories.contains(object.location.as_ref()) || name.contains('=') || !name.contains('.');
        let is_marker = object.location == *root
            || name.ends_with(FOLDER_MARKER)
            || (object.size == 0 && is_like_directory && !is_hidden(name));
        !is_marker
    });
}
