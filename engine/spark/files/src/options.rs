//! Options as they come: text by name. Names are in lower case.

use crate::Files;
use crate::text::Charset;
use firesteel_sources::files::ignored::IgnoredFiles;
pub use firesteel_spark_functions::formats::options::{either, flag, invalid, raised};
use firesteel_spark_tree::{Condition, DataType, Field, Options};
use serde::{Deserialize, Serialize};

/// What happens with a row that does not fit its columns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum Mode {
    #[default]
    Permissive,
    DropMalformed,
    FailFast,
}

impl Mode {
    /// Spark takes what it does not know for the default.
    pub fn of(options: &Options) -> Self {
        match options.get("mode").map(|mode| mode.to_uppercase()).as_deref() {
            Some("DROPMALFORMED") => Self::DropMalformed,
            Some("FAILFAST") => Self::FailFast,
            _ => Self::Permissive,
        }
    }
}

/// What ends a line, where that is said.
pub fn line_separator(options: &Options) -> Result<Option<String>, Condition> {
    match options.get("linesep") {
        Some(text) if text.is_empty() => Err(invalid("lineSep cannot be empty")),
        text => Ok(text.cloned()),
    }
}

/// By the option that names it, or by the session.
pub fn time_zone(options: &Options, session: &firesteel_spark_functions::Session) -> String {
    options.get("timezone").unwrap_or(&session.time_zone).clone()
}

pub fn corrupt_column(options: &Options, files: &Files<'_>) -> String {
    let named = options.get("columnnameofcorruptrecord");
    let named = named.or_else(|| files.settings.get("spark.sql.columnNameOfCorruptRecord"));
    named.map_or("_corrupt_record", String::as_str).to_owned()
}

/// The name of a character set that there is.
pub fn encoding(options: &Options, default: &str) -> Result<String, Condition> {
    let name = either(options, &["encoding", "charset"]).unwrap_or(default);
    Charset::named(name).map(|_| name.to_owned())
}

pub fn ignored_files(options: &Options, files: &Files<'_>) -> Result<IgnoredFiles, Condition> {
    Ok(IgnoredFiles {
        corrupt: flag(
            options,
            "ignorecorruptfiles",
            files.flag("spark.sql.files.ignoreCorruptFiles", false),
        )?,
        missing: flag(
            options,
            "ignoremissingfiles",
            files.flag("spark.sql.files.ignoreMissingFiles", false),
        )?,
    })
}

pub fn with_intervals(schema: Option<&[Field]>) -> Option<String> {
    Some(DataType::Struct(schema?.to_vec()).json()).filter(|json| json.contains("\"interval "))
}
