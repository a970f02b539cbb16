//! Parquet files. One of them says which columns there are; others may write them in another case, or lack some.

use super::schemas;
use crate::Files;
use crate::place::{self, Found};
use arrow::datatypes::{DataType, Field as ArrowField, Fields, Schema, SchemaRef};
use datafusion::catalog::Session;
use datafusion::common::stats::Precision;
use datafusion::common::{Statistics, internal_err};
use datafusion::config::TableParquetOptions;
use datafusion::datasource::file_format::FileFormat;
use datafusion::datasource::file_format::parquet::ParquetFormat;
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::{FileGroup, FileScanConfigBuilder};
use datafusion::datasource::table_schema::TableSchema;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::object_store::{ObjectMeta, ObjectStore};
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::projection::{ProjectionExec, ProjectionExpr};
use datafusion::physical_plan::union::UnionExec;
use datafusion::scalar::ScalarValue;
use firesteel_spark_functions::{arrow_type, spark_type};
use firesteel_spark_tree::{Condition, DataType as SparkType, Field};
use futures::{StreamExt, TryStreamExt, stream};
use std::collections::BTreeMap;
use std::slice::from_ref;
use std::sync::Arc;

/// Under this key Spark writes the types as it knows them.
pub const ROW_METADATA: &str = "org.apache.spark.sql.parquet.row.metadata";
/// Measurements travel with their files as long as there are no more than so many, one per column.
const MEASUREMENTS_MAX: usize = 100_000;

/// Old files have instants as 96 bits.
fn format(session: &dyn Session) -> ParquetFormat {
    let mut options = TableParquetOptions {
        global: session.config_options().execution.parquet.clone(),
        ..Default::default()
    };
    options.global.coerce_int96 = Some("us".to_owned());
    options.global.coerce_int96_tz = Some("UTC".to_owned());
    options.global.skip_metadata = false;
    ParquetFormat::default().with_options(options)
}

/// As one file has them: that at this place in the order of paths, or the next that is not empty.
pub async fn columns(files: &Files<'_>, found: &Found, at: usize) -> Result<Vec<Field>, Condition> {
    let store = place::store(files.state, &found.store)?;
    let Some((file, _)) = found.files[at..].iter().find(|(file, _)| file.size > 0) else {
        return Ok(Vec::new());
    };
    let infer = format(files.state);
    let schema = infer
        .infer_schema(files.state, &store, from_ref(file))
        .await
        .map_err(|error| unreadable(file, &error))?;
    let written = schema.metadata().get(ROW_METADATA).and_then(|text| SparkType::from_json(text).ok());
    let columns = match written.map(SparkType::without_foreign_classes) {
        Some(SparkType::Struct(columns)) => columns,
        _ => {
            let column = |field: &Arc<ArrowField>| {
                let data_type = spark_type(field.data_type())?;
                Ok(Field { name: field.name().clone(), data_type, nullable: true, metadata: None })
            };
            schema.fields().iter().map(column).collect::<Result<Vec<_>, Condition>>()?
        }
    };
    schemas::check_names(&columns, files.session.case_sensitive)?;
    Ok(columns)
}

/// `mergeSchema`: those that any file has.
pub async fn merged(files: &Files<'_>, found: &Found) -> Result<Vec<Field>, Condition> {
    let mut all: Vec<Field> = Vec::new();
    for at in 0..found.files.len() {
        merge(files, &mut all, columns(files, found, at).await?)?;
    }
    Ok(all)
}

/// Adds the columns of one more file.
pub fn merge(files: &Files<'_>, all: &mut Vec<Field>, columns: Vec<Field>) -> Result<(), Condition> {
    for column in columns {
        let same = |other: &&mut Field| match files.session.case_sensitive {
            true => other.name == column.name,
            false => other.name.to_lowercase() == column.name.to_lowercase(),
        };
        match all.iter_mut().find(same) {
            None => all.push(column),
            Some(known) if known.data_type == column.data_type => {}
            Some(known) => {
                let (one, other) = (arrow_type(&known.data_type), arrow_type(&column.data_type));
                match (fits(&one, &other), fits(&other, &one)) {
                    (_, true) => {}
                    (true, false) => known.data_type = column.data_type,
                    (false, false) => {
                        let message = format!(
                            "the column {} is {} in some files and {} in others",
                            known.name,
                            known.data_type.sql(),
                            column.data_type.sql()
                        );
                        return Err(Condition::new("CANNOT_MERGE_SCHEMAS", "42KD9", message));
                    }
                }
            }
        }
    }
    Ok(())
}

