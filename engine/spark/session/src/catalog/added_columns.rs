//! Existence defaults: a file that lacks a column reads as the `DEFAULT` with which the column was created or added.
//!
//! A scan asks each file for its columns. `ADD COLUMN` notes which writes the table's files are of, because those are known to lack
//! the column, and a file of JSON cannot tell. In another program's JSON, the reader fills each record that lacks the member.

use super::Table;
use crate::constants::{converted, literal_of};
use crate::context::StatementContext;
use datafusion::logical_expr::LogicalPlan;
use firesteel_sources::catalog::Properties;
use firesteel_spark_files::file_names::{file_name, is_foreign, write_of};
use firesteel_spark_files::scan::{FileColumns, file_columns};
use firesteel_spark_tree::{CastMode, Condition, Expression, Field, Literal, Options, quote_text};
use percent_encoding::percent_decode_str;
use std::collections::BTreeSet;

/// Before a column's name, a hidden property: the value as SQL and the writes, in a JSON array.
const ADDED: &str = "firesteel.table.addedColumn.";
/// Each with what stands in for it: the usual patterns would cut a default to milliseconds.
const TIME_OPTIONS: [(&str, Option<&str>); 4] = [
    ("dateformat", None),
    ("timestampformat", Some("yyyy-MM-dd'T'HH:mm:ss.SSSSSSXXX")),
    ("timestampntzformat", Some("yyyy-MM-dd'T'HH:mm:ss.SSSSSS")),
    ("timezone", None),
];

impl StatementContext<'_> {
    /// The properties that record the defaults of `added` for the files that the table has now.
    pub fn existence_defaults(&self, location: &String, added: &[Field]) -> Result<Properties, Condition> {
        let mut properties = Properties::new();
        for field in added {
            if self.check_default(field)? {
                let files = self.files_below(location)?;
                let writes: BTreeSet<&str> = files.iter().map(|file| write_of(file_name(file))).collect();
                properties.extend([self.record(field, &writes)?]);
            }
        }
        Ok(properties)
    }

    /// The same for the columns of a new table, whose files may have them.
    pub fn initial_defaults(&self, columns: &[Field]) -> Result<Properties, Condition> {
        let mut properties = Properties::new();
        for field in columns {
            if self.check_default(field)? {
                properties.extend([self.record(field, &BTreeSet::new())?]);
            }
        }
        Ok(properties)
    }

    fn record(&self, field: &Field, writes: &BTreeSet<&str>) -> Result<(String, String), Condition> {
        let record = serde_json::json!([self.fixed_default(field)?, writes]);
        Ok((format!("{ADDED}{}", field.name), record.to_string()))
    }

    /// The default as SQL that gives the same at any time and for any user: `current_date()` is today.
    fn fixed_default(&self, field: &Field) -> Result<String, Condition> {
        let value = self.value_of(&self.column_default(field)?)?;
        let value =
            converted(value, &field.data_type.clone().without_lengths(), CastMode::Ansi, &self.functions)?;
        Ok(match literal_of(&value) {
            Ok(Literal::String(text)) => quote_text(&text),
            Ok(Literal::Date(days)) => format!("date_from_unix_date({days})"),
            Ok(Literal::Timestamp(micros)) => format!("timestamp_micros({micros})"),
            Ok(Literal::TimestampNtz(_)) => crate::constants::literal_sql(&value),
            _ => field.default_sql().unwrap_or_default(),
        })
    }

    /// The existence defaults of a table of JSON files as one record, written by the table's `options`.
    pub fn json_defaults(
        &self,
        table: &Table,
        properties: &Properties,
        options: &Options,
    ) -> Result<Option<String>, Condition> {
        let text = |text: &str| Expression::Literal(Literal::String(text.to_owned()));
        let mut members = Vec::new();
        for (field, sql, _) in recorded(table, properties) {
            members
                .extend([text(&field.name), self.column_default(&field.clone().with_default(Some(&sql)))?]);
        }
        if members.is_empty() {
            return Ok(None);
        }

        let patterns = TIME_OPTIONS.into_iter().filter_map(|(name, default)| {
            Some([text(name), text(options.get(name).map(String::as_str).or(default)?)])
        });
        let patterns = Expression::call("map", patterns.flatten().collect());
        let arguments = vec![Expression::call("named_struct", members), patterns];
        Ok(match literal_of(&self.value_of(&Expression::call("to_json", arguments))?) {
            Ok(Literal::String(record)) => Some(record),
            _ => None,
        })
    }

    /// For `withColumns` over a scan of the table: each column with an existence default that some of its files lack.
    pub fn filled_columns(
        &self,
        table: &Table,
        properties: &Properties,
        scan: &LogicalPlan,
    ) -> Result<Vec<Expression>, Condition> {
        let mut columns = Vec::new();
        for (field, sql, writes) in recorded(table, properties) {
            let lacking = self.files_without(scan, field, &writes)?;
            if lacking.is_empty() {
                continue;
            }
            let path = Expression::Column {
                parts: vec!["_metadata".to_owned(), "file_path".to_owned()],
                plan_id: None,
            };
            let lacking = lacking.into_iter().map(|path| Expression::Literal(Literal::String(path)));
            let is_older = Expression::call("in", std::iter::once(path).chain(lacking).collect());
            let default = self.column_default(&field.clone().with_default(Some(&sql)))?;
            let filled = Expression::call("when", vec![is_older, default]);
            columns.push(Expression::Alias {
                child: Box::new(Expression::call("coalesce", vec![Expression::column(&field.name), filled])),
                names: vec![field.name.clone()],
                metadata: field.clone().with_lengths_in_metadata().metadata,
            });
        }
        Ok(columns)
    }

    /// `older_writes` were there before the column.
    fn files_without(
        &self,
        scan: &LogicalPlan,
        column: &Field,
        older_writes: &BTreeSet<String>,
    ) -> Result<Vec<String>, Condition> {
        let is_older = |path: &str| {
            older_writes.contains(write_of(&percent_decode_str(file_name(path)).decode_utf8_lossy()))
        };
        // A program may have replaced its file by one of the same name.
        let is_asked = |path: &str| is_foreign(path) || !is_older(path);
        let files = self.with_files(async |files| file_columns(&files, scan, &is_asked).await)?;

        let lacks_it = |file: &FileColumns| match &file.columns {
            Some(names) => !names.iter().any(|name| self.is_same_name(name, &column.name)),
            None => is_older(&file.path),
        };
        Ok(files.into_iter().filter(lacks_it).map(|file| file.path).collect())
    }
}

/// Each column of the files that has an existence default: its SQL, and the writes that were there before it.
fn recorded<'a>(
    table: &'a Table,
    properties: &'a Properties,
) -> impl Iterator<Item = (&'a Field, String, BTreeSet<String>)> {
    let in_files = table.schema.iter().filter(|field| !table.partition_by().contains(&field.name));
    in_files.filter_map(|field| {
        let (sql, writes) = serde_json::from_str(properties.get(&format!("{ADDED}{}", field.name))?).ok()?;
        Some((field, sql, writes))
    })
}
