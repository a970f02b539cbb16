//! The statistics of data files: made from a Parquet footer, and used for data skipping. Pure.

use crate::{DataFile, Datum, Transform};
use arrow::array::{ArrayRef, BooleanArray, UInt64Array};
use arrow::datatypes::{DataType, Schema};
use datafusion::common::pruning::PruningStatistics;
use datafusion::common::{Column, ScalarValue};
use parquet::basic::ConvertedType;
use parquet::file::metadata::ParquetMetaData;
use parquet::file::statistics::Statistics;
use parquet::schema::types::ColumnDescriptor;
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ColumnStatistics {
    pub id: i32,
    pub nulls: Option<u64>,
    /// No value is outside of them. Floats have none, because writers leave NaN out.
    pub bounds: Option<(Datum, Datum)>,
}

/// Which columns of a new file get statistics, and under which ids.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum FooterIds {
    /// All that have a field id.
    Stored,
    /// The columns, and fields of structs, with these paths.
    Named(Vec<(Vec<String>, i32)>),
}

impl FooterIds {
    fn of(&self, column: &ColumnDescriptor) -> Option<i32> {
        let info = column.self_type().get_basic_info();
        match self {
            Self::Stored => info.has_id().then(|| info.id()),
            Self::Named(ids) => ids.iter().find(|(path, _)| path == column.path().parts()).map(|(_, id)| *id),
        }
    }
}

/// Of the columns, and fields of structs, that have one value in each row.
pub fn of_footer(footer: &ParquetMetaData, ids: &FooterIds) -> Vec<ColumnStatistics> {
    let of_column = |(leaf, column): (usize, &Arc<ColumnDescriptor>)| {
        let id = ids.of(column).filter(|_| column.max_rep_level() == 0)?;
        let chunks = footer
            .row_groups()
            .iter()
            .map(|group| Some((group.column(leaf).statistics()?, group.num_rows())));
        let mut chunks = chunks.collect::<Option<Vec<_>>>()?;
        let nulls = chunks.iter().map(|(chunk, _)| chunk.null_count_opt()).sum();
        chunks.retain(|(chunk, rows)| chunk.null_count_opt() != u64::try_from(*rows).ok());
        let all =
            |is_max| chunks.iter().map(|(chunk, _)| bound(chunk, column, is_max)).collect::<Option<Vec<_>>>();
        let bounds = || Some((all(false)?.into_iter().min()?, all(true)?.into_iter().max()?));
        Some(ColumnStatistics { id, nulls, bounds: bounds() })
    };
    footer.file_metadata().schema_descr().columns().iter().enumerate().filter_map(of_column).collect()
}

fn bound(chunk: &Statistics, column: &ColumnDescriptor, is_max: bool) -> Option<Datum> {
    let bytes = if is_max { chunk.max_bytes_opt() } else { chunk.min_bytes_opt() }?;
    let number = |number: i64| match column.converted_type() {
        ConvertedType::DECIMAL => Some(Datum::Decimal(number.into())),
        ConvertedType::TIMESTAMP_MILLIS => None,
        _ => Some(Datum::Long(number)),
    };
    match (chunk, column.converted_type()) {
        (Statistics::Boolean(_), _) => Some(Datum::Boolean(*bytes.first()? != 0)),
        (Statistics::Int32(_), _) => number(i32::from_le_bytes(bytes.try_into().ok()?).into()),
        (Statistics::Int64(_), _) => number(i64::from_le_bytes(bytes.try_into().ok()?)),
        (Statistics::FixedLenByteArray(_), ConvertedType::DECIMAL) => Datum::decimal(bytes),
        (Statistics::ByteArray(_), ConvertedType::UTF8) => {
            Some(Datum::Text(std::str::from_utf8(bytes).ok()?.to_owned()))
        }
        _ => None,
    }
}

/// A column of a scan. Statistics know it by its id or by its physical name.
#[derive(Clone, Copy)]
pub struct ColumnKey<'a> {
    pub id: i32,
    pub name: &'a str,
    pub data_type: &'a DataType,
}

/// Decodes the statistics of one file. `None` is unknown.
pub trait FileStatistics {
    /// With the deleted ones.
    fn rows(&self) -> Option<u64>;

