//! Files of servers that send no part of one, such as `python3 -m http.server`: fetched once, and read from this machine's disk.

use futures::StreamExt;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{Error, GetOptions, GetResult, ObjectMeta, ObjectStore, ObjectStoreExt, Result};
use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use tempfile::TempDir;
use tokio::fs::File;
use tokio::io::AsyncWriteExt;

/// The files of one server.
#[derive(Debug)]
pub struct WholeFiles {
    scratch: PathBuf,
    files: Mutex<HashMap<Path, Arc<tokio::sync::Mutex<Option<Fetched>>>>>,
}

/// A file as it was on the server; it goes with this.
#[derive(Debug)]
struct Fetched {
    meta: ObjectMeta,
    directory: TempDir,
}

/// Its name in its directory.
const FILE: &str = "file";

impl WholeFiles {
    /// They are kept below `scratch`.
    pub fn new(scratch: PathBuf) -> Self {
        Self { scratch, files: Mutex::default() }
    }

    /// Whether the file had to be fetched before.
    pub fn knows(&self, location: &Path) -> bool {
        self.files.lock().unwrap_or_else(PoisonError::into_inner).contains_key(location)
    }

    /// Answers as `store` would if it could.
    pub async fn get(
        &self,
        store: &dyn ObjectStore,
        location: &Path,
        options: GetOptions,
    ) -> Result<GetResult> {
        let file = {
            let mut files = self.files.lock().unwrap_or_else(PoisonError::into_inner);
            Arc::clone(files.entry(location.clone()).or_default())
        };
        // Whoever comes meanwhile waits for the one who fetches it.
        let mut file = file.lock().await;
        let now = store.head(location).await?;
        let is_same = |then: &ObjectMeta| {
            (then.size, then.last_modified, &then.e_tag) == (now.size, now.last_modified, &now.e_tag)
        };
        let fetched = match file.take().filter(|fetched| is_same(&fetched.meta)) {
            Some(fetched) => fetched,
            None => self.fetch(store, location).await?,
        };
        let fetched = file.insert(fetched);
        let local = LocalFileSystem::new_with_prefix(fetched.directory.path())?;
        let options = GetOptions { range: options.range, head: options.head, ..GetOptions::default() };
        let result = local.get_opts(&Path::from(FILE), options).await?;
        Ok(GetResult { meta: fetched.meta.clone(), ..result })
    }

    async fn fetch(&self, store: &dyn ObjectStore, location: &Path) -> Result<Fetched> {
        let result = store.get(location).await?;
        let meta = result.meta.clone();
        let mut body = result.into_stream();
        let written = async {
            tokio::fs::create_dir_all(&self.scratch).await?;
            let directory = tempfile::Builder::new().prefix("http-").tempdir_in(&self.scratch)?;
            let mut file = File::create(directory.path().join(FILE)).await?;
            while let Some(bytes) = body.next().await {
                file.write_all(&bytes?).await?;
            }
            file.flush().await?;
            std::io::Result::Ok(directory)
        };
        let directory =
            written.await.map_err(|error| Error::Generic { store: "HTTP", source: error.into() })?;
        Ok(Fetched { meta, directory })
    }
}
