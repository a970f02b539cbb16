//! File literals, as in `FROM 'sales.csv'`: files as people save them, read without Spark's options.
//!
//! A guess may lose nothing. The start of a file suggests its [`layout`], and a survey of every record confirms
//! it and chooses the [`columns`]' types. Where a file can be read in two ways, the error names the option.

pub(crate) mod columns;
pub(crate) mod csv;
pub(crate) mod layout;
pub(crate) mod numbers;
mod times;

use crate::file_names::file_name;
use firesteel_sources::files::compression::Codec;
use firesteel_spark_tree::{Condition, Options};

/// The option that marks the read of a file literal. No user's option has a blank.
pub(crate) const IS_LITERAL: &str = "is literal";
/// The options that only a file literal has, under names that no check of Spark's options sees.
pub(crate) const DECIMAL: &str = "literal decimal";
pub(crate) const TOTALS: &str = "literal totals";

const SHOWN_CHARACTERS_MAX: usize = 120;

/// The format that a file's extension names, whether or not the file is compressed.
pub fn format_of(path: &str) -> Option<&'static str> {
    let path = crate::place::held(path);
    let name = file_name(path.trim_end_matches('/'));
    let name = if Codec::of_name(name).is_some() { name.rsplit_once('.')?.0 } else { name };
    Some(match name.rsplit_once('.')?.1.to_ascii_lowercase().as_str() {
        "csv" | "tsv" | "tab" => "csv",
        "json" | "jsonl" | "ndjson" => "json",
        "parquet" => "parquet",
        "orc" => "orc",
        "avro" => "avro",
        "xlsx" | "xlsm" => "excel",
        "arrow" | "arrows" | "feather" | "ipc" => "arrow",
        _ => return None,
    })
}

/// The one format of all files that `path` means.
pub fn common_format(path: &str, files: &[String]) -> Result<&'static str, Condition> {
    let Some((format, example)) = files.iter().find_map(|file| Some((format_of(file)?, file))) else {
        let cause = if files.is_empty() { "has no files" } else { "has no extension that names a format" };
        return Err(unclear(format!("'{path}' {cause}; name the format, as in WITH (format 'csv')")));
    };

    match files.iter().find(|file| format_of(file) != Some(format)) {
        None => Ok(format),
        Some(other) => Err(unclear(format!(
            "'{path}' has {} and {}, which may differ in their formats; choose files with a pattern, as in \
             WITH (pathGlobFilter '*.csv'), or read all with WITH (format '{format}')",
            file_name(example),
            file_name(other)
        ))),
    }
}

/// The options of a file literal, as [`crate::Files::read`] takes them.
pub fn marked(format: &str, mut options: Options) -> Options {
    if crate::format_name(format) == "csv" {
        for (given, own) in [("decimal", DECIMAL), ("totals", TOTALS)] {
            let value = options.remove(given);
            options.extend(value.map(|value| (own.to_owned(), value)));
        }
    }
    if crate::is_built_in(format) {
        options.insert(IS_LITERAL.to_owned(), "true".to_owned());
    }
    options
}

/// The error for a file that cannot be read without a guess that may lose something.
pub(crate) fn unclear(message: impl Into<String>) -> Condition {
    Condition::new("UNCLEAR_FILE", "KD001", message)
}

/// The start of a file's text, for a message.
pub(crate) fn shown(text: &[u8]) -> String {
    let text = String::from_utf8_lossy(&text[..text.len().min(4 * SHOWN_CHARACTERS_MAX + 1)]);
    let mut characters = text.trim().chars().map(|c| if c.is_control() { ' ' } else { c });
    let start: String = characters.by_ref().take(SHOWN_CHARACTERS_MAX).collect();
    if characters.next().is_some() { start + "…" } else { start }
}

pub(crate) const NOT_UTF8: &str = "is not UTF-8; name its encoding, as in WITH (encoding 'windows-1252')";
