//! An object store in a shadow run. It only reads the real one: puts go to the shadow, deletions become markers, and listings merge both.

mod area;
mod changes;
mod own_directory;
mod upload;

pub use area::Area;

use super::address::{Kind, S3Host};
use crate::panics::lock;
use area::new_file_name;
use async_trait::async_trait;
use changes::{Change, Changes, Object, Snapshot, ancestors, failed};
use firesteel_shadow::{OutputKind, Role, Shadow, now_ms};
use firesteel_sources::files::directories::{IsDirectory, is_hdfs};
use futures::stream::{self, BoxStream, StreamExt, TryStreamExt};
use object_store::buffered::BufWriter;
use object_store::path::Path;
use object_store::{
    CopyMode, CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta,
    ObjectStore, ObjectStoreExt, PutMode, PutMultipartOptions, PutOptions, PutPayload, PutResult,
    RenameOptions, RenameTargetMode, Result,
};
use own_directory::WithOwnDirectory;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::future::ready;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Instant;
use tokio::io::AsyncWriteExt;
use upload::Upload;
use url::Url;

const REQUESTS_AT_ONCE: usize = 16;

/// By their directories. All logins to one bucket share its changes.
static OPEN: Mutex<BTreeMap<PathBuf, Arc<Shared>>> = Mutex::new(BTreeMap::new());

#[derive(Debug)]
struct Shared {
    changes: Mutex<Changes>,
    /// Held while a table is listed for its snapshot.
    freezing: tokio::sync::Mutex<()>,
    /// When the last whole look at the executors' news began.
    caught_up: tokio::sync::Mutex<Option<Instant>>,
}

/// Gives the prefixes of the tables that are written in a store.
pub type Outputs = Arc<dyn Fn() -> BTreeSet<String> + Send + Sync>;

/// Who else uses the shadow's objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sharing {
    Alone,
    /// It has the journal, and executors may use the area now or in a later run.
    AsDriver,
    /// It has no journal, so it finds objects by their keys, and cannot list them.
    AsExecutor,
}

#[derive(Clone)]
pub struct ShadowStore {
    real: Arc<dyn ObjectStore>,
    area: Area,
    sharing: Sharing,
    shared: Arc<Shared>,
    outputs: Outputs,
}

/// The shadow's own directory in an object store or HDFS.
pub(super) struct OwnStore {
    pub url: Url,
    pub store: Arc<dyn ObjectStore>,
}

pub(super) fn divert(
    shadow: &'static Shadow,
    root: &Url,
    real: Arc<dyn ObjectStore>,
    own: Option<OwnStore>,
) -> Result<Arc<dyn ObjectStore>> {
    let name = store_name(root);
    let directory = shadow.directory.stores().join(utf8_percent_encode(&name, NON_ALPHANUMERIC).to_string());
    let outputs = outputs_in(shadow, name.clone());
    let Some(own) = own else {
        let area = Area::on_disk(&directory)?;
        return Ok(Arc::new(ShadowStore::open(real, directory, area, Sharing::Alone, outputs)?));
    };

    let own_directory = Path::from_url_path(own.url.path())?;
    let area_name = data_encoding::BASE32_NOPAD.encode(name.as_bytes());
    let area = Area::new(Arc::clone(&own.store), own_directory.clone().join("stores").join(area_name));
    let sharing = if shadow.role == Role::Executor { Sharing::AsExecutor } else { Sharing::AsDriver };
    let diverted = Arc::new(ShadowStore::open(real, directory, area, sharing, outputs)?);
    Ok(match store_name(&own.url) == name {
        true => Arc::new(WithOwnDirectory { directory: own_directory, real: own.store, diverted }),
        false => diverted,
    })
}

