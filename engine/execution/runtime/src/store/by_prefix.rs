//! One bucket with several logins: each request goes to the store that has the keys for its path.

use super::{StoreFactory, vended_keys};
use crate::panics::lock;
use async_trait::async_trait;
use firesteel_sources::vended;
use futures::stream::{self, BoxStream, StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore,
    PutMultipartOptions, PutOptions, PutPayload, PutResult, RenameOptions, Result,
};
use std::collections::HashMap;
use std::fmt;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::{Arc, Mutex};
use url::Url;

/// Several of S3's requests to delete.
const DELETED_AT_ONCE: usize = 20_000;

#[derive(Debug, Clone)]
pub struct ByPrefix {
    root: Url,
    /// With the application's own keys.
    own: Arc<dyn ObjectStore>,
    factory: Arc<StoreFactory>,
    granted: Arc<Mutex<HashMap<Granted, Arc<dyn ObjectStore>>>>,
}

/// What tells the stores of grants apart. Their keys may change.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Granted {
    prefix: String,
    has_keys: bool,
    options_digest: u64,
}

impl ByPrefix {
    pub fn new(root: Url, own: Arc<dyn ObjectStore>, factory: Arc<StoreFactory>) -> Self {
        Self { root, own, factory, granted: Arc::default() }
    }

    fn store(&self, path: Option<&Path>) -> Result<Arc<dyn ObjectStore>> {
        let Some(grant) = vended::grant_for(self.root.authority(), path.map_or("", Path::as_ref)) else {
            return Ok(Arc::clone(&self.own));
        };

        let mut granted = lock(&self.granted);
        let options = vended_keys::options(&grant, self.root.host_str().unwrap_or_default());
        let options_digest = BuildHasherDefault::<DefaultHasher>::default().hash_one(options);
        let key = Granted { prefix: grant.prefix.clone(), has_keys: grant.has_keys(), options_digest };
        if let Some(store) = granted.get(&key) {
            return Ok(Arc::clone(store));
        }

        let store = self.factory.make(&self.root, Some(grant));
        let store = store.map_err(|error| Error::Generic { store: "catalog", source: Box::new(error) })?;
        granted.insert(key, Arc::clone(&store));
        Ok(store)
    }

    fn delete_all(&self, paths: Vec<Result<Path>>) -> Result<BoxStream<'static, Result<Path>>> {
        let mut groups: Vec<(Arc<dyn ObjectStore>, Vec<Path>)> = Vec::new();
        for path in paths {
            let path = path?;
            let store = self.store(Some(&path))?;
            match groups.iter_mut().find(|(known, _)| Arc::ptr_eq(known, &store)) {
                Some((_, paths)) => paths.push(path),
                None => groups.push((store, vec![path])),
            }
        }
        Ok(stream::iter(groups)
            .flat_map(|(store, paths)| store.delete_stream(stream::iter(paths).map(Ok).boxed()))
            .boxed())
    }
}

impl fmt::Display for ByPrefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.own.fmt(f)
    }
}

#[async_trait]
impl ObjectStore for ByPrefix {
    async fn put_opts(&self, location: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        self.store(Some(location))?.put_opts(location, payload, options).await
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.store(Some(location))?.put_multipart_opts(location, options).await
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        self.store(Some(location))?.get_opts(location, options).await
    }

    fn delete_stream(&self, locations: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let stores = self.clone();
        locations.chunks(DELETED_AT_ONCE).map(move |paths| stores.delete_all(paths)).try_flatten().boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        stream::iter([self.store(prefix).map(|store| store.list(prefix))]).try_flatten().boxed()
    }

    fn list_with_offset(
        &self,
        prefix: Option<&Path>,
        offset: &Path,
    ) -> BoxStream<'static, Result<ObjectMeta>> {
        stream::iter([self.store(prefix).map(|store| store.list_with_offset(prefix, offset))])
            .try_flatten()
            .boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.store(prefix)?.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.store(Some(to))?.copy_opts(from, to, options).await
    }

    async fn rename_opts(&self, from: &Path, to: &Path, options: RenameOptions) -> Result<()> {
        self.store(Some(to))?.rename_opts(from, to, options).await
    }
}
