//! A table or a query of a database as DataFusion's `TableProvider`.

use super::filters::Translator;
use super::options::Partitioning;
use super::reader::{AllowedWrites, JdbcReader, Select};
use super::snapshot::Snapshot;
use crate::client::{Connection, CustomTypes};
use crate::column::{self, Column, Comparison, arrow_type};
use crate::driver::DriverTable;
use crate::error::{NO_TABLE, Result, no_column, unsupported};
use crate::names::position;
use crate::table_info::{self, TableInfo};
use crate::write::{JdbcWrite, RowIdentity};
use crate::{Dialect, JdbcOptions, Relation, TableName, time};
use arrow::datatypes::{DataType as Arrow, SchemaRef};
use async_trait::async_trait;
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::Statistics;
use datafusion::common::stats::Precision;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::datasource::source_as_provider;
use datafusion::logical_expr::{Expr, LogicalPlan, TableProviderFilterPushDown, TableScan, TableType};
use datafusion::physical_plan::ExecutionPlan;
use firesteel_macros::outline_futures;
use firesteel_sources::SourceError;
use firesteel_sources::scan::{Split, SplitScanExec};
use firesteel_sources::split_table::SplitTable;
use firesteel_types::{DataType, Field};
use std::any::Any;
use std::sync::Arc;

/// For a split whose size nobody knows: enough for a task of its own.
pub const UNKNOWN_BYTES: u64 = 128 << 20;

/// Its columns are as they were when it was opened. Each scan reads the rows as they are then.
#[derive(Debug, Clone)]
pub struct JdbcTable {
    pub options: Arc<JdbcOptions>,
    /// For people.
    pub(super) name: String,
    /// With its schema. `None` for a query.
    pub(super) table: Option<TableName>,
    /// What follows `FROM`.
    from: String,
    pub(super) columns: Vec<Column>,
    pub(super) bytes: Option<u64>,
    pub(super) is_grouped: bool,
    follows_collation: bool,
    /// The columns in which MySQL or SQLite finds `PAID` for `paid`.
    loose_columns: Vec<String>,
    /// About options that are ignored.
    pub notices: Vec<String>,
}

impl JdbcTable {
    /// `declared` are the columns that a statement lists: these are read, in their types.
    pub async fn open(mut options: JdbcOptions, declared: Option<&[Field]>) -> Result<Self> {
        let (dialect, mut client) = (options.endpoint.dialect, options.endpoint.connect().await?);
        options.endpoint.learn_zone(&mut client).await?;
        if let Some(statement) = &options.read.session_init {
            client.use_session().await?;
            client.execute(statement).await?;
        }
        let mut loose_columns = Vec::new();
        let (name, table, from, bytes) = match &options.relation {
            Relation::Subquery(query) => ("(query)".to_owned(), None, query.clone(), None),
            Relation::Table(given) => {
                let table = table_info::qualified(&mut client, given).await?;
                match TableInfo::load(&mut client, &table).await? {
                    // A view has no size.
                    Some(info) => {
                        let loose = info.columns.iter().filter(|column| column.has_loose_collation());
                        loose_columns.extend(loose.map(|column| column.name.clone()));
                        let bytes = Some(info.bytes).filter(|bytes| *bytes > 0 || info.is_transactional);
                        (given.to_string(), Some(table.clone()), table.sql(dialect), bytes)
                    }
                    // It may be one that `prepareQuery` or `sessionInitStatement` has named, or one that is hidden from this user.
                    None => (given.to_string(), None, given.sql(dialect), None),
                }
            }
        };
        let (notices, options) = (options.notices.clone(), Arc::new(options));
        let mut opened = Self {
            options,
            name,
            table,
            from,
            columns: Vec::new(),
            bytes,
            is_grouped: false,
            follows_collation: false,
            loose_columns,
            notices,
        };
        opened.columns = match opened.describe(&mut client, declared).await {
            Err(error) if error.sqlstate == NO_TABLE => {
                return Err(opened.with_suggestion(&mut client, error).await);
            }
            columns => columns?,
        };
        if dialect == Dialect::Sqlite && opened.table.is_some() {
            opened.loose_columns = opened.loose_columns_of_sqlite(&mut client).await?;
        }
        opened.requested_splits()?;
        Ok(opened)
    }

