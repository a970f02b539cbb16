//! What the names in a DataFrame or a view meant when it was made.
//!
//! A bound query is resolved anew by each action, so that it sees caches, the rows of tables and the time as they are then. Everything
//! else that the resolver asks for is answered as it was the first time.

use super::{MemoryTable, Table};
use crate::cache_target::CacheTarget;
use crate::errors::{DEPTH_MAX, too_deep};
use arrow::array::RecordBatch;
use firesteel_sources::catalog::TableMetadata;
use firesteel_spark_files::address_of;
use firesteel_spark_plans::Rows;
use firesteel_spark_tree::{Condition, Field, Node, PythonFunction, Relation, SqlConf};
use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Spark reads the settings that begin so when a query runs, not when it is analysed.
const READ_AT_RUN_TIME: [&str; 7] = [
    "spark.executorEnv.",
    "spark.sql.adaptive.",
    "spark.sql.execution.",
    "spark.sql.files.",
    "spark.sql.legacy.timeParserPolicy",
    "spark.sql.mapKeyDedupPolicy",
    "spark.sql.shuffle.",
];

#[derive(Debug, Clone)]
pub struct BoundQuery {
    pub relation: Arc<Relation>,
    pub binding: Arc<Binding>,
}

/// What a client holds by an id.
#[derive(Debug, Clone)]
pub enum CachedRelation {
    DataFrame(BoundQuery),
    Checkpoint(Arc<Rows>),
    /// The table of a memory sink.
    Memory(Arc<MemoryTable>),
}

#[derive(Debug)]
pub struct Binding {
    /// Random. It names the binding, and the seeds of its random functions follow from it.
    pub id: u64,
    pub conf: SqlConf,
    pub database: String,
    /// In a SQL view: the names that meant stored tables when it was created. No later temporary view hides them.
    stored_names: BTreeSet<Vec<String>>,
    /// How many bound queries lie below it, on the longest path.
    depth: AtomicUsize,
    inputs: Mutex<Inputs>,
}

#[derive(Debug, Default)]
pub struct Inputs {
    /// By their names in lower case.
    pub tables: BTreeMap<Vec<String>, BoundTable>,
    pub relations: BTreeMap<String, CachedRelation>,
    pub reads: Vec<BoundRead>,
    /// Of the paths that it reads, in whichever format.
    pub addresses: BTreeSet<String>,
    /// The results of the queries that the resolver has run, in their order: the values of a pivot.
    pub fetched: BTreeMap<usize, Vec<RecordBatch>>,
    /// Of the bodies of SQL functions, in the order of their calls.
    pub calls: BTreeMap<u64, Arc<Binding>>,
    /// The functions and variables that it uses.
    objects: Vec<DefinitionId>,
    /// See [`Binding::remember`].
    others: BTreeMap<(&'static str, String), Box<dyn Any + Send>>,
}

#[derive(Debug, Clone)]
pub struct BoundTable {
    pub table: Arc<Table>,
    /// Of the query, if it is a view.
    pub binding: Arc<Binding>,
}

/// Tells a table, view, function or variable from what had its name before.
#[derive(Debug, Clone, PartialEq)]
pub enum DefinitionId {
    /// The id of a binding.
    Temporary(Option<u64>),
    Stored(Box<TableMetadata>),
    Python(Arc<PythonFunction>),
    /// A SQL function or a variable, as it prints.
    Sql(String),
}

impl DefinitionId {
    fn of(table: &Table) -> Self {
        let Some(metadata) = table.metadata() else {
            return Self::Temporary(CacheTarget::of_table(table).binding.map(|binding| binding.id));
        };
        Self::Stored(Box::new(TableMetadata {
            comment: None,
            properties: BTreeMap::new(),
            ..metadata.clone()
        }))
    }
}

/// The files that a `spark.read` has found.
#[derive(Debug, Clone)]
pub struct BoundRead {
    pub node: Node,
    pub rows: Rows,
    pub schema: Vec<Field>,
    pub files: Arc<[String]>,
    /// What `rows` was planned with. `None` after a refresh: the files are listed again.
    pub conf: Option<SqlConf>,
}

impl Binding {
    pub fn new(conf: SqlConf, database: String) -> Arc<Self> {
        Self::with_stored_names(conf, database, BTreeSet::new())
    }

    fn with_stored_names(conf: SqlConf, database: String, stored_names: BTreeSet<Vec<String>>) -> Arc<Self> {
        let (high, low) = uuid::Uuid::new_v4().as_u64_pair();
        Arc::new(Self {
            id: high ^ low,
            conf,
            database,
            stored_names,
            depth: AtomicUsize::new(0),
            inputs: Mutex::default(),
        })
    }

    /// One with the same settings and database that has not looked anything up.
    pub fn unbound(&self) -> Arc<Self> {
        let inputs = self.inputs();
        let stored = inputs.tables.iter().filter(|(_, bound)| !bound.table.is_temporary());
        let stored_names = stored.map(|(name, _)| name).chain(&self.stored_names).cloned().collect();
        Self::with_stored_names(self.conf.clone(), self.database.clone(), stored_names)
    }

    pub fn means_stored_table(&self, name: &[String]) -> bool {
        self.stored_names.contains(&table_key(name))
    }

    /// Hold it for one lookup or change only: other threads resolve the same query.
    pub fn inputs(&self) -> MutexGuard<'_, Inputs> {
        self.inputs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// What `look_up` gave when it was first asked for this kind and name.
    pub fn remember<T: Clone + Send + 'static>(
        &self,
        kind: &'static str,
        name: &str,
        look_up: impl FnOnce() -> T,
    ) -> T {
        let key = (kind, name.to_owned());
        let known = self.inputs().others.get(&key).and_then(|known| known.downcast_ref::<T>().cloned());
        known.unwrap_or_else(|| {
            let found = look_up();
            self.inputs().others.insert(key, Box::new(found.clone()));
            found
        })
    }

