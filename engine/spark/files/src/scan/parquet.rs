//! Parquet files. One of them says which columns there are; others may write them in another case, or lack some.

use super::schemas;
use crate::Files;
use crate::place::{self, Found};
use crate::typed::Options;
use arrow::datatypes::{DataType, Field as ArrowField, IntervalUnit, TimeUnit};
use datafusion::catalog::Session;
use datafusion::common::{Statistics, project_schema};
use datafusion::config::TableParquetOptions;
use datafusion::datasource::file_format::FileFormat;
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::{FileGroup, FileScanConfigBuilder};
use datafusion::datasource::table_schema::TableSchema;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::object_store::{ObjectMeta, ObjectStore};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::empty::EmptyExec;
use firesteel_parquet::{ParquetFileFormat, ReadOptions, is_shredded, map_fields};
use firesteel_sources::columnar::find_field;
use firesteel_spark_functions::{arrow_type, spark_type};
use firesteel_spark_tree::{Condition, DataType as SparkType, Field};
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use std::collections::HashMap;
use std::slice::from_ref;
use std::sync::Arc;

/// Under this key Spark writes the types as it knows them.
pub const ROW_METADATA: &str = "org.apache.spark.sql.parquet.row.metadata";
/// Measurements travel with their files as long as there are no more than so many, one per column.
const MEASUREMENTS_MAX: usize = 100_000;

fn format(session: &dyn Session, given: &Options) -> ParquetFileFormat {
    let mut options = TableParquetOptions {
        global: session.config_options().execution.parquet.clone(),
        ..Default::default()
    };
    options.global.coerce_int96 = Some("us".to_owned());
    options.global.coerce_int96_tz = Some("UTC".to_owned());
    options.global.skip_metadata = false;
    let Options { calendar, case_sensitive, ignored, field_ids, row_masks, .. } = given.clone();
    let own = ReadOptions {
        calendar,
        case_sensitive,
        ignores_arrow_types: true,
        has_lossy_text: true,
        ignored,
        field_ids,
        row_masks,
    };
    ParquetFileFormat::new(options, own)
}

/// As one file has them; `None` if it is ignored.
pub async fn columns(
    files: &Files<'_>,
    found: &Found,
    file: &ObjectMeta,
    options: &Options,
) -> Result<Option<Vec<Field>>, Condition> {
    let store = place::store(files.state, &found.store)?;
    let schema = match format(files.state, options).infer_schema(files.state, &store, from_ref(file)).await {
        Err(error) if options.ignored.covers(&error) => return Ok(None),
        schema => schema.map_err(|error| unreadable(file, &error))?,
    };
    let written = schema.metadata().get(ROW_METADATA).and_then(|text| SparkType::from_json(text).ok());
    let columns = match written.map(SparkType::without_foreign_classes) {
        Some(SparkType::Struct(columns)) => columns,
        _ => {
            let column = |field: &Arc<ArrowField>| {
                let data_type = spark_type(field.data_type())?;
                Ok(Field { name: field.name().clone(), data_type, nullable: true, metadata: None })
            };
            let fields = map_fields(schema.fields(), &mut |stored| inferred_type(files, stored));
            fields.iter().map(column).collect::<Result<Vec<_>, Condition>>()?
        }
    };
    schemas::check_names(&columns, files.session.case_sensitive)?;
    Ok(Some(columns))
}

/// What the settings make of a plain type, in a file that Spark has not written.
fn inferred_type(files: &Files<'_>, stored: &DataType) -> DataType {
    match stored {
        DataType::Binary | DataType::BinaryView if files.flag("spark.sql.parquet.binaryAsString", false) => {
            DataType::Utf8
        }
        DataType::Timestamp(TimeUnit::Nanosecond, _)
            if files.flag("spark.sql.legacy.parquet.nanosAsLong", false) =>
        {
            DataType::Int64
        }
        DataType::Timestamp(unit, None)
            if !files.flag("spark.sql.parquet.inferTimestampNTZ.enabled", true) =>
        {
            DataType::Timestamp(*unit, Some("UTC".into()))
        }
        other => other.clone(),
    }
}

/// Adds the columns of one more file, and the fields that its structs add.
pub fn merge(files: &Files<'_>, all: &mut Vec<Field>, columns: Vec<Field>) -> Result<(), Condition> {
    merge_fields(all, columns, "", files.session.case_sensitive)
}

fn merge_fields(
    all: &mut Vec<Field>,
    more: Vec<Field>,
    parent: &str,
    case_sensitive: bool,
) -> Result<(), Condition> {
    for field in more {
        let same = |other: &&mut Field| match case_sensitive {
            true => other.name == field.name,
            false => other.name.to_lowercase() == field.name.to_lowercase(),
        };
        match all.iter_mut().find(same) {
            None => all.push(field),
            Some(known) => merge_types(
                &mut known.data_type,
                field.data_type,
                &format!("{parent}{}", known.name),
                case_sensitive,
            )?,
        }
    }
    all.iter_mut().for_each(|field| field.nullable = true);
    Ok(())
}

