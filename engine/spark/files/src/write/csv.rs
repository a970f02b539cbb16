//! Rows as CSV.

use super::values::{formatter, type_at};
use crate::Files;
use crate::options::{flag, invalid, line_separator};
use crate::patterns::{self, Patterns};
use arrow::datatypes::Schema;
use arrow::record_batch::RecordBatch;
use datafusion::error::Result;
use firesteel_spark_functions::formats::csv_quoting::CsvQuoting;
use firesteel_spark_tree::{Condition, Field, Options};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Writing {
    #[serde(flatten)]
    quoting: CsvQuoting,
    header: bool,
    line_end: String,
    patterns: Patterns,
    /// NULL is written as an empty text is.
    #[serde(default)]
    quotes_null: bool,
    /// In the place of `csv` at the end of a file's name.
    #[serde(default)]
    pub extension: Option<String>,
}

impl Writing {
    pub fn of(options: &Options, files: &Files<'_>) -> Result<Self, Condition> {
        let extension = options.get("extension").cloned();
        if extension.as_ref().is_some_and(|text| text.is_empty() || !text.chars().all(char::is_alphabetic)) {
            return Err(invalid("extension has to be letters, such as tsv"));
        }
        Ok(Self {
            quoting: CsvQuoting::of(options)?,
            header: flag(options, "header", false)?,
            line_end: line_separator(options)?.unwrap_or_else(|| "\n".to_owned()),
            patterns: patterns::given(options, files)?,
            quotes_null: files.flag("spark.sql.legacy.nullValueWrittenAsQuotedEmptyStringCsv", false)
                && options.get("nullvalue").is_none_or(String::is_empty),
            extension,
        })
    }

    pub fn header(&self, schema: &Schema) -> String {
        let mut out = String::new();
        if self.header {
            for (at, field) in schema.fields().iter().enumerate() {
                self.quoting.write(Some(field.name()), at, &mut out);
            }
            out.push_str(&self.line_end);
        }
        out
    }

    pub fn rows(&self, rows: &RecordBatch, columns: &[Field], out: &mut String) -> Result<()> {
        let clock = self.patterns.clock();
        let prepared = rows.columns().iter().enumerate().map(|(at, column)| {
            Ok((column.logical_nulls(), formatter(column, type_at(columns, at), &clock)?))
        });
        let prepared = prepared.collect::<Result<Vec<_>>>()?;
        for row in 0..rows.num_rows() {
            let start = out.len();
            for (at, (nulls, write)) in prepared.iter().enumerate() {
                match nulls {
                    Some(nulls) if nulls.is_null(row) => {
                        self.quoting.write(self.quotes_null.then_some(""), at, out)
                    }
                    _ => self.quoting.write_with(at, out, |out| write(row, out)),
                }
            }
            // Readers skip empty lines, so that Spark writes none.
            if out.len() > start {
                out.push_str(&self.line_end);
            }
        }
        Ok(())
    }
}
