//! Deletion vectors: the positions of a data file's deleted rows, as a Roaring bitmap.

use crate::SourceError;
use datafusion::error::Result;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};
use parquet::arrow::arrow_reader::{RowSelection, RowSelector};
use roaring::RoaringTreemap;
use serde::{Deserialize, Serialize};

/// Begins a bitmap in the portable format.
const MAGIC: [u8; 4] = 1_681_511_377u32.to_le_bytes();

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeletionVector {
    Inline(Vec<u8>),
    /// In the store of the data file. At `offset` stand the size, the bitmap and its CRC-32.
    Stored {
        path: String,
        offset: u64,
        size: u64,
    },
}

/// Which rows of a file are read.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RowMask {
    pub deleted: Option<DeletionVector>,
    /// For a change feed: no other rows than these.
    pub only: Option<DeletionVector>,
}

impl RowMask {
    /// For a file of so many rows.
    pub async fn selection(&self, store: &dyn ObjectStore, rows: u64) -> Result<RowSelection> {
        let mut skipped = RoaringTreemap::new();
        if let Some(only) = &self.only {
            skipped.insert_range(0..rows);
            skipped -= only.load(store).await?;
        }
        if let Some(deleted) = &self.deleted {
            skipped |= deleted.load(store).await?;
        }
        if skipped.max().is_some_and(|last| last >= rows) {
            return Err(damaged("it names rows that the file lacks").into());
        }
        let (mut runs, mut next) = (Vec::<RowSelector>::new(), 0);
        for row in &skipped {
            match runs.last_mut() {
                Some(run) if row == next => run.row_count += 1,
                _ => runs.extend([RowSelector::select((row - next) as usize), RowSelector::skip(1)]),
            }
            next = row + 1;
        }
        runs.push(RowSelector::select((rows - next) as usize));
        Ok(runs.into())
    }
}

impl DeletionVector {
    async fn load(&self, store: &dyn ObjectStore) -> Result<RoaringTreemap> {
        let stored;
        let bytes = match self {
            Self::Inline(bytes) => bytes.as_slice(),
            Self::Stored { path, offset, size } => {
                let range = offset.saturating_add(4)..offset.saturating_add(*size).saturating_add(8);
                stored = store.get_range(&Path::parse(path)?, range).await?;
                match stored.split_last_chunk() {
                    Some((bytes, sum)) if crc32fast::hash(bytes) == u32::from_be_bytes(*sum) => bytes,
                    _ => return Err(damaged(&format!("its checksum in /{path} is wrong")).into()),
                }
            }
        };
        let bitmap = bytes.strip_prefix(&MAGIC).ok_or_else(|| damaged("it has an unknown format"))?;
        Ok(RoaringTreemap::deserialize_from(bitmap).map_err(|error| damaged(&error.to_string()))?)
    }
}

fn damaged(why: &str) -> SourceError {
    SourceError::new("KD001", format!("a deletion vector is damaged: {why}"))
}
