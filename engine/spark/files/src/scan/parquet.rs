//! Parquet files. One of them says which columns there are; others may write them in another case, or lack some.

use super::{estimates, schemas};
use crate::Files;
use crate::place::{self, Found};
use crate::typed::Options;
use arrow::datatypes::{DataType, Field as ArrowField, TimeUnit};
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
use firesteel_operators::file_lists::FileList;
use firesteel_parquet::{ParquetFileFormat, ReadOptions, check_columns, fits, map_fields};
use firesteel_sources::files::listing::is_hidden;
use firesteel_spark_functions::formats::variant::is_variant;
use firesteel_spark_functions::{arrow_type, spark_type};
use firesteel_spark_tree::{Condition, DataType as SparkType, Field};
use futures::future::{BoxFuture, join_all};
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use std::slice::from_ref;
use std::sync::Arc;

/// Under this key Spark writes the types as it knows them.
pub const ROW_METADATA: &str = "org.apache.spark.sql.parquet.row.metadata";
/// Measurements travel with their files as long as there are no more than so many, one per column.
const MEASUREMENTS_MAX: usize = 100_000;

/// Of so many files the driver reads the footers, all at once. Of more it reads a sample, and tasks check the others.
const FOOTERS_MAX: usize = 64;
const SAMPLED_FOOTERS: usize = 8;

fn format(session: &dyn Session, given: &Options, checks_columns: bool) -> ParquetFileFormat {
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
        checks_columns: checks_columns.then_some(given.promotions),
        ignored,
        field_ids,
        row_masks,
    };
    ParquetFileFormat::new(options, own)
}

/// Caches the footers that planning is going to need: that of the first file, or all of a small table.
pub fn warm_up<'a>(
    files: &Files<'a>,
    options: &Options,
    store: &Arc<dyn ObjectStore>,
    listed: &[ObjectMeta],
) -> BoxFuture<'a, ()> {
    let is_data = |file: &&ObjectMeta| file.size > 0 && !file.location.filename().is_some_and(is_hidden);
    let mut wanted = Vec::from_iter(listed.iter().filter(is_data).take(FOOTERS_MAX + 1).cloned());
    // A filter may choose among partitions.
    if wanted.len() > FOOTERS_MAX
        || wanted.iter().any(|file| file.location.parent() != wanted[0].location.parent())
    {
        wanted.truncate(1);
    }

    let state = files.state;
    let store = Arc::clone(store);
    let format = format(state, options, false);
    Box::pin(async move {
        join_all(wanted.iter().map(|file| format.infer_schema(state, &store, from_ref(file)))).await;
    })
}

/// As one file has them; `None` if it is ignored.
pub async fn columns(
    files: &Files<'_>,
    found: &Found,
    file: &ObjectMeta,
    options: &Options,
) -> Result<Option<Vec<Field>>, Condition> {
    let store = place::store(files.state, &found.store)?;
    let schema = match format(files.state, options, false).annotated_schema(files.state, &store, file).await {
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
            // The parts of a variant stay bytes.
            let own = fields.iter().zip(schema.fields());
            let own = own.map(|(field, stored)| if is_variant(stored.data_type()) { stored } else { field });
            own.map(column).collect::<Result<Vec<_>, Condition>>()?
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

/// A file whose columns fit the table's.
struct Checked {
    index: usize,
    statistics: Option<Arc<Statistics>>,
}

impl Checked {
    fn list(checked: Vec<Self>, all: FileList) -> FileList {
        FileList::new(checked.len(), move |at| {
            let mut file = all.get(checked[at].index)?;
            file.statistics.clone_from(&checked[at].statistics);
            Ok(file)
        })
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
        files: FileList,
        projection: Option<&Vec<usize>>,
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let store = session.runtime_env().object_store(&self.store)?;
        // Only the deletion vectors of these files go to the tasks.
        let mask_of = |file: PartitionedFile| self.options.row_masks.get_key_value(file.path().as_ref());
        let looked_at = if self.options.row_masks.is_empty() { 0 } else { files.len() };
        let masks = files.iter().take(looked_at).filter_map(|file| file.map(mask_of).transpose());
        let masks = masks.collect::<Result<Vec<_>>>()?.into_iter();
        let row_masks = Arc::new(masks.map(|(path, mask)| (path.clone(), mask.clone())).collect());
        // A task would take a column of another type for damage, and ignore the file.
        let samples = files.len() > FOOTERS_MAX && !self.options.ignored.corrupt;
        let format = format(session, &Options { row_masks, ..self.options.clone() }, samples);
        let table = self.table.table_schema();

        let read = estimates::sample(files.len(), if samples { SAMPLED_FOOTERS } else { files.len() });
        let measures = session.config().collect_statistics()
            && read.len().saturating_mul(table.fields().len()) <= MEASUREMENTS_MAX;
        let check = |index: usize| {
            let file = files.get(index);
            let format = &format;
            let store = &store;
            async move {
                let file = self.checked(session, format, store, file?, projection, measures).await?;
                Ok::<_, DataFusionError>(file.map(|file| Checked { index, statistics: file.statistics }))
            }
            .boxed()
        };
        let checks = stream::iter(read).map(check).boxed();
        let checked: Vec<Option<Checked>> = checks.buffered(FOOTERS_MAX).try_collect().await?;
        let checked = Vec::from_iter(checked.into_iter().flatten());

        let statistics = match measures && !checked.is_empty() {
            true => Statistics::try_merge_iter(
                checked.iter().filter_map(|file| file.statistics.as_deref()),
                table,
            )?,
            false => Statistics::new_unknown(table),
        };
        let checked = Checked::list(checked, files.clone());
        let (statistics, files) = match samples {
            true => {
                let first_partition = self.table.file_schema().fields().len();
                (estimates::extrapolated(statistics, checked.bytes()?, &files, first_partition)?, files)
            }
            false => (statistics, checked),
        };
        if files.is_empty() {
            return Ok(Arc::new(EmptyExec::new(project_schema(table, projection)?)));
        }

        let execution = &session.config_options().execution;
        let config = FileScanConfigBuilder::new(self.store.clone(), format.file_source(self.table.clone()))
            .with_file_groups(FileGroup::new(files.entries()?).split_files(execution.target_partitions))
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
        let read = projection.cloned().unwrap_or_else(|| (0..columns.fields().len()).collect());
        let read = read.into_iter().filter_map(|index| columns.fields().get(index));
        check_columns(read, &schema, &meta.location, self.options.promotions, self.options.case_sensitive)?;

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
}
