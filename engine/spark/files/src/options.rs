//! Options as they come: text by name. Names are in lower case.

pub use firesteel_spark_functions::formats::options::{either, flag, invalid};
use firesteel_spark_tree::{Condition, Options};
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

pub fn corrupt_column(options: &Options, settings: &std::collections::BTreeMap<String, String>) -> String {
    let named = options.get("columnnameofcorruptrecord");
    let named = named.or_else(|| settings.get("spark.sql.columnNameOfCorruptRecord"));
    named.map_or("_corrupt_record", String::as_str).to_owned()
}
