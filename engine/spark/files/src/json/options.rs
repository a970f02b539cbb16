//! How a JSON file is written.

use crate::Files;
use crate::options::{self, Mode, flag};
use crate::patterns;
use crate::scan::JSON_DEFAULTS;
use crate::text::Charset;
use firesteel_sources::files::ignored::IgnoredFiles;
use firesteel_spark_functions::formats::json_values::JsonRules;
use firesteel_spark_tree::{Condition, Field, Options};
use serde::{Deserialize, Serialize};

/// What reading a file needs to know beside its columns.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JsonReadOptions {
    pub rules: JsonRules,
    /// A file is one value, not each line.
    pub multi_line: bool,
    pub line_separator: Option<String>,
    pub encoding: String,
    pub mode: Mode,
    /// Which column gets the records that do not fit.
    pub corrupt: String,
    pub drops_nulls: bool,
    #[serde(default)]
    pub ignored: IgnoredFiles,
    /// The declared schema as JSON, if it has intervals.
    pub intervals: Option<String>,
    /// The column that takes each record as one variant.
    pub single_variant: Option<String>,
    /// See [`JSON_DEFAULTS`].
    #[serde(default)]
    pub defaults: Option<String>,
    /// Whether it is a file literal, which loses neither digits nor the values behind the first of a record.
    #[serde(default)]
    pub is_literal: bool,
}

impl JsonReadOptions {
    /// What is still to be read of a record behind a value that ends here.
    pub fn rest<'a>(&self, record: Result<&'a str, &[u8]>, end: usize) -> Option<&'a str> {
        record.ok()?.get(end..).filter(|rest| self.is_literal && !rest.is_empty())
    }

    pub fn of(options: &Options, files: &Files<'_>, schema: Option<&[Field]>) -> Result<Self, Condition> {
        let multi_line = flag(options, "multiline", false)?;
        // A whole file says itself whether it is UTF-16.
        let encoding = if multi_line { "auto" } else { "UTF-8" };
        let encoding = options::encoding(options, encoding)?;
        let line_separator = options::line_separator(options)?;
        if !multi_line && line_separator.is_none() && Charset::named(&encoding)? != Charset::Utf8 {
            return Err(options::invalid(format!(
                "JSON in {encoding} needs the option lineSep, or multiLine"
            )));
        }

        let fallback = patterns::fallback(files, "spark.sql.legacy.json.enableDateTimeParsingFallback");
        let rules = JsonRules {
            allows_empty_text: files.flag("spark.sql.legacy.json.allowEmptyString.enabled", false),
            is_of_bytes: options::either(options, &["encoding", "charset"]).is_none(),
            ..JsonRules::of(options, patterns::given(options, files)?.for_json(options, fallback)?)?
        };

        Ok(Self {
            rules,
            multi_line,
            line_separator,
            encoding,
            mode: Mode::of(options),
            corrupt: options::corrupt_column(options, files),
            drops_nulls: flag(options, "dropfieldifallnull", false)?,
            single_variant: options.get("singlevariantcolumn").cloned(),
            defaults: options.get(JSON_DEFAULTS).cloned(),
            is_literal: options.contains_key(crate::literal::IS_LITERAL),
            intervals: options::with_intervals(schema),
            ignored: options::ignored_files(options, files)?,
        })
    }
}
