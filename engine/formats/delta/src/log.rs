//! The directory `_delta_log`: which files make up a version, and the snapshots that they give.

use crate::actions::{self, Action, DeletionVectorDescriptor, decode_path};
use crate::{DeltaError, Result, Snapshot, checkpoint, properties, protocol};
use bytes::Bytes;
use datafusion::execution::object_store::ObjectStoreUrl;
use firesteel_lake::{FileIO, Location, REQUESTS_AT_ONCE};
use firesteel_sources::directory::{DiskStorage, ObjectStorage, Storage};
use firesteel_sources::files::deletion_vector::DeletionVector;
use firesteel_types::Condition;
use futures::future::ok;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};

pub(crate) const DIRECTORY: &str = "_delta_log";
const LAST_CHECKPOINT: &str = "_last_checkpoint";
const CACHED_TABLES: usize = 32;

/// The newest snapshots of this process, so that a query replays only the commits since the last one.
static CACHE: Mutex<VecDeque<Cached>> = Mutex::new(VecDeque::new());

#[derive(Clone)]
struct Cached {
    table: String,
    snapshot: Arc<Snapshot>,
    /// The file of its version. A table that was made anew in the same place has another.
    commit: ObjectMeta,
}

#[derive(Debug, Clone)]
pub struct DeltaLog {
    pub store: Arc<dyn ObjectStore>,
    pub url: ObjectStoreUrl,
    /// The table's directory.
    pub root: Path,
}

/// The log's files from some version on.
#[derive(Default)]
pub(crate) struct LogSegment {
    pub commits: BTreeMap<u64, ObjectMeta>,
    /// Those that are complete, with their parts.
    pub checkpoints: BTreeMap<u64, Vec<Path>>,
}

impl LogSegment {
    pub fn of(objects: Vec<ObjectMeta>) -> Self {
        let (mut segment, mut parts) = (Self::default(), BTreeMap::<(u64, usize), Vec<Path>>::new());
        for object in objects.into_iter().filter(|object| object.size > 0) {
            let words: Vec<&str> = object.location.filename().unwrap_or_default().split('.').collect();
            let Some(version) =
                words.first().filter(|digits| digits.len() == 20).and_then(|digits| digits.parse().ok())
            else {
                continue;
            };
            match words[1..] {
                ["json"] => drop(segment.commits.insert(version, object)),
                ["checkpoint", "parquet"] | ["checkpoint", _, "parquet" | "json"] => {
                    segment.checkpoints.insert(version, vec![object.location]);
                }
                ["checkpoint", _, count, "parquet"] if let Ok(count) = count.parse() => {
                    parts.entry((version, count)).or_default().push(object.location);
                }
                _ => {}
            }
        }
        let complete = parts.into_iter().filter(|((_, count), parts)| *count == parts.len());
        segment.checkpoints.extend(complete.map(|((version, _), parts)| (version, parts)));
        segment
    }

    pub fn latest(&self) -> Option<u64> {
        self.commits.keys().last().max(self.checkpoints.keys().last()).copied()
    }

    /// The oldest version that can be read.
    pub fn earliest(&self) -> Option<u64> {
        self.commits.contains_key(&0).then_some(0).or(self.checkpoints.keys().next().copied())
    }
}

impl DeltaLog {
    /// Touches nothing.
    pub fn at(io: &FileIO, location: &str) -> Result<Self, Condition> {
        let Location { store: url, path: root } = Location::parse(location)?;
        let store = io.0.object_store(&url);
        let store = store.map_err(|error| Condition::unopened_store(error.strip_backtrace()))?;
        Ok(Self { store, url, root })
    }

    /// When the store has got the file of this commit.
    pub(crate) async fn written_ms(&self, version: u64) -> Result<i64> {
        Ok(self.store.head(&self.commit_path(version)).await?.last_modified.timestamp_millis())
    }

    pub fn is_local(&self) -> bool {
        self.url.as_str().starts_with("file:")
    }

