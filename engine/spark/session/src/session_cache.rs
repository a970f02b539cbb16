//! What a session remembers between its queries: files that it has looked at, and cached rows.

use crate::cache_target::CacheTarget;
use crate::catalog::{Binding, BoundRead, Table};
use crate::connector::Connectors;
use crate::context::StatementContext;
use crate::engine::{Cache, Query};
use crate::errors::of_engine;
use datafusion::datasource::provider_as_source;
use datafusion::logical_expr::{LogicalPlan, LogicalPlanBuilder};
use firesteel_sources::catalog::TableMetadata;
use firesteel_spark_plans::{Rows, is_small};
use firesteel_spark_tree::{Condition, Node, Relation};
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};

/// Of so many `spark.read`s the files and columns are remembered.
const READS_MAX: usize = 256;

#[derive(Debug, Clone, Copy)]
pub struct StorageLevel {
    pub use_disk: bool,
    pub use_memory: bool,
    pub use_off_heap: bool,
    pub deserialized: bool,
    pub replication: i32,
}

/// Whatever level is asked for, rows are on the workers' disks, and in memory while there is room.
pub const MEMORY_AND_DISK: StorageLevel = StorageLevel {
    use_disk: true,
    use_memory: true,
    use_off_heap: false,
    deserialized: true,
    replication: 1,
};

/// What can be cached.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// By the client's number.
    DataFrame(i64),
    /// By [`crate::catalog::Table::subject`].
    Table(String),
    /// Streaming queries share the cache, and each may have its own view of one name.
    View {
        name: String,
        binding: u64,
    },
    Checkpoint(String),
}

/// Which cached DataFrames a query reads from their caches.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FrameCaches {
    All,
    /// Those that `CACHE TABLE` has named.
    OfViews,
    None,
}

struct Cached {
    level: StorageLevel,
    /// There once a query has named it, with the files that it comes from.
    rows: Option<(Arc<dyn Cache>, Vec<String>)>,
    /// What the catalog said of the table when it was last named.
    table: Option<TableMetadata>,
    origin: Origin,
    /// Of a view that looks its names up anew for each query: what they last meant.
    last_lookup: Option<Arc<Binding>>,
    /// What `CACHE TABLE` has named. If that is dropped, so is the cache.
    named_as: Option<Subject>,
    /// See [`CacheTarget::table`].
    same_as: Option<Subject>,
}

impl Cached {
    fn reads_table(&self, subject: &Subject) -> bool {
        self.binding().is_some_and(|binding| {
            binding.depends_on(|inputs| inputs.tables.values().any(|bound| bound.table.subject() == *subject))
        })
    }

    fn binding(&self) -> Option<Arc<Binding>> {
        match (&self.last_lookup, &self.origin) {
            (None, Origin::Query(binding)) => binding.upgrade(),
            (last, _) => last.clone(),
        }
    }
}

/// What the cached rows belong to. They go when nothing can name that any more.
enum Origin {
    Unknown,
    Query(Weak<Binding>),
    Checkpoint(Weak<Rows>),
}

#[derive(Default)]
pub struct SessionCache {
    /// By the client's numbers. A plain client sends its `spark.read` again with each action, and `inferSchema` reads all rows.
    reads: VecDeque<(i64, BoundRead)>,
    cached: BTreeMap<Subject, Cached>,
}

impl SessionCache {
    pub fn read(&self, plan_id: i64, node: &Node) -> Option<BoundRead> {
        self.reads
            .iter()
            .find(|(id, read)| *id == plan_id && read.node == *node)
            .map(|(_, read)| read.clone())
    }

    pub fn has_read(&mut self, plan_id: i64, read: BoundRead) {
        self.reads.truncate(READS_MAX - 1);
        self.reads.push_front((plan_id, read));
    }

