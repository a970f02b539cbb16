//! The store that has the shadow's own directory. Recordings and the exports of a comparison are really written there.

use async_trait::async_trait;
use futures::stream::{BoxStream, StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore,
    ObjectStoreExt, PutMultipartOptions, PutOptions, PutPayload, PutResult, RenameOptions, Result,
};
use std::fmt;
use std::sync::Arc;

#[derive(Debug, Clone)]
pub struct WithOwnDirectory {
    pub directory: Path,
    pub real: Arc<dyn ObjectStore>,
    /// For all other keys.
    pub diverted: Arc<dyn ObjectStore>,
}

impl WithOwnDirectory {
    fn is_own(&self, key: &Path) -> bool {
        key.prefix_matches(&self.directory)
    }

    fn of(&self, key: &Path) -> &dyn ObjectStore {
        if self.is_own(key) { &self.real } else { &self.diverted }
    }

    fn of_prefix(&self, prefix: Option<&Path>) -> &dyn ObjectStore {
        prefix.map_or(self.diverted.as_ref(), |prefix| self.of(prefix))
    }

    /// A rename across the border would change production.
    fn of_both(&self, from: &Path, to: &Path) -> Result<&dyn ObjectStore> {
        match self.is_own(from) == self.is_own(to) {
            true => Ok(self.of(from)),
            false => Err(Error::NotSupported {
                source: format!("only one of {from} and {to} is in the shadow's own directory").into(),
            }),
        }
    }
}

/// Callers tell the kind of a store by this.
impl fmt::Display for WithOwnDirectory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.real.fmt(f)
    }
}

#[async_trait]
impl ObjectStore for WithOwnDirectory {
    async fn put_opts(&self, key: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        self.of(key).put_opts(key, payload, options).await
    }

    async fn put_multipart_opts(
        &self,
        key: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.of(key).put_multipart_opts(key, options).await
    }

    async fn get_opts(&self, key: &Path, options: GetOptions) -> Result<GetResult> {
        self.of(key).get_opts(key, options).await
    }

    fn delete_stream(&self, keys: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let store = self.clone();
        let delete = move |key: Path| {
            let store = store.clone();
            async move { store.of(&key).delete(&key).await.map(|()| key) }
        };
        keys.map_ok(delete).try_buffered(super::REQUESTS_AT_ONCE).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.of_prefix(prefix).list(prefix)
    }

    fn list_with_offset(
        &self,
        prefix: Option<&Path>,
        offset: &Path,
    ) -> BoxStream<'static, Result<ObjectMeta>> {
        self.of_prefix(prefix).list_with_offset(prefix, offset)
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.of_prefix(prefix).list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.of_both(from, to)?.copy_opts(from, to, options).await
    }

    async fn rename_opts(&self, from: &Path, to: &Path, options: RenameOptions) -> Result<()> {
        self.of_both(from, to)?.rename_opts(from, to, options).await
    }
}
