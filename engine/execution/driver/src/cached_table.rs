//! Cached tables: the rows of a query, made when they are first read and again when they are lost.
//!
//! Where the rows are, and whether they are still there, is the [`Backend`]'s business ([`KeptResult`]). Without
//! rows, a cached table is its query, so that nothing that is planned in between is wrong.

use crate::backend::Backend;
use crate::error::RunError;
use arrow::datatypes::SchemaRef;
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::TableReference;
use datafusion::common::stats::{Precision, Statistics};
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::datasource::{TableType, ViewTable, source_as_provider};
use datafusion::error::Result as DfResult;
use datafusion::execution::SessionState;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, TableScan, cast};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::prelude::SessionContext;
use firesteel_macros::outline_futures;
use firesteel_runtime::panics::lock;
use firesteel_runtime::plans::optimized::{Improved, Sharing, optimized};
use firesteel_runtime::tasks::Fingerprint;
use std::any::Any;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, OnceLock, Weak};

/// How often one statement may find a cached table lost and have it made again.
const RECOMPUTATIONS_MAX: u32 = 4;

/// The rows of a cached table. Dropped, they go.
#[async_trait::async_trait]
pub trait KeptResult: TableProvider {
    /// Whether they are known to be gone; asks nobody.
    fn is_lost(&self) -> bool {
        false
    }

    /// Looks, after a statement that reads them has failed with `failure`, whether it may succeed when it is tried again.
    async fn look_after(&self, _failure: &str) -> bool {
        false
    }
}

/// What a backend keeps of a query.
#[derive(Debug)]
pub struct Kept {
    pub result: Arc<dyn KeptResult>,
    pub rows: u64,
    /// Of the [`FingerprintColumns`], if the query's session has named any.
    pub fingerprint: Fingerprint,
}

/// An extension of a session's configuration: so many of the kept rows' first columns make their fingerprint.
#[derive(Debug, Clone, Copy)]
pub struct FingerprintColumns(pub usize);

/// Why a cached table cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CacheError {
    #[error(
        "the rows of {0} are lost with a worker, and computing them again has given others: its query is nondeterministic or depends \
         on the order of rows, or its sources have changed\nhint: make the checkpoint again; rows that have to outlast a worker belong in a table"
    )]
    Irreplaceable(String),
}

/// Stands in plans for the query that it caches.
#[derive(Debug, Clone)]
pub struct CachedTable(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    name: String,
    query: LogicalPlan,
    /// The session that makes the rows.
    maker: SessionState,
    rows: Mutex<Rows>,
    /// How often the rows have been made.
    computations: AtomicU32,
    /// Of a checkpoint: who has made it counts on the values of these columns.
    final_columns: OnceLock<FingerprintColumns>,
    /// Of its first rows.
    fingerprint: OnceLock<Fingerprint>,
    /// Held while the rows are made: several statements may need them at once.
    making: tokio::sync::Mutex<()>,
    owner: Weak<OwnedTable>,
    /// What the query reads, until its rows are made. Else a chain of lazy checkpoints would be computed from its start.
    inputs: Mutex<Vec<Arc<OwnedTable>>>,
}

/// A table that is cached as long as this lives.
#[derive(Debug)]
pub struct OwnedTable(pub CachedTable);

impl Drop for OwnedTable {
    fn drop(&mut self) {
        self.0.retire();
    }
}

#[derive(Debug, Clone, Default)]
enum Rows {
    /// Until they are first needed, and when they do not hold any more.
    #[default]
    Missing,
    Kept(Arc<dyn KeptResult>),
    /// It is not cached any more. Views that were made before still refer to it; they read the original.
    Retired,
}

impl CachedTable {
    /// The rows of a query, made when a plan that scans them first runs.
    pub fn of(name: &str, query: LogicalPlan, maker: &SessionContext) -> DfResult<Arc<OwnedTable>> {
        // Planning may choose views for text; the table has the types that it promises.
        let promised = query.schema().iter().map(|(table, field)| {
            cast(Expr::from((table, field)), field.data_type().clone()).alias(format!("{}'", field.name()))
        });
        let query = LogicalPlanBuilder::from(query.clone()).project(promised)?.build()?;
        let inputs = read_by(&query)?.iter().filter_map(|table| table.0.owner.upgrade()).collect();

        let inner = |owner: &Weak<OwnedTable>| Inner {
            name: name.to_owned(),
            query,
            maker: maker.state(),
            final_columns: OnceLock::new(),
            fingerprint: OnceLock::new(),
            rows: Mutex::default(),
            computations: AtomicU32::default(),
            making: tokio::sync::Mutex::default(),
            owner: Weak::clone(owner),
            inputs: Mutex::new(inputs),
        };
        Ok(Arc::new_cyclic(|owner| OwnedTable(Self(Arc::new(inner(owner))))))
    }