    /// Files below `directory` have changed: as in Spark, what is cached lists and reads them again.
    /// A checkpoint stays what it was.
    pub fn changed(&mut self, directory: &str) {
        let directory = directory.trim_end_matches('/');
        let is_below = |file: &String| lies_in(file, directory);
        // Without files, it may be of a directory that was empty.
        let is_touched = |files: &[String]| files.is_empty() || files.iter().any(is_below);
        self.reads.retain(|(_, read)| !is_touched(&read.files));
        for (subject, cached) in &mut self.cached {
            let binding = cached.binding();
            if let Some(binding) = &binding {
                // The files of the cached rows say nothing of a table or a directory that had none.
                let is_stale = binding.depends_on(|inputs| inputs.roots().any(|root| is_below(&root)));

                // Spark compares the paths that were given to the reader, so a write into one partition refreshes nothing.
                let is_inside_a_root =
                    || binding.depends_on(|inputs| inputs.roots().any(|root| lies_in(directory, &root)));
                if !is_stale && is_inside_a_root() {
                    continue;
                }

                binding.refresh(&is_touched);
                cached.rows.take_if(|_| is_stale);
            }
            cached.rows.take_if(|(_, files)| match subject {
                Subject::Checkpoint(_) => false,
                Subject::Table(_) if binding.is_none() => is_touched(files),
                _ => files.iter().any(is_below),
            });
        }
    }

    /// `REFRESH TABLE`: others may have changed files.
    pub fn refresh(&mut self, subject: &Subject) {
        self.reads.clear();
        self.cached.entry(subject.clone()).and_modify(|cached| cached.rows = None);

        self.invalidate(|cached| cached.reads_table(subject));
    }

    /// The table's cache goes, and those above it.
    pub(crate) fn refresh_table(&mut self, table: &Table) {
        let target = CacheTarget::of_table(table);
        if let Some(own) = &target.binding {
            own.refresh(&|_| true);
            self.invalidate(|cached| cached.binding().is_some_and(|binding| binding.includes(own.id)));
        }
        target.subjects().for_each(|subject| self.refresh(subject));
    }

    fn invalidate(&mut self, is_stale: impl Fn(&Cached) -> bool) {
        for cached in self.cached.values_mut() {
            if is_stale(cached) {
                cached.rows = None;
            }
        }
    }

    pub fn persist(&mut self, subject: Subject, level: StorageLevel) {
        self.cached.entry(subject).or_insert(Cached {
            level,
            rows: None,
            table: None,
            origin: Origin::Unknown,
            last_lookup: None,
            named_as: None,
            same_as: None,
        });
    }

    pub fn persist_target(&mut self, target: &CacheTarget, level: StorageLevel) {
        self.persist(target.subject.clone(), level);
        if let (Some(cached), Some(binding)) = (self.cached.get_mut(&target.subject), &target.binding) {
            cached.origin = Origin::Query(Arc::downgrade(binding));
            cached.same_as.clone_from(&target.table);
        }
    }

    /// `CACHE TABLE`
    pub(crate) fn persist_table(&mut self, table: &Table) {
        let target = CacheTarget::of_table(table);
        if !self.cached.contains_key(&target.subject) {
            self.persist_target(&target, MEMORY_AND_DISK);
            self.cached.entry(target.subject).and_modify(|cached| cached.named_as = Some(table.subject()));
        }
    }

    /// The rows of a view are computed again if anything below it has been redefined.
    /// Returns whether the cache serves this lookup: it does not serve a DataFrame from before that.
    pub(crate) fn follow_view(&mut self, subject: &Subject, lookup: &Arc<Binding>, is_new: bool) -> bool {
        let Some(cached) = self.cached.get_mut(subject) else { return false };
        let differs =
            cached.last_lookup.as_ref().is_some_and(|last| last.definitions() != lookup.definitions());
        if differs && !is_new {
            return false;
        }

        cached.rows.take_if(|_| differs);
        cached.last_lookup = Some(Arc::clone(lookup));
        true
    }

    pub fn is_held_by(&mut self, subject: &Subject, checkpoint: &Arc<Rows>) {
        if let Some(cached) = self.cached.get_mut(subject) {
            cached.origin = Origin::Checkpoint(Arc::downgrade(checkpoint));
        }
    }

