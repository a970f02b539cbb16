//! An object store in a shadow run. It only reads the real one: puts go to the shadow's directory, deletions become markers, and listings
//! merge both.

mod changes;
mod upload;

use super::address::{Kind, S3Host};
use crate::panics::lock;
use async_trait::async_trait;
use changes::{Change, Changes, Object, Snapshot, ancestors, failed};
use firesteel_shadow::{OutputKind, Shadow, now_ms};
use firesteel_sources::files::directories::{IsDirectory, is_hdfs};
use futures::stream::{self, BoxStream, StreamExt, TryStreamExt};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{
    CopyMode, CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta,
    ObjectStore, ObjectStoreExt, PutMode, PutMultipartOptions, PutOptions, PutPayload, PutResult,
    RenameOptions, RenameTargetMode, Result,
};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::future::ready;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard};
use upload::Upload;
use url::Url;

const LOOKS_AT_ONCE: usize = 16;

/// By their directories. All logins to one bucket share its changes.
static OPEN: Mutex<BTreeMap<PathBuf, Arc<Shared>>> = Mutex::new(BTreeMap::new());

#[derive(Debug)]
struct Shared {
    directory: PathBuf,
    changes: Mutex<Changes>,
    /// Held while a table is listed for its snapshot.
    freezing: tokio::sync::Mutex<()>,
}

/// Gives the prefixes of the tables that are written in a store.
pub type Outputs = Arc<dyn Fn() -> BTreeSet<String> + Send + Sync>;

#[derive(Clone)]
pub struct ShadowStore {
    real: Arc<dyn ObjectStore>,
    shared: Arc<Shared>,
    outputs: Outputs,
}

pub(super) fn divert(shadow: &'static Shadow, root: &Url, real: Arc<dyn ObjectStore>) -> Result<ShadowStore> {
    let name = store_name(root);
    let directory = shadow.directory.stores().join(utf8_percent_encode(&name, NON_ALPHANUMERIC).to_string());

    let outputs = move || {
        let outputs = shadow.outputs().into_iter();
        let tables =
            outputs.filter(|output| matches!(output.kind, OutputKind::Files | OutputKind::Checkpoint));
        let prefix = |location: &str| {
            let prefix = location.split_once("://")?.1.split_once('/').map_or("", |(_, prefix)| prefix);
            (store_name(&Url::parse(location).ok()?) == name).then(|| prefix.to_owned())
        };
        tables.filter_map(|table| prefix(&table.location)).collect()
    };
    ShadowStore::open(real, directory, Arc::new(outputs))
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

impl ShadowStore {
    pub fn open(real: Arc<dyn ObjectStore>, directory: PathBuf, outputs: Outputs) -> Result<Self> {
        let mut open = lock(&OPEN);
        let shared = match open.get(&directory) {
            Some(shared) => Arc::clone(shared),
            None => {
                let changes = Mutex::new(Changes::open(directory.clone())?);
                let shared = Shared { directory: directory.clone(), changes, freezing: Default::default() };
                Arc::clone(open.entry(directory).or_insert(Arc::new(shared)))
            }
        };
        Ok(Self { real, shared, outputs })
    }

    fn changes(&self) -> MutexGuard<'_, Changes> {
        lock(&self.shared.changes)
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
    async fn publish(&self, key: &Path, file: String, size: u64, mode: PutMode) -> Result<PutResult> {
        let published = async {
            self.freeze_table_of(key).await?;
            let is_real = mode != PutMode::Overwrite && self.changes().get(key).is_none();
            let real = if is_real { self.find(key).await? } else { None };

            let mut changes = self.changes();
            let current = changes.get(key).map_or(real, |own| own.map(|own| own.meta(key.clone())));
            match (mode, current) {
                (PutMode::Create, Some(_)) => return Err(already_exists(key)),
                (PutMode::Update(wanted), current)
                    if current.as_ref().is_none_or(|current| current.e_tag != wanted.e_tag) =>
                {
                    return Err(Error::Precondition {
                        path: key.to_string(),
                        source: "it has changed".into(),
                    });
                }
                _ => {}
            }
            changes.record(Change::Put(
                key.to_string(),
                Object { file: file.clone(), size, time_ms: now_ms() },
            ))?;
            Ok(PutResult { e_tag: Some(file.clone()), version: None })
        };
        published.await.inspect_err(|_| drop(std::fs::remove_file(self.shared.directory.join(&file))))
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

        let file = Path::from_absolute_path(self.shared.directory.join(&own.file))?;
        let read = GetOptions { range: options.range, ..GetOptions::default() };
        let found = LocalFileSystem::new().get_opts(&file, read).await?;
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
    fn merged(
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
        self.copy_opts(from, to, CopyOptions { mode, ..CopyOptions::default() }).await?;
        self.delete(from).await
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
        let mut upload = Upload::begin(self, key, options.mode)?;
        upload.put_part(payload).await?;
        upload.complete().await
    }

    async fn put_multipart_opts(
        &self,
        key: &Path,
        _: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        Ok(Box::new(Upload::begin(self, key, PutMode::Overwrite)?))
    }

    async fn get_opts(&self, key: &Path, options: GetOptions) -> Result<GetResult> {
        let own = self.changes().get(key);
        match own {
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
                store.freeze_table_of(&key).await?;
                store.changes().record(Change::Delete(key.to_string()))?;
                Ok(key)
            }
        };
        keys.and_then(delete).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let own = self.changes().objects_below(prefix.unwrap_or(&Path::default()));
        self.merged(self.real.list(prefix), own)
    }

    fn list_with_offset(
        &self,
        prefix: Option<&Path>,
        offset: &Path,
    ) -> BoxStream<'static, Result<ObjectMeta>> {
        let mut own = self.changes().objects_below(prefix.unwrap_or(&Path::default()));
        own.retain(|object| object.location > *offset);
        self.merged(self.real.list_with_offset(prefix, offset), own)
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        let directory = prefix.cloned().unwrap_or_default();
        let own = self.changes().objects_below(&directory);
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
            stream::iter(common_prefixes).map(look).buffered(LOOKS_AT_ONCE).try_collect().await?;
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
        let mode = if options.mode == CopyMode::Create { PutMode::Create } else { PutMode::Overwrite };
        let own = self.changes().get(from).flatten();
        if let Some(own) = own {
            let file = upload::new_file_name();
            let directory = &self.shared.directory;
            std::fs::hard_link(directory.join(&own.file), directory.join(&file)).map_err(failed)?;
            return self.publish(to, file, own.size, mode).await.map(drop);
        }

        let mut parts = self.get(from).await?.into_stream();
        let mut upload = Upload::begin(self, to, mode)?;
        while let Some(part) = parts.try_next().await? {
            upload.put_part(part.into()).await?;
        }
        upload.complete().await.map(drop)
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
