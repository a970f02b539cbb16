//! How staged rows get into their table. Pure.

use super::environment::Environment;
use super::{JdbcWrite, Mode};
use crate::column::{Column, Comparison, is_text};
use crate::error::{Result, TABLE_EXISTS, unsupported};
use crate::names::position;
use crate::table_info::TableInfo;
use crate::{Dialect, error};
use firesteel_sources::SourceError;
use firesteel_types::{DataType, Field};

/// The target as it is now.
pub struct Existing {
    pub info: TableInfo,
    /// Only for an overwrite.
    pub columns: Vec<Column>,
    /// Whether the new rows have a NULL where the table takes none, or a time that it would round. Known once they are staged.
    pub refuses_rows: bool,
    /// Whether an overwrite must not use `DELETE`.
    pub needs_truncate: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Method {
    Skip,
    /// A new table, in the place of the old one if there is one.
    Create,
    /// Into the table as it is, with its indexes, grants and views.
    Insert {
        empties: bool,
    },
    Change,
}

impl JdbcWrite {
    pub(super) fn method(&self, existing: Option<&Existing>) -> Result<Method> {
        let (table, dialect) = (&self.table, self.endpoint.dialect);
        let Some(Existing { info, columns, refuses_rows, needs_truncate }) = existing else {
            return match self.mode {
                Mode::Change(_) => {
                    Err(SourceError::new(error::NO_TABLE, format!("{table} has been dropped")))
                }
                _ => Ok(Method::Create),
            };
        };
        let method = match self.mode {
            Mode::Ignore => return Ok(Method::Skip),
            Mode::ErrorIfExists => {
                let message = format!(
                    "{} has a table {table} already; choose the mode append or overwrite",
                    self.endpoint
                );
                return Err(SourceError::new(TABLE_EXISTS, message));
            }
            Mode::Overwrite
                if !self.options.truncate
                    && !info.has_dependents
                    && (*refuses_rows || self.redefines(info, columns)) =>
            {
                return Ok(Method::Create);
            }
            Mode::Overwrite
                if info.is_inherited_from && !self.options.truncate && !self.options.is_delete =>
            {
                return Err(unsupported(
                    format!("replacing {table}, from which other tables inherit,"),
                    "replace only its own rows with truncate=true",
                ));
            }
            Mode::Overwrite if info.cascades && !self.options.cascade_truncate => {
                let what = format!(
                    "overwriting {table}, which would delete or change rows of other tables by their foreign keys,"
                );
                return Err(unsupported(
                    what,
                    "use onConflict=update, or allow it with truncate=true and cascadeTruncate=true",
                ));
            }
            Mode::Overwrite if *needs_truncate && dialect == Dialect::Sqlite => {
                return Err(unsupported(
                    format!("overwriting {table}, which would fire its DELETE trigger,"),
                    "use DELETE and an append",
                ));
            }
            Mode::Overwrite => Method::Insert { empties: true },
            Mode::Append => Method::Insert { empties: false },
            Mode::Change(_) => Method::Change,
        };
        if dialect == Dialect::MySql && !info.is_transactional && !self.is_direct(method) {
            return Err(unsupported(
                format!("an atomic write to {table}, which cannot roll back,"),
                "append with atomic=false",
            ));
        }
        Ok(method)
    }

    /// Whether the rows have to go through one connection. What only we offer, such as an upsert, needs a staging table.
    pub fn needs_spool(&self, is_in_transaction: bool) -> bool {
        let Environment { forbids_staging, observes_staging, .. } = self.environment;
        let may_add_partitions = self.partition_by.is_some()
            || !forbids_staging && self.target.as_ref().is_some_and(|info| info.is_partitioned);
        let needs_stage = self.method == Method::Change
            || self.options.merges_duplicates()
            || self.options.resume
            || may_add_partitions;

        (forbids_staging || observes_staging)
            && !needs_stage
            && (is_in_transaction || !self.is_direct(self.method))
    }

    /// The rows' columns, each with the table's of its name.
    pub(super) fn pairs<'a>(
        &'a self,
        columns: &'a [Column],
    ) -> impl Iterator<Item = (&'a Field, &'a Column)> {
        let names = || columns.iter().map(|column| column.name.as_str());
        self.fields.iter().filter_map(move |field| Some((field, &columns[position(names(), &field.name)?])))
    }

