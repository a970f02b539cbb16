//! Delta tables in the registry, through which the default dialect and programs read and write them.

use super::scan::DeltaScanner;
use super::schema::{DeltaSchema, PhysicalNames, of_query, set_columns};
use super::write::{self, DeltaWriter, FileKind, Overwrite};
use super::{DeltaTable, FORMAT, condition, log_at};
use arrow::datatypes::Schema;
use async_trait::async_trait;
use datafusion::datasource::ViewTable;
use datafusion::error::Result;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_delta::{Metadata, Transaction, properties};
use firesteel_macros::outline_futures;
use firesteel_sources::codec::from_json;
use firesteel_sources::write::{CommitMessage, Committer, DataWriter, WritePlan, WriteRun};
use firesteel_sources::{Context, LoadedTable, SaveMode, TableFormat, TableSpec};
use firesteel_spark_files::format::{fields, files, session, source_error};
use firesteel_spark_files::{Files, options};
use firesteel_spark_tree::{Condition, DataType, Field};
use std::fmt;
use std::sync::Arc;

const READ_OPTIONS: [&str; 7] = [
    "versionasof",
    "timestampasof",
    "readchangefeed",
    "startingversion",
    "startingtimestamp",
    "endingversion",
    "endingtimestamp",
];
const WRITE_OPTIONS: [&str; 2] = ["compression", "maxrecordsperfile"];

#[derive(Debug)]
pub struct DeltaFormat;

#[async_trait]
#[outline_futures]
impl TableFormat for DeltaFormat {
    fn name(&self) -> &str {
        FORMAT
    }

    async fn read(&self, table: &TableSpec, cx: &Context<'_>) -> Result<LoadedTable> {
        check_options(table, &[&READ_OPTIONS[..], &WRITE_OPTIONS].concat()).map_err(source_error)?;
        let scan = super::read(&files(cx, &session(cx)), &table.options, &table.paths)
            .await
            .map_err(source_error)?;
        Ok(LoadedTable {
            provider: Arc::new(ViewTable::new(scan.plan, None)),
            partition_by: scan.partition_by,
        })
    }

    async fn write(&self, table: &TableSpec, mode: &SaveMode, cx: &Context<'_>) -> Result<Option<WritePlan>> {
        let given = fields(table.write_schema()?)?;
        plan(&files(cx, &session(cx)), table, table.path()?, &given, mode).await.map_err(source_error)
    }

    fn decode_writer(&self, bytes: &[u8]) -> Result<Arc<dyn DataWriter>> {
        Ok(Arc::new(from_json::<DeltaWriter>(bytes)?))
    }
}

fn check_options(table: &TableSpec, known: &[&str]) -> Result<(), Condition> {
    match table.options.keys().find(|name| !known.contains(&name.as_str())) {
        Some(name) => Err(options::invalid(format!(
            "this Delta table cannot have the option {name}; there are {}",
            known.join(", ")
        ))),
        None => Ok(()),
    }
}

async fn plan(
    files: &Files<'_>,
    spec: &TableSpec,
    path: &str,
    given: &[Field],
    mode: &SaveMode,
) -> Result<Option<WritePlan>, Condition> {
    check_options(spec, &WRITE_OPTIONS)?;
    let log = log_at(files, path)?;
    let base = DeltaTable::open(&log).await?.map(|table| table.snapshot);
    let overwrite = match mode {
        SaveMode::Ignore if base.is_some() => return Ok(None),
        SaveMode::ErrorIfExists if base.is_some() => {
            return Err(Condition::new("DELTA_PATH_EXISTS", "42K04", format!("{} exists", log.shown())));
        }
        SaveMode::Append | SaveMode::Ignore | SaveMode::ErrorIfExists => None,
        SaveMode::Overwrite => Some(Overwrite::All),
        SaveMode::OverwritePartitions => Some(Overwrite::Partitions),
        SaveMode::OverwriteWhere(_) => return Err(needs_spark("overwriting named partitions")),
    };
    let mut transaction = Transaction::begin(&log, base, "WRITE").map_err(condition)?;
    transaction
        .parameters
        .insert("mode", if overwrite.is_some() { "Overwrite" } else { "Append" }.to_owned());
    if transaction.base().is_none() {
        let mut metadata = Metadata {
            partition_columns: spec.partition_by.clone(),
            ..Metadata::clone(transaction.metadata())
        };
        set_columns(&mut metadata, &of_query(given), PhysicalNames::Random)?;
        transaction.set_metadata(metadata).map_err(condition)?;
    }
    let scanner = DeltaScanner::new(files, &log, transaction.metadata(), &spec.options)?;
    check_table(transaction.metadata(), &scanner.schema, given, &spec.partition_by)?;
    let columns = scanner.schema.columns();
    let committer = Arc::new(DeltaCommitter { transaction: transaction.clone(), scanner, overwrite });
    let plan =
        write::plan(files, &transaction, (FileKind::Data, &spec.options), Default::default(), committer)?;
    let checked = plan.schema.fields().iter().zip(&columns);
    let checked = checked.map(|(field, column)| field.as_ref().clone().with_nullable(column.nullable));
    Ok(Some(WritePlan { schema: Arc::new(Schema::new(checked.collect::<Vec<_>>())), ..plan }))
}

