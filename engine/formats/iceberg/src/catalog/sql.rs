//! The catalog in a SQL database, with the tables of Iceberg's `JdbcCatalog` and pyiceberg's `SqlCatalog`.

use super::Identifier;
use super::sql_connection::{Connection, Server, SqlResult};
use crate::Iceberg;
use crate::commit::TableCommit;
use crate::table::{IcebergTable, TableOperations};
use async_trait::async_trait;
use firesteel_lake::catalog::{full_name, no_namespace};
use firesteel_lake::error::{self, table_exists};
use firesteel_lake::{Attempt, Definition, FileIO, LakeCatalog, LakeFormat, LakeTable, Properties, Result};
use firesteel_types::Condition;
use std::collections::BTreeSet;
use std::sync::Arc;

const THE_TABLE: &str = "catalog_name = ?1 AND table_namespace = ?2 AND table_name = ?3";
const SET_PROPERTY: &str = "INSERT INTO iceberg_namespace_properties VALUES (?1, ?2, ?3, ?4) \
    ON CONFLICT (catalog_name, namespace, property_key) DO UPDATE SET property_value = ?4";
/// Keeps a namespace that has no other property.
const EXISTS: &str = "exists";

#[derive(Debug, Clone)]
pub struct SqlCatalog {
    name: String,
    server: Server,
    warehouse: String,
    io: FileIO,
    pub store: super::StoreProperties,
}

/// One transaction on the database.
struct Database<'a> {
    sql: Connection,
    catalog: &'a str,
    /// Older catalogs lack the column that tells tables from views.
    has_types: bool,
}

impl Database<'_> {
    fn only_tables(&self) -> &'static str {
        if self.has_types { "AND coalesce(iceberg_type, 'TABLE') = 'TABLE'" } else { "" }
    }

    /// Of a query with one column.
    fn texts(&mut self, query: &str, parameters: &[&str]) -> SqlResult<Vec<String>> {
        Ok(self.sql.run(query, parameters)?.rows.into_iter().flatten().collect())
    }

    /// Returns how many rows it has changed.
    fn execute(&mut self, statement: &str, parameters: &[&str]) -> SqlResult<u64> {
        Ok(self.sql.run(statement, parameters)?.changed)
    }

    /// Also those that only hold others.
    fn namespaces(&mut self) -> SqlResult<BTreeSet<String>> {
        let query = "SELECT namespace FROM iceberg_namespace_properties WHERE catalog_name = ?1 \
            UNION SELECT table_namespace FROM iceberg_tables WHERE catalog_name = ?1";
        let named = self.texts(query, &[self.catalog])?;
        let above =
            named.iter().flat_map(|name| name.match_indices('.').map(|(at, _)| name[..at].to_owned()));
        Ok(above.chain(named.iter().cloned()).filter(|name| !name.is_empty()).collect())
    }
}

impl SqlCatalog {
    pub fn new(
        name: &str,
        uri: &str,
        properties: &Properties,
        warehouse: String,
        io: FileIO,
    ) -> Result<Self> {
        Ok(Self {
            name: name.to_owned(),
            server: Server::new(name, uri, properties)?,
            warehouse,
            io,
            store: super::StoreProperties::new(name, properties),
        })
    }

    /// Runs `work` in one transaction. If it gives `None`, nothing is changed.
    async fn transact<T: Send + 'static>(
        &self,
        writes: bool,
        work: impl FnOnce(&mut Database<'_>) -> SqlResult<Option<T>> + Send + 'static,
    ) -> Result<Option<T>> {
        let Self { server, name, .. } = self.clone();
        let run = move || -> SqlResult<Option<T>> {
            let mut sql = server.begin(writes)?;
            let has_types = sql
                .run("SELECT * FROM iceberg_tables LIMIT 0", &[])?
                .columns
                .iter()
                .any(|name| name == "iceberg_type");
            let mut database = Database { sql, catalog: &name, has_types };

            let done = work(&mut database)?;
            database.execute(if done.is_some() { "COMMIT" } else { "ROLLBACK" }, &[])?;
            Ok(done)
        };
        let failed = |why: &dyn std::fmt::Display| {
            error::catalog(&self.name, format!("cannot use {:?}: {why}", self.server))
        };
        tokio::task::spawn_blocking(run)
            .await
            .map_err(|error| failed(&error))?
            .map_err(|error| failed(&error))
    }

