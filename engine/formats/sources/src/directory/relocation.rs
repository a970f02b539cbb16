//! Partitions that have a location of their own. Tasks stage their files as those of any other partition.
//!
//! The write's own commit takes those inside its target there. Each location outside gets a commit of its own, which waits before its
//! decision for that of the write. So only a driver that dies between these decisions leaves a part of the rows.

use super::journal::additions;
use super::layout::{MARKER, ancestors, file_name, join, parent, relative};
use super::protocol::Vote;
use super::record::WriteRecord;
use super::storage::{ObjectStorage, Storage};
use super::{Directory, DirectoryTarget, DirectoryWrite, IfExists, OverwriteScope};
use crate::files::directories::is_hdfs;
use datafusion::common::exec_err;
use datafusion::error::Result;
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::execution::runtime_env::RuntimeEnv;
use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt, stream};
use object_store::buffered::BufWriter;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};
use std::sync::Arc;
use tokio::io::AsyncWriteExt;

const MOVED_AT_ONCE: usize = 8;

#[derive(Debug, Clone)]
pub struct OwnLocation {
    /// The partition's usual directory in the table, such as `day=5`.
    pub partition: String,
    pub store: ObjectStoreUrl,
    pub path: Path,
}

/// A write, and the commits of its partitions elsewhere.
pub struct Relocation {
    /// It knows of the locations.
    pub directory: Directory,
    /// Each with its partition's usual directory. They are locked in this order, which is the same for all writes.
    outside: Vec<(String, Directory)>,
}

/// `s3://` and `s3a://` name one store.
fn authority(store: &ObjectStoreUrl) -> &str {
    store.as_str().split_once("://").map_or("", |(_, authority)| authority)
}

/// A store may have several names, as HDFS has after a move to a name service or ViewFS. A location inside the table would then be locked
/// twice, and the write would wait for itself. It is recognised by the write's own marker file above it.
async fn by_the_tables_name(
    runtime: &RuntimeEnv,
    directory: &Directory,
    own: OwnLocation,
) -> Result<OwnLocation> {
    if authority(&own.store) == authority(directory.store()) {
        return Ok(own);
    }

    let storage = ObjectStorage::new(runtime.object_store(&own.store)?);
    let location = own.path.to_string();
    for above in ancestors(&location) {
        let marker = WriteRecord { storage: &storage, target: above, name: &directory.name }.file(MARKER);
        // Nobody needs the right to look above a location.
        if let Ok(Some(_)) = storage.size(&marker).await {
            let path = join(directory.target.path.as_ref(), relative(above, &location));
            return Ok(OwnLocation { store: directory.store().clone(), path: Path::parse(path)?, ..own });
        }
    }
    Ok(own)
}

impl Relocation {
    /// Changes nothing.
    pub async fn of(
        runtime: &RuntimeEnv,
        directory: &Directory,
        locations: Vec<OwnLocation>,
    ) -> Result<Self> {
        let renamed =
            Vec::from_iter(locations.into_iter().map(|own| by_the_tables_name(runtime, directory, own)));
        Self::plan(directory, stream::iter(renamed).buffered(MOVED_AT_ONCE).try_collect().await?)
    }

    fn plan(directory: &Directory, mut locations: Vec<OwnLocation>) -> Result<Self> {
        let mut relocation = Self { directory: directory.clone(), outside: Vec::new() };
        let DirectoryTarget { store, path, write } = &directory.target;
        locations.sort_by_cached_key(|own| {
            (
                authority(&own.store).to_owned(),
                Vec::from_iter(own.path.as_ref().split('/').map(str::to_owned)),
            )
        });

        let mut last: Option<&OwnLocation> = None;
        for own in &locations {
            let is_same_store = authority(&own.store) == authority(store);
            let holds_table = is_same_store && path.prefix_matches(&own.path);
            let is_in_last = last.is_some_and(|last| {
                authority(&last.store) == authority(&own.store) && own.path.prefix_matches(&last.path)
            });
            if holds_table || is_in_last {
                return exec_err!(
                    "nothing was written: the location of the partition {} overlaps with that of its table or of another partition\nhint: \
                     write it alone, with all its values in PARTITION (…)",
                    own.partition
                );
            }
            last = Some(own);

            let inside = own
                .path
                .prefix_match(path)
                .filter(|_| is_same_store)
                .map(|names| Path::from_iter(names).to_string());
            if inside.is_none() {
                let overwrite = match write.overwrite {
                    OverwriteScope::Nothing => OverwriteScope::Nothing,
                    _ => OverwriteScope::Within(Vec::new()),
                };
                let write = DirectoryWrite { overwrite, if_exists: IfExists::Write, ..write.clone() };
                let target = DirectoryTarget { store: own.store.clone(), path: own.path.clone(), write };
                relocation.outside.push((own.partition.clone(), Directory::for_target(&target)?));
            }
            relocation.directory.target.write.relocated.insert(own.partition.clone(), inside);
        }
        Ok(relocation)
    }