/// Only Spark's resolver fits rows to other columns, and checks them.
fn check_table(
    metadata: &Metadata,
    schema: &DeltaSchema,
    given: &[Field],
    partition_by: &[String],
) -> Result<(), Condition> {
    let spelt = |fields: &[Field]| DataType::Struct(fields.to_vec()).simple_string();
    let (own, given) = (spelt(&schema.columns()), spelt(given));
    if !own.eq_ignore_ascii_case(&given) {
        let message = format!("the table has the columns {own}, and the rows {given}");
        return Err(Condition::new("DELTA_METADATA_MISMATCH", "42KDG", message));
    }
    if !partition_by.is_empty()
        && !partition_by.join(",").eq_ignore_ascii_case(&schema.partition_names().join(","))
    {
        let message = format!("the table is partitioned by ({})", schema.partition_names().join(", "));
        return Err(Condition::new("DELTA_METADATA_MISMATCH", "42KDG", message));
    }
    let has_mapping = properties::column_mapping(metadata).is_some();
    let needs_more = |part: &DataType| matches!(part, DataType::Struct(fields) if has_mapping || fields.iter().any(|field| !field.nullable));
    let has_checks = properties::constraints(metadata).next().is_some() || !schema.invariants().is_empty();
    if has_checks
        || schema
            .declared()
            .iter()
            .any(|field| field.data_type.has_lengths() || field.data_type.contains(&needs_more))
    {
        return Err(needs_spark(
            "writing a Delta table with constraints, lengths of strings or mapped structs",
        ));
    }
    Ok(())
}

fn needs_spark(what: &str) -> Condition {
    Condition::unsupported(format!("{what} in the default dialect")).instead("--dialect spark")
}

struct DeltaCommitter {
    transaction: Transaction,
    scanner: DeltaScanner,
    overwrite: Option<Overwrite>,
}

impl fmt::Debug for DeltaCommitter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DeltaCommitter({})", self.transaction.log().shown())
    }
}

#[async_trait]
impl Committer for DeltaCommitter {
    async fn begin(&self, _: &WriteRun, _: &RuntimeEnv) -> Result<()> {
        Ok(self.overwrite.map_or(Ok(()), |_| self.transaction.check_removable())?)
    }

    async fn commit(&self, _: &WriteRun, messages: &[CommitMessage], _: &RuntimeEnv) -> Result<()> {
        let mut transaction = self.transaction.clone();
        transaction.added = write::added_files(messages)?;
        transaction.metrics.insert("numFiles", transaction.added.len() as u64);
        transaction.metrics.insert("numOutputRows", messages.iter().map(|message| message.rows).sum());
        if let Some(scope) = self.overwrite {
            self.scanner.overwrite(&mut transaction, scope).map_err(source_error)?;
        }
        Ok(transaction.commit().await.map(drop)?)
    }

    async fn abort(&self, run: &WriteRun, _: &RuntimeEnv) {
        write::abort(self.transaction.log(), run).await;
    }
}
