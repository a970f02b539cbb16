//! Cached tables of a session: which names have one, what it was made from, and when it has to be made again.
//!
//! A cached table takes the place of the table or view of its name. Where its rows are, and whether they are still there, is
//! the [`Backend`]'s business ([`KeptResult`]); here it is only known that there are some. Without, it is what it was made
//! from, so that nothing that is planned in between is wrong.

use crate::error::RunError;
use crate::session::backend::Backend;
use crate::sql::script::CacheStatement;
use crate::sql::statement::logical_plan;
use arrow::datatypes::SchemaRef;
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::stats::{Precision, Statistics};
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::common::{Constraints, ResolvedTableReference, TableReference};
use datafusion::datasource::ViewTable;
use datafusion::datasource::listing::ListingTableUrl;
use datafusion::datasource::{TableType, source_as_provider};
use datafusion::error::Result as DfResult;
use datafusion::execution::SessionState;
use datafusion::logical_expr::dml::InsertOp;
use datafusion::logical_expr::{CreateView, DdlStatement, Expr, LogicalPlan};
use datafusion::logical_expr::{LogicalPlanBuilder, TableSource, cast};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::prelude::SessionContext;
use datafusion::sql::parser::Statement;
use datafusion::sql::planner::object_name_to_table_reference;
use datafusion::sql::sqlparser::ast::Statement as SqlStatement;
use firesteel_macros::outline_futures;
use firesteel_runtime::panics::lock;
use firesteel_runtime::plans::optimized::{Improved, Sharing, optimized};
use firesteel_runtime::tables::table::FileTable;
use firesteel_runtime::tasks::Fingerprint;
use firesteel_sources::table::FormatTable;
use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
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
    /// As it is stored.
    pub bytes: u64,
    /// Of the [`FingerprintColumns`], if the query's session has named any.
    pub fingerprint: Fingerprint,
}

/// An extension of a session's configuration: so many of the kept rows' first columns make their fingerprint.
#[derive(Debug, Clone, Copy)]
pub struct FingerprintColumns(pub usize);

/// What cannot be done with cached tables.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CacheError {
    #[error(
        "there is no table or view {0} to cache\nhint: create it first, or name the rows: CACHE TABLE {0} AS SELECT …"
    )]
    Unknown(TableReference),
    #[error(
        "{0} is in the warehouse, and is cached only under a name of the session\nhint: CACHE TABLE hot AS SELECT * FROM {0}"
    )]
    Stored(TableReference),
    #[error(
        "{0} exists already\nhint: CACHE TABLE {0} caches it as it is; choose another name for the rows of a query"
    )]
    Exists(TableReference),
    #[error("{table} is not cached\nhint: {hint}; UNCACHE TABLE IF EXISTS is content with that")]
    NotCached { table: TableReference, hint: String },
    #[error(
        "{0} reads the session's own catalog, which is not cached\nhint: leave it as it is, or use CREATE VIEW"
    )]
    Catalog(String),
    #[error(
        "the rows of {0} are lost with a worker, and computing them again has given others: its query is nondeterministic or depends \
         on the order of rows, or its sources have changed\nhint: make the checkpoint again; rows that have to outlast a worker belong in a table"
    )]
    Irreplaceable(String),
}

/// The cached tables of a session.
#[derive(Debug, Default)]
pub struct CachedTables {
    tables: Mutex<BTreeMap<ResolvedTableReference, CachedTable>>,
}