    pub fn drop_unreachable(&mut self) {
        self.cached.retain(|_, cached| match &cached.origin {
            Origin::Unknown => true,
            Origin::Query(binding) => binding.strong_count() > 0,
            Origin::Checkpoint(rows) => rows.strong_count() > 0,
        });
    }

    /// The rows of a table that has been replaced or altered, by whichever application, are read again.
    pub fn follow(&mut self, subject: &Subject, table: &TableMetadata) {
        if let Some(cached) =
            self.cached.get_mut(subject).filter(|cached| cached.table.as_ref() != Some(table))
        {
            (cached.rows, cached.table) = (None, Some(table.clone()));
            cached.last_lookup = None;
        }
    }

    pub fn unpersist(&mut self, subject: &Subject) {
        self.cached.retain(|own, cached| own != subject && cached.named_as.as_ref() != Some(subject));
    }

    pub fn unpersist_target(&mut self, target: &CacheTarget) {
        for subject in target.subjects() {
            self.unpersist(subject);
        }

        // Two DataFrames of a SQL view may have found different views below it.
        let definitions = |binding: Option<Arc<Binding>>| binding.map(|binding| binding.definitions());
        let is_same = |cached: &Cached| match &target.table {
            Some(_) => {
                cached.same_as == target.table
                    && definitions(cached.binding()) == definitions(target.binding.clone())
            }
            None => cached.same_as.as_ref() == Some(&target.subject),
        };
        self.cached.retain(|_, cached| !is_same(cached));
    }

    /// `UNCACHE TABLE`. Of a stored table it also reaches the caches above.
    pub(crate) fn unpersist_table(&mut self, table: &Table) {
        self.unpersist_target(&CacheTarget::of_table(table));
        if !table.is_temporary() {
            self.cached.retain(|_, cached| !cached.reads_table(&table.subject()));
        }
    }

    /// A DataFrame that is registered again keeps the cache of its view.
    pub(crate) fn hand_over(&mut self, old: &Table, new: &Table) {
        if let Some(cached) = self.cached.get_mut(&CacheTarget::of_table(new).subject)
            && cached.named_as == Some(old.subject())
        {
            cached.named_as = Some(new.subject());
        }
    }

    pub fn clear_cache(&mut self) {
        self.cached.retain(|subject, _| matches!(subject, Subject::Checkpoint(_)));
    }

    /// See [`Cache::make_final`].
    pub fn make_final(&self, subject: &Subject, columns: usize) {
        if let Some((cache, _)) = self.cached.get(subject).and_then(|cached| cached.rows.as_ref()) {
            cache.make_final(columns);
        }
    }

    pub fn level(&self, subject: &Subject) -> Option<StorageLevel> {
        self.cached.get(subject).map(|cached| cached.level)
    }

    /// The files that a plan reads, also by way of cached rows. A checkpoint has cut that tie.
    fn files_of(&self, plan: &LogicalPlan, connectors: Connectors) -> datafusion::error::Result<Vec<String>> {
        let mut files = Vec::new();
        for connector in connectors.all() {
            files.extend(connector.scanned_addresses(plan)?);
        }
        plan.apply_with_subqueries(|node| {
            if let LogicalPlan::TableScan(scan) = node {
                let read = self.cached.iter().find(|(subject, _)| subject.name() == scan.table_name.table());
                files.extend(
                    read.filter(|(subject, _)| !matches!(subject, Subject::Checkpoint(_)))
                        .and_then(|(_, cached)| cached.rows.as_ref())
                        .into_iter()
                        .flat_map(|(_, files)| files.clone()),
                );
            }
            Ok(datafusion::common::tree_node::TreeNodeRecursion::Continue)
        })?;
        Ok(files)
    }
}

