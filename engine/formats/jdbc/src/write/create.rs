//! New tables: their definitions, indexes, partitions and grants.

use super::ids::digest;
use super::progress::Progress;
use super::{JdbcWrite, Staged};
use crate::client::Connection;
use crate::column::is_text;
use crate::error::{Result, unsupported};
use crate::names::position;
use crate::table_info::{Index, StoredColumn, TableInfo};
use crate::{Dialect, TableName};
use firesteel_types::{DataType, Field};

/// PostgreSQL locks each partition that a transaction touches, and has room for some thousand locks.
const PARTITIONS_MAX: usize = 1000;
const HASH_PARTITIONS: u32 = 16;

impl JdbcWrite {
    /// With `createTableColumnTypes`.
    pub(super) fn created_type<'a>(&'a self, field: &'a Field) -> &'a DataType {
        &self.options.column_types.iter().find(|given| given.name == field.name).unwrap_or(field).data_type
    }

    /// What the catalog would say of the new table's columns.
    pub(super) fn as_created(&self) -> TableInfo {
        let column = |field: &Field| {
            let (dialect, data_type) = (self.endpoint.dialect, self.created_type(field));
            let is_cast = dialect == Dialect::Postgres && !data_type.contains(&is_text);
            let cast =
                dialect.column_type(&field.name, data_type).ok().filter(|_| is_cast).unwrap_or_default();
            StoredColumn {
                name: field.name.clone(),
                cast,
                is_required: !field.nullable,
                is_float: matches!(data_type, DataType::Float | DataType::Double),
                ..StoredColumn::default()
            }
        };
        let columns = self.fields.iter().map(column);
        TableInfo { columns: columns.collect(), ..TableInfo::default() }
    }

    /// The primary key that the options name, and those of the old table's indexes whose columns are still there.
    fn indexes(&self, old: Option<&TableInfo>) -> Vec<Index> {
        let keys = &self.options.keys;
        let names = || self.fields.iter().map(|field| field.name.as_str());
        let kept = |index: &Index| {
            let columns =
                index.columns.iter().map(|name| Some(self.fields[position(names(), name)?].name.clone()));
            Some(Index { columns: columns.collect::<Option<_>>()?, ..index.clone() })
                .filter(|index| keys.is_empty() || !index.is_primary)
        };
        let new = |columns: Vec<String>, is_primary| Index {
            name: String::new(),
            is_primary,
            is_unique: is_primary,
            columns,
        };
        // SQLite has no partitions. An index finds the rows of one value as fast.
        let partitions = self.partition_by.clone().filter(|_| self.endpoint.dialect == Dialect::Sqlite);
        let own = (!keys.is_empty())
            .then(|| new(keys.clone(), true))
            .into_iter()
            .chain(partitions.map(|name| new(vec![name], false)));
        own.chain(old.iter().flat_map(|old| &old.indexes).filter_map(kept)).collect()
    }