    /// More than one if rows were lost. The second time, the query may have given others.
    pub fn computations(&self) -> u32 {
        self.0.computations.load(Ordering::SeqCst)
    }

    /// Rows that are made again only count if their first `columns` have the same values. No look at the plan could tell that:
    /// a database, a `LIMIT`, ties in a window and any function of the user's may give others.
    pub fn make_final(&self, columns: usize) {
        self.0.final_columns.get_or_init(|| FingerprintColumns(columns));
    }

    fn making_context(&self) -> SessionContext {
        let mut maker = self.0.maker.clone();
        if let Some(columns) = self.0.final_columns.get() {
            maker.config_mut().set_extension(Arc::new(*columns));
        }
        SessionContext::new_with_state(maker)
    }

    fn kept(&self) -> Option<Arc<dyn KeptResult>> {
        match &*lock(&self.0.rows) {
            Rows::Kept(kept) => Some(Arc::clone(kept)),
            Rows::Missing | Rows::Retired => None,
        }
    }

    fn is_retired(&self) -> bool {
        matches!(*lock(&self.0.rows), Rows::Retired)
    }

    /// Drops the rows; they are made again when they are needed.
    fn invalidate(&self) {
        let mut rows = lock(&self.0.rows);
        if matches!(*rows, Rows::Kept(_)) {
            *rows = Rows::Missing;
        }
    }

    /// Drops the rows for good. Plans that still scan the table compute them.
    fn retire(&self) {
        *lock(&self.0.rows) = Rows::Retired;
        lock(&self.0.inputs).clear();
    }

    fn is_filled(&self) -> bool {
        self.kept().is_some_and(|kept| !kept.is_lost())
    }

    fn is(&self, provider: &Arc<dyn TableProvider>) -> bool {
        as_cached(provider).is_some_and(|other| Arc::ptr_eq(&self.0, &other.0))
    }
}

fn as_cached(provider: &Arc<dyn TableProvider>) -> Option<&CachedTable> {
    (provider.as_ref() as &dyn Any).downcast_ref()
}

#[async_trait::async_trait]
#[outline_futures]
impl TableProvider for CachedTable {
    fn schema(&self) -> SchemaRef {
        Arc::clone(self.0.query.schema().inner())
    }

    fn table_type(&self) -> TableType {
        TableType::View
    }

    /// Rows that one task has made in their order count as few, so that they are read in it.
    fn statistics(&self) -> Option<Statistics> {
        self.0.maker.config().get_extension::<firesteel_operators::InOrder>()?;
        Some(Statistics::new_unknown(&self.schema()).with_total_byte_size(Precision::Inexact(0)))
    }

