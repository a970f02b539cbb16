//! HDFS as an `ObjectStore`. A file is written under a temporary name and renamed, so that it appears whole.
//!
//! `hdfs-native-object-store` has no release for our versions of both libraries, and leaves empty directories.

mod mounts;
mod namenode;
mod upload;
mod writer;

use async_trait::async_trait;
use firesteel_common::hadoop::StoreAddress;
use firesteel_sources::files::directories::{HDFS as NAME, IsDirectory};
use futures::stream::{self, BoxStream, StreamExt, TryStreamExt};
use hadoop_native::security::user::Token;
use hdfs_native::client::FileStatus;
use namenode::{AT_ONCE, NameNode};
use object_store::path::Path;
use object_store::{
    CopyMode, CopyOptions, Error, GetOptions, GetResult, GetResultPayload, ListResult, MultipartUpload,
    ObjectMeta, ObjectStore, ObjectStoreExt, PutMode, PutMultipartOptions, PutOptions, PutPayload, PutResult,
    RenameOptions, RenameTargetMode, Result,
};
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant, UNIX_EPOCH};
use upload::Upload;
use url::Url;

/// Ends the names of files that are being written, and of locks. Listings leave them out.
const TEMPORARY: &str = ".firesteel-tmp";
/// A lock is held for two calls of the NameNode. One that stays so long is of a dead writer.
const LOCK_LEASE: Duration = Duration::from_secs(30);
const LOCK_POLL: Duration = Duration::from_millis(50);

/// For whoever has this process's Kerberos ticket. `options` are those of all stores.
pub async fn delegation_tokens(
    root: &Url,
    options: &[(String, String)],
    renewer: &str,
) -> Result<Vec<Token>> {
    let address = StoreAddress { scope: "hdfs", user: "", host: root.host_str().unwrap_or_default() };
    let settings =
        address.settings(options).map_err(|why| Error::Generic { store: NAME, source: why.into() })?;
    NameNode::new(root, &settings.options).delegation_tokens(renewer).await
}

#[derive(Debug)]
pub struct Hdfs(Arc<NameNode>);

impl Hdfs {
    /// Reaches no server.
    pub fn new(root: &Url, settings: &[(String, String)]) -> Self {
        Self(Arc::new(NameNode::new(root, settings)))
    }

    async fn file(&self, path: &Path) -> Result<ObjectMeta> {
        let status = self.0.status(path).await?;
        if status.isdir {
            return Err(Error::NotFound { path: path.to_string(), source: Box::new(IsDirectory) });
        }
        object(&status)
    }

    async fn lock(&self, path: &Path) -> Result<Path> {
        let lock = sibling(path, &format!("lock-{:08x}", crc32fast::hash(path.as_ref().as_bytes())));
        let mut holder = None;
        let mut since = Instant::now();
        loop {
            match self.put_opts(&lock, PutPayload::new(), PutMode::Create.into()).await {
                Err(Error::AlreadyExists { .. }) => tokio::time::sleep(LOCK_POLL).await,
                created => return created.map(|_| lock),
            }

            let now = self.file(&lock).await.ok();
            if now != holder {
                holder = now;
                since = Instant::now();
            } else if since.elapsed() > LOCK_LEASE {
                self.0.delete(&lock).await?;
            }
        }
    }

    /// Compare and swap, for which HDFS has no call.
    async fn replace(&self, path: &Path, mut upload: Upload, expected: Option<String>) -> Result<PutResult> {
        upload.close().await?;
        let lock = self.lock(path).await?;
        let replaced = match self.file(path).await {
            Ok(now) if now.e_tag == expected => upload.complete().await,
            Ok(_) | Err(Error::NotFound { .. }) => {
                Err(Error::Precondition { path: path.to_string(), source: "it has changed".into() })
            }
            Err(error) => Err(error),
        };

        if let Err(error) = self.0.delete(&lock).await {
            tracing::warn!("the lock of {path} stays: {error}");
        }
        replaced
    }
}

fn sibling(path: &Path, name: &str) -> Path {
    path.parent().unwrap_or_default().join(format!(".{name}{TEMPORARY}"))
}

fn object(status: &FileStatus) -> Result<ObjectMeta> {
    Ok(ObjectMeta {
        location: Path::parse(&status.path)?,
        last_modified: (UNIX_EPOCH + Duration::from_millis(status.modification_time)).into(),
        size: status.length as u64,
        e_tag: Some(format!("{:x}-{:x}", status.modification_time, status.length)),
        version: None,
    })
}

impl fmt::Display for Hdfs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(NAME)
    }
}

#[async_trait]
impl ObjectStore for Hdfs {
    async fn put_opts(&self, path: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        let mut upload = Upload::begin(&self.0, path, options.mode != PutMode::Create).await?;
        upload.put_part(payload).await?;
        match options.mode {
            PutMode::Update(version) => self.replace(path, upload, version.e_tag).await,
            PutMode::Create | PutMode::Overwrite => upload.complete().await,
        }
    }

    async fn put_multipart_opts(
        &self,
        path: &Path,
        _: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        Ok(Box::new(Upload::begin(&self.0, path, true).await?))
    }

    async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        let mut meta = self.file(path).await?;
        let mut reader = None;
        // The blocks come without the file's time. It is theirs if it has not changed meanwhile.
        while !options.head && reader.is_none() {
            let opened = self.0.open(path).await?;
            let before = std::mem::replace(&mut meta, self.file(path).await?);
            reader = (before == meta).then_some(opened);
        }
        options.check_preconditions(&meta)?;

        let length = reader.as_ref().map_or(meta.size, |reader| reader.file_length() as u64);
        if length != meta.size {
            let why = format!(
                "/{path} is still being written; leave it out with pathGlobFilter until it is closed"
            );
            return Err(Error::Generic { store: NAME, source: why.into() });
        }
        let range = options.range.map_or(Ok(0..length), |range| range.as_range(length));
        let range = range.map_err(|error| Error::Generic { store: NAME, source: Box::new(error) })?;

        let node = Arc::clone(&self.0);
        let path = path.clone();
        let bytes = reader
            .filter(|_| !range.is_empty())
            .map(|reader| reader.read_range_stream(range.start as usize, (range.end - range.start) as usize));
        let bytes = stream::iter(bytes).flatten().map_err(move |error| node.failed(&path, error));
        Ok(GetResult {
            payload: GetResultPayload::Stream(bytes.boxed()),
            meta,
            range,
            attributes: Default::default(),
        })
    }

    fn delete_stream(&self, paths: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let node = Arc::clone(&self.0);
        let delete = move |path: Path| {
            let node = Arc::clone(&node);
            async move { node.delete(&path).await.map(|()| path) }
        };
        paths.map_ok(delete).try_buffered(AT_ONCE).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let files = Arc::clone(&self.0).files_below(prefix.cloned().unwrap_or_default());
        stream::once(files).map_ok(|files| stream::iter(files).map(Ok)).try_flatten().boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.0.children(&prefix.cloned().unwrap_or_default()).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        let mut bytes = self.get(from).await?.into_stream();
        let mut upload = Upload::begin(&self.0, to, options.mode == CopyMode::Overwrite).await?;
        while let Some(part) = bytes.try_next().await? {
            upload.put_part(part.into()).await?;
        }
        upload.complete().await.map(drop)
    }

    async fn rename_opts(&self, from: &Path, to: &Path, options: RenameOptions) -> Result<()> {
        self.0.rename(from, to, options.target_mode == RenameTargetMode::Overwrite).await
    }
}
