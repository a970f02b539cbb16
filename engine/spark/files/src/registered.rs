//! `spark.read` and `df.write` for the formats of the registry that are not Spark's own files.

use crate::Files;
use crate::scan::{FILE, FILE_FIELDS, Scan, arrow, check_names, failed};
use crate::write::{FileWrite, partition_indexes};
use ::arrow::datatypes::DataType as ArrowType;
use datafusion::common::{Column, ScalarValue};
use datafusion::datasource::provider_as_source;
use datafusion::error::DataFusionError;
use datafusion::logical_expr::{Expr, LogicalPlanBuilder, cast, lit};
use firesteel_operators::{Arrangement, Spread};
use firesteel_sources::write::WritePlan;
use firesteel_sources::{Registry, SourceError, TableFormat, TableSpec};
use firesteel_spark_functions::{arrow_type, spark_type};
use firesteel_spark_tree::{Condition, Field, Options};
use std::sync::Arc;

pub fn format(files: &Files<'_>, name: &str) -> Result<Arc<dyn TableFormat>, Condition> {
    Registry::of(files.state).format(name).map_err(|unknown| {
        Condition::new("DATA_SOURCE_NOT_FOUND", unknown.sqlstate, unknown.message)
            .with("provider", name)
            .raised_as("org.apache.spark.SparkClassNotFoundException")
    })
}

/// Of the last column of [`Scan::with_files`].
pub fn file_type() -> ArrowType {
    ArrowType::Struct(FILE_FIELDS.clone())
}

pub async fn read(
    files: &Files<'_>,
    name: &str,
    schema: Option<&[Field]>,
    options: &Options,
    paths: &[String],
) -> Result<Scan, Condition> {
    let spec = TableSpec { schema: schema.map(arrow), paths: paths.to_vec(), ..spec(name, options) };
    let table = format(files, name)?.read(&spec, files.state).await.map_err(condition)?;
    let field = |field: &Arc<::arrow::datatypes::Field>| {
        Ok(Field::new(field.name(), spark_type(field.data_type())?, true))
    };
    let schema = match schema {
        Some(declared) => declared.to_vec(),
        None => table.provider.schema().fields().iter().map(field).collect::<Result<_, Condition>>()?,
    };
    let scan = LogicalPlanBuilder::scan("files", provider_as_source(table.provider), None).map_err(failed)?;
    let column = |field: &Field| {
        cast(Column::new(Some("files"), &field.name).into(), arrow_type(&field.data_type)).alias(&field.name)
    };
    let no_file = ScalarValue::try_from(file_type()).map_err(failed)?;
    let with = |last: Option<Expr>| {
        scan.clone()
            .project(schema.iter().map(column).chain(last))
            .and_then(LogicalPlanBuilder::build)
            .map_err(failed)
    };
    let (plan, with_files) = (with(None)?, with(Some(lit(no_file).alias(FILE)))?);
    Ok(Scan { plan, with_files, schema, partition_by: table.partition_by, has_files: true })
}

pub async fn write(
    files: &Files<'_>,
    name: &str,
    output: FileWrite<'_>,
) -> Result<Option<WritePlan>, Condition> {
    let format = format(files, name)?;
    check_names(output.columns, files.session.case_sensitive)?;
    let partition_by = partition_indexes(output.partition_by, output.columns, files.session.case_sensitive)?;
    let spec = TableSpec {
        // Spark writes directories, whatever they are called.
        paths: vec![format!("{}/", output.path.trim_end_matches('/'))],
        schema: Some(arrow(output.columns)),
        partition_by: partition_by.into_iter().map(|at| output.columns[at].name.clone()).collect(),
        ..spec(name, output.options)
    };
    let plan = format.write(&spec, output.mode, files.state).await.map_err(condition)?;
    Ok(plan.map(|plan| WritePlan { arrangement: combined(plan.arrangement, output.arrangement), ..plan }))
}

/// What the format requires comes before what `repartition` and `sortWithinPartitions` ask for.
fn combined(mut required: Arrangement, asked: Arrangement) -> Arrangement {
    let yields = matches!(required.spread, Spread::Any | Spread::Rebalanced(_));
    if yields && asked.spread != Spread::Free {
        required.spread = asked.spread;
    }
    required.order.extend(asked.order);
    required
}

/// Without the options that the spec and the save mode say in their own way.
fn spec(format: &str, options: &Options) -> TableSpec {
    let mut options = options.clone();
    options.retain(|key, _| !matches!(key.as_str(), "path" | "partitionoverwritemode"));
    TableSpec { format: format.to_owned(), options, ..TableSpec::default() }
}

fn condition(error: DataFusionError) -> Condition {
    match SourceError::find(&error) {
        Some(source) if source.sqlstate == "42K04" => {
            Condition::new("PATH_ALREADY_EXISTS", source.sqlstate, &source.message)
        }
        Some(source) if source.sqlstate == "42K03" => {
            Condition::new("PATH_NOT_FOUND", source.sqlstate, &source.message)
        }
        Some(source) => Condition::new("DATA_SOURCE_EXTERNAL_ERROR", source.sqlstate, &source.message),
        None => failed(error),
    }
}