fn merge_types(
    known: &mut SparkType,
    other: SparkType,
    column: &str,
    case_sensitive: bool,
) -> Result<(), Condition> {
    match (known, other) {
        (known, other) if *known == other => {}
        (SparkType::Struct(all), SparkType::Struct(more)) => {
            merge_fields(all, more, &format!("{column}."), case_sensitive)?
        }
        (SparkType::Array { element, contains_null }, SparkType::Array { element: other, .. }) => {
            *contains_null = true;
            merge_types(element, *other, column, case_sensitive)?;
        }
        (
            SparkType::Map { key, value, value_contains_null },
            SparkType::Map { key: other_key, value: other, .. },
        ) => {
            *value_contains_null = true;
            merge_types(key, *other_key, column, case_sensitive)?;
            merge_types(value, *other, column, case_sensitive)?;
        }
        (known, other) if fits(&arrow_type(&other), &arrow_type(known), case_sensitive) => {}
        (known, other) if fits(&arrow_type(known), &arrow_type(&other), case_sensitive) => *known = other,
        (known, other) => {
            let message =
                format!("the column {column} is {} in some files and {} in others", known.sql(), other.sql());
            return Err(Condition::new("CANNOT_MERGE_SCHEMAS", "42KD9", message));
        }
    }
    Ok(())
}

fn unreadable(file: &ObjectMeta, error: &DataFusionError) -> Condition {
    Condition::new("FAILED_READ_FILE.CANNOT_READ_FILE_FOOTER", "KD001", error.message())
        .with("path", file.location.to_string())
}

/// Whether Spark reads values of the type `from` into a column of the type `to`.
fn fits(from: &DataType, to: &DataType, case_sensitive: bool) -> bool {
    use DataType::{
        Binary, BinaryView, Date32, Decimal32, Decimal64, Decimal128, Dictionary, FixedSizeBinary, Float32,
        Float64, Int8, Int16, Int32, Int64, LargeBinary, LargeUtf8, List, Map, Struct, Timestamp, UInt8,
        UInt16, UInt32, UInt64, Utf8, Utf8View,
    };
    let fits = |from, to| fits(from, to, case_sensitive);
    match (from, to) {
        (from, to) if from == to => true,
        (DataType::Null, _) | (DataType::Float16, Float32 | Float64) | (DataType::Date64, Date32) => true,
        (DataType::Time32(_) | DataType::Time64(_), DataType::Time64(_)) => true,
        (Int32, DataType::Interval(IntervalUnit::YearMonth)) => true,
        (Dictionary(_, values), to) => fits(values, to),
        (Utf8 | LargeUtf8 | Utf8View | Binary | LargeBinary | BinaryView, Utf8 | Utf8View | Binary) => true,
        (FixedSizeBinary(_), Binary) => true,
        (Int8 | UInt8, Int16) | (Int8 | Int16 | UInt8 | UInt16, Int32) => true,
        (Int8 | Int16 | Int32 | UInt8 | UInt16 | UInt32, Int64) => true,
        // All are 32 bits in the file, and nobody has said more of them.
        (Int32, Int8 | Int16) => true,
        (Int8 | Int16 | Int32 | Float32, Float64) => true,
        (Int8 | Int16 | Int32, Decimal128(precision, scale)) => {
            i16::from(*precision) - i16::from(*scale) >= 10
        }
        (Int64 | UInt64, Decimal128(precision, scale)) => i16::from(*precision) - i16::from(*scale) >= 20,
        (
            Decimal32(precision, scale) | Decimal64(precision, scale) | Decimal128(precision, scale),
            Decimal128(to_precision, to_scale),
        ) => {
            scale <= to_scale
                && i16::from(*precision) - i16::from(*scale)
                    <= i16::from(*to_precision) - i16::from(*to_scale)
        }
        (Timestamp(..), Timestamp(..)) => true,
        (Date32, Timestamp(_, None)) | (Int64, DataType::Duration(_)) => true,
        (Timestamp(TimeUnit::Nanosecond, _), Int64) => true,
        (List(from) | DataType::LargeList(from), List(to)) => fits(from.data_type(), to.data_type()),
        (Map(from, _), Map(to, _)) => match (from.data_type(), to.data_type()) {
            (Struct(from), Struct(to)) => {
                from.len() == to.len()
                    && from.iter().zip(to).all(|(from, to)| fits(from.data_type(), to.data_type()))
            }
            _ => false,
        },
        (from, to) if is_shredded(from, to) => true,
        (Struct(from), Struct(to)) => to.iter().all(|field| {
            find_field(from, to, field.name(), case_sensitive)
                .is_none_or(|at| fits(from[at].data_type(), field.data_type()))
        }),
        _ => false,
    }
}

pub struct Scan<'a> {
    /// As Spark calls its columns.
    pub table: &'a TableSchema,
    pub store: ObjectStoreUrl,
    pub options: &'a Options,
}

