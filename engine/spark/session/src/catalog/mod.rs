//! What has a name: the tables, views and databases of catalogs, and temporary views.

mod added_columns;
mod alter;
mod binding;
mod clustering;
mod commands;
mod databases;
mod describe;
mod describe_json;
mod errors;
mod functions;
mod grants;
mod hints;
pub mod local;
mod lookup;
mod memory_table;
mod metadata_names;
mod metastore;
mod names;
mod partition_list;
mod partitions;
mod rows;
mod sql_objects;
mod stats;
mod stream_reads;
mod variables;
mod views;

pub use alter::{change_properties, reserved};
pub use binding::{Binding, BoundQuery, BoundRead, CachedRelation};
pub use clustering::record_clustering;
pub use commands::run_command;
pub use describe::column_index;
pub use errors::{exists, no_table, not_a_table, not_a_view, of_catalog};
pub use local::{local, parse_schema};
pub use lookup::{TableName, same_kind};
pub use memory_table::MemoryTable;
pub use metadata_names::LakeView;
pub use names::{Names, View};
pub use partitions::{empty_partition_value, partition_column};
pub use rows::Answer;
pub use variables::{Locals, VariableScope, repeated};

use crate::connector::Connectors;
use crate::extensions::lock;
use crate::session_cache::SessionCache;
use crate::session_cache::Subject;
use firesteel_sources::catalog::{Catalog, TableFiles, TableMetadata};
use firesteel_sources::warehouse::OwnPartitions;
use firesteel_spark_tree::{Condition, DataType, Field};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

/// The database of global temporary views.
pub const GLOBAL: &str = "global_temp";

/// Something that can be read by name.
#[derive(Debug, Clone)]
pub struct Table {
    pub name: String,
    /// None for a session's own view.
    pub database: Option<String>,
    pub schema: Vec<Field>,
    pub comment: Option<String>,
    pub definition: Definition,
}

#[derive(Debug, Clone)]
pub enum Definition {
    Temporary(Arc<View>),
    Stored(Arc<dyn Catalog>, Box<TableMetadata>),
}

impl Table {
    pub fn stored(catalog: &Arc<dyn Catalog>, metadata: TableMetadata) -> Result<Self, Condition> {
        Ok(Self {
            name: metadata.name.clone(),
            database: Some(metadata.database.clone()),
            schema: columns(&metadata)?,
            comment: metadata.comment.clone(),
            definition: Definition::Stored(Arc::clone(catalog), Box::new(metadata)),
        })
    }

    /// What its cached rows are known by.
    pub fn subject(&self) -> Subject {
        if let (None, Definition::Temporary(view)) = (&self.database, &self.definition) {
            return Subject::View { name: self.name.to_lowercase(), binding: view.query.binding.id };
        }

        let catalog = self.catalog_name().filter(|name| *name != firesteel_sources::catalog::DEFAULT_CATALOG);
        let name = catalog
            .into_iter()
            .chain(self.database.as_deref())
            .chain([self.name.as_str()])
            .map(str::to_lowercase);
        Subject::Table(name.collect::<Vec<_>>().join("."))
    }

    pub fn metadata(&self) -> Option<&TableMetadata> {
        match &self.definition {
            Definition::Temporary(_) => None,
            Definition::Stored(_, metadata) => Some(metadata),
        }
    }

    pub fn catalog_name(&self) -> Option<&str> {
        match &self.definition {
            Definition::Temporary(_) => None,
            Definition::Stored(catalog, _) => Some(catalog.name()),
        }
    }

    /// Fails for a temporary view.
    pub fn stored_name(&self) -> Result<TableName, Condition> {
        let Definition::Stored(catalog, entry) = &self.definition else {
            return Err(no_table(std::slice::from_ref(&self.name)));
        };
        Ok(TableName {
            catalog: Arc::clone(catalog),
            database: entry.database.clone(),
            name: entry.name.clone(),
        })
    }

    /// Empty for a view.
    pub fn location(&self) -> &str {
        self.files().map_or("", |files| &files.location)
    }

    /// None for a view.
    pub fn files(&self) -> Option<&TableFiles> {
        self.metadata()?.files()
    }

    pub fn is_view(&self) -> bool {
        self.files().is_none()
    }

    pub fn is_temporary(&self) -> bool {
        self.metadata().is_none()
    }

    pub fn partition_by(&self) -> &[String] {
        self.files().map_or(&[], |files| &files.partition_by)
    }
}

pub fn columns(metadata: &TableMetadata) -> Result<Vec<Field>, Condition> {
    match DataType::from_json(&metadata.schema)? {
        DataType::Struct(fields) => Ok(fields),
        _ => {
            let message = format!("the stored schema of {} is no struct", metadata.full_name());
            Err(Condition::new("FAILED_READ_FILE.NO_HINT", "KD001", message))
        }
    }
}

/// What the sessions of an application have in common.
pub struct ApplicationCatalog {
    pub connectors: Connectors,
    pub own_partitions: OwnPartitions,
    pub uncommitted: crate::transaction::Uncommitted,
    /// By their names in lower case.
    global_views: Mutex<BTreeMap<String, Arc<Table>>>,
    declared: Mutex<BTreeSet<String>>,
    /// Those of the sessions. In Spark they have one between them.
    caches: Mutex<Vec<Weak<Mutex<SessionCache>>>>,
}

impl ApplicationCatalog {
    pub fn new(connectors: Connectors) -> Arc<Self> {
        Arc::new(Self {
            connectors,
            own_partitions: OwnPartitions::default(),
            uncommitted: Default::default(),
            global_views: Mutex::default(),
            declared: Mutex::default(),
            caches: Mutex::default(),
        })
    }

    pub(crate) fn new_cache(&self) -> Arc<Mutex<SessionCache>> {
        let cache = Arc::default();
        let mut caches = lock(&self.caches);
        caches.retain(|other| other.strong_count() > 0);
        caches.push(Arc::downgrade(&cache));
        cache
    }

    /// Tells the caches of all sessions of a change.
    pub(crate) fn for_each_cache(&self, tell: impl Fn(&mut SessionCache)) {
        let caches = Vec::from_iter(lock(&self.caches).iter().filter_map(Weak::upgrade));
        caches.iter().for_each(|cache| tell(&mut lock(cache)));
    }

    fn global_views(&self) -> MutexGuard<'_, BTreeMap<String, Arc<Table>>> {
        self.global_views.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes that the application creates this table, view or database. False if it has done so before.
    ///
    /// Without Hive, Spark's catalog ends with its application, so scripts declare their views, external tables
    /// and databases on each run. An application's first declaration may therefore repeat what is stored.
    pub fn declare(&self, full_name: &str) -> bool {
        self.declared.lock().unwrap_or_else(PoisonError::into_inner).insert(full_name.to_lowercase())
    }
}
