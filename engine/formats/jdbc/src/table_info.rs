//! What a database's own catalog says of a table.

use crate::client::{Connection, Row};
use crate::column::is_text;
use crate::error::{Result, invalid, no_column};
use crate::names::position;
use crate::{Dialect, JdbcOptions, TableName};
use firesteel_types::Field;

/// PostgreSQL's two types of timestamps, as a list in SQL.
const TIMESTAMPS: &str = "('timestamp'::regtype, 'timestamptz'::regtype)";

#[derive(Debug, Clone, Default)]
pub struct TableInfo {
    pub columns: Vec<StoredColumn>,
    /// On plain columns; the primary key comes first.
    pub indexes: Vec<Index>,
    /// Whether a new table in its place would lose or break something other than `indexes` and grants.
    pub has_dependents: bool,
    /// Whether a `DELETE` would change rows of other tables.
    pub cascades: bool,
    /// False for views, and for MySQL's engines that cannot roll back.
    pub is_transactional: bool,
    pub bytes: u64,
    /// By PostgreSQL's declarative partitioning.
    pub is_partitioned: bool,
    pub is_inherited_from: bool,
}

#[derive(Debug, Clone, Default)]
pub struct StoredColumn {
    pub name: String,
    /// The SQL of its default: `NULL` without one, and empty for generated columns and those that count up.
    pub default: String,
    /// The type that text has to be cast to, where PostgreSQL does not convert it by itself.
    pub cast: String,
    /// The collation of MySQL's text.
    pub collation: String,
    /// `NOT NULL`
    pub is_required: bool,
    /// MySQL's `FLOAT` or `DOUBLE`, or `BIT`, which takes no digits either.
    pub is_float: bool,
    /// The microseconds to which a timestamp of PostgreSQL is rounded.
    pub time_step: Option<i64>,
    /// Whether its type cuts values of the type that it is read as: `name`, `"char"`, a negative scale, an
    /// interval of some fields, or an array of these, of `time` or of timestamps with less than six digits.
    pub cuts_values: bool,
    /// Its type, with the modifiers. Empty in SQLite.
    pub type_name: String,
    /// Whether the server parses a string that is written to it, and prints it in its own way.
    pub parses_text: bool,
    /// MySQL's `AUTO_INCREMENT`.
    pub is_counter: bool,
}

impl StoredColumn {
    /// Whether MySQL takes some different strings for equal.
    pub fn has_loose_collation(&self) -> bool {
        !self.collation.is_empty() && self.collation != "binary" && !self.collation.ends_with("_bin")
    }