    /// Runs `own_commit`, which commits [`Self::directory`], inside of the others.
    pub async fn commit(
        &self,
        runtime: &RuntimeEnv,
        attempts: Option<&[String]>,
        own_commit: BoxFuture<'_, Result<()>>,
    ) -> Result<()> {
        if self.outside.is_empty() {
            return own_commit.await;
        }

        let committed = async {
            self.stage(runtime, attempts).await?;
            commit_around(runtime, &self.outside, own_commit).await
        };
        let committed = committed.await;
        for (_, directory) in &self.outside {
            super::abandon(runtime, directory).await;
        }
        committed
    }

    /// Brings the files of each partition into the staging directory of its own commit.
    async fn stage(&self, runtime: &RuntimeEnv, attempts: Option<&[String]>) -> Result<()> {
        let source = runtime.object_store(self.directory.store())?;
        let staging = self.directory.staging();
        let staged: Vec<_> =
            source.list(Some(&staging)).map_ok(|file| file.location.to_string()).try_collect().await?;
        let relative = staged.iter().filter_map(|file| file.get(staging.as_ref().len() + 1..));
        let adds = additions(relative, attempts)?;

        let mut moves = Vec::new();
        for (partition, directory) in &self.outside {
            let files = Vec::from_iter(adds.iter().filter(|(to, _)| parent(to) == partition));
            if files.is_empty() {
                return exec_err!(
                    "nothing was written: the driver does not see the new files of the partition {partition}, which has a location of its \
                     own\nhint: write it alone, with all its values in PARTITION (…)"
                );
            }

            super::prepare(runtime, directory).await?;
            let target = runtime.object_store(directory.store())?;
            let is_same_store = authority(directory.store()) == authority(self.directory.store());
            for (to, from) in files {
                let from = Path::parse(format!("{staging}/{from}")).map_err(object_store::Error::from)?;
                let to = Path::parse(format!("{}/{}", directory.staging(), file_name(to)))
                    .map_err(object_store::Error::from)?;
                moves.push(bring(
                    Arc::clone(&source),
                    from,
                    Arc::clone(&target),
                    to,
                    is_same_store && !directory.is_local(),
                ));
            }
        }
        stream::iter(moves).buffer_unordered(MOVED_AT_ONCE).try_collect().await
    }
}

/// Between two stores, or disks, the bytes pass through this process.
async fn bring(
    source: Arc<dyn ObjectStore>,
    from: Path,
    target: Arc<dyn ObjectStore>,
    to: Path,
    is_same_store: bool,
) -> Result<()> {
    if is_same_store && !is_hdfs(source.as_ref()) {
        return Ok(source.copy(&from, &to).await?);
    }
    // HDFS renames nothing from one encryption zone or mount point to another.
    if is_same_store && source.rename(&from, &to).await.is_ok() {
        return Ok(());
    }

    let mut bytes = source.get(&from).await?.into_stream();
    let mut file = BufWriter::new(target, to).with_max_concurrency(2);
    while let Some(part) = bytes.try_next().await? {
        file.put(part).await?;
    }
    Ok(file.shutdown().await?)
}

fn commit_around<'a>(
    runtime: &'a RuntimeEnv,
    outside: &'a [(String, Directory)],
    own_commit: BoxFuture<'a, Result<()>>,
) -> BoxFuture<'a, Result<()>> {
    let Some(((partition, first), rest)) = outside.split_first() else { return own_commit };
    Box::pin(async move {
        let mut inner = None;
        let step = Box::pin(async {
            let outcome = inner.insert(commit_around(runtime, rest, own_commit).await);
            match outcome {
                Err(error) if !may_have_committed(error) => Vote::Abort,
                _ => Vote::Insist,
            }
        });
        let outer = super::commit_with(runtime, first, None, step).await;

        match (inner, outer) {
            (Some(Err(error)), _) | (None, Err(error)) => Err(error),
            (Some(Ok(())), Err(error)) => {
                exec_err!(
                    "{PARTLY}, but that of the partition {partition} has failed, so write that one again: {}",
                    error.strip_backtrace()
                )
            }
            (_, Ok(())) => Ok(()),
        }
    })
}

const PARTLY: &str = "the write to the table's directory is committed";

/// Of the error of a commit.
pub(crate) fn may_have_committed(error: &datafusion::error::DataFusionError) -> bool {
    let text = error.to_string();
    text.contains(PARTLY)
        || !(text.contains("nothing was written") || super::CommitError::has_changed_nothing(&text))
}