    /// The statements that create `table`, empty, in the place of `old`. It has its indexes.
    pub(super) fn definition(&self, table: &TableName, old: Option<&TableInfo>) -> Result<Vec<String>> {
        let (dialect, indexes) = (self.endpoint.dialect, self.indexes(old));
        let column = |field: &Field| {
            let is_in = |index: &Index| index.columns.contains(&field.name);
            let (is_indexed, is_primary) =
                (indexes.iter().any(is_in), indexes.iter().any(|index| index.is_primary && is_in(index)));
            let is_indexed = is_indexed || self.partition_by.as_ref() == Some(&field.name);
            let data_type = match (dialect, self.created_type(field)) {
                // MySQL indexes no LONGTEXT, and its default collation would make one key of 'a' and 'A'.
                (Dialect::MySql, DataType::String) if is_indexed => {
                    "VARCHAR(255) COLLATE utf8mb4_bin".to_owned()
                }
                (Dialect::MySql, DataType::Binary) if is_indexed => "VARBINARY(255)".to_owned(),
                (_, data_type) => dialect.column_type(&field.name, data_type)?,
            };
            // Without `NULL`, older MySQL servers set a TIMESTAMP to the present time.
            let null = if is_primary || !field.nullable { "NOT NULL" } else { "NULL" };
            Ok(format!("{} {data_type} {null}", dialect.quote(&field.name)))
        };
        let (mut parts, mut after) =
            (self.fields.iter().map(column).collect::<Result<Vec<_>>>()?, Vec::new());
        for index in &indexes {
            let (columns, unique) =
                (dialect.quote_all(&index.columns), if index.is_unique { "UNIQUE " } else { "" });
            let name = match index.name.as_str() {
                name if name.is_empty() || name.starts_with("sqlite_") => {
                    format!("{}_{}_index", self.table.name, index.columns.join("_"))
                }
                name => name.to_owned(),
            };
            match dialect {
                _ if index.is_primary => parts.push(format!("PRIMARY KEY ({columns})")),
                Dialect::MySql => parts.push(format!("{unique}KEY {} ({columns})", dialect.quote(&name))),
                _ => after.push(format!(
                    "CREATE {unique}INDEX {} ON {} ({columns})",
                    dialect.quote(&name),
                    self.index_target(table)
                )),
            }
        }
        let comment = self.options.comment.as_ref().map(|comment| dialect.text(comment));
        let rest = match (dialect, self.partition_by.as_ref().map(|name| dialect.quote(name))) {
            (Dialect::Postgres, Some(column)) => {
                format!("PARTITION BY LIST ({column}) {}", self.options.create_options)
            }
            (Dialect::MySql, column) => {
                let comment =
                    comment.as_ref().map(|comment| format!("COMMENT {comment}")).unwrap_or_default();
                let partitions =
                    column.map(|column| format!("PARTITION BY KEY ({column}) PARTITIONS {HASH_PARTITIONS}"));
                format!("{comment} {} {}", self.options.create_options, partitions.unwrap_or_default())
            }
            (Dialect::Sqlite, _) if comment.is_some() => {
                return Err(unsupported("tableComment in SQLite", "leave it out"));
            }
            _ => self.options.create_options.clone(),
        };
        let create = format!("CREATE TABLE {} ({}) {rest}", table.sql(dialect), parts.join(", "));
        Ok([create].into_iter().chain(after).chain(self.comment()).collect())
    }

    /// SQLite takes no schema there.
    fn index_target(&self, table: &TableName) -> String {
        let dialect = self.endpoint.dialect;
        if dialect == Dialect::Sqlite { dialect.quote(&table.name) } else { table.sql(dialect) }
    }

    fn comment(&self) -> Option<String> {
        let (dialect, comment) = (self.endpoint.dialect, self.options.comment.as_ref()?);
        (dialect == Dialect::Postgres)
            .then(|| format!("COMMENT ON TABLE {} IS {}", self.table.sql(dialect), dialect.text(comment)))
    }

    /// The statements that give a new table in PostgreSQL the grants and the owner of the one that is there.
    async fn grants(&self, client: &mut Connection) -> Result<Vec<String>> {
        let dialect = client.dialect();
        if dialect != Dialect::Postgres {
            return Ok(Vec::new());
        }
        let name = dialect.text(&self.table.sql(dialect));
        let grants = format!(
            "SELECT format('GRANT %s ON %s TO %s%s', privilege_type, {name}, \
               CASE WHEN grantee = 0 THEN 'PUBLIC' ELSE grantee::regrole::text END, CASE WHEN is_grantable THEN ' WITH GRANT OPTION' END) \
             FROM pg_class, aclexplode(relacl) WHERE oid = to_regclass({name}) \
             UNION ALL SELECT format('ALTER TABLE %s OWNER TO %s', {name}, relowner::regrole) FROM pg_class \
             WHERE oid = to_regclass({name}) AND pg_get_userbyid(relowner) <> current_user AND pg_has_role(relowner, 'MEMBER')"
        );
        Ok(client.query(&grants).await?.concat())
    }
}

impl Staged {
    /// In a transaction of PostgreSQL or SQLite, whose DDL rolls back.
    pub(super) async fn create_table(
        &self,
        client: &mut Connection,
        old: Option<&TableInfo>,
        progress: Progress<'_>,
    ) -> Result<()> {
        let (write, table) = (&self.write, &self.write.table);
        let grants = write.grants(client).await?;
        let drop = Vec::from_iter(old.map(|_| format!("DROP TABLE {}", table.sql(client.dialect()))));
        if write.stages_final_table() {
            let renames = self.build_indexes(client, old, progress).await?;
            progress.watch("publishing", None, client.execute_all(&[drop, renames].concat())).await?;
        } else {
            client.execute_all(&[drop, write.definition(table, old)?].concat()).await?;
            self.add_partitions(client).await?;
            self.fill(client, table, &write.as_created(), true, progress).await?;
        }
        client.execute_all(&grants).await
    }