    /// Of a file or directory in the table's store, as Spark spells it.
    pub fn address(&self, path: &Path) -> String {
        [if self.is_local() { "file:/" } else { self.url.as_str() }, path.as_ref()].concat()
    }

    /// The table, for messages.
    pub fn shown(&self) -> String {
        let address = self.address(&self.root);
        if self.is_local() { address } else { firesteel_common::redacted(&address).into_owned() }
    }

    pub(crate) fn storage(&self) -> Arc<dyn Storage> {
        match self.is_local() {
            true => Arc::new(DiskStorage),
            false => Arc::new(ObjectStorage::new(Arc::clone(&self.store))),
        }
    }

    pub(crate) fn directory(&self) -> Path {
        self.root.clone().join(DIRECTORY)
    }

    pub(crate) fn commit_path(&self, version: u64) -> Path {
        self.directory().join(format!("{version:020}.json"))
    }

    /// Where the file lies that an action names.
    pub fn resolve(&self, path: &str) -> Result<Path> {
        let within = match url::Url::parse(path) {
            Ok(url) => {
                let own: &url::Url = self.url.as_ref();
                let is_s3 = |url: &url::Url| url.scheme().starts_with("s3");
                let is_same_store = (url.scheme() == own.scheme() || is_s3(&url) && is_s3(own))
                    && url.authority() == own.authority();
                if !is_same_store {
                    let message =
                        format!("{} has files in another store, which is not supported", self.shown());
                    return Err(DeltaError::new("DELTA_UNSUPPORTED_FEATURES_FOR_READ", "56038", message));
                }
                decode_path(url.path())
            }
            Err(_) if path.starts_with('/') || self.root.is_root() => decode_path(path),
            Err(_) => format!("{}/{}", self.root, decode_path(path)),
        };
        Path::parse(within).map_err(|error| DeltaError::damaged(self.shown(), error))
    }

    pub fn deletion_vector(&self, descriptor: &DeletionVectorDescriptor) -> Result<DeletionVector> {
        let text = descriptor.path_or_inline_dv.as_str();
        let invalid = || DeltaError::damaged(self.shown(), "a deletion vector has no valid address");
        let path = match descriptor.storage_type.as_str() {
            "i" => {
                let mut bytes = z85::decode(text).map_err(|_| invalid())?;
                bytes.truncate(descriptor.size_in_bytes as usize);
                return Ok(DeletionVector::Inline(bytes));
            }
            "p" => self.resolve(text)?,
            "u" => {
                // A directory, and a UUID of 20 characters.
                let (prefix, id) =
                    text.split_at_checked(text.len().saturating_sub(20)).ok_or_else(invalid)?;
                let id = z85::decode(id)
                    .ok()
                    .and_then(|id| uuid::Uuid::from_slice(&id).ok())
                    .ok_or_else(invalid)?;
                self.resolve(
                    format!("{prefix}/{}", crate::deletion_vector::file_name(id)).trim_start_matches('/'),
                )?
            }
            _ => return Err(invalid()),
        };
        let (offset, size) = (descriptor.offset.unwrap_or(1).into(), descriptor.size_in_bytes.into());
        Ok(DeletionVector::Stored { path: path.into(), offset, size })
    }

    pub(crate) async fn get(&self, path: &Path) -> Result<Option<Bytes>> {
        Ok(self.storage().read(path.as_ref()).await?)
    }

    /// `None` if there is no such commit.
    pub(crate) async fn find_commit(&self, version: u64) -> Result<Option<Vec<Action>>> {
        let path = self.commit_path(version);
        self.get(&path).await?.map(|lines| actions::parse(&lines, format!("/{path}"))).transpose()
    }

    pub async fn commit(&self, version: u64) -> Result<Vec<Action>> {
        self.find_commit(version).await?.ok_or_else(|| {
            let message = format!("the log of {} lacks the commit of version {version}", self.shown());
            DeltaError::new("DELTA_VERSIONS_NOT_CONTIGUOUS", "KD00C", message)
        })
    }

