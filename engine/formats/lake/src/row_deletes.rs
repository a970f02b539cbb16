//! Merge-on-read: a data file stays, and another file says which of its rows are deleted. Pure.

use crate::{DataFile, DeleteKind, FileScanTask};
use arrow::array::{Int64Array, RecordBatch, StringArray};
use arrow::datatypes::{DataType, Field, Schema};
use datafusion::error::Result;
use parquet::arrow::{ArrowWriter, PARQUET_FIELD_ID_META_KEY};
use parquet::basic::Compression;
use parquet::file::properties::WriterProperties;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Iceberg's ids of the fields `file_path` and `pos`.
pub const DELETED_PATH_ID: i32 = 2_147_483_546;
const DELETED_POSITION_ID: i32 = 2_147_483_545;
const BATCH_ROWS: usize = 8192;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeleteEncoding {
    /// Delta's, of which one file holds several.
    DeletionVectors,
    /// Iceberg's, a file for each data file.
    PositionDeletes,
    /// Of Iceberg 3: Delta's vector, in a file for each data file.
    Puffin,
}

/// All deleted positions of a data file, with those of earlier commits.
#[derive(Debug, Clone)]
pub struct RowDeletes {
    pub of: FileScanTask,
    /// Its `rows` count the positions.
    pub file: DataFile,
    pub kind: DeleteKind,
}

/// A position delete file. The positions ascend.
pub fn position_deletes(data_file: &str, mut positions: impl Iterator<Item = u64>) -> Result<Vec<u8>> {
    let field = |name, data_type, id: i32| {
        Field::new(name, data_type, false)
            .with_metadata([(PARQUET_FIELD_ID_META_KEY.to_owned(), id.to_string())].into())
    };
    let schema = Arc::new(Schema::new(vec![
        field("file_path", DataType::Utf8, DELETED_PATH_ID),
        field("pos", DataType::Int64, DELETED_POSITION_ID),
    ]));
    let properties = WriterProperties::builder()
        .set_compression(Compression::ZSTD(Default::default()))
        .set_statistics_truncate_length(None)
        .set_column_dictionary_enabled("pos".into(), false);

    let mut writer = ArrowWriter::try_new(Vec::new(), Arc::clone(&schema), Some(properties.build()))?;
    loop {
        let positions =
            Int64Array::from(Vec::from_iter(positions.by_ref().take(BATCH_ROWS).map(u64::cast_signed)));
        if positions.is_empty() {
            return Ok(writer.into_inner()?);
        }

        let paths = StringArray::from_iter_values(std::iter::repeat_n(data_file, positions.len()));
        writer
            .write(&RecordBatch::try_new(Arc::clone(&schema), vec![Arc::new(paths), Arc::new(positions)])?)?;
    }
}

/// A Puffin file whose only blob is this deletion vector.
pub fn puffin(data_file: &str, cardinality: u64, vector: &[u8]) -> (Vec<u8>, DeleteKind) {
    const MAGIC: &[u8] = b"PFA1";
    const ROW_POSITION_ID: i32 = 2_147_483_645;
    const NO_FLAGS: [u8; 4] = [0; 4];

    let blob = serde_json::json!({
        "type": "deletion-vector-v1",
        "fields": [ROW_POSITION_ID],
        "snapshot-id": -1,
        "sequence-number": -1,
        "offset": MAGIC.len(),
        "length": vector.len(),
        "properties": {"referenced-data-file": data_file, "cardinality": cardinality.to_string()},
    });
    let footer = serde_json::json!({"blobs": [blob]}).to_string();
    let content =
        [MAGIC, vector, MAGIC, footer.as_bytes(), &(footer.len() as u32).to_le_bytes(), &NO_FLAGS, MAGIC]
            .concat();
    (content, DeleteKind::Vector { offset: MAGIC.len() as u64, size: vector.len() as u64 })
}
