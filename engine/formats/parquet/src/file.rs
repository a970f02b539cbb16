//! Opens a file. Every footer that plans or scans use is fetched here.

use crate::{FieldIds, footer, schema, thrift};
use arrow::datatypes::{DataType, SchemaRef};
use bytes::Bytes;
use datafusion::config::ParquetOptions;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::cache::cache_manager::{CachedFileMetadataEntry, FileMetadata, FileMetadataCache};
use firesteel_sources::columnar::{CalendarOptions, Rebase, Stored, unreadable};
use firesteel_sources::files::deletion_vector::RowMask;
use firesteel_sources::files::disk::is_disk;
use firesteel_sources::files::error::is_transient;
use firesteel_sources::files::ignored::IgnoredFiles;
use firesteel_sources::files::ranges::FilePart;
use parquet::arrow::arrow_reader::{ArrowReaderMetadata, ArrowReaderOptions};

use datafusion::common::{HashMap, exec_err};
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use parquet::DecodeResult;
use parquet::basic::Type;
use parquet::file::metadata::{
    ColumnChunkMetaData, PageIndexPolicy, ParquetMetaData, ParquetMetaDataPushDecoder, ParquetMetaDataReader,
};
use parquet::file::statistics::Statistics;
use serde::{Deserialize, Serialize};
use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;

/// On a disk a second read costs less than a large buffer for each file.
const DISK_TAIL_BYTES: usize = 4 << 10;

/// What a scan is told beyond DataFusion's options.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadOptions {
    pub calendar: CalendarOptions,
    pub case_sensitive: bool,
    /// Goes by Parquet's types as Spark does, and not by the Arrow schema that the writer has left in the footer.
    pub ignores_arrow_types: bool,
    /// Text that is not UTF-8 keeps its bytes, and is no error.
    #[serde(default)]
    pub has_lossy_text: bool,
    #[serde(default)]
    pub ignored: IgnoredFiles,
    #[serde(default)]
    pub field_ids: Option<FieldIds>,
    /// Fails for a column that [does not fit](crate::check_columns) the table's, where the driver has not looked.
    #[serde(default)]
    pub checks_columns: Option<crate::Promotions>,
    /// By the paths of the files that have one.
    #[serde(default)]
    pub row_masks: Arc<BTreeMap<String, RowMask>>,
}

pub struct ParquetFile {
    pub footer: Arc<ParquetMetaData>,
    pub schema: SchemaRef,
    /// Whether the library has to be given `schema`, because it would find another.
    pub has_own_schema: bool,
    /// For each leaf column.
    pub rebases: Vec<Option<Rebase>>,
}

impl ParquetFile {
    pub fn reader_metadata(&self) -> Result<ArrowReaderMetadata> {
        let mut options = ArrowReaderOptions::new();
        if self.has_own_schema {
            options = options.with_schema(Arc::clone(&self.schema));
        }
        Ok(ArrowReaderMetadata::try_new(Arc::clone(&self.footer), options)?)
    }
}

/// Opens the files of one table.
#[derive(Clone)]
pub struct FileLoader {
    cache: Option<Arc<FileMetadataCache>>,
    footer_size_hint: Option<usize>,
    int96: DataType,
    pub options: ReadOptions,
    /// Whether a file that has come whole with its footer is cached with it, for the scan that is being planned.
    pub keeps_small_files: bool,
}

impl FileLoader {
    pub fn new(
        cache: Option<Arc<FileMetadataCache>>,
        library: &ParquetOptions,
        options: ReadOptions,
    ) -> Result<Self> {
        Ok(Self {
            cache,
            footer_size_hint: library.metadata_size_hint,
            int96: schema::int96_type(library)?,
            options,
            keeps_small_files: false,
        })
    }

    pub async fn load(&self, store: &dyn ObjectStore, object: &ObjectMeta) -> Result<ParquetFile> {
        let footer = self.footer(store, object).await?;
        match &self.options.field_ids {
            Some(ids) => self.describe(Arc::new(ids.apply(&footer, self.options.case_sensitive)?)),
            None => self.describe(footer),
        }
    }

    pub fn cached(&self, object: &ObjectMeta) -> Option<SanitizedFooter> {
        let entry = self.cache.as_ref()?.get(&object.location).filter(|entry| entry.is_valid_for(object))?;
        entry.file_metadata.as_any().downcast_ref().cloned()
    }

    async fn footer(&self, store: &dyn ObjectStore, object: &ObjectMeta) -> Result<Arc<ParquetMetaData>> {
        if let Some(cached) = self.cached(object) {
            return Ok(cached.footer);
        }

        let size_hint = self
            .footer_size_hint
            .map(|bytes| if is_disk(store) { bytes.min(DISK_TAIL_BYTES) } else { bytes });
        let (stored, tail) = match fetch_footer(store, object, size_hint).await {
            Ok(stored) => stored,
            Err(error) if is_transient(&error) => return Err(error),
            Err(error) => (repaired_footer(store, object).await.ok_or(error)?, FilePart::default()),
        };
        let footer = Arc::new(footer::with_enums_as_strings(footer::sanitize(stored, object.size)?)?);
        if let Some(cache) = &self.cache {
            let tail = self.worth_keeping(&footer, &tail).filter(|_| !is_disk(store));
            let tail = tail
                .map(|FilePart { start, bytes }| FilePart { start, bytes: Bytes::copy_from_slice(&bytes) });
            let entry =
                Arc::new(SanitizedFooter { footer: Arc::clone(&footer), tail: tail.unwrap_or_default() });
            cache.put(&object.location, CachedFileMetadataEntry::new(object.clone(), entry));
        }
        Ok(footer)
    }

