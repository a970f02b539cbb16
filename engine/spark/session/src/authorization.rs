//! A statement asks here before it touches a table's files. The warehouse itself guards only its descriptions.

use crate::catalog::{Definition, Table};
use crate::context::StatementContext;
use crate::errors::of_engine;
use datafusion::logical_expr::LogicalPlan;
use firesteel_sources::authorization::{PathAccess, Privilege, check_grants, directories_of, is_enforced};
use firesteel_spark_tree::{Condition, TableDefinition};

impl StatementContext<'_> {
    pub fn authorize_paths(&self, paths: &[String], access: impl Into<PathAccess>) -> Result<(), Condition> {
        let access = access.into();
        if access == Privilege::Select.into() {
            self.note_inputs(paths)?;
        }
        if !is_enforced() {
            return Ok(());
        }
        paths.iter().try_for_each(|path| self.check_store(path))?;
        self.in_catalog(check_grants(&self.engine.context().runtime_env(), paths, access))
    }

    pub fn authorize_path(&self, path: &str, access: impl Into<PathAccess>) -> Result<(), Condition> {
        self.authorize_paths(&[path.to_owned()], access)
    }

    /// A pattern or a directory may reach into tables from above.
    pub fn authorize_scan(&self, plan: &LogicalPlan) -> Result<(), Condition> {
        if !is_enforced() {
            return Ok(());
        }
        let files = firesteel_spark_files::files_of(plan).map_err(|error| of_engine(&error))?;
        self.authorize_paths(&directories_of(files), Privilege::Select)
    }

    /// By its name, and by its location, which may be that of another user's table.
    pub fn authorize(&self, table: &Table, privilege: Privilege) -> Result<(), Condition> {
        if let Definition::Stored(catalog, entry) = &table.definition
            && let Some(warehouse) = catalog.warehouse().filter(|_| is_enforced())
        {
            self.in_catalog(warehouse.authorize_table(&entry.database, &entry.name, privilege))?;
        }
        self.authorize_path(table.location(), privilege)
    }

    /// For dropping, moving or replacing it.
    pub(crate) fn authorize_removal(&self, table: &Table) -> Result<(), Condition> {
        match &table.definition {
            Definition::Stored(catalog, entry) if let Some(warehouse) = catalog.warehouse() => {
                self.in_catalog(warehouse.authorize_removal(&entry.database, &entry.name))
            }
            // A lake catalog may lie over the warehouse's directory.
            Definition::Stored(..) if !table.is_in_metastore() => {
                self.authorize_path(table.location(), PathAccess::Removal)
            }
            _ => Ok(()),
        }
    }

    pub(crate) fn authorize_creation(&self, new: &TableDefinition) -> Result<(), Condition> {
        if !is_enforced() {
            return Ok(());
        }

        if let Some(path) = new.location.as_ref().or(new.options.get("path")).filter(|_| new.replace) {
            self.authorize_path(&self.location(path)?, PathAccess::Removal)?;
        }

        let name = self.qualify(&new.name)?;
        match (self.find_stored(&new.name)?, name.catalog.warehouse()) {
            (Some(old), _) if new.replace => {
                self.authorize_removal(&old)?;
                self.authorize_path(old.location(), PathAccess::Removal)
            }
            (None, Some(warehouse)) if !name.name.contains('/') => {
                self.in_catalog(warehouse.authorize_database(&name.database, Privilege::Create))
            }
            _ => Ok(()),
        }
    }
}
