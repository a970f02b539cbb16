//! A store behind a network, with what `object_store` leaves to others: large copies, long reads, servers without ranges, errors with
//! a way out.

use crate::store::conditional::Conditions;
use crate::store::explain::{explained, is_refusal};
use crate::store::open::{Copies, Opened};
use crate::store::resume::Rest;
use crate::store::upload::GrowingUpload;
use crate::store::whole::WholeFiles;
use async_trait::async_trait;
use firesteel_sources::directory::{GuardedUpload, SourceSize};
use firesteel_sources::files::directories::IsDirectory;
use firesteel_sources::files::version;
use futures::stream::{BoxStream, StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{
    Attribute, CopyMode, CopyOptions, Error, GetOptions, GetRange, GetResult, GetResultPayload, ListResult,
    MultipartUpload, ObjectMeta, ObjectStore, ObjectStoreExt, PutMultipartOptions, PutOptions, PutPayload,
    PutResult, RenameOptions, RenameTargetMode, Result,
};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// How often it is looked whether a copy has come to its end.
const LOOK: Duration = Duration::from_millis(500);
/// And how often in all: an hour.
const LOOKS: u32 = 7200;

#[derive(Debug)]
pub struct Remote {
    inner: Arc<dyn ObjectStore>,
    copies: Copies,
    has_equal_parts: bool,
    conditions: Conditions,
    lists_from_offset: bool,
    /// For a server that sends no parts of files.
    whole: Option<WholeFiles>,
    /// What tells it from other stores.
    key: String,
}

impl Remote {
    pub fn new(opened: Opened, whole: Option<WholeFiles>, key: String) -> Self {
        let Opened { store, copies, has_equal_parts, conditions, lists_from_offset, .. } = opened;
        Self { inner: store, copies, has_equal_parts, conditions, lists_from_offset, whole, key }
    }

    pub fn unguarded(&self) -> &dyn ObjectStore {
        self.inner.as_ref()
    }

    /// Whether the store itself lets only one of several conditional puts win.
    pub async fn honours_conditions(&self, beside: &Path) -> Result<bool> {
        self.conditions.are_honoured(self.inner.as_ref(), beside).await
    }

    /// Returns once the copy is there, all of it.
    async fn copy_whole(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        match &self.copies {
            Copies::Whole => self.inner.copy_opts(from, to, options).await,
            Copies::Limited(parts) => {
                let size = self.source_size(from, &options).await?;
                match parts.is_for(size) {
                    true => parts.copy(from, to, size).await,
                    false => self.inner.copy_opts(from, to, options).await,
                }
            }
            Copies::Later => {
                let size = self.source_size(from, &options).await?;
                self.inner.copy_opts(from, to, options).await?;
                let copied = self.wait_for(to, size).await;
                if copied.is_err() {
                    // Readers would take it for a file without rows.
                    let _ = self.inner.delete(to).await;
                }
                copied
            }
        }
    }

    async fn source_size(&self, from: &Path, options: &CopyOptions) -> Result<u64> {
        match options.extensions.get() {
            Some(SourceSize(size)) => Ok(*size),
            None => Ok(self.inner.head(from).await?.size),
        }
    }

    async fn wait_for(&self, copy: &Path, size: u64) -> Result<()> {
        for _ in 0..LOOKS {
            if self.inner.head(copy).await?.size == size {
                return Ok(());
            }
            tokio::time::sleep(LOOK).await;
        }
        let text = format!("the copy to {copy} has not come to its end within an hour");
        Err(Error::Generic { store: "Azure", source: text.into() })
    }
}

impl fmt::Display for Remote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}

#[async_trait]
impl ObjectStore for Remote {
    async fn put_opts(&self, location: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        self.conditions.put(self.inner.as_ref(), location, payload, options).await.map_err(explained)
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        let (store, path, has_equal_parts) =
            (Arc::clone(&self.inner), location.clone(), self.has_equal_parts);
        let request = async move {
            let upload = store.put_multipart_opts(&path, options).await.map_err(explained)?;
            Ok(if has_equal_parts { upload } else { Box::new(GrowingUpload::new(upload)) })
        };
        Ok(Box::new(GuardedUpload::begin(location.clone(), Box::pin(request)).await?))
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        // To ask for a part once more would bring the whole file each time.
        let known = self.whole.as_ref().filter(|whole| !options.head && whole.knows(location));
        let answer = match known {
            Some(whole) => whole.get(&self.inner, location, options.clone()).await,
            None => self.inner.get_opts(location, options.clone()).await,
        };
        let result = match (answer, &self.whole) {
            (Err(Error::NotSupported { .. }), Some(whole)) if options.range.is_some() => {
                whole.get(&self.inner, location, options.clone()).await
            }
            // An answer to HEAD has no body that says why.
            (Err(error), _) if options.head && is_refusal(&error) => {
                let options =
                    GetOptions { head: false, range: Some(GetRange::Bounded(0..1)), ..options.clone() };
                self.inner.get_opts(location, options).await
            }
            (result, _) => result,
        };
        let GetResult { payload, meta, range, attributes } = result.map_err(explained)?;
        // With a hierarchical namespace, Azure answers for a directory as for an empty file.
        if attributes
            .get(&Attribute::Metadata("hdi_isfolder".into()))
            .is_some_and(|flag| flag.as_ref() == "true")
        {
            return Err(Error::NotFound { path: location.to_string(), source: Box::new(IsDirectory) });
        }
        let payload = match payload {
            GetResultPayload::Stream(body) => {
                let rest = Rest { body, range: range.clone(), tag: meta.e_tag.clone() };
                let body = rest.resumed(Arc::clone(&self.inner), location.clone(), options);
                GetResultPayload::Stream(body.map_err(explained).boxed())
            }
            file => file,
        };
        Ok(GetResult { payload, meta: version::stamp(&self.key, meta), range, attributes })
    }

    fn delete_stream(&self, locations: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        self.inner.delete_stream(locations).map_err(explained).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let key = self.key.clone();
        self.inner.list(prefix).map_ok(move |meta| version::stamp(&key, meta)).map_err(explained).boxed()
    }

    fn list_with_offset(
        &self,
        prefix: Option<&Path>,
        offset: &Path,
    ) -> BoxStream<'static, Result<ObjectMeta>> {
        if !self.lists_from_offset {
            let offset = offset.clone();
            return self
                .list(prefix)
                .try_filter(move |file| std::future::ready(file.location > offset))
                .boxed();
        }
        let key = self.key.clone();
        let listed = self.inner.list_with_offset(prefix, offset);
        listed.map_ok(move |meta| version::stamp(&key, meta)).map_err(explained).boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        let mut listed = self.inner.list_with_delimiter(prefix).await.map_err(explained)?;
        listed.objects = listed.objects.into_iter().map(|meta| version::stamp(&self.key, meta)).collect();
        Ok(listed)
    }

    async fn rename_opts(&self, from: &Path, to: &Path, options: RenameOptions) -> Result<()> {
        if matches!(self.copies, Copies::Whole) || options.target_mode == RenameTargetMode::Create {
            return self.inner.rename_opts(from, to, options).await.map_err(explained);
        }

        self.copy(from, to).await?;
        self.delete(from).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        let copied = match options.mode {
            CopyMode::Overwrite => self.copy_whole(from, to, options).await,
            CopyMode::Create => self.inner.copy_opts(from, to, options).await,
        };
        copied.map_err(explained)
    }
}
