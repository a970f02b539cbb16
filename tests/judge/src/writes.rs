//! Files that are written and read again: the rows have to survive it.

use crate::choices::Choices;
use crate::types::Type;

/// How a query's rows go into files and come back.
#[derive(Debug, Clone)]
pub struct Write {
    format: Format,
    /// Options that writer and reader have to be told alike.
    options: Vec<(&'static str, &'static str)>,
    /// The first column becomes the files' directory.
    is_partitioned: bool,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Format {
    Parquet,
    Csv,
    Json,
}

type Options = &'static [(&'static str, &'static str)];

const PARQUET: &[Options] = &[
    &[],
    &[("parquet.block.size", "1")],
    &[("compression", "zstd"), ("parquet.enable.dictionary", "false")],
    &[("compression", "uncompressed")],
    &[("parquet.page.size", "1"), ("maxRecordsPerFile", "2")],
    &[("compression", "gzip")],
];

/// By default Spark's writer trims values.
const UNTRIMMED: Options = &[("ignoreLeadingWhiteSpace", "false"), ("ignoreTrailingWhiteSpace", "false")];

const CSV: &[Options] = &[
    &[("header", "true")],
    &[("header", "false")],
    &[("header", "true"), ("sep", ";")],
    // Spark writes an empty text as two double quotes whatever the quote is, and reads those back as text.
    &[("header", "true"), ("quote", "'"), ("emptyValue", "")],
    &[("header", "true"), ("compression", "gzip")],
    &[("header", "true"), ("compression", "zstd")],
    &[("header", "true"), ("escape", "\"")],
];

const JSON: &[Options] = &[&[], &[("compression", "gzip")], &[("compression", "zstd")]];

impl Write {
    pub fn choose(choices: &mut Choices, columns: &[Type]) -> Self {
        let formats: &[Format] = if columns.contains(&Type::List) {
            &[Format::Parquet, Format::Json]
        } else {
            &[Format::Parquet, Format::Json, Format::Csv]
        };
        let format = choices.pick(formats);
        let options = match format {
            Format::Parquet => PARQUET,
            Format::Csv => CSV,
            Format::Json => JSON,
        };
        let mut options = choices.pick(options).to_vec();
        if format == Format::Csv {
            options.extend(UNTRIMMED);
        }
        // Files need a column besides, and a directory's name says no fractions that all readers agree on.
        let is_partitioned =
            matches!(columns, [Type::Int | Type::Date | Type::Bool, _, ..]) && choices.chance(25);
        Self { format, options, is_partitioned }
    }

    /// In a CSV file a text without characters is NULL.
    pub fn loses_empty_texts(&self) -> bool {
        self.format == Format::Csv
    }

    /// Statements that write the query's rows below `place`, and call what is there `written`.
    pub fn statements(&self, with: &str, query: &str, columns: &[Type], place: &str) -> String {
        let format = match self.format {
            Format::Parquet => "parquet",
            Format::Csv => "csv",
            Format::Json => "json",
        };
        let partitioned = if self.is_partitioned { " PARTITIONED BY (c0)" } else { "" };
        let option = |(key, value): &(&str, &str)| format!("'{key}' '{}'", value.replace('\'', "''"));
        let options = match self.options.as_slice() {
            [] => String::new(),
            options => format!(" OPTIONS ({})", options.iter().map(option).collect::<Vec<_>>().join(", ")),
        };
        let mut items = Vec::from_iter(
            columns
                .iter()
                .enumerate()
                .map(|(i, kind)| format!("CAST(c{i} AS {}) AS c{i}", kind.name().firesteel)),
        );
        // In CSV a row of one NULL is an empty line, which no reader counts.
        items.push("1 AS filled".to_owned());

        format!(
            "DROP TABLE IF EXISTS written;\n\
             CREATE TABLE written USING {format}{options}{partitioned} LOCATION '{place}' \
             AS {with}SELECT {} FROM ({query}) q;\n",
            items.join(", ")
        )
    }
}