    async fn load(&self, table: Identifier) -> Result<Option<IcebergTable>> {
        let Identifier { namespace, name } = table.clone();
        let file = self.transact(false, move |db| {
            let query = format!(
                "SELECT metadata_location FROM iceberg_tables WHERE {THE_TABLE} {}",
                db.only_tables()
            );
            Ok(db.texts(&query, &[db.catalog, &namespace, &name])?.pop())
        });
        let Some(file) = file.await? else { return Ok(None) };
        let name = full_name(&self.name, &table.namespace, &table.name);
        IcebergTable::load(&name, &self.io, TableOperations::Sql(self.clone(), table), file).await.map(Some)
    }

    /// Writes each table's next metadata file, and swaps all of them in one transaction.
    pub async fn commit(&self, commits: &[TableCommit<'_>], written: &mut Vec<String>) -> Result<Attempt> {
        let (mut swaps, mut old_files) = (Vec::new(), Vec::new());
        for commit in commits {
            let TableOperations::Sql(_, table) = &commit.table.operations else {
                return Err(commit.table.read_only());
            };
            let (metadata, old) = commit.metadata();
            let file = commit.write_metadata(&metadata, written).await?;
            swaps.push((table.clone(), file, commit.table.metadata_location.clone()));
            old_files.extend(old);
        }
        // Rows are locked in one order, so that two transactions cannot deadlock.
        swaps.sort_by_key(|(table, ..)| (table.namespace.clone(), table.name.clone()));
        let swapped = self.transact(true, move |db| {
            for (table, file, previous) in swaps {
                let (column, value) = if db.has_types { (", iceberg_type", ", 'TABLE'") } else { ("", "") };
                let statement = match previous {
                    Some(_) => format!("UPDATE iceberg_tables SET metadata_location = ?4, previous_metadata_location = ?5 WHERE {THE_TABLE} AND metadata_location = ?5"),
                    None => format!(
                        "INSERT INTO iceberg_tables (catalog_name, table_namespace, table_name, metadata_location, \
                         previous_metadata_location{column}) VALUES (?1, ?2, ?3, ?4, NULL{value}) ON CONFLICT DO NOTHING"
                    ),
                };
                let mut parameters = vec![db.catalog, &table.namespace, &table.name, &file];
                parameters.extend(previous.as_deref());
                if db.execute(&statement, &parameters)? != 1 {
                    return Ok(None);
                }
            }
            Ok(Some(()))
        });
        Ok(match swapped.await {
            Ok(Some(())) => {
                self.io.discard(old_files).await;
                Attempt::Committed
            }
            Ok(None) => Attempt::Lost,
            Err(error) => Attempt::Unclear(error.message),
        })
    }
}

#[async_trait]
impl LakeCatalog for SqlCatalog {
    fn name(&self) -> &str {
        &self.name
    }

    fn format(&self) -> &'static dyn LakeFormat {
        &Iceberg
    }

    async fn list_namespaces(&self) -> Result<Vec<String>> {
        let all = self.transact(false, |db| db.namespaces().map(Some)).await?;
        Ok(all.into_iter().flatten().filter(|name| !name.contains('.')).collect())
    }

    async fn list_nested_namespaces(&self, parent: &str) -> Result<Vec<String>> {
        let all = self.transact(false, |db| db.namespaces().map(Some)).await?;
        Ok(firesteel_lake::catalog::children_of(parent, all.into_iter().flatten()))
    }

    async fn load_namespace(&self, namespace: &str) -> Result<Option<Properties>> {
        let namespace = namespace.to_owned();
        self.transact(false, move |db| {
            let query = "SELECT property_key, coalesce(property_value, '') FROM iceberg_namespace_properties \
                WHERE catalog_name = ?1 AND namespace = ?2 AND property_key <> ?3";
            let rows = db.sql.run(query, &[db.catalog, &namespace, EXISTS])?.rows;
            let properties = rows
                .into_iter()
                .filter_map(|row| <[String; 2]>::try_from(row).ok())
                .map(|[key, value]| (key, value));
            Ok(db.namespaces()?.contains(&namespace).then(|| properties.collect()))
        })
        .await
    }

    async fn create_namespace(&self, namespace: &str, mut properties: Properties) -> Result<bool> {
        let namespace = namespace.to_owned();
        properties.insert(EXISTS.to_owned(), "true".to_owned());
        let created = self.transact(true, move |db| {
            let is_new = !db.namespaces()?.contains(&namespace);
            properties.iter().try_for_each(|(key, value)| {
                db.execute(SET_PROPERTY, &[db.catalog, &namespace, key, value]).map(drop)
            })?;
            Ok(is_new.then_some(()))
        });
        Ok(created.await?.is_some())
    }