    /// No pragma tells a column's collation, but a `UNION` compares by that of its first operand.
    async fn loose_columns_of_sqlite(&self, client: &mut Connection) -> Result<Vec<String>> {
        let mut loose = Vec::new();
        for column in self.columns.iter().filter(|column| column::is_text(&column.data_type)) {
            let (name, from) = (Dialect::Sqlite.quote(&column.name), &self.from);
            let texts = format!("SELECT {name} FROM {from} WHERE 0 UNION VALUES ('a'), ('A'), ('a ')");
            if client.number(&format!("SELECT count(*) FROM ({texts})")).await? < 3 {
                loose.push(column.name.clone());
            }
        }
        Ok(loose)
    }

    async fn describe(&mut self, client: &mut Connection, declared: Option<&[Field]>) -> Result<Vec<Column>> {
        let read = &self.options.read;
        let all = format!("{}SELECT * FROM {}", read.prepare_query, self.from);
        let columns = client.describe(&all, read.types, &CustomTypes::new()).await?;
        let names: Vec<&str> = columns.iter().map(|column| column.name.as_str()).collect();
        if let Some((_, name)) = names.iter().enumerate().find(|(at, name)| names[..*at].contains(name)) {
            return Err(SourceError::new(
                "42711",
                format!("the query has two columns called {name}; give one an alias"),
            ));
        }
        let index = |field: &Field| {
            position(names.iter().copied(), &field.name)
                .ok_or_else(|| no_column(&field.name, &self.name, &names))
        };
        let mut custom = CustomTypes::new();
        // Spark passes over these.
        let unknown = read.custom_schema.iter().filter_map(|field| index(field).err());
        self.notices.extend(unknown.map(|error| format!("a part of customSchema is ignored: {error}")));
        for field in read
            .custom_schema
            .iter()
            .filter(|field| index(field).is_ok())
            .chain(declared.into_iter().flatten())
        {
            let own = &columns[index(field)?];
            if arrow_type(&field.data_type) == Arrow::Null {
                return Err(unsupported(
                    format!("reading {} as {}", field.name, field.data_type.sql()),
                    "read it as a string",
                ));
            }
            if arrow_type(&field.data_type) != arrow_type(&own.data_type) {
                custom.insert(own.name.clone(), field.data_type.clone());
            }
        }
        let typed = if custom.is_empty() {
            columns.clone()
        } else {
            client.describe(&all, read.types, &custom).await?
        };
        match declared {
            Some(declared) => declared.iter().map(|field| Ok(typed[index(field)?].clone())).collect(),
            None => Ok(typed),
        }
    }

    async fn with_suggestion(&self, client: &mut Connection, mut error: SourceError) -> SourceError {
        if let Ok(given) = self.options.table()
            && let Ok(table) = table_info::qualified(client, given).await
            && let Ok(known) = table_info::tables(client, table.schema.as_deref().unwrap_or_default()).await
        {
            let names = known.iter().map(String::as_str);
            let near = position(names.clone(), &table.name).map(|at| known[at].as_str());
            if let Some(near) = near.or_else(|| firesteel_common::nearest(&table.name, names)) {
                error.message += &format!("; did you mean {}?", client.dialect().quote(near));
            }
        }
        error
    }

    /// Spark sends its filters on strings as they are, and takes the rows that the database finds.
    #[must_use]
    pub fn with_sparks_filters(&self) -> Self {
        Self { follows_collation: true, ..self.clone() }
    }

    /// Whether a filter of Spark's on this column may find other rows than a comparison of its bytes.
    pub fn filters_by_collation(&self, name: &str) -> bool {
        let is_collated = |column: &Column| match self.options.endpoint.dialect {
            Dialect::MySql | Dialect::Sqlite => self.loose_columns.contains(&column.name),
            // A `char(n)` only ignores its padding, as the engine does.
            Dialect::Postgres => {
                column.comparison == Comparison::Collated && !matches!(column.data_type, DataType::Char(_))
            }
        };
        let at = position(self.columns.iter().map(|column| column.name.as_str()), name);
        self.options.read.pushes_filters && at.is_some_and(|at| is_collated(&self.columns[at]))
    }

