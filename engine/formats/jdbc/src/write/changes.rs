//! `MERGE`, `UPDATE` and `DELETE`. The engine reads the table and stages what becomes of each row, so expressions mean what they mean
//! in any query. The commit changes a row only if it is still as it was read.

use super::Staged;
use super::fill::{NEW, OLD};
use super::progress::Progress;
use crate::client::{Connection, oid};
use crate::column::{Column, Comparison};
use crate::error::{self, Result, unsupported};
use crate::table_info::TableInfo;
use crate::{Dialect, TableName};
use firesteel_sources::SourceError;
use firesteel_types::{DataType, Field};

/// The staged column with the index of a row's action.
pub const ACTION: &str = "firesteel_action";
const KEY: &str = "firesteel_key_";
const VERSION: &str = "firesteel_version";

/// The staged rows have [`ACTION`], the columns of the identity, and the new values under their columns' names.
#[derive(Debug, Clone)]
pub struct RowChanges {
    pub identity: RowIdentity,
    pub actions: Vec<RowAction>,
}

#[derive(Debug, Clone)]
pub enum RowAction {
    Delete,
    /// With the columns that it assigns.
    Update(Vec<String>),
    Insert(Vec<String>),
}

/// What finds a row again, and tells whether it has changed.
#[derive(Debug, Clone)]
pub struct RowIdentity {
    pub(crate) columns: Vec<Column>,
    /// A condition over [`OLD`] and [`NEW`].
    matches: String,
}

impl RowIdentity {
    pub(crate) async fn of(client: &mut Connection, table: &TableName, all: &[Column]) -> Result<Self> {
        let (dialect, info) = (client.dialect(), TableInfo::load(client, table).await?.unwrap_or_default());
        let own = |name: &str, select: String, data_type| Column {
            name: name.to_owned(),
            data_type,
            select,
            wire_type: oid::TEXT,
            comparison: Comparison::Different,
        };
        let version = |row: &str| {
            let values = |print: fn(String) -> String| {
                Vec::from_iter(
                    info.columns.iter().map(|column| print(format!("{row}{}", dialect.quote(&column.name)))),
                )
                .join(", ")
            };
            match dialect {
                Dialect::Postgres => format!("({row}tableoid::text || ' ' || {row}xmin::text)"),
                Dialect::MySql => format!(
                    "SHA2(CONCAT_WS(',', {}), 256)",
                    values(|value| format!("COALESCE(HEX(CAST({value} AS BINARY)), 'n')"))
                ),
                Dialect::Sqlite => format!("concat_ws(',', {})", values(|value| format!("quote({value})"))),
            }
        };
        let no_key = || {
            unsupported(
                format!("changing rows of {table}, which is a view or has no primary key,"),
                "overwrite it instead",
            )
        };
        let has_rowid = dialect == Dialect::Sqlite
            && client.query(&format!("SELECT _rowid_ FROM {} LIMIT 0", table.sql(dialect))).await.is_ok();
        let place = format!("{KEY}row");
        let (mut columns, mut matches) = match dialect {
            _ if !info.is_transactional => return Err(no_key()),
            Dialect::Postgres => (
                vec![own(&place, "ctid::text".to_owned(), DataType::String)],
                vec![format!("{OLD}.ctid = {NEW}.{place}::tid")],
            ),
            _ if has_rowid => (
                vec![own(&place, "_rowid_".to_owned(), DataType::Long)],
                vec![format!("{OLD}._rowid_ = {NEW}.{place}")],
            ),
            _ => {
                let key = |name: &String| {
                    let column = all.iter().find(|column| column.name == *name)?;
                    let hidden = Column {
                        name: format!("{KEY}{name}"),
                        comparison: Comparison::Different,
                        ..column.clone()
                    };
                    let matches =
                        format!("{OLD}.{} = {NEW}.{}", dialect.quote(name), dialect.quote(&hidden.name));
                    Some((hidden, matches))
                };
                info.key()
                    .and_then(|index| index.columns.iter().map(key).collect::<Option<(Vec<_>, Vec<_>)>>())
                    .ok_or_else(no_key)?
            }
        };
        columns.push(own(VERSION, version(""), DataType::String));
        let (stored, staged) = (version(&format!("{OLD}.")), format!("{NEW}.{VERSION}"));
        matches.push(match dialect {
            Dialect::MySql => format!("CAST({stored} AS BINARY) = CAST({staged} AS BINARY)"),
            _ => format!("{stored} = {staged}"),
        });
        Ok(Self { columns, matches: matches.join(" AND ") })
    }