    pub(crate) async fn list(&self, from: u64) -> Result<LogSegment> {
        let directory = self.directory();
        let listed =
            self.store.list_with_offset(Some(&directory), &directory.clone().join(format!("{from:020}")));
        let mut objects: Vec<ObjectMeta> = match listed.try_collect().await {
            Err(object_store::Error::NotFound { .. }) => Vec::new(),
            listed => listed?,
        };
        objects.retain(|object| object.location.parts_count() == directory.parts_count() + 1);
        Ok(LogSegment::of(objects))
    }

    /// Whether the directory has a Delta log, be it one that cannot be read.
    pub async fn exists(&self) -> Result<bool> {
        Ok(self.list_from_checkpoint().await?.latest().is_some())
    }

    async fn list_from_checkpoint(&self) -> Result<LogSegment> {
        let hint = self.last_checkpoint().await?;
        let segment = self.list(hint).await?;
        if hint > 0 && segment.checkpoints.is_empty() { self.list(0).await } else { Ok(segment) }
    }

    /// Only a hint: 0 if it is missing or half written.
    async fn last_checkpoint(&self) -> Result<u64> {
        let hint = self.get(&self.directory().join(LAST_CHECKPOINT)).await?.unwrap_or_default();
        let hint: serde_json::Value = serde_json::from_slice(&hint).unwrap_or_default();
        Ok(hint["version"].as_u64().unwrap_or(0))
    }

    /// The newest snapshot; `None` if there is no table.
    pub async fn latest(&self) -> Result<Option<Arc<Snapshot>>> {
        let table = format!("{}{}", self.url, self.root);
        let cache = || CACHE.lock().unwrap_or_else(PoisonError::into_inner);
        let cached = cache().iter().find(|cached| cached.table == table).cloned();
        let (mut segment, mut base) = (LogSegment::default(), None);
        if let Some(Cached { snapshot, commit, .. }) = cached {
            segment = self.list(snapshot.version).await?;
            base = (segment.commits.get(&snapshot.version) == Some(&commit)).then_some(snapshot);
        }
        if base.is_none() {
            segment = self.list_from_checkpoint().await?;
        }
        let Some(version) = segment.latest() else { return Ok(None) };
        let snapshot = self.replay(&segment, base, version).await?;
        let mut cache = cache();
        cache.retain(|cached| cached.table != table);
        if let Some(commit) = segment.commits.remove(&version) {
            cache.push_front(Cached { table, snapshot: Arc::clone(&snapshot), commit });
            cache.truncate(CACHED_TABLES);
        }
        Ok(Some(snapshot))
    }

    /// Else a writer that runs for months would keep a tombstone for each file that it has ever removed.
    pub(crate) fn forget_tombstones(&self, before_ms: i64) {
        let table = format!("{}{}", self.url, self.root);
        let mut cache = CACHE.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(cached) = cache.iter_mut().find(|cached| cached.table == table) {
            Arc::make_mut(&mut cached.snapshot)
                .tombstones
                .retain(|_, file| file.deletion_timestamp > Some(before_ms));
        }
    }

    pub async fn at_version(&self, version: u64) -> Result<Arc<Snapshot>> {
        let segment = self.list(0).await?;
        let (Some(earliest), Some(latest)) = (segment.earliest(), segment.latest()) else {
            return Err(self.no_table());
        };
        if !(earliest..=latest).contains(&version) {
            let message =
                format!("{} has the versions {earliest} to {latest}, and not {version}", self.shown());
            return Err(DeltaError::new("DELTA_VERSION_NOT_FOUND", "22003", message));
        }
        self.replay(&segment, None, version).await
    }

    pub fn no_table(&self) -> DeltaError {
        let message = format!("{} is not a Delta table: it has no commit in {DIRECTORY}", self.shown());
        DeltaError::new("DELTA_MISSING_DELTA_TABLE", "42P01", message)
    }

