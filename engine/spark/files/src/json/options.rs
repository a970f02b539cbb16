//! How a JSON file is written.

use crate::options::{self, Mode, either, flag};
use crate::patterns::Patterns;
use firesteel_spark_functions::Session;
use firesteel_spark_functions::formats::tape::Grammar;
use firesteel_spark_tree::{Condition, Options};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What reading a file needs to know beside its columns.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JsonReadOptions {
    pub grammar: Grammar,
    /// A file is one value, not each line.
    pub multi_line: bool,
    pub line_separator: Option<String>,
    pub encoding: String,
    pub mode: Mode,
    /// Which column gets the records that do not fit.
    pub corrupt: String,
    pub patterns: Patterns,
    pub primitives_as_text: bool,
    pub prefers_decimal: bool,
    pub infers_timestamp: bool,
    pub drops_nulls: bool,
}

impl JsonReadOptions {
    pub fn of(
        options: &Options,
        settings: &BTreeMap<String, String>,
        session: &Session,
    ) -> Result<Self, Condition> {
        let multi_line = flag(options, "multiline", false)?;
        // A whole file says itself whether it is UTF-16.
        let encoding = if multi_line { "auto" } else { "UTF-8" };
        Ok(Self {
            grammar: Grammar::of(options)?,
            multi_line,
            line_separator: options::line_separator(options)?,
            encoding: either(options, &["encoding", "charset"]).unwrap_or(encoding).to_owned(),
            mode: Mode::of(options),
            corrupt: options::corrupt_column(options, settings),
            patterns: Patterns::of(options, session)?,
            primitives_as_text: flag(options, "primitivesasstring", false)?,
            prefers_decimal: flag(options, "prefersdecimal", false)?,
            infers_timestamp: flag(options, "infertimestamp", false)?,
            drops_nulls: flag(options, "dropfieldifallnull", false)?,
        })
    }
}
