//! Columns that were added with a `DEFAULT`: the rows that were there before read as that value.
//!
//! `ADD COLUMN` notes which writes the table's files are of, and a scan fills the column in where a row comes from one of them.

use super::Table;
use crate::constants::{converted, literal_of};
use crate::context::StatementContext;
use firesteel_sources::catalog::Properties;
use firesteel_spark_tree::{CastMode, Condition, Expression, Field, Literal, quote_text};
use std::collections::BTreeSet;

/// Before a column's name, a hidden property: the value as SQL and the writes, in a JSON array.
const ADDED: &str = "firesteel.table.addedColumn.";

impl StatementContext<'_> {
    /// The properties that record the defaults of `added` for the files that the table has now.
    pub fn existence_defaults(&self, location: &String, added: &[Field]) -> Result<Properties, Condition> {
        let mut properties = Properties::new();
        for field in added {
            if self.check_default(field)? {
                let files = self.files_below(location)?;
                let writes: BTreeSet<&str> = files.iter().map(|file| write_of(file_name(file))).collect();
                let record = serde_json::json!([self.fixed_default(field)?, writes]).to_string();
                properties.extend((!writes.is_empty()).then(|| (format!("{ADDED}{}", field.name), record)));
            }
        }
        Ok(properties)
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

    /// For `withColumns` over a scan of these files: each added column that some of them lack.
    pub fn filled_columns(
        &self,
        table: &Table,
        properties: &Properties,
        files: &[String],
    ) -> Result<Vec<Expression>, Condition> {
        let mut columns = Vec::new();
        for field in &table.schema {
            let record = properties.get(&format!("{ADDED}{}", field.name));
            let Some(Ok((sql, writes))) =
                record.map(|json| serde_json::from_str::<(String, BTreeSet<String>)>(json))
            else {
                continue;
            };
            let older: BTreeSet<&str> = files
                .iter()
                .map(|file| file_name(file))
                .filter(|name| writes.contains(write_of(name)))
                .collect();
            if older.is_empty() {
                continue;
            }
            let name = Expression::Column {
                parts: vec!["_metadata".to_owned(), "file_name".to_owned()],
                plan_id: None,
            };
            let older = older.into_iter().map(|name| Expression::Literal(Literal::String(name.to_owned())));
            let is_older = Expression::call("in", std::iter::once(name).chain(older).collect());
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
}

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// The id in `part-00000-ID-c000.parquet`. A file with another name is a write of its own.
fn write_of(name: &str) -> &str {
    let id = || {
        let (_, rest) = name.strip_prefix("part-")?.split_once('-')?;
        let stem = rest.split('.').next()?;
        // In a partition the number of the file follows a dot.
        Some(stem.rsplit_once("-c").filter(|(_, number)| number.len() == 3).map_or(stem, |(id, _)| id))
    };
    id().filter(|id| id.len() >= 16).unwrap_or(name)
}