fn unreadable(file: &ObjectMeta, error: &DataFusionError) -> Condition {
    let message = format!("/{} cannot be read as Parquet: {}", file.location, error.strip_backtrace());
    Condition::new("FAILED_READ_FILE.CANNOT_READ_FILE_FOOTER", "KD001", message)
        .with("path", file.location.to_string())
}

/// Whether Spark reads values of the type `from` into a column of the type `to`.
fn fits(from: &DataType, to: &DataType) -> bool {
    use DataType::{
        Binary, BinaryView, Date32, Decimal32, Decimal64, Decimal128, Dictionary, FixedSizeBinary, Float32,
        Float64, Int8, Int16, Int32, Int64, LargeBinary, LargeUtf8, List, Map, Struct, Timestamp, UInt8,
        UInt16, UInt32, UInt64, Utf8, Utf8View,
    };
    match (from, to) {
        (from, to) if from == to => true,
        (Dictionary(_, values), to) => fits(values, to),
        (Utf8 | LargeUtf8 | Utf8View | Binary | LargeBinary | BinaryView, Utf8 | Utf8View | Binary) => true,
        (FixedSizeBinary(_), Binary) => true,
        (Int8 | UInt8, Int16) | (Int8 | Int16 | UInt8 | UInt16, Int32) => true,
        (Int8 | Int16 | Int32 | UInt8 | UInt16 | UInt32, Int64) => true,
        // All are 32 bits in the file, and nobody has said more of them.
        (Int32, Int8 | Int16) => true,
        (Int8 | Int16 | Int32 | Float32, Float64) => true,
        (UInt64, Decimal128(20.., 0)) => true,
        (
            Decimal32(precision, scale) | Decimal64(precision, scale) | Decimal128(precision, scale),
            Decimal128(to_precision, to_scale),
        ) => {
            scale <= to_scale
                && i16::from(*precision) - i16::from(*scale)
                    <= i16::from(*to_precision) - i16::from(*to_scale)
        }
        (Timestamp(_, Some(_)), Timestamp(_, Some(_))) | (Timestamp(_, None), Timestamp(..)) => true,
        (Date32, Timestamp(_, None)) | (Int64, DataType::Duration(_)) => true,
        (List(from) | DataType::LargeList(from), List(to)) => fits(from.data_type(), to.data_type()),
        (Map(from, _), Map(to, _)) => match (from.data_type(), to.data_type()) {
            (Struct(from), Struct(to)) => {
                from.len() == to.len()
                    && from.iter().zip(to).all(|(from, to)| fits(from.data_type(), to.data_type()))
            }
            _ => false,
        },
        (Struct(from), Struct(to)) => to.iter().all(|to| match from.find(to.name()) {
            Some((_, from)) => fits(from.data_type(), to.data_type()),
            // One in another case would be NULL.
            None => !from.iter().any(|from| from.name().eq_ignore_ascii_case(to.name())),
        }),
        _ => false,
    }
}

pub struct Scan<'a> {
    /// As Spark calls its columns.
    pub table: &'a TableSchema,
    pub store: ObjectStoreUrl,
    pub case_sensitive: bool,
}

