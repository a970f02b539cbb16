//! A database as a catalog: its schemas are the catalog's databases. Every named connection is one, as is Spark's `JDBCTableCatalog`.

use crate::client::Connection;
use crate::error::{self, unsupported};
use crate::names::position;
use crate::options::CATALOG;
use crate::read::JdbcTable;
use crate::write::is_internal;
use crate::{Dialect, FORMAT, JdbcOptions, TableName, table_info};
use async_trait::async_trait;
use firesteel_common::settings::CONNECTION;
use firesteel_sources::SourceError;
use firesteel_sources::catalog::{
    Catalog, CatalogError, DatabaseMetadata, FunctionMetadata, Properties, Result, TableFiles, TableKind,
    TableMetadata,
};
use firesteel_types::{DataType, Field};

pub const CLASS: &str = "org.apache.spark.sql.execution.datasources.v2.jdbc.JDBCTableCatalog";

/// What `ALTER TABLE` can do to the columns of a database's table.
pub enum SchemaChange {
    AddColumns(Vec<Field>),
    RenameColumn { column: Vec<String>, to: String },
    DropColumns { columns: Vec<Vec<String>>, if_exists: bool },
}

#[derive(Clone)]
pub struct JdbcCatalog {
    name: String,
    settings: Properties,
}

/// The settings have passwords.
impl std::fmt::Debug for JdbcCatalog {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("JdbcCatalog").field(&self.name).finish()
    }
}

fn failed(error: SourceError) -> CatalogError {
    let condition = error::condition(error);
    CatalogError::External {
        condition: condition.name,
        sqlstate: condition.state,
        message: condition.message,
    }
}

fn refused<T>(what: &str) -> Result<T> {
    Err(failed(unsupported(format!("{what} in a database's catalog"), "use the database's own tools")))
}

impl JdbcCatalog {
    /// Those that the settings configure. Reaches no database.
    pub fn all(settings: &Properties) -> Vec<Self> {
        let name = |(key, value): (&String, &String)| match key.strip_prefix(CATALOG) {
            Some(name) => (value.trim() == CLASS).then(|| name.to_owned()),
            None => Some(key.strip_prefix(CONNECTION)?.strip_suffix(".url")?.to_owned()),
        };
        settings.iter().filter_map(name).map(|name| Self { name, settings: settings.clone() }).collect()
    }

    pub fn named(settings: &Properties, name: &str) -> Option<Self> {
        Self::all(settings).into_iter().find(|catalog| catalog.name.eq_ignore_ascii_case(name))
    }

    /// The options that name a table. An empty `database` is the connection's own schema.
    fn table_options(&self, table: &TableName) -> Properties {
        Properties::from([
            ("connection".to_owned(), self.name.clone()),
            ("dbtable".to_owned(), table.sql(Dialect::Postgres)),
        ])
    }

    async fn connect(&self) -> Result<Connection> {
        let any = self.table_options(&TableName { schema: None, name: "any".to_owned() });
        let endpoint = JdbcOptions::parse(&any, &self.settings).map_err(failed)?.endpoint;
        match endpoint.dialect {
            Dialect::Sqlite => crate::client::open_sqlite(&endpoint, &endpoint.database, true),
            _ => endpoint.connect().await,
        }
        .map_err(failed)
    }

    async fn schemas(client: &mut Connection) -> Result<Vec<String>> {
        let query = match client.dialect() {
            Dialect::Postgres => {
                "SELECT nspname FROM pg_namespace WHERE nspname !~ '^pg_(toast|temp)' ORDER BY 1"
            }
            Dialect::MySql => "SELECT schema_name FROM information_schema.schemata ORDER BY 1",
            Dialect::Sqlite => "SELECT 'main'",
        };
        Ok(client.query(query).await.map_err(failed)?.concat())
    }

    /// The schema's own name, which may differ in case. An empty name means the connection's.
    async fn schema(client: &mut Connection, name: &str) -> Result<Option<String>> {
        if name.is_empty() {
            let any = TableName { schema: None, name: "firesteel_any".to_owned() };
            return Ok(table_info::qualified(client, &any).await.map_err(failed)?.schema);
        }
        let schemas = Self::schemas(client).await?;
        Ok(position(schemas.iter().map(String::as_str), name).map(|at| schemas[at].clone()))
    }

