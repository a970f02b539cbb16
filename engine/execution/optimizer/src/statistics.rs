//! What tables say of their rows. A table tells when its scan is planned: it has listed its files and read their footers by then.

use crate::collected::CollectedRows;
use crate::estimate::{Values, narrow};
use crate::shared::SharedRows;
use async_trait::async_trait;
use datafusion::arrow::datatypes::SchemaRef;
use datafusion::catalog::{ScanArgs, ScanResult, Session, TableProvider};
use datafusion::common::stats::Precision;
use datafusion::common::tree_node::{Transformed, TreeNodeRecursion};
use datafusion::common::{ColumnStatistics, Constraints, DFSchema};
use datafusion::datasource::physical_plan::FileScanConfig;
use datafusion::datasource::source::DataSourceExec;
use datafusion::datasource::{provider_as_source, source_as_provider};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::unnormalize_cols;
use datafusion::logical_expr::{Expr, LogicalPlan, TableProviderFilterPushDown, TableScan, TableType};
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::projection::{ProjectionExec, ProjectionExpr};
use datafusion::physical_plan::statistics::StatisticsContext;
use datafusion::physical_plan::{ExecutionPlan, StatisticsArgs};
use firesteel_macros::outline_futures;
use futures::future::try_join_all;
use std::any::Any;
use std::sync::{Arc, Mutex, PoisonError};