fn lies_in(path: &str, directory: &str) -> bool {
    let rest = path.strip_prefix(directory.trim_end_matches('/'));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl Subject {
    /// For the web UI. A DataFrame has no name, so it is called after the directory of its first file.
    fn title(&self, files: &[String]) -> String {
        let directory =
            files.first().and_then(|file| file.rsplit('/').skip(1).find(|part| !part.contains('=')));
        match (self, directory) {
            (Self::DataFrame(_), Some(directory)) => format!("DataFrame from {directory}"),
            _ => self.name(),
        }
    }

    fn name(&self) -> String {
        match self {
            Self::DataFrame(number) => format!("DataFrame {number}"),
            Self::Table(name) | Self::View { name, .. } => format!("table {name}"),
            Self::Checkpoint(id) => format!("checkpoint {id}"),
        }
    }
}

pub(crate) type CachedScan = (LogicalPlan, Arc<dyn Cache>);

impl StatementContext<'_> {
    /// The same rows, from the cache if the subject has one.
    pub fn cached(&self, subject: &Subject, rows: Rows) -> Result<Rows, Condition> {
        if self.analysis.is_some() {
            return Ok(rows);
        }
        if let Subject::DataFrame(plan_id) = subject
            && self.frame_caches == FrameCaches::All
            && self.is_pinned(*plan_id)
        {
            return self.pinned(*plan_id, rows);
        }

        let mut remembered = self.session.cache();
        let Some(cached) = remembered.cached.get(subject) else { return Ok(rows) };
        let reads_frame = match self.frame_caches {
            FrameCaches::All => true,
            FrameCaches::OfViews => cached.named_as.is_some(),
            FrameCaches::None => false,
        };
        if matches!(subject, Subject::DataFrame(_)) && !reads_frame {
            return Ok(rows);
        }
        if rows.stream().is_some() {
            return Err(Condition::unsupported("cache() of a streaming DataFrame")
                .instead("cache() of a batch in foreachBatch"));
        }
        let known = cached.rows.as_ref().map(|(cache, _)| cache.table());
        let shown = cached.named_as.clone().unwrap_or_else(|| subject.clone());
        let mut keep = |plan: LogicalPlan| {
            let types = |schema: &arrow::datatypes::Schema| {
                schema.fields().iter().map(|field| field.data_type().clone()).collect::<Vec<_>>()
            };
            let table =
                match known.clone().filter(|table| types(&table.schema()) == types(plan.schema().as_arrow()))
                {
                    Some(table) => table,
                    None => {
                        let files = remembered.files_of(&plan, self.connectors())?;
                        let cache = self.engine.cache(
                            &shown.title(&files),
                            Query { in_order: is_small(&plan, &self.functions.conf), plan },
                        )?;
                        let table = cache.table();
                        remembered
                            .cached
                            .entry(subject.clone())
                            .and_modify(|cached| cached.rows = Some((cache, files)));
                        table
                    }
                };
            let name = datafusion::common::TableReference::bare(subject.name());
            LogicalPlanBuilder::scan(name, provider_as_source(table), None)?.build()
        };
        rows.cached(&self.functions.conf, |plan| keep(plan).map_err(|error| of_engine(&error)))
    }

    /// A scan of a plan's rows, which the first query stores and which stay until the cache is dropped.
    pub fn cached_scan(&self, name: &str, plan: LogicalPlan) -> Result<CachedScan, Condition> {
        let query = Query { in_order: is_small(&plan, &self.functions.conf), plan };
        let scanned = self.engine.cache(name, query).and_then(|cache| {
            let name = datafusion::common::TableReference::bare(name);
            Ok((LogicalPlanBuilder::scan(name, provider_as_source(cache.table()), None)?.build()?, cache))
        });
        scanned.map_err(|error| of_engine(&error))
    }

    /// Has cached rows made now: any query that reads them does.
    pub fn fill(&self, relation: Relation) -> Result<(), Condition> {
        let limit = firesteel_spark_tree::Expression::Literal(firesteel_spark_tree::Literal::Integer(1));
        let first = firesteel_spark_tree::Node::Limit { input: Box::new(relation), limit };
        let resolved = self.resolve(&first.into())?;
        self.collect(&resolved)?;
        self.report_at_end(&resolved.observed)?;
        Ok(())
    }
}
