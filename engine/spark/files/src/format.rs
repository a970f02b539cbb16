//! Spark's file formats in the registry, through which the default dialect and programs read and write them.

use crate::Files;
use crate::scan::{Kind, arrow};
use crate::write::{FileWrite, FileWriter};
use ::arrow::array::RecordBatch;
use ::arrow::datatypes::SchemaRef;
use async_trait::async_trait;
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::{internal_err, not_impl_err};
use datafusion::datasource::empty::EmptyTable;
use datafusion::datasource::source_as_provider;
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::{Expr, LogicalPlan, TableProviderFilterPushDown, TableType};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::prelude::{SessionConfig, SessionContext};
use firesteel_macros::outline_futures;
use firesteel_sources::codec::from_json;
use firesteel_sources::format::Run;
use firesteel_sources::write::{DataWriter, WritePlan};
use firesteel_sources::{Context, LoadedTable, SaveMode, SourceError, TableFormat, TableSpec};
use firesteel_spark_functions::{self as functions, spark_type};
use firesteel_spark_tree::{Condition, DataType, Field};
use futures::FutureExt;
use futures::future::BoxFuture;
use std::sync::Arc;

#[derive(Debug, Clone, Copy)]
pub struct FileFormat(Kind);

impl FileFormat {
    pub fn all() -> impl Iterator<Item = Self> {
        Kind::ALL.into_iter().map(Self)
    }
}

#[async_trait]
#[outline_futures]
impl TableFormat for FileFormat {
    fn name(&self) -> &str {
        self.0.registry_name()
    }

    async fn read(&self, table: &TableSpec, cx: &Context<'_>) -> Result<LoadedTable> {
        let (session, declared) = (session(cx), table.schema.as_ref().map(fields).transpose()?);
        let schema = declared.clone().map(DataType::Struct);
        // Workbooks are small enough for the driver to infer their columns where it cannot ask executors.
        let in_driver = in_this_process(cx);
        let cx = &Context { run: cx.run.or((self.0 == Kind::Excel).then_some(&in_driver)), ..*cx };
        let scan =
            files(cx, &session).read(Some(self.name()), schema.as_ref(), &table.options, &table.paths).await;
        let scan = match (scan, declared) {
            (Ok(scan), declared) if scan.has_files || declared.is_none() => scan,
            (Err(error), declared) if error.name != "PATH_NOT_FOUND" || declared.is_none() => {
                return Err(source_error(error));
            }
            // A table has no directory until something is written.
            (_, declared) => {
                let provider = Arc::new(EmptyTable::new(arrow(&declared.unwrap_or_default())));
                return Ok(LoadedTable { provider, partition_by: table.partition_by.clone() });
            }
        };
        let is_found = |name: &String| scan.partition_by.iter().any(|found| found.eq_ignore_ascii_case(name));
        if let Some(missing) = table.partition_by.iter().find(|name| !is_found(name)) {
            let message = format!(
                "the table is declared as partitioned by {missing}, and its files are in no directories {missing}=…"
            );
            return Err(SourceError::new("KD009", message).into());
        }
        // The declared order of columns is that of an INSERT.
        let names = table.schema.iter().flat_map(|schema| schema.fields()).map(|field| field.name());
        let names: Vec<&String> = names.chain(scan.schema.iter().map(|field| &field.name)).collect();
        let provider = Arc::new(Columns::of(&scan.plan, &names)?);
        Ok(LoadedTable { provider, partition_by: scan.partition_by })
    }

    async fn write(&self, table: &TableSpec, mode: &SaveMode, cx: &Context<'_>) -> Result<Option<WritePlan>> {
        let output = FileWrite {
            path: table.path()?,
            mode,
            partition_by: &table.partition_by,
            options: &table.options,
            columns: &fields(table.write_schema()?)?,
            arrangement: Default::default(),
            change: None,
            is_one_partition: false,
        };
        output.plan(&files(cx, &session(cx)), self.0).await.map_err(source_error)
    }

    fn decode_writer(&self, bytes: &[u8]) -> Result<Arc<dyn DataWriter>> {
        Ok(Arc::new(from_json::<FileWriter>(bytes)?))
    }
}

/// Runs a scan file by file.
fn in_this_process(
    cx: &Context<'_>,
) -> impl Fn(LogicalPlan) -> BoxFuture<'static, Result<Vec<RecordBatch>>> + Send + Sync + use<> {
    let runtime = Arc::clone(cx.state.runtime_env());
    move |plan| {
        let config = SessionConfig::new().with_target_partitions(1);
        let context = SessionContext::new_with_config_rt(config, Arc::clone(&runtime));
        async move { context.execute_logical_plan(plan).await?.collect().await }.boxed()
    }
}

pub fn session(cx: &Context<'_>) -> functions::Session {
    let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    functions::Session {
        now: i64::try_from(since.as_micros()).unwrap_or(i64::MAX),
        ..functions::Session::new(firesteel_spark_tree::SqlConf::new(cx.settings.clone()))
    }
}

pub fn files<'a>(cx: &Context<'a>, session: &'a functions::Session) -> Files<'a> {
    const NO_RUN: &Run<'static> =
        &|_| async { not_impl_err!("these files' columns cannot be inferred here; declare them") }.boxed();
    Files {
        session,
        state: cx.state,
        settings: cx.settings,
        run: cx.run.unwrap_or(NO_RUN),
        notify: &|notice| tracing::warn!("{notice}"),
    }
}

pub fn fields(schema: &SchemaRef) -> Result<Vec<Field>> {
    let fields = schema
        .fields()
        .iter()
        .map(|field| Ok(Field::new(field.name(), spark_type(field.data_type())?, true)));
    fields.collect::<Result<_, _>>().map_err(source_error)
}

pub fn source_error(condition: Condition) -> DataFusionError {
    SourceError::new(condition.state, condition.message).into()
}

/// A table's columns in another order, and without the one that describes each row's file.
#[derive(Debug)]
struct Columns {
    table: Arc<dyn TableProvider>,
    indexes: Vec<usize>,
    schema: SchemaRef,
}

impl Columns {
    /// `plan` is a projection of a scan. Names may repeat.
    fn of(plan: &LogicalPlan, names: &[&String]) -> Result<Self> {
        let [LogicalPlan::TableScan(scan)] = plan.inputs()[..] else {
            return internal_err!("no scan of files");
        };
        let table = source_as_provider(&scan.source)?;
        let (all, mut indexes) = (table.schema(), Vec::new());
        for index in names.iter().filter_map(|name| all.index_of(name).ok()) {
            if !indexes.contains(&index) {
                indexes.push(index);
            }
        }
        Ok(Self { schema: Arc::new(all.project(&indexes)?), table, indexes })
    }
}

#[async_trait]
#[outline_futures]
impl TableProvider for Columns {
    fn schema(&self) -> SchemaRef {
        Arc::clone(&self.schema)
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    fn supports_filters_pushdown(&self, filters: &[&Expr]) -> Result<Vec<TableProviderFilterPushDown>> {
        self.table.supports_filters_pushdown(filters)
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let indexes = match projection {
            Some(columns) => columns.iter().map(|at| self.indexes[*at]).collect(),
            None => self.indexes.clone(),
        };
        self.table.scan(session, Some(&indexes), filters, limit).await
    }
}
