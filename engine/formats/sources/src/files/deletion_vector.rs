//! Deletion vectors: the positions of a data file's deleted rows, as a Roaring bitmap.

use crate::SourceError;
use arrow::array::{AsArray, RecordBatch};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Int64Type};
use datafusion::error::Result;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};
use parquet::arrow::ProjectionMask;
use parquet::arrow::arrow_reader::{ParquetRecordBatchReaderBuilder, RowSelection, RowSelector};
use parquet::file::metadata::RowGroupMetaData;
use roaring::{RoaringBitmap, RoaringTreemap};
use serde::{Deserialize, Serialize};

/// Begins a bitmap in the portable format.
const MAGIC: [u8; 4] = 1_681_511_377u32.to_le_bytes();
/// Begins a bitmap of 32 bits.
const PAIMON_MAGIC: [u8; 4] = 1_581_511_376u32.to_be_bytes();

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeletionVector {
    Inline(Vec<u8>),
    /// In the store of the data file. At `offset` stand the size, the bitmap and its CRC-32.
    Stored {
        path: String,
        offset: u64,
        size: u64,
    },
    /// Iceberg's position delete files, in the store of the data file. They know that as `data_file`.
    PositionDeletes {
        paths: Vec<String>,
        data_file: String,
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

/// Of a stored vector, so much is its length and its checksum.
pub const FRAME_BYTES: u64 = 8;

impl DeletionVector {
    /// What stands at the offset of a [stored](Self::Stored) one.
    pub fn encode(mut deleted: RoaringTreemap) -> Result<Vec<u8>> {
        let mut bitmap = MAGIC.to_vec();
        deleted.optimize();
        deleted.serialize_into(&mut bitmap)?;

        let size = i32::try_from(bitmap.len())
            .map_err(|_| SourceError::new("54000", "a deletion vector would exceed 2 GiB"))?;
        Ok([&size.to_be_bytes(), bitmap.as_slice(), &crc32fast::hash(&bitmap).to_be_bytes()].concat())
    }

    pub async fn load(&self, store: &dyn ObjectStore) -> Result<RoaringTreemap> {
        let stored;
        let bytes = match self {
            Self::Inline(bytes) => bytes.as_slice(),
            Self::PositionDeletes { paths, data_file } => {
                let mut deleted = RoaringTreemap::new();
                for path in paths {
                    add_positions(
                        store.get(&Path::parse(path)?).await?.bytes().await?,
                        data_file,
                        &mut deleted,
                    )?;
                }
                return Ok(deleted);
            }
            Self::Stored { path, offset, size } => {
                let range = *offset..offset.saturating_add(*size).saturating_add(FRAME_BYTES);
                stored = store.get_range(&Path::parse(path)?, range).await?;
                // For a bitmap of 64 bits, Paimon's size counts the two numbers around it.
                let framed = stored
                    .split_first_chunk()
                    .and_then(|(size, rest)| rest.get(..u32::from_be_bytes(*size) as usize + 4));
                match framed.and_then(<[u8]>::split_last_chunk) {
                    Some((bytes, sum)) if crc32fast::hash(bytes) == u32::from_be_bytes(*sum) => bytes,
                    _ => return Err(damaged(&format!("its checksum in /{path} is wrong")).into()),
                }
            }
        };
        if let Some(bitmap) = bytes.strip_prefix(&PAIMON_MAGIC) {
            let bitmap =
                RoaringBitmap::deserialize_from(bitmap).map_err(|error| damaged(&error.to_string()))?;
            return Ok(RoaringTreemap::from_bitmaps([(0, bitmap)]));
        }

        let bitmap = bytes.strip_prefix(&MAGIC).ok_or_else(|| damaged("it has an unknown format"))?;
        Ok(RoaringTreemap::deserialize_from(bitmap).map_err(|error| damaged(&error.to_string()))?)
    }
}

/// The file's first two columns are `file_path` and `pos`.
fn add_positions(file: bytes::Bytes, data_file: &str, deleted: &mut RoaringTreemap) -> Result<()> {
    let reader = ParquetRecordBatchReaderBuilder::try_new(file)?;
    let names: Vec<&str> = reader.schema().fields().iter().map(|field| field.name().as_str()).collect();
    if !names.starts_with(&["file_path", "pos"]) {
        return Err(damaged("a position delete file has other columns than file_path and pos").into());
    }
    let may_have = |group: &RowGroupMetaData| {
        let statistics = group.column(0).statistics().filter(|all| !all.is_min_max_deprecated());
        let bounds = statistics.and_then(|all| all.min_bytes_opt().zip(all.max_bytes_opt()));
        bounds.is_none_or(|(min, max)| (min..=max).contains(&data_file.as_bytes()))
    };
    let groups = reader.metadata().row_groups().iter().enumerate();
    let groups = groups.filter(|(_, group)| may_have(group)).map(|(at, _)| at).collect();
    let columns = ProjectionMask::roots(reader.parquet_schema(), [0, 1]);
    for batch in reader.with_row_groups(groups).with_projection(columns).build()? {
        let batch: RecordBatch = batch?;
        let (paths, positions) =
            (cast(batch.column(0), &DataType::Utf8)?, cast(batch.column(1), &DataType::Int64)?);
        let rows = paths.as_string::<i32>().iter().zip(positions.as_primitive::<Int64Type>());
        deleted.extend(
            rows.filter(|(path, _)| *path == Some(data_file)).filter_map(|(_, at)| u64::try_from(at?).ok()),
        );
    }
    Ok(())
}

fn damaged(why: &str) -> SourceError {
    SourceError::new("KD001", format!("a deletion vector is damaged: {why}"))
}
