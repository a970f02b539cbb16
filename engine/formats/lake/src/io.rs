//! Files by the addresses that metadata has for them: `/data/t`, `file:/data/t`, `s3://bucket/t`.

use crate::error::{damaged, invalid, storage};
use crate::{Attempt, Result, avro};
use arrow::datatypes::Schema;
use bytes::Bytes;
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_sources::directory::{Created, DiskStorage, ObjectStorage, Storage};
use firesteel_sources::warehouse::file_access::{FileAccess, on_disk};
use firesteel_types::Condition;
use futures::TryStreamExt;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStoreExt};
use parquet::arrow::parquet_to_arrow_schema;
use parquet::file::metadata::ParquetMetaDataReader;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Location {
    pub store: ObjectStoreUrl,
    pub path: Path,
}

impl Location {
    /// Nothing in it is escaped: a `%` is part of a name.
    pub fn parse(address: &str) -> Result<Self> {
        let refused = |why: &dyn std::fmt::Display| {
            invalid(format!("{} is no location: {why}", firesteel_common::redacted(address)))
        };
        let local = address.strip_prefix("file://localhost").filter(|path| path.starts_with('/'));
        let local =
            local.or(address.strip_prefix("file:").or(address.strip_prefix("FILE:"))).unwrap_or(address);
        let (store, path) = match (local, address.split_once("://")) {
            (path, _) if path.starts_with('/') => (ObjectStoreUrl::local_filesystem(), path),
            (_, Some((scheme, rest))) => {
                let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
                (
                    ObjectStoreUrl::parse(format!("{scheme}://{authority}"))
                        .map_err(|error| refused(&error))?,
                    path,
                )
            }
            _ => return Err(refused(&"it is relative")),
        };
        let names: Vec<&str> = path.split('/').filter(|name| !["", "."].contains(name)).collect();
        Ok(Self { store, path: Path::parse(names.join("/")).map_err(|error| refused(&error))? })
    }

    pub fn is_local(&self) -> bool {
        self.store.as_str().starts_with("file:")
    }

    /// Equal for `s3://b/t` and `s3a://b/t`.
    pub fn key(&self) -> String {
        format!(
            "{}{}",
            self.store.as_str().split_once("://").map_or("", |(_, authority)| authority),
            self.path
        )
    }

    pub fn address(&self) -> String {
        format!("{}{}", if self.is_local() { "/" } else { self.store.as_str() }, self.path)
    }
}

#[derive(Debug, Clone)]
pub struct FileIO(pub Arc<RuntimeEnv>);

impl FileIO {
    fn open(&self, address: &str) -> Result<(Arc<dyn Storage>, String)> {
        let location = Location::parse(address)?;
        let files: Arc<dyn Storage> = match location.is_local() {
            true => Arc::new(DiskStorage),
            false => Arc::new(ObjectStorage::new(
                self.0.object_store(&location.store).map_err(|error| storage(error.strip_backtrace()))?,
            )),
        };
        Ok((files, location.path.into()))
    }

    /// `None` if there is no such file.
    pub async fn find(&self, address: &str) -> Result<Option<Bytes>> {
        let (files, path) = self.open(address)?;
        files.read(&path).await.map_err(storage)
    }

    pub async fn read(&self, address: &str) -> Result<Bytes> {
        self.find(address).await?.ok_or_else(|| {
            damaged(address, "the file is missing; it may have expired, or the table was moved")
        })
    }

    /// The columns of a Parquet file of this size, from its footer.
    pub async fn parquet_schema(&self, address: &str, size: u64) -> Result<Schema> {
        const TAIL_BYTES: u64 = 8;
        let location = Location::parse(address)?;
        let store = self.0.object_store(&location.store).map_err(|error| storage(error.strip_backtrace()))?;
        let no_footer = || damaged(address, "it has no Parquet footer");

        let end = size.checked_sub(TAIL_BYTES).ok_or_else(no_footer)?;
        let tail = store.get_range(&location.path, end..size).await.map_err(storage)?;
        let length = tail.strip_suffix(b"PAR1").and_then(|length| length.try_into().ok());
        let start = length.and_then(|length| end.checked_sub(u32::from_le_bytes(length).into()));
        let footer =
            store.get_range(&location.path, start.ok_or_else(no_footer)?..end).await.map_err(storage)?;

        ParquetMetaDataReader::decode_schema(&footer)
            .and_then(|schema| parquet_to_arrow_schema(&schema, None))
            .map_err(|error| damaged(address, error))
    }

    pub async fn read_avro(&self, address: &str) -> Result<Vec<avro::Value>> {
        let content = self.read(address).await?;
        if content.starts_with(b"ORC") {
            return Err(Condition::unsupported(format!("the ORC manifest {address}")).instead("Avro"));
        }
        avro::read(&content).map_err(|why| damaged(address, why))
    }