    /// From `base`, or from the last checkpoint if there is no base or it is far behind.
    async fn replay(
        &self,
        segment: &LogSegment,
        base: Option<Arc<Snapshot>>,
        version: u64,
    ) -> Result<Arc<Snapshot>> {
        const FAR_BEHIND: u64 = 100;
        let checkpoint = segment.checkpoints.range(..=version).next_back();
        let (start, next) = match (base, checkpoint) {
            (Some(base), _) if base.version == version => return Ok(base),
            (Some(base), _) if checkpoint.is_none_or(|(at, _)| *at < base.version + FAR_BEHIND) => {
                (ok(Snapshot::clone(&base)).boxed(), base.version + 1)
            }
            (_, Some((at, parts))) => (self.read_checkpoint(parts.clone()).boxed(), at + 1),
            (_, None) => (ok(Snapshot::default()).boxed(), 0),
        };

        // A listing beside a writer may show a commit without the one before it, so the numbers are counted.
        let commits = stream::iter(next..=version).map(|at| self.commit(at).boxed());
        let mut commits = commits.buffered(REQUESTS_AT_ONCE).boxed();
        let (mut snapshot, first) = futures::try_join!(start, commits.try_next())?;
        snapshot.apply(first.unwrap_or_default());
        while let Some(actions) = commits.try_next().await? {
            snapshot.apply(actions);
        }
        snapshot.version = version;
        if snapshot.metadata.id.is_empty() || snapshot.protocol.min_reader_version == 0 {
            return Err(DeltaError::damaged(self.shown(), "it has no metadata or no protocol"));
        }
        protocol::check_readable(&snapshot.protocol, &self.shown())?;
        Ok(Arc::new(snapshot))
    }

    async fn read_checkpoint(&self, mut parts: Vec<Path>) -> Result<Snapshot> {
        let mut snapshot = Snapshot::default();
        while let Some(path) = parts.pop() {
            let (file, name) = (self.store.get(&path).await?.bytes().await?, format!("/{path}"));
            let actions = match path.extension() {
                Some("json") => actions::parse(&file, name)?,
                _ => checkpoint::read(file, name)?,
            };
            for sidecar in actions.iter().filter_map(|action| action.sidecar.as_ref()) {
                let name = sidecar.path.rsplit('/').next().unwrap_or_default();
                if path.parts_count() > self.directory().parts_count() + 1 {
                    return Err(DeltaError::damaged(path, "a sidecar names another"));
                }
                parts.push(self.resolve(&format!("{DIRECTORY}/_sidecars/{name}"))?);
            }
            snapshot.apply(actions);
        }
        Ok(snapshot)
    }

    /// Of the newest version. Then the log is cleaned up.
    pub(crate) async fn write_checkpoint(&self) -> Result<()> {
        let snapshot = self.latest().await?.ok_or_else(|| self.no_table())?;
        let expired_ms = crate::now_ms().saturating_sub(properties::retention_ms(&snapshot.metadata));
        let (file, size) = checkpoint::write(snapshot.actions(expired_ms)).map_err(DeltaError::storage)?;
        let (storage, version) = (self.storage(), snapshot.version);
        storage
            .create(self.directory().join(format!("{version:020}.checkpoint.parquet")).as_ref(), file)
            .await?;
        if self.is_local() {
            // Hadoop's checksum of the old hint would make Spark distrust the new one.
            storage
                .delete(vec![self.directory().join(format!(".{LAST_CHECKPOINT}.crc")).to_string()])
                .await?;
        }
        let hint = serde_json::json!({ "version": version, "size": size }).to_string();
        storage.write(self.directory().join(LAST_CHECKPOINT).as_ref(), hint.into()).await?;

        self.forget_tombstones(expired_ms.saturating_sub(crate::vacuum::UNCOMMITTED_MS));
        self.clean_up(&snapshot.metadata).await
    }
}