    /// Whether the server finds `PAID` for the constant `paid` in this column. A query of MySQL does not tell
    /// its collations, so its strings count as such.
    pub(super) fn ignores_case_in(&self, name: &str) -> bool {
        let is_text = |column: &Column| column.name == name && column::is_text(&column.data_type);
        let is_untold = self.table.is_none()
            && self.options.endpoint.dialect == Dialect::MySql
            && self.options.read.pushes_filters
            && self.columns.iter().any(is_text);
        self.follows_collation && (is_untold || self.filters_by_collation(name))
    }

    /// With the lengths of `CHAR` and `VARCHAR`.
    pub fn fields(&self) -> Vec<Field> {
        self.columns.iter().map(|column| Field::new(&column.name, column.data_type.clone(), true)).collect()
    }

    /// The same table with more columns behind its own: those by which a row is found again, if it has not changed.
    pub async fn with_row_identity(&self) -> Result<(Self, RowIdentity)> {
        let Some(table) = &self.table else {
            return Err(unsupported("changing the rows of a query", "name a table"));
        };
        let identity =
            RowIdentity::of(&mut self.options.endpoint.connect().await?, table, &self.columns).await?;
        let columns = self.columns.iter().cloned().chain(identity.columns.iter().cloned()).collect();
        Ok((Self { columns, ..self.clone() }, identity))
    }

    pub fn is_target_of(&self, write: &JdbcWrite) -> bool {
        self.table.as_ref() == Some(&write.table) && self.options.address() == write.address()
    }

    pub(super) fn of(scan: &TableScan) -> Option<Self> {
        table_of(scan, Self::clone)
    }

    /// `None` for a table that each scan splits by its size.
    pub fn split_count(&self) -> Option<usize> {
        match self.requested_splits().ok()? {
            Some(conditions) => Some(conditions.len()),
            None => self.bytes.is_none().then_some(1),
        }
    }

    pub(super) fn translator(&self) -> Translator<'_> {
        let endpoint = &self.options.endpoint;
        Translator {
            dialect: endpoint.dialect,
            columns: &self.columns,
            follows_collation: self.follows_collation,
            zone: time::zone(&endpoint.time_zone),
        }
    }

    /// The groups of the rows that pass the filters. The first `keys` columns are the keys.
    pub(super) fn grouped(&self, mut columns: Vec<Column>, keys: usize, filters: &[Expr]) -> Option<Self> {
        let read = &self.options.read;
        if !read.pushes_aggregates || matches!(read.partitioning, Partitioning::Predicates(_)) {
            return None;
        }
        let translator = self.translator();
        let filters = filters
            .iter()
            .map(|filter| Some(translator.filter(filter).filter(|pushed| pushed.is_exact)?.sql));
        let mut list = Vec::new();
        for (at, column) in columns.iter_mut().enumerate() {
            column.name = format!("firesteel_{at}");
            list.push(format!(
                "{} AS {}",
                std::mem::replace(&mut column.select, column.name.clone()),
                column.name
            ));
            column.comparison = Comparison::NullsOnly;
        }
        let select = Select {
            prefix: String::new(),
            list,
            from: self.from.clone(),
            filters: filters.collect::<Option<_>>()?,
            limit: None,
        };
        let keys: Vec<String> = (1..=keys).map(|key| key.to_string()).collect();
        let group_by = if keys.is_empty() { String::new() } else { format!(" GROUP BY {}", keys.join(", ")) };
        let from = format!("({}{group_by}) firesteel_groups", select.sql(""));
        Some(Self {
            from,
            columns,
            is_grouped: true,
            bytes: self.bytes.filter(|_| !keys.is_empty()).or(Some(0)),
            ..self.clone()
        })
    }
}

/// What `read` says of the table that is scanned, if that is a `T`.
fn table_of<T: Any, R>(scan: &TableScan, read: impl FnOnce(&T) -> R) -> Option<R> {
    let provider = source_as_provider(&scan.source).ok()?;
    let wrapper = (provider.as_ref() as &dyn Any).downcast_ref::<SplitTable>();
    let table = wrapper.map_or(&provider, |wrapper| &wrapper.table);
    (table.as_ref() as &dyn Any).downcast_ref().map(read)
}