    /// On the staging table, while readers still have the old one. Returns the statements that give all their final names.
    async fn build_indexes(
        &self,
        client: &mut Connection,
        old: Option<&TableInfo>,
        progress: Progress<'_>,
    ) -> Result<Vec<String>> {
        let (write, dialect, indexes) = (&self.write, Dialect::Postgres, self.write.indexes(old));
        let stage = self.name.rows().sql(dialect);
        let mut renames = vec![
            format!("ALTER TABLE {stage} DISABLE ROW LEVEL SECURITY"),
            format!("ALTER TABLE {stage} RENAME TO {}", dialect.quote(&write.table.name)),
        ];
        for (at, index) in indexes.iter().enumerate() {
            let (temporary, columns) = (self.name.part(&at.to_string()), dialect.quote_all(&index.columns));
            let name = dialect.quote(&temporary.name);
            let build = match index {
                Index { is_primary: true, .. } => {
                    format!("ALTER TABLE {stage} ADD CONSTRAINT {name} PRIMARY KEY ({columns})")
                }
                Index { is_unique: true, .. } => {
                    format!("ALTER TABLE {stage} ADD CONSTRAINT {name} UNIQUE ({columns})")
                }
                _ => format!("CREATE INDEX {name} ON {stage} ({columns})"),
            };
            progress.index(client, &build, at, indexes.len()).await?;
            let own = write.table.sibling(if index.name.is_empty() {
                format!("{}_pkey", short(&write.table.name))
            } else {
                index.name.clone()
            });
            let is_old = old.is_some_and(|old| old.indexes.iter().any(|index| index.name == own.name));
            let is_free = format!("SELECT (to_regclass({}) IS NULL)::int", dialect.text(&own.sql(dialect)));
            if is_old || client.number(&is_free).await? == 1 {
                renames.push(format!(
                    "ALTER INDEX {} RENAME TO {}",
                    temporary.sql(dialect),
                    dialect.quote(&own.name)
                ));
            }
        }
        Ok(renames.into_iter().chain(write.comment()).collect())
    }

    /// Gives a table of PostgreSQL a partition for each new value, if it is partitioned by a list and all its partitions are ours.
    pub(super) async fn add_partitions(&self, client: &mut Connection) -> Result<()> {
        let (write, dialect) = (&self.write, client.dialect());
        if dialect != Dialect::Postgres || self.spool.is_some() {
            return Ok(());
        }
        let (table, prefix) = (write.table.sql(dialect), format!("{}_part_", short(&write.table.name)));
        let partitioned = format!(
            "SELECT attname, format_type(atttypid, atttypmod) FROM pg_partitioned_table JOIN pg_attribute ON (attrelid, attnum) = (partrelid, partattrs[0]) \
             WHERE partrelid = to_regclass({}) AND partstrat = 'l' AND NOT EXISTS (SELECT FROM pg_inherits JOIN pg_class c ON c.oid = inhrelid \
               WHERE inhparent = partrelid AND NOT starts_with(relname, {}))",
            dialect.text(&table),
            dialect.text(&prefix)
        );
        let found = client.query(&partitioned).await?.concat();
        let [column, data_type] = &found[..] else { return Ok(()) };
        let Some(at) = position(write.fields.iter().map(|field| field.name.as_str()), column) else {
            return Ok(());
        };
        let value = format!("CAST({} AS {data_type})", dialect.quote(&write.fields[at].name));
        // Instants print in the session's zone, and a partition's name must not depend on that.
        let canonical = if data_type.ends_with(" with time zone") { "v AT TIME ZONE 'UTC'" } else { "v" };
        let values = format!(
            "SELECT quote_nullable(v), quote_nullable({canonical}) FROM (SELECT DISTINCT {value} v FROM {}) s LIMIT {}",
            self.counted(),
            PARTITIONS_MAX + 1
        );
        let values = client.query(&values).await?;
        if values.len() > PARTITIONS_MAX {
            return Err(unsupported(
                format!("a write to more than {PARTITIONS_MAX} partitions"),
                "partition by a column with fewer values",
            ));
        }
        for row in values {
            let [literal, canonical] = &row[..] else { continue };
            let partition = write
                .table
                .sibling(format!("{prefix}{}", &digest(&[&write.table.name, canonical])[..12]))
                .sql(dialect);
            client
                .execute(&format!(
                    "CREATE TABLE IF NOT EXISTS {partition} PARTITION OF {table} FOR VALUES IN ({literal})"
                ))
                .await?;
        }
        Ok(())
    }
}

/// With room for a suffix in a name of PostgreSQL.
fn short(name: &str) -> &str {
    &name[..name.floor_char_boundary(44)]
}