    /// An Avro file that is cut between two blocks is still valid. Only the count in its manifest list tells.
    pub async fn read_manifest(
        &self,
        address: &str,
        listed: &avro::Value,
        counts: &[&str],
    ) -> Result<Vec<avro::Value>> {
        let expected = counts.iter().filter_map(|name| listed.get(name).count()).fold(0, u64::saturating_add);
        let entries = self.read_avro(address).await?;
        if (entries.len() as u64) < expected {
            return Err(damaged(address, format!("it has only {} of its {expected} entries", entries.len())));
        }
        Ok(entries)
    }

    pub async fn exists(&self, address: &str) -> Result<bool> {
        let (files, path) = self.open(address)?;
        Ok(files.size(&path).await.map_err(storage)?.is_some())
    }

    /// The names directly in a directory.
    pub async fn children(&self, address: &str) -> Result<BTreeSet<String>> {
        let (files, path) = self.open(address)?;
        files.children(&path).await.map_err(storage)
    }

    /// All files below a directory.
    pub async fn list(&self, address: &str) -> Result<Vec<ObjectMeta>> {
        let Location { store, path } = Location::parse(address)?;
        self.0.object_store(&store).map_err(storage)?.list(Some(&path)).try_collect().await.map_err(storage)
    }

    /// The conditional put that is a commit.
    pub async fn try_create(&self, address: &str, content: Vec<u8>) -> Result<Attempt> {
        let (files, path) = self.open(address)?;
        self.make_directory(address.rsplit_once('/').map_or(address, |(above, _)| above)).await?;
        match files.create(&path, content.into()).await {
            Ok(Created::Yes) => Ok(Attempt::Committed),
            Ok(Created::Exists) => Ok(Attempt::Lost),
            Ok(Created::Unsupported) => {
                Err(storage(format!("the store of {address} has no conditional put, which a commit needs")))
            }
            // The store's client repeats requests, and an earlier one may have been carried out.
            Err(error) if error.is_denied() => Ok(Attempt::Refused(storage(format!("{address}: {error}")))),
            Err(error) => Ok(Attempt::Unclear(storage(error).message)),
        }
    }

    /// Writes a file whose name nobody else has, durably.
    pub async fn create(&self, address: &str, content: Vec<u8>) -> Result<()> {
        match Location::parse(address)?.is_local() {
            true => match self.try_create(address, content).await? {
                Attempt::Unclear(cause) | Attempt::Unknown(cause) => Err(storage(cause)),
                Attempt::Refused(error) => Err(error),
                Attempt::Committed | Attempt::Lost => Ok(()),
            },
            false => self.replace(address, content).await,
        }
    }

    pub async fn replace(&self, address: &str, content: Vec<u8>) -> Result<()> {
        let (files, path) = self.open(address)?;
        files.write(&path, content.into()).await.map_err(storage)
    }

    /// An object store needs none.
    pub async fn make_directory(&self, address: &str) -> Result<()> {
        let location = Location::parse(address)?;
        let directory = location.address();
        if !location.is_local() || tokio::fs::metadata(&directory).await.is_ok() {
            return Ok(());
        }
        on_disk(directory.clone().into(), FileAccess::Write, |path| std::fs::create_dir_all(path)).await.map_err(|error| {
            storage(format!("{directory}: {error}\nhint: the driver writes a table's metadata, so its user has to be able to"))
        })?;
        let above = std::path::Path::new(location.path.as_ref()).ancestors().skip(1).take(3);
        // A directory may be writable without being readable.
        let _ = DiskStorage.sync(above.map(|above| above.display().to_string()).collect()).await;
        Ok(())
    }

    pub async fn delete(&self, addresses: Vec<String>) -> Result<()> {
        let mut by_store = BTreeMap::<_, Vec<String>>::new();
        for address in addresses {
            let Location { store, path } = Location::parse(&address)?;
            by_store.entry(store).or_default().push(path.into());
        }
        for (store, paths) in by_store {
            self.open(store.as_str())?.0.delete(paths).await.map_err(storage)?;
        }
        Ok(())
    }

    /// For files that no snapshot has named. Those that stay are orphans.
    pub async fn discard(&self, addresses: Vec<String>) {
        if let Err(error) = self.delete(addresses).await {
            tracing::warn!("a write has left files behind: {}", error.message);
        }
    }

    pub async fn delete_tree(&self, address: &str) -> Result<()> {
        let (files, path) = self.open(address)?;
        files.delete_tree(&path).await.map_err(storage)
    }
}
