//! Snapshot listings: the files of a directory as of one moment between commits.
//!
//! The journals say which files belong to commits that are under way or were interrupted. A listing is not atomic, though, and a whole
//! commit may happen during one and leave no journal. So a listing counts only when the next one confirms it.

use super::journal::Decision;
use super::layout::{
    CONTROL_DIRECTORY, WriteName, ancestors, enclosing_tables, file_name, is_control, split_record_path,
};
use super::record::{WriteRecord, list_writes};
use super::storage::{ObjectStorage, Result, is_file};
use crate::files::directories::is_hdfs;
use crate::files::disk::is_disk;
use crate::files::listing::{is_hidden, with_short_first_page};
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::execution::runtime_env::RuntimeEnv;
use futures::TryStreamExt;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore};
use std::collections::{BTreeSet, HashSet};
use std::future::ready;
use std::sync::{Arc, Mutex};
use uuid::Uuid;

const LISTINGS_MAX: usize = 50;
/// Files that keep changing while no write is seen are changed by another program, and more listings would not help.
const LISTINGS_WITHOUT_WRITES_MAX: usize = 4;

/// The files that `list` returns, without those of the commit protocol and of commits that do not count, sorted by path. `list` lists
/// below `directory`, with hidden files, and is called at least twice.
pub async fn committed_files<F>(
    store: &Arc<dyn ObjectStore>,
    directory: &Path,
    list: impl Fn() -> F,
) -> object_store::Result<Vec<ObjectMeta>>
where
    F: Future<Output = object_store::Result<Vec<ObjectMeta>>>,
{
    let (storage, directory) = (ObjectStorage::new(Arc::clone(store)), directory.as_ref());
    let (mut views, mut saw_writes) = (Vec::<View>::new(), false);
    for listings in 1..=LISTINGS_MAX {
        let mut files = list().await?;
        files.sort_unstable_by(|a, b| a.location.cmp(&b.location));
        // The usual case, which needs no second look at the journals.
        let is_quiet = views.last().is_some_and(|last| {
            last.journals.writes.is_empty()
                && !files.iter().any(|file| is_control(file.location.as_ref()))
                && data_files(directory, &last.files).eq(data_files(directory, &files))
        });
        let journals =
            if is_quiet { Journals::default() } else { Journals::read(&storage, directory, &files).await? };
        let view = View::new(directory, files, journals);
        let has_changed_by_write =
            |last: &View| last.data().symmetric_difference(&view.data()).any(|file| write_id(file).is_some());
        saw_writes |=
            !view.journals.writes.is_empty() || (!is_quiet && views.last().is_some_and(has_changed_by_write));
        views.push(view);
        if let Some(files) = confirmed(&mut views) {
            return Ok(files);
        }
        if !saw_writes && listings >= LISTINGS_WITHOUT_WRITES_MAX {
            return Ok(views.pop().map(|view| view.files).unwrap_or_default());
        }
        views.drain(..views.len().saturating_sub(3));
    }
    let text = format!("/{directory} was overwritten during each of {LISTINGS_MAX} listings; read it again");
    Err(object_store::Error::Generic { store: "directory", source: text.into() })
}

/// As [`committed_files`] for all files below a directory, of which `first` is a listing.
pub(crate) async fn committed_files_below(
    store: &Arc<dyn ObjectStore>,
    directory: &Path,
    first: Vec<ObjectMeta>,
) -> object_store::Result<Vec<ObjectMeta>> {
    let list = || store.list(Some(directory)).try_collect::<Vec<_>>();
    let is_bucket = !is_disk(store.as_ref()) && !is_hdfs(store.as_ref());

    let mut last = first;
    if is_bucket && is_confirmed_by_an_equal_listing(directory, &last) {
        let first = std::mem::replace(&mut last, list().await?);
        if first == last {
            return Ok(last);
        }
    }

    let unused = Mutex::new(Some(last));
    let next = || {
        let listed = unused.lock().ok().and_then(|mut unused| unused.take());
        async move {
            match listed {
                Some(files) => Ok(files),
                None => list().await,
            }
        }
    };
    committed_files(store, directory, next).await
}

/// A commit that has torn a bucket's listing unseen is over before the next listing, or that one passes
/// its record on the way to the data. So the journals need no request between the two.
fn is_confirmed_by_an_equal_listing(directory: &Path, listing: &[ObjectMeta]) -> bool {
    let control = directory.clone().join(CONTROL_DIRECTORY);

    enclosing_tables(directory.as_ref()).count() == 1
        && listing.is_sorted_by_key(|file| &file.location)
        && listing.iter().all(|file| file.location > control || file.location == *directory)
        && !listing.iter().any(|file| is_control(file.location.as_ref()))
}