/// Stands in the catalog for the table or view that it caches.
#[derive(Debug, Clone)]
pub struct CachedTable(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    /// As the user wrote it.
    name: TableReference,
    /// What that meant then: the session's defaults may change.
    key: ResolvedTableReference,
    original: Arc<dyn TableProvider>,
    /// All rows of the original.
    query: LogicalPlan,
    /// The tables that the query reads.
    sources: BTreeSet<ResolvedTableReference>,
    /// The session that makes the rows, if not that of the query which needs them.
    maker: Option<SessionState>,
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
    /// The rows of a query, in no catalog: made when a plan that scans them first runs.
    pub fn of(name: &str, query: LogicalPlan, maker: &SessionContext) -> DfResult<Arc<OwnedTable>> {
        // Planning may choose views for text; the table has the types that it promises.
        let promised = query.schema().iter().map(|(table, field)| {
            cast(Expr::from((table, field)), field.data_type().clone()).alias(format!("{}'", field.name()))
        });
        let query = LogicalPlanBuilder::from(query.clone()).project(promised)?.build()?;
        let name = TableReference::bare(name);
        let inputs = read_by(&query)?.iter().filter_map(|table| table.0.owner.upgrade()).collect();

        let inner = |owner: &Weak<OwnedTable>| Inner {
            key: Resolve::new(maker).of(&name),
            name,
            original: Arc::new(ViewTable::new(query.clone(), None)),
            query,
            sources: BTreeSet::new(),
            maker: Some(maker.state()),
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

    /// `reader` is the session that needs the rows.
    fn making_context(&self, reader: &SessionContext) -> SessionContext {
        let Some(mut maker) = self.0.maker.clone() else { return reader.clone() };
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
        self.0.original.schema()
    }

    fn constraints(&self) -> Option<&Constraints> {
        self.0.original.constraints()
    }

    fn table_type(&self) -> TableType {
        self.0.original.table_type()
    }

    /// Rows that one task has made in their order count as few, so that they are read in it.
    fn statistics(&self) -> Option<Statistics> {
        self.0.maker.as_ref()?.config().get_extension::<firesteel_operators::InOrder>()?;
        Some(Statistics::new_unknown(&self.schema()).with_total_byte_size(Precision::Inexact(0)))
    }

    fn get_table_definition(&self) -> Option<&str> {
        self.0.original.get_table_definition()
    }

    fn get_column_default(&self, column: &str) -> Option<&Expr> {
        self.0.original.get_column_default(column)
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
            None => self.0.original.scan(state, projection, filters, limit).await,
        }
    }

    async fn insert_into(
        &self,
        state: &dyn Session,
        input: Arc<dyn ExecutionPlan>,
        op: InsertOp,
    ) -> DfResult<Arc<dyn ExecutionPlan>> {
        self.0.original.insert_into(state, input, op).await
    }
}

/// The cached tables whose rows a query needs; to be explained it needs none.
fn read_by(query: &LogicalPlan) -> DfResult<Vec<CachedTable>> {
    let mut tables: Vec<CachedTable> = Vec::new();
    if matches!(query, LogicalPlan::Explain(_)) {
        return Ok(tables);
    }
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
    let resolve = Resolve::new(ctx);
    let mut names = BTreeSet::new();
    query.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node
            && source_as_provider(&scan.source).is_ok_and(|provider| table.is(&provider))
        {
            names.insert(resolve.of(&scan.table_name));
        }
        Ok(TreeNodeRecursion::Continue)
    })?;

    let Improved { plan, shared, .. } = optimized(&ctx.state(), query, Sharing::Required, None).await?;
    for plan in shared.iter().map(|part| &part.plan).chain([&plan]) {
        if !sources(plan, &resolve)?.is_disjoint(&names) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The tables that a query reads.
fn sources(query: &LogicalPlan, resolve: &Resolve) -> DfResult<BTreeSet<ResolvedTableReference>> {
    let mut names = BTreeSet::new();
    query.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node {
            names.insert(resolve.of(&scan.table_name));
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(names)
}

/// The session's defaults for names that are not complete.
struct Resolve {
    catalog: String,
    schema: String,
}

impl Resolve {
    fn new(ctx: &SessionContext) -> Self {
        let options = ctx.copied_config().options().catalog.clone();
        Self { catalog: options.default_catalog, schema: options.default_schema }
    }

    fn of(&self, name: &TableReference) -> ResolvedTableReference {
        name.clone().resolve(&self.catalog, &self.schema)
    }
}

/// The cached tables that a query reads, in place as long as this lives.
pub struct Reading<'a> {
    query: &'a LogicalPlan,
    tables: Vec<CachedTable>,
    /// The rows of each that the query reads. Other statements may replace them meanwhile; held, they stay.
    rows: Vec<Option<Arc<dyn KeptResult>>>,
    again: u32,
}

impl<'a> Reading<'a> {
    pub fn of(query: &'a LogicalPlan) -> DfResult<Self> {
        Ok(Self { query, tables: read_by(query)?, rows: Vec::new(), again: 0 })
    }

    /// Makes those that are missing. One that fails does not fail a query which turns out not to read it.
    pub async fn begin<B: Backend>(
        &mut self,
        backend: &B,
        ctx: &SessionContext,
        job: u32,
    ) -> Result<(), RunError> {
        // What is lost need not be kept while it is made again.
        self.rows.clear();
        for table in self.tables.iter().filter(|table| !table.is_filled()) {
            if let Err(error) = make(backend, ctx, table, job).await
                && !is_optimized_away(ctx, self.query, table).await.unwrap_or(false)
            {
                return Err(error);
            }
        }
        self.rows = self.tables.iter().map(CachedTable::kept).collect();
        Ok(())
    }

    /// Whether the query that failed with `error` may succeed when it runs again: one of its tables got lost.
    pub async fn may_pass(&mut self, error: &RunError) -> bool {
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

/// Makes the rows of a table, and tells how many there are, in how many bytes; `None` if another statement has just done it.
async fn make<B: Backend>(
    backend: &B,
    ctx: &SessionContext,
    table: &CachedTable,
    job: u32,
) -> Result<Option<(u64, u64)>, RunError> {
    let _making = table.0.making.lock().await;
    if table.is_filled() {
        return Ok(None);
    }
    // What is there of an earlier time goes first: there may not be room for both. Without its lost rows, a scan of a
    // checkpoint would compute others that nobody compares.
    if table.0.final_columns.get().is_none() {
        table.invalidate();
    }
    let (name, query, schema) = (table.0.name.to_string(), &table.0.query, table.schema());
    let ctx = &table.making_context(ctx);
    let query = &*crate::catalog::bind(&ctx.state(), query).await?;
    // A cached table may read others.
    let mut reading = Reading::of(query)?;
    let kept = loop {
        Box::pin(reading.begin(backend, ctx, job)).await?;
        match backend.keep(ctx, &name, query, Arc::clone(&schema), job).await {
            Ok(kept) => break kept,
            Err(error) if reading.may_pass(&error).await => {}
            Err(error) => return Err(error),
        }
    };
    if !table.0.fingerprint.get_or_init(|| kept.fingerprint).matches(kept.fingerprint, kept.rows) {
        return Err(CacheError::Irreplaceable(name).into());
    }
    table.0.computations.fetch_add(1, Ordering::SeqCst);
    *lock(&table.0.rows) = Rows::Kept(kept.result);
    lock(&table.0.inputs).clear();
    Ok(Some((kept.rows, kept.bytes)))
}

impl CachedTables {
    /// Carries out a statement and returns what there is to say about it, with the number of rows.
    pub async fn run<B: Backend>(
        &self,
        backend: &B,
        ctx: &SessionContext,
        statement: CacheStatement,
        text: &str,
        job: u32,
    ) -> Result<(String, u64), RunError> {
        self.follow_catalog(ctx).await;
        let named = |name| {
            let normalize = ctx.copied_config().options().sql_parser.enable_ident_normalization;
            object_name_to_table_reference(name, normalize)
        };
        match statement {
            CacheStatement::Cache { table, lazy, query } => {
                let name = named(table)?;
                if let Some(query) = query {
                    if ctx.table_exist(name.clone())? {
                        return Err(CacheError::Exists(name).into());
                    }
                    let query = Statement::Statement(Box::new(SqlStatement::Query(query)));
                    let view = CreateView {
                        name: name.clone(),
                        input: Arc::new(logical_plan(&ctx.state(), query).await?),
                        or_replace: false,
                        definition: Some(text.to_owned()),
                        temporary: false,
                    };
                    ctx.execute_logical_plan(LogicalPlan::Ddl(DdlStatement::CreateView(view))).await?;
                }
                let table = self.enter(ctx, &name).await?;
                if lazy || table.is_filled() {
                    let when =
                        if table.is_filled() { "is cached" } else { "will be cached when it is first read" };
                    return Ok((format!("{name} {when}"), 0));
                }
                let Some((rows, bytes)) = make(backend, ctx, &table, job).await? else {
                    return Ok((format!("{name} is cached"), 0));
                };
                let plural = if rows == 1 { "" } else { "s" };
                Ok((
                    format!(
                        "{name} is cached: {rows} row{plural}, {}",
                        firesteel_common::words::bytes(bytes)
                    ),
                    rows,
                ))
            }
            CacheStatement::Uncache { table, if_exists } => {
                let name = named(table)?;
                let known = lock(&self.tables).remove(&Resolve::new(ctx).of(&name));
                match known {
                    Some(table) => {
                        restore(ctx, &table)?;
                        Ok((format!("{name} is not cached any more"), 0))
                    }
                    None if if_exists => Ok((format!("{name} is not cached"), 0)),
                    None => Err(CacheError::NotCached { table: name, hint: self.hint() }.into()),
                }
            }
            CacheStatement::Clear => {
                let tables = std::mem::take(&mut *lock(&self.tables));
                for table in tables.values() {
                    restore(ctx, table)?;
                }
                let plural = if tables.len() == 1 { " is" } else { "s are" };
                Ok((format!("{} cached table{plural} gone", tables.len()), 0))
            }
        }
    }

    fn hint(&self) -> String {
        let tables = lock(&self.tables);
        let names: Vec<String> = tables.values().map(|table| table.0.name.to_string()).collect();
        match names.is_empty() {
            true => "no table is".to_owned(),
            false => format!("cached are {}", names.join(", ")),
        }
    }

    /// The cached table of this name, which takes the place of what has the name now.
    async fn enter(&self, ctx: &SessionContext, name: &TableReference) -> Result<CachedTable, RunError> {
        let resolved = Resolve::new(ctx).of(name);
        if let Some(known) = lock(&self.tables).get(&resolved) {
            return Ok(known.clone());
        }
        if !ctx.table_exist(name.clone()).unwrap_or(false) {
            let is_stored = crate::catalog::names::is_stored(&ctx.state(), name).await;
            return Err(if is_stored { CacheError::Stored } else { CacheError::Unknown }(name.clone()).into());
        }
        let original = ctx.table_provider(name.clone()).await?;
        let query = ctx.table(name.clone()).await?.into_unoptimized_plan();
        let sources = sources(&query, &Resolve::new(ctx))?;
        let (name, key, rows) = (name.clone(), resolved.clone(), Mutex::default());
        let making = tokio::sync::Mutex::default();
        let table = CachedTable(Arc::new(Inner {
            name,
            key,
            original,
            query,
            sources,
            maker: None,
            final_columns: OnceLock::new(),
            fingerprint: OnceLock::new(),
            rows,
            computations: AtomicU32::default(),
            making,
            owner: Weak::new(),
            inputs: Mutex::default(),
        }));
        replace(ctx, &resolved, Arc::new(table.clone()))?;
        lock(&self.tables).insert(resolved, table.clone());
        Ok(table)
    }

    /// After a statement that may have changed the catalog: what has lost its name, or has another table behind it, is not
    /// cached any more.
    pub async fn follow_catalog(&self, ctx: &SessionContext) {
        let tables: Vec<_> = lock(&self.tables).clone().into_iter().collect();
        for (key, table) in tables {
            let now = ctx.table_provider(TableReference::from(key.clone())).await;
            if !now.is_ok_and(|now| table.is(&now)) {
                lock(&self.tables).remove(&key);
                table.retire();
            }
        }
    }

    /// After a statement that has written to a table or to files: cached tables that come from it are made again when they are next read.
    pub fn written(&self, ctx: &SessionContext, statement: &LogicalPlan) {
        let (mut changed, targets) = match statement {
            LogicalPlan::Dml(dml) => {
                (BTreeSet::from([Resolve::new(ctx).of(&dml.table_name)]), locations(&dml.target))
            }
            LogicalPlan::Copy(copy) => {
                (BTreeSet::new(), Vec::from_iter(ListingTableUrl::parse(&copy.output_url)))
            }
            _ => return,
        };

        let tables = lock(&self.tables).clone();
        for (key, table) in tables.iter().filter(|(_, table)| reads_files_of(&table.0.query, &targets)) {
            table.invalidate();
            changed.insert(key.clone());
        }
        loop {
            let before = changed.len();
            for (key, table) in &tables {
                if !table.0.sources.is_disjoint(&changed) {
                    table.invalidate();
                    changed.insert(key.clone());
                }
            }
            if changed.len() == before {
                return;
            }
        }
    }
}

/// Where the files of a table are.
fn locations(table: &Arc<dyn TableSource>) -> Vec<ListingTableUrl> {
    let Ok(provider) = source_as_provider(table) else { return Vec::new() };
    let provider = as_cached(&provider).map_or(&provider, |cached| &cached.0.original).as_ref() as &dyn Any;

    let paths = provider.downcast_ref::<FormatTable>().map_or(&[][..], FormatTable::paths);
    let parsed = paths.iter().filter_map(|path| ListingTableUrl::parse(path).ok());
    parsed
        .chain(provider.downcast_ref::<FileTable>().into_iter().flat_map(FileTable::locations).cloned())
        .collect()
}

/// Whether a table of the query lies in one of the targets, or one of them in it.
fn reads_files_of(query: &LogicalPlan, targets: &[ListingTableUrl]) -> bool {
    let overlap = |one: &ListingTableUrl, other: &ListingTableUrl| {
        let is_nested =
            one.prefix().prefix_matches(other.prefix()) || other.prefix().prefix_matches(one.prefix());
        is_nested && one.object_store() == other.object_store()
    };

    let search = query.apply_with_subqueries(|node| {
        let LogicalPlan::TableScan(scan) = node else { return Ok(TreeNodeRecursion::Continue) };
        let is_written =
            locations(&scan.source).iter().any(|own| targets.iter().any(|target| overlap(own, target)));
        Ok(if is_written { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
    });
    search.map_or(true, |end| end == TreeNodeRecursion::Stop)
}

fn restore(ctx: &SessionContext, table: &CachedTable) -> DfResult<()> {
    table.retire();
    replace(ctx, &table.0.key, Arc::clone(&table.0.original))
}

fn replace(
    ctx: &SessionContext,
    key: &ResolvedTableReference,
    provider: Arc<dyn TableProvider>,
) -> DfResult<()> {
    let name = TableReference::from(key.clone());
    ctx.deregister_table(name.clone())?;
    ctx.register_table(name, provider)?;
    Ok(())
}