fn outputs_in(shadow: &'static Shadow, store: String) -> Outputs {
    Arc::new(move || {
        let outputs = shadow.outputs().into_iter();
        let tables =
            outputs.filter(|output| matches!(output.kind, OutputKind::Files | OutputKind::Checkpoint));
        let prefix = |location: &str| {
            let prefix = location.split_once("://")?.1.split_once('/').map_or("", |(_, prefix)| prefix);
            (store_name(&Url::parse(location).ok()?) == store).then(|| prefix.to_owned())
        };
        tables.filter_map(|table| prefix(&table.location)).collect()
    })
}

/// The same for all spellings of one store's address, such as `s3://` and `s3a://`.
fn store_name(url: &Url) -> String {
    const NAMENODE_PORT: u16 = 8020;
    let host = url.host_str().unwrap_or_default();
    let kind = Kind::of(url).unwrap_or(Kind::Http);
    let name = match kind {
        Kind::S3 if !url.username().is_empty() => url.username().to_owned(),
        Kind::S3 => S3Host::parse(host).and_then(|host| host.bucket).unwrap_or(host).to_owned(),
        Kind::Azure => format!("{}@{}", url.username(), host.split('.').next().unwrap_or_default()),
        Kind::Hdfs | Kind::Http => format!("{host}:{}", url.port().unwrap_or(NAMENODE_PORT)),
        Kind::Google | Kind::Oss => host.to_owned(),
    };
    format!("{kind:?} {name}")
}

fn not_found(path: &Path) -> Error {
    Error::NotFound { path: path.to_string(), source: "it does not exist in the shadow".into() }
}

fn already_exists(path: &Path) -> Error {
    Error::AlreadyExists { path: path.to_string(), source: "it exists".into() }
}

fn put_mode(mode: CopyMode) -> PutMode {
    if mode == CopyMode::Create { PutMode::Create } else { PutMode::Overwrite }
}

fn check_mode(key: &Path, mode: &PutMode, current: Option<&ObjectMeta>) -> Result<()> {
    match mode {
        PutMode::Create if current.is_some() => Err(already_exists(key)),
        PutMode::Update(wanted) if current.is_none_or(|current| current.e_tag != wanted.e_tag) => {
            Err(Error::Precondition { path: key.to_string(), source: "it has changed".into() })
        }
        _ => Ok(()),
    }
}

impl ShadowStore {
    /// `directory` is for the journal.
    pub fn open(
        real: Arc<dyn ObjectStore>,
        directory: PathBuf,
        area: Area,
        sharing: Sharing,
        outputs: Outputs,
    ) -> Result<Self> {
        let mut open = lock(&OPEN);
        let shared = match open.get(&directory) {
            Some(shared) => Arc::clone(shared),
            None => {
                let changes = Mutex::new(Changes::open(directory.clone())?);
                let shared = Shared { changes, freezing: Default::default(), caught_up: Default::default() };
                Arc::clone(open.entry(directory).or_insert(Arc::new(shared)))
            }
        };
        Ok(Self { real, area, sharing, shared, outputs })
    }