/// Whether there is a file or a directory at `path`. A directory that holds nothing but writes that are not committed does not count.
pub async fn exists(
    runtime: &RuntimeEnv,
    url: &ObjectStoreUrl,
    path: &Path,
) -> datafusion::error::Result<bool> {
    let store = runtime.object_store(url)?;
    let storage = ObjectStorage::new(Arc::clone(&store));
    if super::is_local(url) {
        let local = std::path::PathBuf::from(format!("/{path}"));
        if !local.join(CONTROL_DIRECTORY).exists() {
            return Ok(local.exists());
        }
    }
    let mut files = store.list(Some(path)).try_filter(|file| ready(!is_control(file.location.as_ref())));
    let (is_file, first) =
        futures::join!(is_file(&storage, path.as_ref()), with_short_first_page(files.try_next()));
    if is_file? {
        return Ok(true);
    }
    if first?.is_none() {
        return Ok(false);
    }
    Ok(Journals::read(&storage, path.as_ref(), &[]).await?.obsolete.is_empty()
        || !committed_files(&store, path, || store.list(Some(path)).try_collect()).await?.is_empty())
}

/// Whether there is a directory in `path`, other than that of the commit protocol.
pub async fn has_directories(
    runtime: &RuntimeEnv,
    url: &ObjectStoreUrl,
    path: &Path,
) -> datafusion::error::Result<bool> {
    let listed = match runtime.object_store(url)?.list_with_delimiter(Some(path)).await {
        Err(object_store::Error::NotFound { .. }) => return Ok(false),
        listed => listed?,
    };
    Ok(listed.common_prefixes.iter().any(|below| below != path && !is_control(below.as_ref())))
}

/// What the writes to a directory, to its partitions and to the tables above it say.
#[derive(Default)]
struct Journals {
    /// Target, name, and whether it is finished.
    writes: BTreeSet<(String, WriteName, bool)>,
    obsolete: HashSet<String>,
    /// New files of commits. An obsolete path may be that of a directory above them.
    added: HashSet<String>,
}

impl Journals {
    async fn read(storage: &ObjectStorage, directory: &str, listed: &[ObjectMeta]) -> Result<Self> {
        let nested = listed.iter().filter_map(|file| Some(split_record_path(file.location.as_ref())?.0));
        let related = enclosing_tables(directory).chain(nested).map(str::to_owned).collect();
        let mut journals = Self::default();
        for write in list_writes(storage, directory, &related).await? {
            let record = WriteRecord::of(storage, &write);
            if write.hides_files() {
                // In this order: a journal is deleted before its decision.
                let decision = record.decision().await?;
                if let Some(journal) = record.journal().await? {
                    journals.obsolete.extend(record.in_target(journal.obsolete(decision.as_ref())));
                    if decision == Some(Decision::Commit) {
                        journals.added.extend(record.in_target(journal.adds.keys().map(String::as_str)));
                    }
                }
            }
            let is_finished = write.is_finished();
            journals.writes.insert((write.target, write.name, is_finished));
        }
        Ok(journals)
    }

    fn hides(&self, path: &str) -> bool {
        is_control(path)
            || (!self.obsolete.is_empty()
                && !self.added.contains(path)
                && ancestors(path).any(|path| self.obsolete.contains(path)))
    }
}

/// A listing, corrected by the journals as they were after it.
struct View<'a> {
    directory: &'a str,
    files: Vec<ObjectMeta>,
    journals: Journals,
}

impl<'a> View<'a> {
    /// `files` are sorted. They may be a million, so none is copied.
    fn new(directory: &'a str, mut files: Vec<ObjectMeta>, journals: Journals) -> Self {
        files.retain(|file| !journals.hides(file.location.as_ref()));
        Self { directory, files, journals }
    }

    fn data(&self) -> BTreeSet<&Path> {
        data_files(self.directory, &self.files).collect()
    }
}

/// The files that are not hidden by their names. Only these are compared.
fn data_files<'a>(directory: &str, files: &'a [ObjectMeta]) -> impl Iterator<Item = &'a Path> {
    let is_data =
        |path: &&Path| !path.as_ref().get(directory.len()..).unwrap_or_default().split('/').any(is_hidden);
    files.iter().map(|file| &file.location).filter(is_data)
}

/// The files that the last views agree on, if they do.
fn confirmed(views: &mut [View]) -> Option<Vec<ObjectMeta>> {
    match views {
        // No write has ended between them, so the second listing was not torn by a commit in the way that the first was.
        [.., first, second]
            if first.data() == second.data() && first.journals.writes.is_subset(&second.journals.writes) =>
        {
            Some(std::mem::take(&mut second.files))
        }
        // Only appends, which may never pause. The third listing may have a part of one: then the fourth has the rest.
        [first, second, third, fourth]
            if first.data().is_subset(&second.data())
                && second.data().is_subset(&third.data())
                && third.data().is_subset(&fourth.data()) =>
        {
            let torn: HashSet<Uuid> =
                fourth.data().difference(&third.data()).filter_map(|file| write_id(file)).collect();
            let mut files = std::mem::take(&mut third.files);
            files.retain(|file| write_id(&file.location).is_none_or(|id| !torn.contains(&id)));
            Some(files)
        }
        _ => None,
    }
}

/// The UUID that all files of one write have in their names.
fn write_id(file: &Path) -> Option<Uuid> {
    let name = file_name(file.as_ref()).as_bytes();
    name.windows(36).chain(name.windows(32)).find_map(|window| Uuid::try_parse_ascii(window).ok())
}