    pub fn depth(&self) -> usize {
        self.depth.load(Ordering::Relaxed)
    }

    /// Notes that its query reads that of `input`. Fails if the two together are too deep.
    pub fn reads_from(&self, input: &Self) -> Result<(), Condition> {
        if input.depth() >= DEPTH_MAX {
            return Err(too_deep());
        }
        self.depth.fetch_max(input.depth() + 1, Ordering::Relaxed);
        Ok(())
    }

    /// Makes the reads below it whose files `is_affected` picks list them again.
    pub fn refresh(self: &Arc<Self>, is_affected: &dyn Fn(&[String]) -> bool) {
        self.visit(|inputs| {
            inputs.reads.iter_mut().filter(|read| is_affected(&read.files)).for_each(|read| read.conf = None);
        });
    }

    /// Whether this holds for its own inputs, or for those of a query below it.
    pub fn depends_on(self: &Arc<Self>, is_it: impl Fn(&Inputs) -> bool) -> bool {
        let mut found = false;
        self.visit(|inputs| found |= is_it(inputs));
        found
    }

    /// Those that it names, or a query below it does.
    pub(crate) fn stored_tables(self: &Arc<Self>) -> Vec<crate::session_cache::Subject> {
        let mut found = Vec::new();
        self.visit(|inputs| {
            let stored = inputs.tables.values().filter(|bound| !bound.table.is_temporary());
            found.extend(stored.map(|bound| bound.table.subject()));
        });
        found
    }

    /// Whether it is the binding of this id, or lies above it.
    pub fn includes(self: &Arc<Self>, id: u64) -> bool {
        self.id == id || self.depends_on(|inputs| inputs.bindings().any(|below| below.id == id))
    }

    pub fn note_object(&self, id: DefinitionId) {
        let objects = &mut self.inputs().objects;
        if !objects.contains(&id) {
            objects.push(id);
        }
    }

    /// Of all that it names, or a query below it does.
    pub fn definitions(self: &Arc<Self>) -> Vec<DefinitionId> {
        let mut tables = Vec::new();
        let mut found = Vec::new();
        self.visit(|inputs| {
            tables.extend(inputs.tables.values().map(|bound| Arc::clone(&bound.table)));
            found.extend_from_slice(&inputs.objects);
        });

        found.extend(tables.iter().map(|table| DefinitionId::of(table)));
        found
    }

    fn visit(self: &Arc<Self>, mut each: impl FnMut(&mut Inputs)) {
        let (mut waiting, mut seen) = (vec![Arc::clone(self)], BTreeSet::new());
        while let Some(binding) = waiting.pop() {
            if seen.insert(binding.id) {
                let mut inputs = binding.inputs();
                each(&mut inputs);
                waiting.extend(inputs.bindings().cloned());
            }
        }
    }
}

/// The key of a name in [`Inputs::tables`].
pub(crate) fn table_key(name: &[String]) -> Vec<String> {
    name.iter().map(|part| part.to_lowercase()).collect()
}

impl Inputs {
    pub fn table(&self, name: &[String]) -> Option<&BoundTable> {
        self.tables.get(&table_key(name))
    }

    /// The addresses of the paths and tables that it reads.
    pub fn roots(&self) -> impl Iterator<Item = String> {
        let tables = self.tables.values().filter_map(|bound| bound.table.files());
        tables.filter_map(|files| address_of(&files.location).ok()).chain(self.addresses.iter().cloned())
    }

    fn bindings(&self) -> impl Iterator<Item = &Arc<Binding>> {
        let of_frames = self.relations.values().filter_map(|relation| match relation {
            CachedRelation::DataFrame(query) => Some(&query.binding),
            CachedRelation::Checkpoint(_) | CachedRelation::Memory(_) => None,
        });
        of_frames.chain(self.tables.values().map(|table| &table.binding)).chain(self.calls.values())
    }
}

/// Without recursion: a chain of DataFrames is deeper than the stack of the thread that ends a session.
impl Drop for Binding {
    fn drop(&mut self) {
        let take =
            |binding: &Self| std::mem::take(&mut *binding.inputs()).bindings().cloned().collect::<Vec<_>>();
        let mut waiting = take(self);
        while let Some(binding) = waiting.pop() {
            waiting.extend(Arc::into_inner(binding).iter().flat_map(take));
        }
    }
}

/// The settings of a query that was bound with `bound` and runs with `current`.
pub fn effective_conf(bound: &SqlConf, current: &SqlConf) -> SqlConf {
    if bound == current {
        return current.clone();
    }
    let is_late = |key: &str| READ_AT_RUN_TIME.iter().any(|prefix| key.starts_with(prefix));
    let early = bound.all().iter().filter(|(key, _)| !is_late(key));
    let late = current.all().iter().filter(|(key, _)| is_late(key));
    SqlConf::new(early.chain(late).map(|(key, value)| (key.clone(), value.clone())).collect())
}

/// Whether a scan that was planned with `planned` reads its files as one with `current` would.
pub fn reads_alike(planned: &SqlConf, current: &SqlConf) -> bool {
    let of_scans = |conf: &SqlConf| {
        let is_of_scans =
            |key: &str| key.starts_with("spark.sql.files.") || key == "spark.sql.legacy.timeParserPolicy";
        let mut settings = conf.all().clone();
        settings.retain(|key, _| is_of_scans(key));
        settings
    };
    planned == current || of_scans(planned) == of_scans(current)
}