/// The [addresses](JdbcOptions::address) of the tables that a plan reads.
pub fn addresses(plan: &LogicalPlan) -> datafusion::error::Result<Vec<String>> {
    let mut found = Vec::new();
    plan.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node {
            found.extend(JdbcTable::of(scan).map(|table| table.options.address()));
            found.extend(table_of(scan, |table: &DriverTable| table.options.address()));
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(found)
}

#[async_trait]
#[outline_futures]
impl TableProvider for JdbcTable {
    fn schema(&self) -> SchemaRef {
        column::schema(self.columns.iter().map(|column| (column.name.as_str(), &column.data_type)))
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    fn statistics(&self) -> Option<Statistics> {
        let is_split = self.options.read.partitioning != Partitioning::Automatic && !self.is_grouped;
        let bytes = usize::try_from(self.bytes.filter(|_| !is_split)?).ok()?;
        Some(Statistics::new_unknown(&self.schema()).with_total_byte_size(Precision::Inexact(bytes)))
    }

    fn supports_filters_pushdown(
        &self,
        filters: &[&Expr],
    ) -> datafusion::error::Result<Vec<TableProviderFilterPushDown>> {
        let translator = self.translator();
        let support =
            |filter: &&Expr| match translator.filter(filter).filter(|_| self.options.read.pushes_filters) {
                Some(pushed) if pushed.is_exact => TableProviderFilterPushDown::Exact,
                Some(_) => TableProviderFilterPushDown::Inexact,
                None => TableProviderFilterPushDown::Unsupported,
            };
        Ok(filters.iter().map(support).collect())
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        filters: &[Expr],
        limit: Option<usize>,
    ) -> datafusion::error::Result<Arc<dyn ExecutionPlan>> {
        let (options, translator) = (&self.options, self.translator());
        let columns: Vec<Column> = projection.map_or_else(
            || self.columns.clone(),
            |all| all.iter().map(|at| self.columns[*at].clone()).collect(),
        );
        // The engine no longer applies these. If it has rewritten one since it asked, the query must not go on without it.
        let pushed = |filter: &Expr| {
            translator.filter(filter).ok_or_else(|| {
                unsupported(format!("pushing down {filter}"), "set the option pushDownPredicate to false")
            })
        };
        let filters = filters.iter().map(pushed).collect::<Result<Vec<_>>>()?;
        let select = Select {
            prefix: options.read.prepare_query.clone(),
            list: columns.iter().map(|column| column.select.clone()).collect(),
            from: self.from.clone(),
            limit: limit
                .filter(|_| options.read.pushes_limit && filters.iter().all(|filter| filter.is_exact)),
            filters: filters.into_iter().map(|filter| filter.sql).collect(),
        };
        let requested = if self.is_grouped { None } else { self.requested_splits()? };
        let bytes = self.bytes.filter(|_| requested.is_none());
        let snapshot = Snapshot::of_query(session, &options.endpoint).await?;
        let conditions = match (requested, &snapshot) {
            (Some(conditions), _) => conditions,
            (None, Some(snapshot)) if select.limit.is_none() => {
                self.automatic_splits(&select.sql(""), snapshot).await?
            }
            (None, _) => vec![String::new()],
        };
        let bytes = bytes.map_or(UNKNOWN_BYTES, |bytes| bytes / conditions.len().max(1) as u64);
        let splits = conditions.into_iter().map(|address| Split { bytes, address }).collect();
        let schema = column::schema(columns.iter().map(|column| (column.name.as_str(), &column.data_type)));
        let reader = JdbcReader {
            endpoint: options.endpoint.clone(),
            name: self.name.clone(),
            table: self.table.clone().filter(|_| options.endpoint.dialect == Dialect::Postgres),
            select,
            columns,
            types: options.read.types,
            session_init: options.read.session_init.clone(),
            snapshot_id: snapshot.as_ref().map(|snapshot| snapshot.id.clone()),
            is_plain_table: self.table.is_some() && self.bytes.is_some(),
            writes: match (&options.relation, options.endpoint.session.read_only) {
                _ if options.endpoint.dialect == Dialect::Sqlite => AllowedWrites::None,
                (Relation::Subquery(_), Some(false)) => AllowedWrites::All,
                (Relation::Subquery(_), None) if snapshot.is_some() => AllowedWrites::TemporaryTables,
                _ => AllowedWrites::None,
            },
            _snapshot: snapshot,
        };
        Ok(Arc::new(SplitScanExec::new(
            Arc::new(reader),
            schema,
            splits,
            session.config().target_partitions(),
        )))
    }
}