impl Scan<'_> {
    /// Files that write the names alike are one scan.
    pub async fn plan(
        &self,
        session: &dyn Session,
        files: Vec<PartitionedFile>,
        projection: Option<&Vec<usize>>,
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let store = session.runtime_env().object_store(&self.store)?;
        let format = format(session);
        let measures = session.config().collect_statistics()
            && files.len().saturating_mul(self.table.table_schema().fields().len()) <= MEASUREMENTS_MAX;
        let (format_ref, store_ref) = (&format, &store);
        let looks = files.into_iter().map(|file| self.look(session, format_ref, store_ref, file, measures));
        let at_once = session.config_options().execution.meta_fetch_concurrency.get();
        let looks: Vec<futures::future::BoxFuture<'_, _>> = looks.map(|look| Box::pin(look) as _).collect();
        let looked_at: Vec<(Vec<String>, PartitionedFile)> =
            stream::iter(looks).buffered(at_once).try_collect().await?;
        let mut groups: BTreeMap<Vec<String>, Vec<PartitionedFile>> = BTreeMap::new();
        for (names, file) in looked_at {
            groups.entry(names).or_default().push(file);
        }
        let mut scans = Vec::with_capacity(groups.len());
        for (names, files) in groups {
            scans.push(self.group(session, &format, &names, files, projection, limit).await?);
        }
        match scans.len() {
            0 => internal_err!("a scan without files"),
            1 => Ok(scans.swap_remove(0)),
            _ => UnionExec::try_new(scans),
        }
    }

    /// What the file calls the columns, and what it says of its rows.
    async fn look(
        &self,
        session: &dyn Session,
        format: &ParquetFormat,
        store: &Arc<dyn ObjectStore>,
        file: PartitionedFile,
        measures: bool,
    ) -> Result<(Vec<String>, PartitionedFile)> {
        let meta = &file.object_meta;
        let refused = |condition: Condition| DataFusionError::Execution(condition.carried());
        let schema = format
            .infer_schema(session, store, from_ref(meta))
            .await
            .map_err(|e| refused(unreadable(meta, &e)))?;
        let names = self.names(&schema, meta).map_err(refused)?;
        if !measures {
            return Ok((names, file));
        }
        let columns = self.file_schema(&names);
        let mut statistics = format.infer_stats(session, store, columns, meta).await?;
        // A column of another type has no bounds there, which does not say that it has none.
        for column in &mut statistics.column_statistics {
            for bound in [&mut column.min_value, &mut column.max_value] {
                if bound.get_value().is_some_and(ScalarValue::is_null) {
                    *bound = Precision::Absent;
                }
            }
        }
        Ok((names, file.with_statistics(Arc::new(statistics))))
    }

    fn names(&self, schema: &Schema, file: &ObjectMeta) -> Result<Vec<String>, Condition> {
        let mut names = Vec::new();
        for column in self.table.file_schema().fields() {
            let mut alike = schema.fields().iter().filter(|field| match self.case_sensitive {
                true => field.name() == column.name(),
                false => field.name().to_lowercase() == column.name().to_lowercase(),
            });
            let Some(field) = alike.next() else {
                names.push(column.name().clone());
                continue;
            };
            if alike.next().is_some() {
                let message =
                    format!("/{} has two columns {} in different cases", file.location, column.name());
                return Err(Condition::new("_LEGACY_ERROR_TEMP_2093", "42000", message));
            }
            if !fits(field.data_type(), column.data_type()) {
                let message = format!(
                    "the column {} is {} in /{}, which cannot be read as {}",
                    column.name(),
                    field.data_type(),
                    file.location,
                    column.data_type()
                );
                return Err(Condition::new(
                    "FAILED_READ_FILE.PARQUET_COLUMN_DATA_TYPE_MISMATCH",
                    "KD001",
                    message,
                )
                .with("path", format!("/{}", file.location))
                .with("column", column.name().as_str())
                .with("expectedType", column.data_type().to_string())
                .with("actualType", field.data_type().to_string()));
            }
            names.push(field.name().clone());
        }
        Ok(names)
    }

    fn file_schema(&self, names: &[String]) -> SchemaRef {
        let fields = self.table.file_schema().fields().iter().zip(names);
        let fields: Fields = fields.map(|(field, name)| ArrowField::clone(field).with_name(name)).collect();
        Arc::new(Schema::new(fields))
    }

    async fn group(
        &self,
        session: &dyn Session,
        format: &ParquetFormat,
        names: &[String],
        files: Vec<PartitionedFile>,
        projection: Option<&Vec<usize>>,
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let partitions = self.table.table_partition_cols().clone();
        let table =
            TableSchema::builder(self.file_schema(names)).with_table_partition_cols(partitions).build();
        let known: Vec<&Statistics> = files.iter().filter_map(|file| file.statistics.as_deref()).collect();
        let statistics = match known.len() == files.len() {
            true => Statistics::try_merge_iter(known, table.table_schema())?,
            false => Statistics::new_unknown(table.table_schema()),
        };
        let wanted = session.config_options().execution.target_partitions;
        let config = FileScanConfigBuilder::new(self.store.clone(), format.file_source(table))
            .with_file_groups(FileGroup::new(files).split_files(wanted))
            .with_statistics(statistics)
            .with_projection_indices(projection.cloned())?
            .with_limit(limit)
            .build();
        let scan = format.create_physical_plan(session, config).await?;
        let wanted = datafusion::common::project_schema(self.table.table_schema(), projection)?;
        if scan
            .schema()
            .fields()
            .iter()
            .map(|field| field.name())
            .eq(wanted.fields().iter().map(|field| field.name()))
        {
            return Ok(scan);
        }
        let column = |(at, (field, name)): (usize, (&Arc<ArrowField>, &Arc<ArrowField>))| {
            ProjectionExpr::new(Arc::new(Column::new(field.name(), at)), name.name().clone())
        };
        let fields = scan.schema();
        let columns: Vec<ProjectionExpr> =
            fields.fields().iter().zip(wanted.fields()).enumerate().map(column).collect();
        Ok(Arc::new(ProjectionExec::try_new(columns, scan)?))
    }
}