    fn changes(&self) -> MutexGuard<'_, Changes> {
        lock(&self.shared.changes)
    }

    /// Afterwards the journal has all that executors had changed before this call. Calls that wait share one look.
    async fn catch_up(&self) -> Result<()> {
        if self.sharing != Sharing::AsDriver {
            return Ok(());
        }
        let asked = Instant::now();
        let mut caught_up = self.shared.caught_up.lock().await;
        if caught_up.is_some_and(|began| began > asked) {
            return Ok(());
        }

        let began = Instant::now();
        let news = stream::iter(self.area.news().await?).map(Ok);
        let take = |news| self.area.take(news, |change| self.changes().record(change));
        news.try_for_each_concurrent(REQUESTS_AT_ONCE, take).await?;
        *caught_up = Some(began);
        Ok(())
    }

    /// `None` if the shadow has not touched this key, and `Some(None)` if it has deleted it.
    async fn own(&self, key: &Path) -> Result<Option<Option<Object>>> {
        if self.sharing == Sharing::AsExecutor {
            return Ok(self.area.last_change(key).await?.map(Change::into_object));
        }
        self.catch_up().await?;
        Ok(self.changes().get(key))
    }

    /// The shadow's own objects, in the order of their keys.
    async fn own_below(&self, directory: &Path) -> Result<Vec<ObjectMeta>> {
        if self.sharing == Sharing::AsExecutor {
            let why =
                format!("an executor of a shadow run cannot list {directory}; run the job in local mode");
            return Err(Error::NotSupported { source: why.into() });
        }
        self.catch_up().await?;
        Ok(self.changes().objects_below(directory))
    }

    /// Lets the other processes of the run know of a change.
    async fn share(&self, key: &Path, change: &Change) -> Result<()> {
        if self.sharing != Sharing::Alone {
            self.area.set_last_change(key, change).await?;
        }
        if self.sharing == Sharing::AsExecutor {
            self.area.tell_driver(key).await?;
        }
        Ok(())
    }

    /// Before a key changes, its table is frozen. Otherwise production's next write would show beside the shadow's, and its next commit
    /// would follow one that it has never seen.
    async fn freeze_table_of(&self, key: &Path) -> Result<()> {
        let outputs = (self.outputs)();
        let prefixes = Vec::from_iter(ancestors(key.as_ref()).filter(|above| outputs.contains(*above)));
        for prefix in prefixes {
            let _alone = self.shared.freezing.lock().await;
            if prefix == key.as_ref() || self.changes().is_frozen(prefix) {
                continue;
            }

            let mut snapshot = Snapshot::default();
            let mut listed = self.real.list(Some(&Path::parse(prefix)?));
            while let Some(object) = listed.try_next().await? {
                snapshot.add(&object);
            }
            self.changes().record(Change::Freeze(prefix.to_owned(), snapshot))?;
        }
        Ok(())
    }

    /// Gives a finished file its key. A file that does not get it is deleted.
    async fn publish_new(&self, key: &Path, file: String, size: u64, mode: PutMode) -> Result<PutResult> {
        let published = self.publish(key, Object { file: file.clone(), size, time_ms: now_ms() }, mode).await;
        if let Err(Error::AlreadyExists { .. } | Error::Precondition { .. }) = published {
            self.area.discard(&file).await;
        }
        published.map(|()| PutResult { e_tag: Some(file), version: None })
    }

    async fn publish(&self, key: &Path, object: Object, mode: PutMode) -> Result<()> {
        self.freeze_table_of(key).await?;
        let earlier = self.own(key).await?;
        let is_real = mode != PutMode::Overwrite && earlier.is_none();
        let real = if is_real { self.find(key).await? } else { None };

        let change = Change::Put(key.to_string(), object);
        let replaced = {
            // Under this lock only one of a driver's threads meets a condition.
            let mut changes = self.changes();
            let own = changes.get(key).or(earlier);
            let current = own.clone().map_or(real, |own| own.map(|own| own.meta(key.clone())));
            check_mode(key, &mode, current.as_ref())?;
            if self.sharing != Sharing::AsExecutor {
                changes.record(change.clone())?;
            }
            own.flatten()
        };

        self.share(key, &change).await?;
        if let Some(replaced) = replaced {
            self.area.discard(&replaced.file).await;
        }
        Ok(())
    }

    /// Returns the shadow's own object that had this key, whose file is still there.
    async fn remove(&self, key: &Path) -> Result<Option<Object>> {
        self.freeze_table_of(key).await?;
        let own = self.own(key).await?.flatten();
        let change = Change::Delete(key.to_string());
        if self.sharing != Sharing::AsExecutor {
            self.changes().record(change.clone())?;
        }

        // Executors read only what the driver has listed, so they need not know of real objects that are gone.
        if own.is_some() || self.sharing == Sharing::AsExecutor {
            self.share(key, &change).await?;
        }
        Ok(own)
    }

    async fn find(&self, key: &Path) -> Result<Option<ObjectMeta>> {
        match self.head(key).await {
            Err(Error::NotFound { .. }) => Ok(None),
            found => found.map(Some),
        }
    }

    async fn get_own(&self, key: &Path, own: &Object, options: GetOptions) -> Result<GetResult> {
        let meta = own.meta(key.clone());
        options.check_preconditions(&meta)?;

        let read = GetOptions { range: options.range, ..GetOptions::default() };
        let found = self.area.store.get_opts(&self.area.content(&own.file), read).await?;
        // As a stream, because readers take a file for one of a disk, which they may open again by its key.
        let range = found.range.clone();
        let payload = object_store::GetResultPayload::Stream(found.into_stream());
        Ok(GetResult { payload, meta, range, attributes: Default::default() })
    }

    /// Whether a directory of the real store is seen.
    async fn shows_directory(&self, directory: &Path) -> Result<bool> {
        if !self.changes().may_hide(directory) || self.changes().has_objects_below(directory) {
            return Ok(true);
        }
        Ok(self.list(Some(directory)).try_next().await?.is_some())
    }

    /// Where directories exist, `NotFound` tells one from nothing.
    async fn absent(&self, key: &Path, is_real_directory: bool) -> Error {
        let has_own = self.changes().has_objects_below(key);
        match has_own || is_real_directory && self.shows_directory(key).await.unwrap_or(true) {
            true => Error::NotFound { path: key.to_string(), source: Box::new(IsDirectory) },
            false => not_found(key),
        }
    }

    /// In the order of the keys, if the real listing is.
    fn merged(&self, prefix: Option<&Path>, offset: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let store = self.clone();
        let prefix = prefix.cloned();
        let offset = offset.cloned();
        let open = async move {
            let mut own = store.own_below(prefix.as_ref().unwrap_or(&Path::default())).await?;
            own.retain(|object| offset.as_ref().is_none_or(|offset| object.location > *offset));
            let real = match &offset {
                Some(offset) => store.real.list_with_offset(prefix.as_ref(), offset),
                None => store.real.list(prefix.as_ref()),
            };
            Ok::<_, Error>(store.merge(real, own))
        };
        stream::once(open).try_flatten().boxed()
    }

    fn merge(
        &self,
        real: BoxStream<'static, Result<ObjectMeta>>,
        own: Vec<ObjectMeta>,
    ) -> BoxStream<'static, Result<ObjectMeta>> {
        let store = self.clone();
        let real = real.try_filter(move |object| ready(store.changes().shows(object)));
        let mut own = own.into_iter().peekable();
        let with_end = real.map(Some).chain(stream::iter([None]));
        let merged = with_end.flat_map(move |next| {
            let comes_first = |object: &ObjectMeta| match &next {
                Some(Ok(real)) => object.location < real.location,
                Some(Err(_)) => false,
                None => true,
            };
            let first = Vec::from_iter(std::iter::from_fn(|| own.next_if(comes_first)).map(Ok));
            stream::iter(first.into_iter().chain(next))
        });
        merged.boxed()
    }

    async fn rename_object(&self, from: &Path, to: &Path, mode: CopyMode) -> Result<()> {
        match self.own(from).await?.flatten() {
            Some(_) if from == to && mode == CopyMode::Overwrite => return Ok(()),
            // The file passes to the new key, so that no content goes through this process.
            Some(own) => self.publish(to, own, put_mode(mode)).await?,
            None => self.copy_opts(from, to, CopyOptions { mode, ..CopyOptions::default() }).await?,
        }
        if from == to { Ok(()) } else { self.remove(from).await.map(drop) }
    }
}

