//! How a CSV file is written.

use crate::options::{self, Mode, either, flag};
use crate::patterns::Patterns;
use firesteel_spark_functions::Session;
use firesteel_spark_functions::formats::options::Dialect;
use firesteel_spark_tree::{Condition, Options};
use serde::{Deserialize, Serialize};

/// What reading a file needs to know beside its columns.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CsvReadOptions {
    pub dialect: Dialect,
    pub header: bool,
    /// Values may have line breaks.
    pub multi_line: bool,
    pub line_separator: Option<String>,
    pub encoding: String,
    pub null: String,
    /// What `""` stands for.
    pub empty: String,
    pub not_a_number: String,
    pub infinity: String,
    pub minus_infinity: String,
    pub mode: Mode,
    /// Which column gets the rows that do not fit.
    pub corrupt: String,
    pub patterns: Patterns,
    /// A file's header has to have the schema's names.
    pub checks_names: bool,
    pub case_sensitive: bool,
    /// Dates and times that all fit a date are a date.
    pub prefers_date: bool,
}

impl CsvReadOptions {
    pub fn of(
        options: &Options,
        settings: &std::collections::BTreeMap<String, String>,
        session: &Session,
    ) -> Result<Self, Condition> {
        if let Some(handling) =
            options.get("unescapedquotehandling").filter(|h| !h.eq_ignore_ascii_case("STOP_AT_DELIMITER"))
        {
            return Err(Condition::unsupported(format!(
                "unescapedQuoteHandling={handling} (STOP_AT_DELIMITER, the default, is)"
            )));
        }
        let text = |name: &str, default: &str| options.get(name).map_or(default, String::as_str).to_owned();
        Ok(Self {
            dialect: Dialect::of(options, false)?,
            header: flag(options, "header", false)?,
            multi_line: flag(options, "multiline", false)?,
            line_separator: options::line_separator(options)?,
            encoding: either(options, &["encoding", "charset"]).unwrap_or("UTF-8").to_owned(),
            null: text("nullvalue", ""),
            empty: text("emptyvalue", ""),
            not_a_number: text("nanvalue", "NaN"),
            infinity: text("positiveinf", "Inf"),
            minus_infinity: text("negativeinf", "-Inf"),
            mode: Mode::of(options),
            corrupt: options::corrupt_column(options, settings),
            patterns: Patterns::of(options, session)?,
            checks_names: !flag(options, "enforceschema", true)?,
            case_sensitive: session.case_sensitive,
            prefers_date: flag(options, "preferdate", true)?,
        })
    }
}
