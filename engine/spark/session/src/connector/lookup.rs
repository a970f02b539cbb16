//! From a format, a catalog or a table to its connector.

use super::{Connector, SparkTable};
use crate::StatementContext;
use crate::catalog::{Definition, Table, no_table, not_a_table};
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_sources::authorization::Privilege;
use firesteel_sources::catalog::{Catalog, Properties};
use firesteel_spark_files::format_name;
use firesteel_spark_tree::{Condition, Node, TableDefinition};
use std::sync::Arc;

#[derive(Clone, Copy)]
pub struct Connectors {
    pub named: &'static [&'static dyn Connector],
    /// Serves all other formats, and refuses those that do not exist.
    pub files: &'static dyn Connector,
}

impl Connectors {
    pub fn all(self) -> impl Iterator<Item = &'static dyn Connector> {
        self.named.iter().copied().chain([self.files])
    }

    pub fn of_format(self, format: &str) -> &'static dyn Connector {
        self.all().find(|connector| connector.has_name(format)).unwrap_or(self.files)
    }

    /// `None` for a view that can only be read.
    pub fn of_table(self, table: &Table) -> Option<&'static dyn Connector> {
        let Definition::Temporary(view) = &table.definition else {
            return Some(self.of_format(&table.files()?.format));
        };
        let Node::Read { format: Some(format), .. } = &view.query.relation.node else { return None };
        Some(self.of_format(format)).filter(|connector| connector.capabilities().has_writable_views)
    }

    /// The connector and the directory in `` delta.`/data/t` ``.
    pub fn of_path(self, name: &[String]) -> Option<(&'static dyn Connector, &str)> {
        let [format, path] = name else { return None };
        let connector = self.of_format(format);
        (path.contains('/') && connector.capabilities().is_versioned).then_some((connector, path))
    }

    /// All that the settings configure. Reaches no server.
    pub fn catalogs(self, settings: &Properties, runtime: &Arc<RuntimeEnv>) -> Vec<Arc<dyn Catalog>> {
        self.all().flat_map(|connector| connector.catalogs(settings, runtime)).collect()
    }

    /// `None` unless a connector has this catalog.
    pub fn default_namespace(self, settings: &Properties, catalog: &str) -> Option<String> {
        self.all().find_map(|connector| connector.default_namespace(settings, catalog))
    }

    /// Whether a statement that says `USING given` can mean a table of the format `own`.
    pub fn is_same_format(self, own: &str, given: &str) -> bool {
        let connector = self.of_format(own);
        let given_name = format_name(given);
        given_name == format_name(own)
            || connector.has_name(given)
            || connector.capabilities().data_format == Some(&given_name)
    }
}

impl StatementContext<'_> {
    pub fn connectors(&self) -> Connectors {
        self.session.shared.connectors
    }

    /// `None` for the warehouse, which has tables of all formats.
    pub(crate) fn connector_of_catalog(&self, catalog: &str) -> Option<&'static dyn Connector> {
        let settings = self.functions.conf.all();
        self.connectors().all().find(|connector| connector.default_namespace(settings, catalog).is_some())
    }

    /// The connector that a table of this name must have, by its catalog or its path.
    pub fn connector_of_name(&self, name: &[String]) -> Result<Option<&'static dyn Connector>, Condition> {
        if let Some((connector, _)) = self.connectors().of_path(name) {
            return Ok(Some(connector));
        }
        Ok(self.connector_of_catalog(self.qualify(name)?.catalog.name()))
    }

    pub(crate) fn connector_of_new(
        &self,
        new: &TableDefinition,
    ) -> Result<&'static dyn Connector, Condition> {
        let given = new.format.as_deref();
        let Some(connector) = self.connector_of_name(&new.name)? else {
            return Ok(self.connectors().of_format(self.format_or_default(given)));
        };

        if let Some(given) = given
            && !self.connectors().is_same_format(connector.name(), given)
        {
            let what = format!("USING {given} in this place, which has {} tables,", connector.name());
            return Err(Condition::unsupported(what).instead("spark_catalog"));
        }
        Ok(connector)
    }

    pub fn is_versioned(&self, table: &Table) -> bool {
        self.connectors().of_table(table).is_some_and(|connector| connector.capabilities().is_versioned)
    }

    pub fn table_by_path(&self, name: &[String]) -> Result<Option<Table>, Condition> {
        self.connectors().of_path(name).map_or(Ok(None), |(connector, path)| connector.table_at(self, path))
    }

    pub fn open(&self, table: &Table) -> Box<dyn SparkTable> {
        match self.connectors().of_table(table) {
            Some(connector) => connector.open(table.clone()),
            None => Box::new(table.clone()),
        }
    }

    pub fn open_named(
        &self,
        name: &[String],
        privilege: Privilege,
    ) -> Result<Box<dyn SparkTable>, Condition> {
        match (self.find(name)?, self.connectors().of_path(name)) {
            (Some(table), _) => self.authorize(&table, privilege).map(|()| self.open(&table)),
            (None, Some((connector, path))) => Err(connector.no_table_at(self, path)),
            (None, None) => Err(no_table(name)),
        }
    }

    /// Fails for a view that can only be read.
    pub(crate) fn connector_to_write(
        &self,
        table: &Table,
        operation: &str,
    ) -> Result<&'static dyn Connector, Condition> {
        self.authorize(table, Privilege::Modify)?;
        table.check_supported()?;
        self.connectors()
            .of_table(table)
            .ok_or_else(|| not_a_table(&table.name, operation, "the table that it reads"))
    }
}