    /// The page index, which would cost a scan another round trip, or a whole small file.
    fn worth_keeping(&self, footer: &ParquetMetaData, tail: &FilePart) -> Option<FilePart> {
        if tail.start == 0 {
            return self.keeps_small_files.then(|| tail.clone());
        }

        let chunks = footer.row_groups().iter().flat_map(|group| group.columns());
        let start = u64::try_from(chunks.filter_map(|chunk| chunk.column_index_offset()).min()?).ok()?;
        let skipped = usize::try_from(start.checked_sub(tail.start)?)
            .ok()
            .filter(|skipped| *skipped < tail.bytes.len())?;
        Some(FilePart { start, bytes: tail.bytes.slice(skipped..) })
    }

    fn describe(&self, footer: Arc<ParquetMetaData>) -> Result<ParquetFile> {
        let file = footer.file_metadata();
        let (schema, has_own_schema) =
            schema::arrow_schema(file, &self.int96, self.options.ignores_arrow_types)?;
        let metadata = |key: &str| {
            let pair = file.key_value_metadata()?.iter().find(|pair| pair.key == key)?;
            Some(pair.value.as_deref().unwrap_or_default())
        };
        let leaves = schema::leaf_types(schema.fields()).into_iter().zip(file.schema_descr().columns());
        let rebases = leaves.enumerate().map(|(leaf, (data_type, column))| {
            let stored = match data_type {
                _ if column.physical_type() == Type::INT96 => Stored::Int96,
                DataType::Date32 => Stored::Date,
                DataType::Timestamp(_, Some(_)) => Stored::Timestamp,
                _ => return None,
            };
            let rebase = self.options.calendar.rebase(stored, metadata)?;
            // Most old files have no old dates. They keep their pruning and the fast decoder.
            let mut mins = footer.row_groups().iter().map(|group| stored_min(group.column(leaf)));
            mins.any(|min| min.is_none_or(|min| Rebase::may_change(&data_type, min))).then_some(rebase)
        });
        Ok(ParquetFile { rebases: rebases.collect(), schema: Arc::new(schema), has_own_schema, footer })
    }
}

/// With the bytes of the last request. DataFusion's own panics if the file is shorter than a lake table's metadata says.
async fn fetch_footer(
    store: &dyn ObjectStore,
    object: &ObjectMeta,
    size_hint: Option<usize>,
) -> Result<(ParquetMetaData, FilePart)> {
    let mut tail = FilePart::default();
    let size = object.size;
    let mut decoder =
        ParquetMetaDataPushDecoder::try_new(size)?.with_page_index_policy(PageIndexPolicy::Skip);
    let mut ranges = Vec::from_iter(size_hint.map(|bytes| size.saturating_sub(bytes as u64)..size));

    loop {
        for range in ranges {
            let bytes = store.get_range(&object.location, range.clone()).await?;
            if bytes.len() as u64 != range.end - range.start {
                return exec_err!("it is shorter than the {size} bytes with which it is listed");
            }
            tail = FilePart { start: range.start, bytes: bytes.clone() };
            decoder.push_range(range, bytes)?;
        }

        ranges = match decoder.try_decode()? {
            DecodeResult::Data(footer) => return Ok((footer, tail)),
            DecodeResult::NeedsData(ranges) => ranges,
            DecodeResult::Finished => return exec_err!("it has no footer"),
        };
    }
}

async fn repaired_footer(store: &dyn ObjectStore, object: &ObjectMeta) -> Option<ParquetMetaData> {
    let end = object.size.checked_sub(8)?;
    let tail = store.get_range(&object.location, end..object.size).await.ok()?;
    let length = u32::from_le_bytes(tail.strip_suffix(b"PAR1")?.try_into().ok()?);
    let footer = store.get_range(&object.location, end.checked_sub(length.into())?..end).await.ok()?;
    ParquetMetaDataReader::decode_metadata(&thrift::repaired(&footer)?).ok()
}

fn stored_min(chunk: &ColumnChunkMetaData) -> Option<i64> {
    match chunk.statistics()? {
        Statistics::Int32(values) => values.min_opt().map(|min| i64::from(*min)),
        Statistics::Int64(values) => values.min_opt().copied(),
        _ => None,
    }
}

pub fn named(file: &str, error: DataFusionError) -> DataFusionError {
    unreadable(file, "Parquet", error)
}

/// A type of its own, so that a footer which the library has cached is never taken for one.
#[derive(Clone)]
pub struct SanitizedFooter {
    footer: Arc<ParquetMetaData>,
    pub tail: FilePart,
}

impl FileMetadata for SanitizedFooter {
    fn as_any(&self) -> &dyn Any {
        self
    }

    fn memory_size(&self) -> usize {
        self.footer.memory_size() + self.tail.bytes.len()
    }

    fn extra_info(&self) -> HashMap<String, String> {
        HashMap::new()
    }
}