/// The plan, with scans that know their [`Rows`].
pub async fn measured(plan: LogicalPlan, session: &dyn Session) -> Result<LogicalPlan> {
    let mut scans = Vec::new();
    plan.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node {
            scans.push(scan.clone());
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    let mut tables = try_join_all(scans.iter().map(|scan| Measured::of(scan, session))).await?.into_iter();
    let plan = plan.transform_down_with_subqueries(|node| match node {
        LogicalPlan::TableScan(mut scan) => {
            let own = source_as_provider(&scan.source).ok();
            let is_own = |measured: &Measured| own.is_some_and(|own| Arc::ptr_eq(&own, &measured.table));
            if let Some(table) = tables.next().flatten().filter(is_own) {
                scan.source = provider_as_source(Arc::new(table));
            }
            Ok(Transformed::yes(LogicalPlan::TableScan(scan)))
        }
        node => Ok(Transformed::no(node)),
    })?;
    Ok(plan.data)
}

/// What leaves a scan.
#[derive(Debug, Clone)]
pub struct Rows {
    /// Before the conditions that the scan applies itself.
    pub read: f64,
    pub kept: f64,
    pub columns: Vec<Values>,
    /// Whether only the size of its files is known.
    pub is_guess: bool,
    /// The columns in which all its files have counted no NULL.
    pub without_nulls: Vec<String>,
}

pub fn rows_of(scan: &TableScan) -> Option<Rows> {
    with_measured(scan, |measured| measured.rows.clone())?
}

/// What tells whether two scans read one table. Their names do not: DataFrames have none.
pub fn table_of(scan: &TableScan) -> Option<Arc<dyn TableProvider>> {
    with_measured(scan, |measured| Arc::clone(&measured.table))
}

pub fn is_shared(scan: &TableScan) -> bool {
    table_of(scan).is_some_and(|table| (table.as_ref() as &dyn Any).is::<SharedRows>())
}

/// A table whose rows are estimated.
pub fn with_rows(table: Arc<dyn TableProvider>, rows: Rows) -> Arc<dyn TableProvider> {
    Arc::new(Measured { table, rows: Some(rows), planned: Mutex::default() })
}

fn with_measured<T>(scan: &TableScan, read: impl FnOnce(&Measured) -> T) -> Option<T> {
    (source_as_provider(&scan.source).ok()?.as_ref() as &dyn Any).downcast_ref().map(read)
}

/// The table of one scan, which has been planned.
#[derive(Debug)]
struct Measured {
    table: Arc<dyn TableProvider>,
    rows: Option<Rows>,
    /// For the planner, so that files are listed once.
    planned: Mutex<Option<(Request, Arc<dyn ExecutionPlan>)>>,
}

#[derive(Debug, PartialEq)]
struct Request {
    projection: Option<Vec<usize>>,
    filters: Vec<Expr>,
    limit: Option<usize>,
}

impl Request {
    async fn plan(&self, table: &dyn TableProvider, session: &dyn Session) -> Result<Arc<dyn ExecutionPlan>> {
        let arguments = ScanArgs::default()
            .with_projection(self.projection.as_deref())
            .with_filters(Some(&self.filters))
            .with_limit(self.limit);
        table.scan_with_args(session, arguments).await.map(ScanResult::into_inner)
    }
}

impl Measured {
    async fn of(scan: &TableScan, session: &dyn Session) -> Result<Option<Self>> {
        let Ok(table) = source_as_provider(&scan.source) else { return Ok(None) };
        if (table.as_ref() as &dyn Any).is::<Self>() {
            return Ok(None);
        }

        let filters = unnormalize_cols(scan.filters.iter().cloned());
        let request = Request { projection: scan.projection.clone(), filters, limit: scan.fetch };
        let planned = request.plan(table.as_ref(), session).await?;
        let rows = match (table.as_ref() as &dyn Any).downcast_ref::<CollectedRows>() {
            Some(collected) => Some(collected.estimate(request.projection.as_deref())),
            None => rows(table.as_ref(), &request, &planned, &scan.projected_schema),
        };
        Ok(Some(Self { table, rows, planned: Mutex::new(Some((request, planned))) }))
    }
}

/// Of CSV, JSON and other files without a count.
fn guessed_rows(scan: &Arc<dyn ExecutionPlan>) -> Option<f64> {
    const BYTES_PER_VALUE: f64 = 8.0;

    let files = scan.downcast_ref::<DataSourceExec>()?.data_source().downcast_ref::<FileScanConfig>()?;
    let bytes: u64 =
        files.file_groups.iter().flat_map(|group| group.iter()).map(|file| file.effective_size()).sum();
    Some(bytes as f64 / BYTES_PER_VALUE / files.file_schema().fields().len().max(1) as f64)
}

fn rows(
    table: &dyn TableProvider,
    request: &Request,
    planned: &Arc<dyn ExecutionPlan>,
    wanted: &DFSchema,
) -> Option<Rows> {
    // DataFusion's guess at a filter would blur what the files say.
    let (mut source, mut filters_itself, mut computes) = (planned, false, false);
    while source.is::<FilterExec>() || source.is::<ProjectionExec>() {
        filters_itself |= source.is::<FilterExec>();
        computes |=
            source.downcast_ref::<ProjectionExec>().is_some_and(|projection| !only_selects(projection));
        source = source.children().into_iter().next()?;
    }
    let statistics = StatisticsContext::new().compute(source.as_ref(), &StatisticsArgs::new()).ok()?;
    let counted = statistics.num_rows.get_value().map(|rows| *rows as f64);
    let read = counted.or_else(|| guessed_rows(source))?.max(1.0);
    let schema = DFSchema::try_from(source.schema()).ok()?;
    let columns = statistics.column_statistics.iter().zip(schema.fields());
    let has_no_null = |known: &ColumnStatistics| !computes && known.null_count == Precision::Exact(0);
    let without_nulls = columns.clone().filter(|(known, _)| has_no_null(known));
    let without_nulls = without_nulls.map(|(_, field)| field.name().clone()).collect();
    let mut columns: Vec<_> =
        columns.map(|(known, field)| Values::of(known, field.data_type(), read)).collect();
    let mut kept = read;
    if filters_itself {
        let support = table.supports_filters_pushdown(&request.filters.iter().collect::<Vec<_>>()).ok()?;
        for (filter, support) in request.filters.iter().zip(support) {
            if support == TableProviderFilterPushDown::Exact {
                kept *= narrow(filter, &schema, &mut columns);
            }
        }
    }
    let column = |name: &str| columns.get(schema.index_of_column_by_name(None, name)?).copied();
    let columns = wanted.fields().iter().map(|field| column(field.name()).unwrap_or(Values::unknown(read)));
    Some(Rows { read, kept, columns: columns.collect(), is_guess: counted.is_none(), without_nulls })
}

fn only_selects(projection: &ProjectionExec) -> bool {
    let name =
        |expr: &ProjectionExpr| expr.expr.downcast_ref::<Column>().map(|column| column.name().to_owned());
    projection.expr().iter().all(|expr| name(expr).as_ref() == Some(&expr.alias))
}

#[async_trait]
#[outline_futures]
impl TableProvider for Measured {
    fn schema(&self) -> SchemaRef {
        self.table.schema()
    }

    fn constraints(&self) -> Option<&Constraints> {
        self.table.constraints()
    }

    fn table_type(&self) -> TableType {
        self.table.table_type()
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
        let request = Request { projection: projection.cloned(), filters: filters.to_vec(), limit };
        // An operator has state: it stands in one plan only.
        let planned = self.planned.lock().unwrap_or_else(PoisonError::into_inner).take();
        match planned.filter(|(known, _)| *known == request) {
            Some((_, planned)) => Ok(planned),
            None => request.plan(self.table.as_ref(), session).await,
        }
    }
}
