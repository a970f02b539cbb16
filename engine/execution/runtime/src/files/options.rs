//! `OPTIONS ('format.…' '…')` of a table: DataFusion's names, and some more. Each has its effect or is refused.

use datafusion::catalog::Session;
use datafusion::common::config::{ConfigFileType, CsvOptions, JsonOptions};
use datafusion::common::parsers::CompressionTypeVariant;
use datafusion::common::{config_err, not_impl_err};
use datafusion::error::Result;
use firesteel_sources::files::compression::Codec;
use firesteel_text_formats::{Encoding, csv, json};
use serde::{Deserialize, Serialize};
use std::collections::HashMap;

/// How files are read: all that an executor has to be told of a table.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ReadOptions {
    pub format: Format,
    /// GZIP and the like, if it is said; the files say it themselves, too.
    pub compression: String,
    /// The columns come from a sample, so it is an error if a row has more than they hold.
    pub checks_sample: bool,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Format {
    Csv(csv::Options),
    Json(json::Options),
}

impl ReadOptions {
    pub fn compression(&self) -> Result<Option<Codec>> {
        Ok(match self.compression.parse()? {
            CompressionTypeVariant::GZIP => Some(Codec::Gzip),
            CompressionTypeVariant::BZIP2 => Some(Codec::Bzip2),
            CompressionTypeVariant::XZ => Some(Codec::Xz),
            CompressionTypeVariant::ZSTD => Some(Codec::Zstd),
            CompressionTypeVariant::UNCOMPRESSED => None,
        })
    }
}

/// What is said of a table.
#[derive(Debug, Clone)]
pub struct TableOptions {
    pub reading: ReadOptions,
    /// Rows of each file from which types are found.
    pub rows_max: usize,
    /// Whether later rows widen those types: unless the user has given the number of rows.
    pub widens: bool,
    /// Whether values with line breaks are expected, so that no file may be cut.
    pub has_line_breaks: bool,
    pub writing: Writing,
}

/// DataFusion's own options, for its writers.
#[derive(Debug, Clone)]
pub enum Writing {
    Csv(CsvOptions),
    Json(JsonOptions),
}

/// As DataFusion has it.
const ROWS_MAX: usize = 1000;

/// Options that DataFusion does not know.
struct Own(HashMap<String, String>);

impl Own {
    fn take<T>(
        &mut self,
        name: &str,
        parse: impl Fn(&str) -> Option<T>,
        expected: &str,
    ) -> Result<Option<T>> {
        let Some(value) = self.0.remove(&format!("format.{name}")) else { return Ok(None) };
        match parse(&value) {
            Some(parsed) => Ok(Some(parsed)),
            None => config_err!("format.{name} is '{value}', and should be {expected}"),
        }
    }

    fn encoding(&mut self) -> Result<Option<Encoding>> {
        let expected = "the name of an encoding, like utf-8, utf-16le or windows-1252";
        self.take("encoding", |name| Encoding::try_from(name.to_owned()).ok(), expected)
    }
}

pub fn csv_table(state: &dyn Session, options: &HashMap<String, String>) -> Result<TableOptions> {
    let mut own = Own(options.clone());
    let encoding = own.encoding()?;
    let skip_rows = own.take("skip_rows", |rows| rows.parse().ok(), "a number of lines")?;
    let skip_empty_rows = own.take("skip_empty_rows", |yes| yes.parse().ok(), "true or false")?;
    let decimal = |text: &str| match text {
        "." | "point" => Some(csv::Decimal::Point),
        "," | "comma" => Some(csv::Decimal::Comma),
        _ => None,
    };
    let decimal = own.take("decimal", decimal, "what stands before decimals: '.' or ','")?;
    let mut table = state.default_table_options();
    table.set_config_format(ConfigFileType::CSV);
    table.alter_with_string_hash_map(&own.0)?;
    let said = table.csv;
    let is_delimiter_said =
        options.contains_key("format.delimiter") || said.delimiter != CsvOptions::default().delimiter;
    let catalog = &state.config_options().catalog;
    let format = csv::Options {
        has_header: said.has_header.unwrap_or(catalog.has_header),
        delimiter: is_delimiter_said.then_some(said.delimiter),
        quote: said.quote,
        escape: said.escape,
        double_quote: said.double_quote.unwrap_or(true),
        comment: said.comment,
        terminator: said.terminator,
        encoding,
        skip_rows,
        skip_empty_rows: skip_empty_rows.unwrap_or(false),
        decimal,
        null_value: said.null_value.clone(),
        null_regex: said.null_regex.clone(),
        date_format: said.date_format.clone(),
        time_format: said.time_format.clone(),
        timestamp_format: said.timestamp_format.clone().or_else(|| said.datetime_format.clone()),
        timestamp_tz_format: said.timestamp_tz_format.clone(),
        truncated_rows: said.truncated_rows.unwrap_or(false),
        trim_start: said.ignore_leading_whitespace.unwrap_or(false),
        trim_end: said.ignore_trailing_whitespace.unwrap_or(false),
        clean: false,
    };
    if let Err(error) = format.nulls() {
        return config_err!("format.null_regex is no pattern: {error}");
    }
    Ok(TableOptions {
        reading: ReadOptions {
            format: Format::Csv(format),
            compression: said.compression.to_string(),
            checks_sample: false,
        },
        rows_max: said.schema_infer_max_rec.unwrap_or(ROWS_MAX),
        widens: said.schema_infer_max_rec.is_none(),
        has_line_breaks: said.newlines_in_values.unwrap_or(catalog.newlines_in_values),
        writing: Writing::Csv(said),
    })
}

pub fn json_table(state: &dyn Session, options: &HashMap<String, String>) -> Result<TableOptions> {
    let mut own = Own(options.clone());
    let encoding = own.encoding()?;
    let mut table = state.default_table_options();
    table.set_config_format(ConfigFileType::JSON);
    table.alter_with_string_hash_map(&own.0)?;
    let said = table.json;
    let newline_delimited =
        options.contains_key("format.newline_delimited").then_some(said.newline_delimited);
    Ok(TableOptions {
        reading: ReadOptions {
            format: Format::Json(json::Options { encoding, newline_delimited }),
            compression: said.compression.to_string(),
            checks_sample: false,
        },
        rows_max: said.schema_infer_max_rec.unwrap_or(ROWS_MAX),
        widens: said.schema_infer_max_rec.is_none(),
        has_line_breaks: newline_delimited == Some(false),
        writing: Writing::Json(said),
    })
}

impl TableOptions {
    /// Files are written as programs do: what says that a table's files are otherwise would have them misread.
    pub fn check_writable(&self) -> Result<()> {
        let (encoding, named) = match &self.reading.format {
            Format::Csv(options) if options.decimal == Some(csv::Decimal::Comma) => {
                (None, Some("numbers with decimal commas"))
            }
            Format::Csv(options) if options.skip_rows.is_some_and(|rows| rows > 0) => {
                (None, Some("format.skip_rows"))
            }
            Format::Csv(options) => (options.encoding, None),
            Format::Json(options) => (options.encoding, None),
        };
        match (encoding.filter(|encoding| *encoding != Encoding::UTF_8), named) {
            (None, None) => Ok(()),
            (Some(encoding), _) => not_impl_err!("files are written in UTF-8, not in {encoding}"),
            (_, Some(named)) => {
                not_impl_err!("nothing can be written to a table with {named}: write to another directory")
            }
        }
    }
}