    /// The type that the values of this field have to be cast to, if any.
    pub fn cast_of(&self, field: &Field) -> Option<&str> {
        Some(self.cast.as_str()).filter(|cast| !cast.is_empty() && field.data_type.contains(&is_text))
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Index {
    pub name: String,
    pub is_primary: bool,
    pub is_unique: bool,
    pub columns: Vec<String>,
}

/// The name with its schema.
pub async fn qualified(client: &mut Connection, table: &TableName) -> Result<TableName> {
    let dialect = client.dialect();
    let schema = match dialect {
        _ if table.schema.is_some() => return Ok(table.clone()),
        Dialect::Sqlite => Some("main".to_owned()),
        Dialect::MySql => client.value("SELECT DATABASE()").await?,
        Dialect::Postgres => {
            let of_table =
                "SELECT nspname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid";
            let name = dialect.text(&table.sql(dialect));
            client
                .value(&format!("SELECT coalesce(({of_table} = to_regclass({name})), current_schema())"))
                .await?
        }
    };
    match schema.filter(|schema| !schema.is_empty()) {
        None => Err(invalid(format!(
            "the connection has no schema that it may use; name one in the url, or as SCHEMA.{table}"
        ))),
        schema => Ok(TableName { schema, name: table.name.clone() }),
    }
}

/// Three queries: about the table, its columns, and the columns of its indexes.
fn queries(dialect: Dialect, table: &TableName) -> [String; 3] {
    let (schema, name) =
        (dialect.text(table.schema.as_deref().unwrap_or_default()), dialect.text(&table.name));
    match dialect {
        Dialect::Postgres => {
            let oid = format!("to_regclass({})", dialect.text(&table.sql(dialect)));
            // `b` is the type of the column's single values: an array's elements, and a domain's base.
            let element = "pg_type o, pg_type e, pg_type b WHERE o.oid = coalesce(nullif(t.typbasetype, 0), t.oid) \
                           AND e.oid = CASE o.typcategory WHEN 'A' THEN o.typelem ELSE o.oid END \
                           AND b.oid = coalesce(nullif(e.typbasetype, 0), e.oid)";
            [
                format!(
                    "SELECT (relkind <> 'r' OR relispartition OR relhassubclass OR relhastriggers OR relrowsecurity \
                       OR EXISTS (SELECT FROM pg_depend d WHERE refclassid = 'pg_class'::regclass AND refobjid = c.oid \
                         AND (classid IN ('pg_rewrite'::regclass, 'pg_proc'::regclass, 'pg_publication_rel'::regclass))) \
                       OR EXISTS (SELECT FROM pg_index i JOIN pg_class x ON x.oid = indexrelid JOIN pg_am m ON m.oid = x.relam \
                         WHERE indrelid = c.oid AND (indexprs IS NOT NULL OR indpred IS NOT NULL OR amname <> 'btree')))::int, \
                     EXISTS (SELECT FROM pg_constraint WHERE confrelid = c.oid AND conrelid <> c.oid \
                       AND confdeltype IN ('c', 'n', 'd'))::int, \
                     (relkind IN ('r', 'p'))::int, \
                     coalesce((SELECT sum(pg_relation_size(relid)) FROM pg_partition_tree(c.oid)), pg_relation_size(c.oid)), \
                     (relkind = 'p')::int, (relkind = 'r' AND EXISTS (SELECT FROM pg_inherits WHERE inhparent = c.oid))::int \
                     FROM pg_class c WHERE c.oid = {oid}"
                ),
                format!(
                    "SELECT attname, \
                     CASE WHEN attidentity = '' AND attgenerated = '' AND coalesce(pg_get_expr(adbin, adrelid), '') NOT LIKE 'nextval(%' \
                       THEN 'DEFAULT' END, \
                     CASE WHEN typcategory <> 'S' THEN format_type(atttypid, -1) END, '', attnotnull::int, 0, \
                     CASE WHEN (t.oid IN {TIMESTAMPS} OR t.typbasetype IN {TIMESTAMPS}) \
                       AND greatest(atttypmod, t.typtypmod) BETWEEN 0 AND 5 \
                       THEN (10 ^ (6 - greatest(atttypmod, t.typtypmod)))::int END, \
                     (SELECT 1 FROM pg_type b WHERE b.oid IN (t.oid, t.typbasetype) \
                     AND (b.typname IN ('name', 'char', '_name', '_char', '_time', '_timetz') \
                     OR b.typname IN ('interval', '_interval') AND greatest(atttypmod, t.typtypmod) >= 0 \
                     OR b.typname IN ('numeric', '_numeric') AND (greatest(atttypmod, t.typtypmod, 4) - 4) & 1024 > 0) LIMIT 1), \
                     format_type(atttypid, atttypmod), \
                     (SELECT 1 FROM {element} AND b.typcategory NOT IN ('S', 'E') AND b.typname NOT IN ('json', 'xml')), \
                     (SELECT 1 FROM {element} AND b.typname IN ('timestamp', 'timestamptz') \
                       AND greatest(atttypmod, t.typtypmod, e.typtypmod) BETWEEN 0 AND 5) \
                     FROM pg_attribute JOIN pg_type t ON t.oid = atttypid LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum) \
                     WHERE attrelid = {oid} AND attnum > 0 AND NOT attisdropped ORDER BY attnum"
                ),
                format!(
                    "SELECT relname, indisprimary::int, indisunique::int, attname FROM pg_index JOIN pg_class x ON x.oid = indexrelid, \
                     unnest(indkey::int2[]) WITH ORDINALITY k (number, place), pg_attribute \
                     WHERE indrelid = {oid} AND indexprs IS NULL AND indpred IS NULL AND indisvalid AND place <= indnkeyatts \
                     AND (attrelid, attnum) = (indrelid, number) ORDER BY 2 DESC, 1, place"
                ),
            ]
        }
        Dialect::MySql => {
            let own = format!("table_schema = {schema} AND table_name = {name}");
            let references = format!(
                "SELECT 1 FROM information_schema.referential_constraints WHERE unique_constraint_schema = {schema} \
                 AND referenced_table_name = {name}"
            );
            [
                format!(
                    "SELECT table_type = 'VIEW' OR create_options LIKE '%partitioned%' OR EXISTS ({references}) \
                       OR EXISTS (SELECT 1 FROM information_schema.table_constraints WHERE {own} AND constraint_type = 'FOREIGN KEY') \
                       OR EXISTS (SELECT 1 FROM information_schema.triggers WHERE event_object_schema = {schema} \
                         AND event_object_table = {name}), \
                     EXISTS ({references} AND table_name <> {name} AND delete_rule IN ('CASCADE', 'SET NULL')), \
                     engine IN (SELECT engine FROM information_schema.engines WHERE transactions = 'YES'), data_length \
                     FROM information_schema.tables WHERE {own}"
                ),
                format!(
                    "SELECT column_name, CASE WHEN extra NOT LIKE '%auto_increment%' AND extra NOT LIKE '% GENERATED%' THEN 'DEFAULT' END, \
                     '', collation_name, is_nullable = 'NO', data_type IN ('float', 'double', 'bit'), '', 0, \
                     column_type, data_type = 'set' OR character_octet_length IS NULL, 0, extra LIKE '%auto_increment%' \
                     FROM information_schema.columns WHERE {own} ORDER BY ordinal_position"
                ),
                format!(
                    "SELECT index_name, index_name = 'PRIMARY', non_unique = 0 AND sub_part IS NULL, column_name \
                     FROM information_schema.statistics WHERE {own} ORDER BY 2 DESC, 1, seq_in_index"
                ),
            ]
        }
        Dialect::Sqlite => [
            format!(
                "SELECT type = 'view' OR EXISTS (SELECT 1 FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = t.name) \
                   OR EXISTS (SELECT 1 FROM sqlite_schema o, pragma_foreign_key_list(o.name) f \
                     WHERE o.type = 'table' AND (o.name = t.name OR f.`table` = t.name COLLATE NOCASE)), \
                 EXISTS (SELECT 1 FROM sqlite_schema o, pragma_foreign_key_list(o.name) f WHERE o.type = 'table' AND o.name <> t.name \
                   AND f.`table` = t.name COLLATE NOCASE AND f.on_delete IN ('CASCADE', 'SET NULL', 'SET DEFAULT')), \
                 type = 'table', (SELECT page_count * page_size FROM pragma_page_count, pragma_page_size) \
                 FROM main.sqlite_schema t WHERE type IN ('table', 'view') AND name = {name} COLLATE NOCASE"
            ),
            format!(
                "SELECT name, CASE WHEN hidden = 0 AND pk = 0 THEN '(' || coalesce(dflt_value, 'NULL') || ')' END, '', '', `notnull` \
                 FROM pragma_table_xinfo({name}, 'main') WHERE hidden <> 1"
            ),
            format!(
                "SELECT '', 1, 1, name, pk FROM pragma_table_info({name}, 'main') WHERE pk > 0 UNION ALL \
                 SELECT l.name, 0, l.`unique`, i.name, i.seqno FROM pragma_index_list({name}, 'main') l, pragma_index_info(l.name, 'main') i \
                 WHERE l.origin <> 'pk' AND NOT l.partial ORDER BY 2 DESC, 1, 5"
            ),
        ],
    }
}

impl TableInfo {
    /// `table` is [qualified]. `None` if there is none.
    pub async fn load(client: &mut Connection, table: &TableName) -> Result<Option<Self>> {
        let [about, columns, indexes] = queries(client.dialect(), table);
        let Some(about) = client.query(&about).await?.pop() else { return Ok(None) };
        let text = |row: &Row, at: usize| row.get(at).cloned().unwrap_or_default();
        let flag = |row: &Row, at: usize| text(row, at) == "1";
        let column = |row: &Row| StoredColumn {
            name: text(row, 0),
            default: text(row, 1),
            cast: text(row, 2),
            collation: text(row, 3),
            is_required: flag(row, 4),
            is_float: flag(row, 5),
            time_step: text(row, 6).parse().ok(),
            // No query looks at the times inside an array.
            cuts_values: flag(row, 7) || flag(row, 10) && text(row, 6).is_empty(),
            type_name: text(row, 8),
            parses_text: flag(row, 9),
            is_counter: flag(row, 11),
        };
        let index = |rows: &[Row]| Index {
            name: text(&rows[0], 0),
            is_primary: flag(&rows[0], 1),
            is_unique: rows.iter().all(|row| flag(row, 2)),
            columns: rows.iter().map(|row| text(row, 3)).collect(),
        };
        Ok(Some(Self {
            columns: client.query(&columns).await?.iter().map(column).collect(),
            indexes: client
                .query(&indexes)
                .await?
                .chunk_by(|one, next| one.first() == next.first())
                .map(index)
                .collect(),
            has_dependents: flag(&about, 0),
            cascades: flag(&about, 1),
            is_transactional: flag(&about, 2),
            is_partitioned: flag(&about, 4),
            is_inherited_from: flag(&about, 5),

            bytes: text(&about, 3).parse().unwrap_or(0),
        }))
    }

    /// Letter case does not matter, unless two columns differ in it alone.
    pub fn column(&self, name: &str, table: &TableName) -> Result<&StoredColumn> {
        let names = self.columns.iter().map(|column| column.name.as_str());
        let at =
            position(names.clone(), name).ok_or_else(|| no_column(name, table, &Vec::from_iter(names)))?;
        Ok(&self.columns[at])
    }

    /// The primary key, or else a unique index.
    pub fn key(&self) -> Option<&Index> {
        self.indexes.iter().find(|index| index.is_unique && !index.columns.contains(&String::new()))
    }
}

/// The names of a schema's tables and views.
pub async fn tables(client: &mut Connection, schema: &str) -> Result<Vec<String>> {
    let schema = client.dialect().text(schema);
    let query = match client.dialect() {
        Dialect::Postgres => format!(
            "SELECT relname FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace WHERE nspname = {schema} \
             AND relkind IN ('r', 'p', 'v', 'm', 'f') AND NOT relispartition"
        ),
        Dialect::MySql => {
            format!("SELECT table_name FROM information_schema.tables WHERE table_schema = {schema}")
        }
        Dialect::Sqlite => {
            "SELECT name FROM sqlite_schema WHERE type IN ('table', 'view') AND name NOT GLOB 'sqlite_*'"
                .to_owned()
        }
    };
    let mut names = client.query(&query).await?.concat();
    names.sort();
    Ok(names)
}

/// SQLite has no partitions. There, an index that begins with the column stands for them.
pub async fn is_partitioned_by(options: &JdbcOptions, column: &str) -> Result<bool> {
    let mut client = options.endpoint.connect().await?;
    let table = qualified(&mut client, options.table()?).await?;
    let dialect = client.dialect();
    let name = dialect.text(&table.name);

    let query = match dialect {
        Dialect::Postgres => format!(
            "SELECT attname FROM pg_partitioned_table JOIN pg_attribute \
             ON attrelid = partrelid AND attnum = partattrs[0] WHERE partrelid = to_regclass({})",
            dialect.text(&table.sql(dialect))
        ),
        Dialect::MySql => format!(
            "SELECT DISTINCT trim(BOTH '`' FROM partition_expression) FROM information_schema.partitions \
             WHERE table_schema = {} AND table_name = {name}",
            dialect.text(table.schema.as_deref().unwrap_or_default())
        ),
        Dialect::Sqlite => format!(
            "SELECT c.name FROM pragma_index_list({name}) i, pragma_index_info(i.name) c WHERE c.seqno = 0"
        ),
    };
    Ok(client.query(&query).await?.concat().iter().any(|own| own.to_lowercase() == column.to_lowercase()))
}