impl Scan<'_> {
    pub async fn plan(
        &self,
        session: &dyn Session,
        files: Vec<PartitionedFile>,
        projection: Option<&Vec<usize>>,
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let store = session.runtime_env().object_store(&self.store)?;
        // Only the deletion vectors of these files go to the tasks.
        let masks =
            files.iter().filter_map(|file| self.options.row_masks.get_key_value(file.path().as_ref()));
        let row_masks = Arc::new(masks.map(|(path, mask)| (path.clone(), mask.clone())).collect());
        let format = format(session, &Options { row_masks, ..self.options.clone() });
        let table = self.table.table_schema();
        let measures = session.config().collect_statistics()
            && files.len().saturating_mul(table.fields().len()) <= MEASUREMENTS_MAX;
        let checked = |file| self.checked(session, &format, &store, file, projection, measures).boxed();
        let files: Vec<_> = files.into_iter().map(checked).collect();
        let execution = &session.config_options().execution;
        let files: Vec<Option<PartitionedFile>> =
            stream::iter(files).buffered(execution.meta_fetch_concurrency.get()).try_collect().await?;
        let files: Vec<PartitionedFile> = files.into_iter().flatten().collect();
        if files.is_empty() {
            return Ok(Arc::new(EmptyExec::new(project_schema(table, projection)?)));
        }
        let statistics = match measures {
            true => {
                Statistics::try_merge_iter(files.iter().filter_map(|file| file.statistics.as_deref()), table)?
            }
            false => Statistics::new_unknown(table),
        };
        let config = FileScanConfigBuilder::new(self.store.clone(), format.file_source(self.table.clone()))
            .with_file_groups(FileGroup::new(files).split_files(execution.target_partitions))
            .with_statistics(statistics)
            .with_projection_indices(projection.cloned())?
            .with_limit(limit)
            .build();
        format.create_physical_plan(session, config).await
    }

    /// The file with its statistics, if the columns that are read fit the table's. `None` if it is ignored.
    async fn checked(
        &self,
        session: &dyn Session,
        format: &ParquetFileFormat,
        store: &Arc<dyn ObjectStore>,
        file: PartitionedFile,
        projection: Option<&Vec<usize>>,
        measures: bool,
    ) -> Result<Option<PartitionedFile>> {
        if self.options.is_listed_by_log && !measures {
            return Ok(Some(file));
        }
        let (meta, columns) = (&file.object_meta, self.table.file_schema());
        let refused = |condition: Condition| DataFusionError::Execution(condition.carried());
        let schema = match format.infer_schema(session, store, from_ref(meta)).await {
            Err(error) if self.options.ignored.covers(&error) => return Ok(None),
            schema => schema.map_err(|error| refused(unreadable(meta, &error)))?,
        };
        let key =
            |name: &String| if self.options.case_sensitive { name.clone() } else { name.to_lowercase() };
        let mut by_name = HashMap::<String, Vec<&ArrowField>>::new();
        schema.fields().iter().for_each(|field| by_name.entry(key(field.name())).or_default().push(field));
        let read = projection.cloned().unwrap_or_else(|| (0..columns.fields().len()).collect());
        for column in read.into_iter().filter_map(|at| columns.fields().get(at)) {
            let alike = by_name.get(&key(column.name())).map_or(&[][..], Vec::as_slice);
            self.check_column(column, alike, meta).map_err(refused)?;
        }
        if !measures {
            return Ok(Some(file));
        }
        let statistics = format.infer_stats(session, store, Arc::clone(columns), meta).await?;
        // Rows that the footer counts may be deleted, or turn out to be damaged.
        let has_fewer =
            self.options.ignored.corrupt || self.options.row_masks.contains_key(meta.location.as_ref());
        let statistics = if has_fewer { statistics.to_inexact() } else { statistics };
        Ok(Some(file.with_statistics(Arc::new(statistics))))
    }

    /// `alike`: the file's fields of the column's name.
    fn check_column(
        &self,
        column: &ArrowField,
        alike: &[&ArrowField],
        file: &ObjectMeta,
    ) -> Result<(), Condition> {
        let case_sensitive = self.options.case_sensitive;
        let Some(field) = alike.first() else { return Ok(()) };
        if alike.len() > 1 {
            let message = format!("/{} has two columns {} in different cases", file.location, column.name());
            return Err(Condition::new("_LEGACY_ERROR_TEMP_2093", "42000", message));
        }
        if fits(field.data_type(), column.data_type(), case_sensitive) {
            return Ok(());
        }
        let message = format!(
            "the column {} is {} in /{}, which cannot be read as {}",
            column.name(),
            field.data_type(),
            file.location,
            column.data_type()
        );
        Err(Condition::new("FAILED_READ_FILE.PARQUET_COLUMN_DATA_TYPE_MISMATCH", "KD001", message)
            .with("path", format!("/{}", file.location))
            .with("column", column.name().as_str())
            .with("expectedType", column.data_type().to_string())
            .with("actualType", field.data_type().to_string()))
    }
}