    fn nulls(&self, column: ColumnKey<'_>) -> Option<u64>;

    /// A value that no row goes beyond.
    fn bound(&self, column: ColumnKey<'_>, is_max: bool) -> Option<ScalarValue>;
}

impl FileStatistics for &DataFile {
    fn rows(&self) -> Option<u64> {
        Some(self.rows)
    }

    fn nulls(&self, column: ColumnKey<'_>) -> Option<u64> {
        of(self, column.id)?.nulls
    }

    fn bound(&self, column: ColumnKey<'_>, is_max: bool) -> Option<ScalarValue> {
        let bounds = of(self, column.id).and_then(|all| all.bounds.as_ref());
        let bound = bounds.map(|(min, max)| if is_max { max } else { min });
        self.identity(column.id).or(bound)?.scalar(column.data_type)
    }
}

/// The statistics and partition values of some files, for a `PruningPredicate`.
pub struct DataSkipping<'a> {
    files: Vec<&'a DataFile>,
    statistics: Vec<Box<dyn FileStatistics + 'a>>,
    schema: &'a Schema,
    ids: &'a HashMap<String, i32>,
}

impl<'a> DataSkipping<'a> {
    /// `ids` are by the names in `schema`, which are the physical ones.
    pub fn new(files: Vec<&'a DataFile>, schema: &'a Schema, ids: &'a HashMap<String, i32>) -> Self {
        let decode = |file: &'a DataFile| -> Box<dyn FileStatistics + 'a> {
            match &file.entry {
                Some(entry) => entry.statistics(),
                None => Box::new(file),
            }
        };
        Self { statistics: files.iter().copied().map(decode).collect(), files, schema, ids }
    }

    fn column(&self, column: &Column) -> Option<ColumnKey<'_>> {
        // For lists and maps some writers count the NULLs inside.
        let field =
            self.schema.field_with_name(&column.name).ok().filter(|field| !field.data_type().is_nested())?;
        Some(ColumnKey { id: *self.ids.get(&column.name)?, name: field.name(), data_type: field.data_type() })
    }

    fn bounds(&self, column: &Column, is_max: bool) -> Option<ArrayRef> {
        let key = self.column(column).filter(|key| !key.data_type.is_floating())?;
        let unknown = ScalarValue::try_new_null(key.data_type).ok()?;

        let bounds = self.statistics.iter().map(|file| file.bound(key, is_max).unwrap_or(unknown.clone()));
        ScalarValue::iter_to_array(bounds).ok()
    }
}

fn of(file: &DataFile, id: i32) -> Option<&ColumnStatistics> {
    file.statistics.iter().find(|column| column.id == id)
}

impl PruningStatistics for DataSkipping<'_> {
    fn min_values(&self, column: &Column) -> Option<ArrayRef> {
        self.bounds(column, false)
    }

    fn max_values(&self, column: &Column) -> Option<ArrayRef> {
        self.bounds(column, true)
    }

    fn num_containers(&self) -> usize {
        self.files.len()
    }

    fn null_counts(&self, column: &Column) -> Option<ArrayRef> {
        let key = self.column(column)?;
        Some(Arc::new(UInt64Array::from_iter(self.statistics.iter().map(|file| file.nulls(key)))))
    }

    fn row_counts(&self) -> Option<ArrayRef> {
        Some(Arc::new(UInt64Array::from_iter(self.statistics.iter().map(|file| file.rows()))))
    }

    /// A file has none of the values if none of them belongs in its bucket.
    fn contained(&self, column: &Column, values: &HashSet<ScalarValue>) -> Option<BooleanArray> {
        let ColumnKey { id, data_type, .. } = self.column(column)?;
        let datum = |value: &ScalarValue| {
            Datum::of(&value.to_array().ok().filter(|array| array.data_type() == data_type)?, 0)
        };
        let values: Vec<Datum> = values.iter().map(datum).collect::<Option<_>>()?;
        let mut buckets = HashMap::<u32, Option<HashSet<Datum>>>::new();
        let of_file = |file: &&DataFile| {
            let lacks_all =
                file.partitioning.iter().zip(&file.partition).any(|(field, own)| match field.transform {
                    Transform::Bucket(count) if field.source_id == id => {
                        let all = || {
                            values.iter().map(|value| field.transform.apply(value.clone(), false)).collect()
                        };
                        buckets
                            .entry(count)
                            .or_insert_with(all)
                            .as_ref()
                            .is_some_and(|all| !all.contains(own))
                    }
                    _ => false,
                });
            lacks_all.then_some(false)
        };
        Some(self.files.iter().map(of_file).collect())
    }
}
