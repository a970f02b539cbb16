//! The bucket of a guarded warehouse: a request that the [guard](super::file_access) passes has the worker's keys, and any request
//! outside the warehouse has the user's own.

use super::file_access::{self, FileAccess, Rights};
use crate::catalog::CatalogError;
use async_trait::async_trait;
use futures::stream::{self, BoxStream, StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore,
    PutMultipartOptions, PutOptions, PutPayload, PutResult, RenameOptions, Result,
};
use std::fmt;
use std::sync::Arc;

/// Several of S3's requests to delete.
const DELETED_AT_ONCE: usize = 20_000;

#[derive(Debug, Clone)]
pub struct GuardedStore {
    /// Scheme and bucket, as the masters spell them.
    pub bucket: String,
    pub inside: Arc<dyn ObjectStore>,
    /// The user may have no settings for this bucket.
    pub outside: Result<Arc<dyn ObjectStore>, String>,
}

fn refused(path: &Path, error: CatalogError) -> Error {
    match error {
        CatalogError::Denied(_) => {
            Error::PermissionDenied { path: path.to_string(), source: file_access::as_io_error(error).into() }
        }
        other => Error::Generic { store: "warehouse", source: other.into() },
    }
}

impl GuardedStore {
    async fn rights(&self, path: &Path, access: FileAccess) -> Result<Rights> {
        let url = format!("{}/{path}", self.bucket);
        file_access::rights(url.as_ref(), access).await.map_err(|error| refused(path, error))
    }

    fn with(&self, rights: Rights) -> Result<Arc<dyn ObjectStore>> {
        match rights {
            Rights::Warehouse => Ok(Arc::clone(&self.inside)),
            Rights::User => {
                self.outside.clone().map_err(|why| Error::Generic { store: "bucket", source: why.into() })
            }
        }
    }

    async fn store(&self, path: &Path, access: FileAccess) -> Result<Arc<dyn ObjectStore>> {
        self.with(self.rights(path, access).await?)
    }

    async fn store_of_both(
        &self,
        from: &Path,
        access: FileAccess,
        to: &Path,
    ) -> Result<Arc<dyn ObjectStore>> {
        let both = file_access::same_rights(
            self.rights(from, access).await?,
            self.rights(to, FileAccess::Write).await?,
        );
        self.with(both.map_err(|error| refused(to, error))?)
    }

    fn listed(&self, prefix: Option<&Path>, offset: Option<Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let (stores, prefix) = (self.clone(), prefix.cloned().unwrap_or_default());
        let listing = async move {
            let store = stores.store(&prefix, FileAccess::List).await?;
            Result::<_>::Ok(match offset {
                Some(offset) => store.list_with_offset(Some(&prefix), &offset),
                None => store.list(Some(&prefix)),
            })
        };
        stream::once(listing).try_flatten().boxed()
    }

    async fn delete_all(self, paths: Vec<Result<Path>>) -> Result<BoxStream<'static, Result<Path>>> {
        let mut groups = [(Rights::Warehouse, Vec::new()), (Rights::User, Vec::new())];
        for path in paths {
            let path = path?;
            let is_outside = self.rights(&path, FileAccess::Write).await? == Rights::User;
            groups[usize::from(is_outside)].1.push(Ok(path));
        }

        let mut deletions = Vec::new();
        for (rights, paths) in groups.into_iter().filter(|(_, paths)| !paths.is_empty()) {
            deletions.push(self.with(rights)?.delete_stream(stream::iter(paths).boxed()));
        }
        Ok(deletions.into_iter().fold(stream::empty().boxed(), |all, next| all.chain(next).boxed()))
    }
}

impl fmt::Display for GuardedStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.inside, f)
    }
}

#[async_trait]
impl ObjectStore for GuardedStore {
    async fn put_opts(&self, location: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        self.store(location, FileAccess::Write).await?.put_opts(location, payload, options).await
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.store(location, FileAccess::Write).await?.put_multipart_opts(location, options).await
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        let access = if options.head { FileAccess::List } else { FileAccess::Read };
        self.store(location, access).await?.get_opts(location, options).await
    }

    fn delete_stream(&self, locations: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let stores = self.clone();
        locations
            .chunks(DELETED_AT_ONCE)
            .then(move |paths| stores.clone().delete_all(paths))
            .try_flatten()
            .boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.listed(prefix, None)
    }

    fn list_with_offset(
        &self,
        prefix: Option<&Path>,
        offset: &Path,
    ) -> BoxStream<'static, Result<ObjectMeta>> {
        self.listed(prefix, Some(offset.clone()))
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.store(prefix.unwrap_or(&Path::default()), FileAccess::List)
            .await?
            .list_with_delimiter(prefix)
            .await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.store_of_both(from, FileAccess::Read, to).await?.copy_opts(from, to, options).await
    }

    async fn rename_opts(&self, from: &Path, to: &Path, options: RenameOptions) -> Result<()> {
        self.store_of_both(from, FileAccess::Write, to).await?.rename_opts(from, to, options).await
    }
}
