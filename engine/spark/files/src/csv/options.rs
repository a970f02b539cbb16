//! How a CSV file is written.

use crate::Files;
use crate::literal::csv::CsvTable;
use crate::options::{self, Mode, flag};
use crate::patterns::{self, Patterns};
use firesteel_sources::files::ignored::IgnoredFiles;
use firesteel_spark_functions::formats::csv_values::{CsvValues, NonFiniteWords};
use firesteel_spark_functions::formats::options::Dialect;
use firesteel_spark_tree::{Condition, Field, Options};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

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
    pub non_finite: NonFiniteWords,
    pub mode: Mode,
    /// Which column gets the rows that do not fit.
    pub corrupt: String,
    pub patterns: Patterns,
    /// A file's header has to have the schema's names.
    pub checks_names: bool,
    pub case_sensitive: bool,
    /// A record with too few or too many values is malformed even if not all columns are read.
    #[serde(default)]
    pub checks_width: bool,
    #[serde(default)]
    pub ignored: IgnoredFiles,
    /// The options `maxColumns` and `maxCharsPerColumn`.
    #[serde(default)]
    pub limits: [Option<usize>; 2],
    /// The declared schema as JSON, if it has intervals.
    pub intervals: Option<String>,
    /// The layout of a file literal, whose records are checked against it.
    #[serde(default)]
    pub literal: Option<Arc<CsvTable>>,
}

impl CsvReadOptions {
    pub fn of(options: &Options, files: &Files<'_>, schema: Option<&[Field]>) -> Result<Self, Condition> {
        let text = |name: &str, default: &str| options.get(name).map_or(default, String::as_str).to_owned();
        let fallback = patterns::fallback(files, "spark.sql.legacy.csv.enableDateTimeParsingFallback");
        let limit = |name: &str| {
            let given = options.get(name).map(|text| text.trim().parse::<i64>()).transpose();
            let given = given.map_err(|_| options::invalid(format!("{name} has to be a whole number")))?;
            Ok::<_, Condition>(given.and_then(|most| usize::try_from(most).ok()))
        };
        let multi_line = flag(options, "multiline", false)?;
        let prunes = !multi_line && files.flag("spark.sql.csv.parser.columnPruning.enabled", true);
        Ok(Self {
            dialect: Dialect::of(options, false)?,
            header: flag(options, "header", false)?,
            multi_line,
            line_separator: options::line_separator(options)?,
            encoding: options::encoding(options, "UTF-8")?,
            null: text("nullvalue", ""),
            empty: text("emptyvalue", ""),
            non_finite: NonFiniteWords::of(options),
            mode: Mode::of(options),
            corrupt: options::corrupt_column(options, files),
            patterns: patterns::given(options, files)?.for_csv(options, fallback)?,
            checks_names: !flag(options, "enforceschema", true)?,
            case_sensitive: files.session.case_sensitive,
            checks_width: !flag(options, "columnpruning", prunes)?,
            limits: [limit("maxcolumns")?, limit("maxcharspercolumn")?],
            intervals: options::with_intervals(schema),
            literal: None,
            ignored: options::ignored_files(options, files)?,
        })
    }

    pub fn values(&self) -> CsvValues {
        CsvValues::new(self.patterns.clone(), self.non_finite.clone())
    }
}