    /// For a table that keeps its types where Spark would give it those of the rows.
    pub(super) fn check_rounds_nothing(&self, info: &TableInfo, columns: &[Column]) -> Result<()> {
        let rounded = self.pairs(columns).find(|(field, column)| {
            cuts_values(info, column) || self.created_type(field).may_round_to(&column.data_type)
        });
        let Some((field, column)) = rounded else { return Ok(()) };

        let what = format!(
            "changing {} from {} to {} while other objects depend on {}",
            column.name,
            if cuts_values(info, column) {
                "a type that cuts values".to_owned()
            } else {
                column.data_type.sql()
            },
            field.data_type.sql(),
            self.table
        );
        Err(unsupported(what, "cast the column, or let the database round it with truncate=true"))
    }

    /// It is read as a timestamp on 1970-01-01, and would drop another date.
    pub(super) fn is_time_of_day(&self, column: &Column) -> bool {
        matches!(column.data_type, DataType::Timestamp | DataType::TimestampNtz)
            && column.comparison == Comparison::NullsOnly
            && self.endpoint.dialect != Dialect::Sqlite
    }

    /// Notices. A job that writes back what it has computed widens a decimal with each run, in Spark too.
    pub(super) fn changed_decimals(&self, columns: &[Column]) -> Vec<String> {
        let notice = |(field, column): (&Field, &Column)| match (&column.data_type, self.created_type(field))
        {
            (old @ DataType::Decimal { .. }, new @ DataType::Decimal { .. }) if old != new => Some(format!(
                "{}.{} changes from {} to {}; a cast or truncate=true keeps its type",
                self.table,
                column.name,
                old.sql(),
                new.sql()
            )),
            _ => None,
        };
        self.pairs(columns).filter_map(notice).collect()
    }

    /// Notices, for a table that keeps types such as `jsonb`. Spark would make those columns `text`.
    pub(super) fn parsed_columns(&self, info: &TableInfo) -> Vec<String> {
        let notice = |field: &Field| {
            let column = info.column(&field.name, &self.table).ok()?;
            (column.parses_text && field.data_type.contains(&is_text)).then(|| {
                format!(
                    "{}.{} keeps its type {}, so the database parses the strings, and may spell them in its \
                     own way",
                    self.table, column.name, column.type_name
                )
            })
        };
        self.fields.iter().filter_map(notice).collect()
    }

    /// Whether tasks write into the table itself.
    pub(super) fn is_direct(&self, method: Method) -> bool {
        let options = &self.options;
        !options.is_atomic
            && method == Method::Insert { empties: false }
            && !options.merges_duplicates()
            && self.id.is_none()
            && self.endpoint.dialect != Dialect::Sqlite
    }

    /// Whether Spark, which drops a table that it overwrites, would leave one with other columns, or the options ask for another.
    pub(super) fn redefines(&self, info: &TableInfo, columns: &[Column]) -> bool {
        let definition = |data_type: &DataType| self.endpoint.dialect.column_type("", data_type).ok();
        let is_same = |(field, column): (&Field, &Column)| {
            let is_ntz =
                field.data_type == DataType::TimestampNtz && column.comparison == Comparison::LocalTime;

            field.name == column.name
                && !self.is_time_of_day(column)
                && !cuts_values(info, column)
                && (is_ntz || definition(self.created_type(field)) == definition(&column.data_type))
        };
        self.fields.len() != columns.len()
            || !self.fields.iter().zip(columns).all(is_same)
            || !self.has_key(info)
            || !self.options.create_options.is_empty()
            || self.options.comment.is_some()
            || self.partition_by.is_some()
    }

    /// Whether the keys, if any, are the columns of a unique index.
    pub(super) fn has_key(&self, info: &TableInfo) -> bool {
        let sorted = |names: &[String]| {
            names.iter().map(|name| name.to_lowercase()).collect::<std::collections::BTreeSet<_>>()
        };
        let keys = sorted(&self.options.keys);
        keys.is_empty() || info.indexes.iter().any(|index| index.is_unique && sorted(&index.columns) == keys)
    }
}

fn cuts_values(info: &TableInfo, column: &Column) -> bool {
    info.columns.iter().any(|stored| stored.cuts_values && stored.name == column.name)
}