    async fn scan(
        &self,
        state: &dyn Session,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> DfResult<Arc<dyn ExecutionPlan>> {
        match self.kept() {
            Some(kept) => kept.scan(state, projection, filters, limit).await,
            None => ViewTable::new(self.0.query.clone(), None).scan(state, projection, filters, limit).await,
        }
    }
}

/// The cached tables whose rows a query needs.
fn read_by(query: &LogicalPlan) -> DfResult<Vec<CachedTable>> {
    let mut tables: Vec<CachedTable> = Vec::new();
    query.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node
            && let Ok(provider) = source_as_provider(&scan.source)
            && let Some(table) = as_cached(&provider)
            && !table.is_retired()
            && !tables.iter().any(|known| Arc::ptr_eq(&known.0, &table.0))
        {
            tables.push(table.clone());
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(tables)
}

/// Whether the optimizer removes every scan of the table, as in `true OR id IN (SELECT … FROM table)`.
async fn is_optimized_away(ctx: &SessionContext, query: &LogicalPlan, table: &CachedTable) -> DfResult<bool> {
    // By name, because the optimizer wraps the tables that it has measured.
    let is_of_table =
        |scan: &TableScan| source_as_provider(&scan.source).is_ok_and(|source| table.is(&source));
    let names = scanned_names(query, is_of_table)?;

    let Improved { plan, shared, .. } = optimized(&ctx.state(), query, Sharing::Required, None).await?;
    for plan in shared.iter().map(|part| &part.plan).chain([&plan]) {
        if !scanned_names(plan, |_| true)?.is_disjoint(&names) {
            return Ok(false);
        }
    }
    Ok(true)
}

fn scanned_names(
    query: &LogicalPlan,
    counts: impl Fn(&TableScan) -> bool,
) -> DfResult<BTreeSet<TableReference>> {
    let mut names = BTreeSet::new();
    query.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node
            && counts(scan)
        {
            names.insert(scan.table_name.clone());
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(names)
}

/// Makes the cached tables that `query` reads, and calls `run`. It does both again after a table was lost, if `may_repeat`.
pub(crate) async fn with_cached_tables<T, F: Future<Output = Result<T, RunError>>>(
    backend: &impl Backend,
    ctx: &SessionContext,
    query: &LogicalPlan,
    job: u32,
    run: impl Fn() -> F,
    may_repeat: impl Fn() -> bool,
) -> Result<T, RunError> {
    let mut reading = Reading::of(query)?;
    loop {
        reading.begin(backend, ctx, job).await?;
        let error = match run().await {
            Ok(done) => return Ok(done),
            Err(error) => error,
        };
        if !(may_repeat() && reading.may_pass(&error).await) {
            return Err(error);
        }
    }
}

/// The cached tables that a query reads, in place as long as this lives.
struct Reading<'a> {
    query: &'a LogicalPlan,
    tables: Vec<CachedTable>,
    /// The rows of each that the query reads. Other statements may replace them meanwhile; held, they stay.
    rows: Vec<Option<Arc<dyn KeptResult>>>,
    again: u32,
}

impl<'a> Reading<'a> {
    fn of(query: &'a LogicalPlan) -> DfResult<Self> {
        Ok(Self { query, tables: read_by(query)?, rows: Vec::new(), again: 0 })
    }

    /// Makes those that are missing. One that fails does not fail a query which turns out not to read it.
    async fn begin<B: Backend>(
        &mut self,
        backend: &B,
        ctx: &SessionContext,
        job: u32,
    ) -> Result<(), RunError> {
        // What is lost need not be kept while it is made again.
        self.rows.clear();
        for table in self.tables.iter().filter(|table| !table.is_filled()) {
            if let Err(error) = make(backend, table, job).await
                && !is_optimized_away(ctx, self.query, table).await.unwrap_or(false)
            {
                return Err(error);
            }
        }
        self.rows = self.tables.iter().map(CachedTable::kept).collect();
        Ok(())
    }

    /// Whether the query that failed with `error` may succeed when it runs again: one of its tables got lost.
    async fn may_pass(&mut self, error: &RunError) -> bool {
        if self.again >= RECOMPUTATIONS_MAX || !error.may_be_a_lost_table() {
            return false;
        }
        let mut retry = false;
        let failure = error.to_string();
        for (table, read) in self.tables.iter().zip(&self.rows) {
            retry |= match (table.kept(), read) {
                (Some(now), Some(read)) if Arc::ptr_eq(&now, read) => now.look_after(&failure).await,
                (None, None) => false,
                _ => true,
            };
        }
        if retry {
            self.again += 1;
            tracing::warn!("a cached table was lost, so the statement runs again ({}): {error}", self.again);
        }
        retry
    }
}

/// Makes the rows of a table, unless another statement has just done it.
async fn make<B: Backend>(backend: &B, table: &CachedTable, job: u32) -> Result<(), RunError> {
    let _making = table.0.making.lock().await;
    if table.is_filled() {
        return Ok(());
    }
    // What is there of an earlier time goes first: there may not be room for both. Without its lost rows, a scan of a
    // checkpoint would compute others that nobody compares.
    if table.0.final_columns.get().is_none() {
        table.invalidate();
    }
    let (name, query) = (&table.0.name, &table.0.query);
    let ctx = &table.making_context();
    // A cached table may read others.
    let mut reading = Reading::of(query)?;
    let kept = loop {
        Box::pin(reading.begin(backend, ctx, job)).await?;
        match backend.keep(ctx, name, query, table.schema(), job).await {
            Ok(kept) => break kept,
            Err(error) if reading.may_pass(&error).await => {}
            Err(error) => return Err(error),
        }
    };
    if !table.0.fingerprint.get_or_init(|| kept.fingerprint).matches(kept.fingerprint, kept.rows) {
        return Err(CacheError::Irreplaceable(name.clone()).into());
    }
    table.0.computations.fetch_add(1, Ordering::SeqCst);
    *lock(&table.0.rows) = Rows::Kept(kept.result);
    lock(&table.0.inputs).clear();
    Ok(())
}