    /// The table's own name if it is there, and whether it is. Otherwise the name that a new one gets.
    async fn find(client: &mut Connection, database: &str, name: &str) -> Result<Option<(TableName, bool)>> {
        let Some(schema) = Self::schema(client, database).await? else { return Ok(None) };
        let tables = table_info::tables(client, &schema).await.map_err(failed)?;
        let own = position(tables.iter().map(String::as_str), name).map(|at| tables[at].as_str());
        Ok(Some((TableName { schema: Some(schema), name: own.unwrap_or(name).to_owned() }, own.is_some())))
    }

    /// The options of a write that creates or replaces this table.
    pub async fn options_for(&self, database: &str, name: &str) -> Result<Properties> {
        let found = Self::find(&mut self.connect().await?, database, name).await?;
        Ok(self.table_options(&found.ok_or_else(|| CatalogError::NoDatabase(database.to_owned()))?.0))
    }

    /// Runs the statement that `sql` makes of the table's quoted name.
    async fn on_table(
        &self,
        table: &TableMetadata,
        sql: impl FnOnce(Dialect, &TableName) -> error::Result<Vec<String>> + Send,
    ) -> Result<()> {
        let mut client = self.connect().await?;
        let Some((name, true)) = Self::find(&mut client, &table.database, &table.name).await? else {
            return Err(CatalogError::NoTable(table.full_name()));
        };
        let statements = [
            vec!["BEGIN".to_owned()],
            sql(client.dialect(), &name).map_err(failed)?,
            vec!["COMMIT".to_owned()],
        ];
        client.execute_all(&statements.concat()).await.map_err(failed)
    }

    /// `ALTER TABLE`, of its columns.
    pub async fn change_columns(&self, table: &TableMetadata, change: &SchemaChange) -> Result<()> {
        let Ok(DataType::Struct(fields)) = DataType::from_json(&table.schema) else {
            return refused("ALTER TABLE");
        };
        let known: Vec<&str> = fields.iter().map(|field| field.name.as_str()).collect();
        let own = |path: &[String]| {
            let name = path.join(".");
            position(known.iter().copied(), &name)
                .map(|at| known[at])
                .ok_or_else(|| error::no_column(&name, &table.name, &known))
        };
        let statements = |dialect: Dialect, name: &TableName| {
            let clauses: Vec<error::Result<String>> = match change {
                SchemaChange::AddColumns(added) => {
                    let add = |field: &Field| {
                        let data_type = dialect.column_type(&field.name, &field.data_type)?;
                        let null = if field.nullable { "NULL" } else { "NOT NULL" };
                        Ok(format!("ADD COLUMN {} {data_type} {null}", dialect.quote(&field.name)))
                    };
                    added.iter().map(add).collect()
                }
                SchemaChange::RenameColumn { column, to } => {
                    vec![own(column).map(|from| {
                        format!("RENAME COLUMN {} TO {}", dialect.quote(from), dialect.quote(to))
                    })]
                }
                SchemaChange::DropColumns { columns, if_exists } => {
                    let found =
                        columns.iter().map(|column| own(column)).filter(|found| found.is_ok() || !if_exists);
                    found.map(|column| Ok(format!("DROP COLUMN {}", dialect.quote(column?)))).collect()
                }
            };
            clauses
                .into_iter()
                .map(|clause| Ok(format!("ALTER TABLE {} {}", name.sql(dialect), clause?)))
                .collect()
        };
        self.on_table(table, statements).await
    }
}

#[async_trait]
impl Catalog for JdbcCatalog {
    fn name(&self) -> &str {
        &self.name
    }

    fn is_case_sensitive(&self) -> bool {
        true
    }

    fn notify(&self, notice: String) {
        tracing::warn!("{notice}");
    }

    async fn list_databases(&self) -> Result<Vec<String>> {
        Self::schemas(&mut self.connect().await?).await
    }

    async fn load_database(&self, name: &str) -> Result<Option<DatabaseMetadata>> {
        let found = Self::schema(&mut self.connect().await?, name).await?;
        Ok(found.map(|name| DatabaseMetadata {
            name,
            location: Some(String::new()),
            ..DatabaseMetadata::default()
        }))
    }