    async fn update_namespace(&self, namespace: &str, set: Properties, removed: Vec<String>) -> Result<()> {
        let namespace = namespace.to_owned();
        let updated = self.transact(true, move |db| {
            let remove = "DELETE FROM iceberg_namespace_properties WHERE catalog_name = ?1 AND namespace = ?2 AND property_key = ?3";
            removed.iter().try_for_each(|key| db.execute(remove, &[db.catalog, &namespace, key]).map(drop))?;
            set.iter().try_for_each(|(key, value)| db.execute(SET_PROPERTY, &[db.catalog, &namespace, key, value]).map(drop))?;
            db.execute(SET_PROPERTY, &[db.catalog, &namespace, EXISTS, "true"]).map(Some)
        });
        updated.await.map(drop)
    }

    async fn drop_namespace(&self, namespace: &str) -> Result<()> {
        let own = namespace.to_owned();
        let dropped = self.transact(true, move |db| {
            db.execute(
                "DELETE FROM iceberg_namespace_properties WHERE catalog_name = ?1 AND namespace = ?2",
                &[db.catalog, &own],
            )?;
            Ok((!db.namespaces()?.contains(&own)).then_some(()))
        });
        let message =
            || format!("the namespace `{namespace}` has views or other namespaces; drop them first");
        dropped.await?.ok_or_else(|| Condition::new("SCHEMA_NOT_EMPTY", "2BP01", message()))
    }

    async fn list_tables(&self, namespace: &str) -> Result<Vec<String>> {
        let namespace = namespace.to_owned();
        let names = self.transact(false, move |db| {
            let query = format!("SELECT table_name FROM iceberg_tables WHERE catalog_name = ?1 AND table_namespace = ?2 {} ORDER BY 1", db.only_tables());
            db.texts(&query, &[db.catalog, &namespace]).map(Some)
        });
        Ok(names.await?.unwrap_or_default())
    }

    async fn load_table(&self, namespace: &str, name: &str) -> Result<Option<Arc<dyn LakeTable>>> {
        Ok(self.load(Identifier::new(namespace, name)).await?.map(|table| Arc::new(table) as _))
    }

    async fn stage_table(
        &self,
        namespace: &str,
        name: &str,
        definition: Definition,
        location: Option<&str>,
    ) -> Result<Arc<dyn LakeTable>> {
        let location = match location {
            Some(location) => location.to_owned(),
            None => {
                let step = |name: &str| {
                    url::form_urlencoded::byte_serialize(name.as_bytes())
                        .collect::<String>()
                        .replace('.', "%2E")
                };
                let below =
                    |above: String, level: &str| format!("{}/{}", above.trim_end_matches('/'), step(level));
                let own = self
                    .load_namespace(namespace)
                    .await?
                    .and_then(|mut properties| properties.remove("location"));
                let location = below(
                    own.unwrap_or_else(|| {
                        namespace.split_terminator('.').fold(self.warehouse.clone(), below)
                    }),
                    name,
                );
                super::free_location(&self.io, &self.store, location).await?
            }
        };
        let operations = TableOperations::Sql(self.clone(), Identifier::new(namespace, name));
        Ok(Arc::new(IcebergTable::staged(
            &full_name(&self.name, namespace, name),
            &self.io,
            operations,
            &location,
            &definition,
        )?))
    }

    async fn rename_table(&self, from: (&str, &str), to: (&str, &str)) -> Result<()> {
        if from.0 != to.0 && self.load_namespace(to.0).await?.is_none() {
            return Err(no_namespace(&self.name, to.0));
        }
        let names = [from.0, from.1, to.0, to.1].map(str::to_owned);
        let renamed = self.transact(true, move |db| {
            let statement = format!(
                "UPDATE iceberg_tables SET table_namespace = ?4, table_name = ?5 WHERE {THE_TABLE} AND NOT EXISTS \
                 (SELECT 1 FROM iceberg_tables WHERE catalog_name = ?1 AND table_namespace = ?4 AND table_name = ?5)"
            );
            Ok((db.execute(&statement, &[db.catalog, &names[0], &names[1], &names[2], &names[3]])? == 1)
                .then_some(()))
        });
        renamed.await?.ok_or_else(|| table_exists(&full_name(&self.name, to.0, to.1)))
    }

    async fn drop_table(&self, namespace: &str, name: &str, purge: bool) -> Result<()> {
        let table = Identifier::new(namespace, name);
        let files = match purge {
            true if let Some(table) = self.load(table.clone()).await? => {
                crate::maintenance::all_files(&table).await?
            }
            _ => Vec::new(),
        };
        let statement = format!("DELETE FROM iceberg_tables WHERE {THE_TABLE}");
        self.transact(true, move |db| {
            db.execute(&statement, &[db.catalog, &table.namespace, &table.name]).map(Some)
        })
        .await?;
        self.io.delete(files).await
    }
}
