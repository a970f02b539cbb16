//! How staged rows get into their table. Pure.

use super::{JdbcWrite, Mode};
use crate::column::{Column, Comparison};
use crate::error::{Result, TABLE_EXISTS, unsupported};
use crate::table_info::TableInfo;
use crate::{Dialect, error};
use firesteel_sources::SourceError;
use firesteel_types::{DataType, Field};

/// The target as it is now.
pub struct Existing {
    pub info: TableInfo,
    /// Only for an overwrite.
    pub columns: Vec<Column>,
    /// Whether the new rows have a NULL where the table takes none. Known once they are staged.
    pub refuses_rows: bool,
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
        let Some(Existing { info, columns, refuses_rows }) = existing else {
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
            Mode::Overwrite if info.cascades && !self.options.cascade_truncate => {
                let what = format!(
                    "overwriting {table}, which would delete or change rows of other tables by their foreign keys,"
                );
                return Err(unsupported(
                    what,
                    "use onConflict=update, or allow it with cascadeTruncate=true",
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