    async fn create_database(&self, database: &DatabaseMetadata) -> Result<()> {
        let mut client = self.connect().await?;
        if Self::schema(&mut client, &database.name).await?.is_some() {
            return Err(CatalogError::DatabaseExists(database.name.clone()));
        }
        if client.dialect() == Dialect::Sqlite
            || database.location.is_some()
            || database.comment.is_some()
            || !database.properties.is_empty()
        {
            return refused("a schema in SQLite, or one with a location, a comment or properties,");
        }
        let create = format!("CREATE SCHEMA {}", client.dialect().quote(&database.name));
        client.execute(&create).await.map(drop).map_err(failed)
    }

    async fn alter_database(&self, _: &DatabaseMetadata, _: &DatabaseMetadata) -> Result<()> {
        refused("ALTER SCHEMA")
    }

    async fn drop_database(&self, name: &str) -> Result<()> {
        // MySQL would drop its tables with it.
        if !self.list_tables(name).await?.is_empty() {
            return Err(CatalogError::DatabaseNotEmpty(name.to_owned()));
        }
        let mut client = self.connect().await?;
        let drop_schema = format!("DROP SCHEMA {}", client.dialect().quote(name));
        client.execute(&drop_schema).await.map(drop).map_err(failed)
    }

    async fn list_tables(&self, database: &str) -> Result<Vec<String>> {
        let mut client = self.connect().await?;
        let schema = Self::schema(&mut client, database)
            .await?
            .ok_or_else(|| CatalogError::NoDatabase(database.to_owned()))?;
        let tables = table_info::tables(&mut client, &schema).await.map_err(failed)?;
        Ok(tables.into_iter().filter(|table| !is_internal(table)).collect())
    }

    async fn load_table(&self, database: &str, name: &str) -> Result<Option<TableMetadata>> {
        let Some((table, true)) = Self::find(&mut self.connect().await?, database, name).await? else {
            return Ok(None);
        };
        let options = self.table_options(&table);
        let opened = JdbcTable::open(JdbcOptions::parse(&options, &self.settings).map_err(failed)?, None)
            .await
            .map_err(failed)?;
        let files = TableFiles {
            format: FORMAT.to_owned(),
            options,
            location: opened.options.address(),
            partition_by: Vec::new(),
            is_managed: false,
        };
        Ok(Some(TableMetadata {
            database: table.schema.unwrap_or_default(),
            name: table.name,
            schema: DataType::Struct(opened.fields()).json(),
            comment: None,
            properties: Properties::new(),
            owner: None,
            created: None,
            kind: TableKind::Table(files),
        }))
    }

    async fn new_location(&self, _: &str, _: &str) -> Result<String> {
        Err(failed(unsupported("a table of files in a database's catalog", "leave USING out")))
    }

    fn validate(&self, table: &TableMetadata) -> Result<()> {
        if table.view().is_some() { refused("a view") } else { Ok(()) }
    }

    /// Tables are created by their first write.
    async fn create_table(&self, table: &TableMetadata) -> Result<()> {
        self.validate(table)?;
        self.new_location(&table.database, &table.name).await.map(drop)
    }

    async fn alter_table(&self, _: &TableMetadata, _: &TableMetadata) -> Result<()> {
        refused("this change of a table")
    }

    async fn rename_table(&self, table: &TableMetadata, name: &str) -> Result<()> {
        self.on_table(table, |dialect, old| {
            let new =
                if dialect == Dialect::MySql { old.sibling(name).sql(dialect) } else { dialect.quote(name) };
            Ok(vec![format!("ALTER TABLE {} RENAME TO {new}", old.sql(dialect))])
        })
        .await
    }

    async fn drop_table(&self, table: &TableMetadata) -> Result<()> {
        self.on_table(table, |dialect, name| Ok(vec![format!("DROP TABLE {}", name.sql(dialect))])).await
    }

    async fn truncate_table(&self, _: &TableMetadata, _: Option<&str>) -> Result<()> {
        refused("deleting a partition")
    }

    async fn list_functions(&self, _: &str) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    async fn load_function(&self, _: &str, _: &str) -> Result<Option<FunctionMetadata>> {
        Ok(None)
    }

    async fn store_function(&self, _: &str, _: &FunctionMetadata, _: bool) -> Result<bool> {
        refused("a function")
    }

    async fn drop_function(&self, _: &str, _: &str) -> Result<bool> {
        Ok(false)
    }
}