/// Callers tell the kind of a store by this.
impl fmt::Display for ShadowStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.real.fmt(f)
    }
}

impl fmt::Debug for ShadowStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ShadowStore({})", self.real)
    }
}

#[async_trait]
impl ObjectStore for ShadowStore {
    async fn put_opts(&self, key: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        let file = new_file_name();
        let size = payload.content_length() as u64;
        self.area.store.put(&self.area.content(&file), payload).await.map_err(area::unusable)?;
        self.publish_new(key, file, size, options.mode).await
    }

    async fn put_multipart_opts(
        &self,
        key: &Path,
        _: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        Ok(Box::new(Upload::begin(self, key).await?))
    }

    async fn get_opts(&self, key: &Path, options: GetOptions) -> Result<GetResult> {
        match self.own(key).await? {
            Some(Some(own)) => self.get_own(key, &own, options).await,
            Some(None) => Err(self.absent(key, is_hdfs(self)).await),
            None => match self.real.get_opts(key, options).await {
                Ok(found) if !self.changes().shows(&found.meta) => Err(not_found(key)),
                Err(Error::NotFound { source, .. }) if source.is::<IsDirectory>() => {
                    Err(self.absent(key, true).await)
                }
                Err(Error::NotFound { .. }) if self.changes().has_objects_below(key) => {
                    Err(self.absent(key, false).await)
                }
                outcome => outcome,
            },
        }
    }

