//! Files of plain text: each line is a row, or each file.

use crate::Files;
use crate::options::{self, Mode, flag};
use crate::rows::{self, Parser, Rows};
use arrow::datatypes::SchemaRef;
use arrow::record_batch::RecordBatch;
use datafusion::error::Result;
use firesteel_sources::files::ignored::IgnoredFiles;
use firesteel_sources::invalid_utf8;
use firesteel_spark_functions::formats::columns::Column;
use firesteel_spark_tree::{Condition, Options};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TextReadOptions {
    pub whole: bool,
    pub separator: Option<String>,
    #[serde(default)]
    pub ignored: IgnoredFiles,
}

impl TextReadOptions {
    pub fn of(options: &Options, files: &Files<'_>) -> Result<Self, Condition> {
        Ok(Self {
            whole: flag(options, "wholetext", false)?,
            separator: options::line_separator(options)?,
            ignored: options::ignored_files(options, files)?,
        })
    }
}

pub struct Reader {
    reading: TextReadOptions,
    rows: Rows,
    has_begun: bool,
}

impl Reader {
    /// `schema` has the column, or nothing if only rows are counted.
    pub fn new(reading: TextReadOptions, schema: SchemaRef, batch_size: usize) -> Result<Self> {
        Ok(Self { reading, rows: Rows::new(schema, None, Mode::Permissive, batch_size)?, has_begun: false })
    }

    fn add(&mut self, line: &[u8]) -> Result<()> {
        for column in &mut self.rows.fields.columns {
            match column {
                Column::Text(values) => values.append_value(invalid_utf8::escape(line)),
                other => other.null()?,
            }
        }
        self.rows.close(true, line, || Condition::unsupported("a line that is none"))
    }
}

impl Parser for Reader {
    fn read(&mut self, text: &[u8], last: bool) -> Result<usize> {
        if self.reading.whole {
            if last && !std::mem::replace(&mut self.has_begun, true) {
                self.add(text)?;
                return Ok(text.len());
            }
            return Ok(0);
        }
        let mut at = 0;
        while let Some(line) = rows::line(text, at, last, self.reading.separator.as_deref()) {
            self.add(&text[line.start..line.end])?;
            at = line.next;
        }
        Ok(at)
    }

    fn take(&mut self, last: bool) -> Result<Option<RecordBatch>> {
        self.rows.take(last)
    }
}