    pub fn fields(&self) -> Vec<Field> {
        self.columns
            .iter()
            .map(|column| Field::new(&column.name, column.data_type.clone().without_lengths(), true))
            .collect()
    }

    /// The table's column whose old value a staged one has, or else the same name.
    pub(super) fn source(staged: &str) -> &str {
        staged.strip_prefix(KEY).unwrap_or(staged)
    }
}

impl Staged {
    /// Returns the number of rows of each action.
    pub(super) async fn change(
        &self,
        client: &mut Connection,
        changes: &RowChanges,
        info: &TableInfo,
        progress: Progress<'_>,
    ) -> Result<Vec<u64>> {
        let (write, dialect) = (&self.write, client.dialect());
        let (table, all) = (write.table.sql(dialect), format!("(SELECT * FROM {})", self.counted()));
        let identity = dialect.quote_all(changes.identity.columns.iter().map(|column| &column.name));
        let twice = format!(
            "SELECT 1 FROM {all} s WHERE {VERSION} IS NOT NULL GROUP BY {identity} HAVING count(*) > 1 LIMIT 1"
        );
        if client.number(&twice).await? == 1 {
            let message = "several source rows match one row of the target; remove the duplicates from the source first";
            return Err(SourceError::new(error::CARDINALITY, message));
        }
        let mut counts = vec![0; changes.actions.len()];
        let mut actions: Vec<_> = changes.actions.iter().enumerate().collect();
        // A key that is deleted or changed is free for a new row.
        actions.sort_by_key(|(_, action)| {
            [matches!(action, RowAction::Insert(_)), matches!(action, RowAction::Update(_))]
        });
        for (at, action) in actions {
            counts[at] = client
                .number(&format!("SELECT count(*) FROM {all} s WHERE {ACTION} = {at}"))
                .await?
                .unsigned_abs();
            let names = match action {
                _ if counts[at] == 0 => continue,
                RowAction::Delete => &[],
                RowAction::Update(names) | RowAction::Insert(names) => names.as_slice(),
            };
            let (mut list, mut assignments) = (identity.clone(), Vec::new());
            for field in write.fields.iter().filter(|field| names.contains(&field.name)) {
                let column = info.column(&field.name, &write.table)?;
                list += &format!(", {} AS {}", write.value(field, column), dialect.quote(&field.name));
                assignments.push((column.name.clone(), format!("{NEW}.{}", dialect.quote(&field.name))));
            }
            let (source, matches) =
                (format!("(SELECT {list} FROM {all} s WHERE {ACTION} = {at})"), &changes.identity.matches);
            let statement = match (action, dialect) {
                (RowAction::Update(_), _) => write.update(&source, &assignments, matches),
                (RowAction::Insert(_), _) => {
                    let (columns, values): (Vec<_>, Vec<_>) = assignments.into_iter().unzip();
                    format!(
                        "INSERT INTO {table} ({}) SELECT {} FROM {source} {NEW}",
                        dialect.quote_all(columns),
                        values.join(", ")
                    )
                }
                (RowAction::Delete, Dialect::Postgres) => {
                    format!("DELETE FROM {table} {OLD} USING {source} {NEW} WHERE {matches}")
                }
                (RowAction::Delete, Dialect::MySql) => {
                    // An alias counts as a table of the current database.
                    client
                        .execute(&format!(
                            "USE {}",
                            dialect.quote(write.table.schema.as_deref().unwrap_or_default())
                        ))
                        .await?;
                    format!("DELETE {OLD} FROM {source} {NEW} STRAIGHT_JOIN {table} {OLD} WHERE {matches}")
                }
                (RowAction::Delete, Dialect::Sqlite) => {
                    let keys = changes.identity.columns.iter().filter(|column| column.name != VERSION);
                    let (own, found): (Vec<_>, Vec<_>) =
                        keys.map(|key| (key.select.clone(), format!("{OLD}.{}", key.select))).unzip();
                    let found = format!(
                        "SELECT {} FROM {source} {NEW} JOIN {table} {OLD} ON {matches}",
                        found.join(", ")
                    );
                    format!("DELETE FROM {table} WHERE ({}) IN ({found})", own.join(", "))
                }
            };
            let changed = progress.watch("publishing", None, client.execute(&statement)).await?;
            if changed < counts[at] && !matches!(action, RowAction::Insert(_)) {
                let message = format!(
                    "another transaction has changed rows of {} since the statement read them; run it again",
                    write.table
                );
                return Err(SourceError::new(error::CONFLICT, message));
            }
        }
        Ok(counts)
    }
}