    fn delete_stream(&self, keys: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let store = self.clone();
        let delete = move |key: Path| {
            let store = store.clone();
            async move {
                if let Some(own) = store.remove(&key).await? {
                    store.area.discard(&own.file).await;
                }
                Ok(key)
            }
        };
        keys.map_ok(delete).try_buffered(REQUESTS_AT_ONCE).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.merged(prefix, None)
    }

    fn list_with_offset(
        &self,
        prefix: Option<&Path>,
        offset: &Path,
    ) -> BoxStream<'static, Result<ObjectMeta>> {
        self.merged(prefix, Some(offset))
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        let directory = prefix.cloned().unwrap_or_default();
        let own = self.own_below(&directory).await?;
        let ListResult { common_prefixes, mut objects } = match self.real.list_with_delimiter(prefix).await {
            Err(Error::NotFound { .. }) if !own.is_empty() => {
                ListResult { common_prefixes: Vec::new(), objects: Vec::new() }
            }
            listed => listed?,
        };
        objects.retain(|object| self.changes().shows(object));

        let look =
            |child: Path| async move { Ok::<_, Error>(self.shows_directory(&child).await?.then_some(child)) };
        let seen: Vec<_> =
            stream::iter(common_prefixes).map(look).buffered(REQUESTS_AT_ONCE).try_collect().await?;
        let mut children = BTreeSet::from_iter(seen.into_iter().flatten());

        let depth = directory.parts().count() + 1;
        for object in own {
            match Path::from_iter(object.location.parts().take(depth)) {
                child if child == object.location => objects.push(object),
                child => drop(children.insert(child)),
            }
        }
        objects.sort_by(|one, other| one.location.cmp(&other.location));
        Ok(ListResult { common_prefixes: children.into_iter().collect(), objects })
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        let mut parts = self.get(from).await?.into_stream();
        let file = new_file_name();
        let mut writer = BufWriter::new(Arc::clone(&self.area.store), self.area.content(&file));
        let mut size = 0;
        while let Some(part) = parts.try_next().await? {
            size += part.len() as u64;
            writer.put(part).await?;
        }
        writer.shutdown().await.map_err(failed)?;

        self.publish_new(to, file, size, put_mode(options.mode)).await.map(drop)
    }

    async fn rename_opts(&self, from: &Path, to: &Path, options: RenameOptions) -> Result<()> {
        let is_exclusive = options.target_mode == RenameTargetMode::Create;
        let mode = if is_exclusive { CopyMode::Create } else { CopyMode::Overwrite };
        match self.rename_object(from, to, mode).await {
            Err(Error::NotFound { source, .. }) if is_hdfs(self) && source.is::<IsDirectory>() => {}
            renamed => return renamed,
        }

        // HDFS also renames directories.
        if self.list(Some(to)).try_next().await?.is_some() {
            return Err(already_exists(to));
        }
        let objects: Vec<ObjectMeta> = self.list(Some(from)).try_collect().await?;
        for object in objects {
            let rest = object.location.prefix_match(from).into_iter().flatten();
            self.rename_object(&object.location, &to.parts().chain(rest).collect(), mode).await?;
        }
        Ok(())
    }
}
