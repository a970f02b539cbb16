//! Which cells of a workbook are read, and how.

use super::address::{self, CellRange};
use crate::Files;
use crate::options::{self, Mode, either, flag, invalid};
use crate::patterns::{self, Patterns};
use firesteel_sources::files::ignored::IgnoredFiles;
use firesteel_spark_tree::{Condition, Options};
use serde::{Deserialize, Serialize};

/// Read here, or by the listing of files.
const FOLLOWED: [&str; 30] = [
    "dataAddress",
    "sheet",
    "sheetName",
    "range",
    "header",
    "useHeader",
    "ignoreAfterHeader",
    "keepUndefinedRows",
    "inferSchema",
    "enforceSchema",
    "nullValue",
    "treatEmptyValuesAsNulls",
    "useNullForErrorCells",
    "ignoreLeadingWhiteSpace",
    "ignoreTrailingWhiteSpace",
    "mode",
    "columnNameOfCorruptRecord",
    "dateFormat",
    "timestampFormat",
    "timestampNTZFormat",
    "timeZone",
    "locale",
    "path",
    "basePath",
    "pathGlobFilter",
    "recursiveFileLookup",
    "modifiedBefore",
    "modifiedAfter",
    "ignoreCorruptFiles",
    "ignoreMissingFiles",
];

/// They save Java's memory or time. Types are inferred from all rows.
const TUNING: [&str; 5] =
    ["maxRowsInMemory", "maxByteArraySize", "tempFileThreshold", "excerptSize", "samplingRatio"];

/// Each with the value that says what happens here anyway, and a way out.
const UNSUPPORTED: [(&str, Option<&str>, &str); 6] = [
    (
        "usePlainNumberFormat",
        Some("true"),
        "numbers are read as values, not as they are displayed; leave it out",
    ),
    ("setErrorCellsToFallbackValues", Some("false"), "use useNullForErrorCells and fillna"),
    ("addColorColumns", Some("false"), "leave it out"),
    ("sheetNameIsRegex", Some("false"), "read each sheet, and combine them with unionByName"),
    ("columnNameOfRowNumber", None, "leave it out"),
    ("workbookPassword", None, "save the workbook without a password"),
];

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExcelReadOptions {
    /// A name, or else a number from 0. `None` is the first.
    pub sheet: Option<String>,
    pub range: CellRange,
    pub header: bool,
    pub rows_after_header: u32,
    pub keeps_empty_rows: bool,
    pub infers_types: bool,
    /// `true`: columns go by their positions; `false`: by their names. `None`: by names where the header has them all.
    pub enforces_schema: Option<bool>,
    pub null: Option<String>,
    pub empty_is_null: bool,
    pub error_is_null: bool,
    pub trims_start: bool,
    pub trims_end: bool,
    pub mode: Mode,
    /// Which column gets the rows that do not fit.
    pub corrupt: String,
    /// For texts in columns of dates and decimals.
    pub patterns: Patterns,
    pub case_sensitive: bool,
    pub ignored: IgnoredFiles,
    /// A file literal takes markers such as `n/a` for NULL among numbers and dates.
    pub is_literal: bool,
    /// Whether a file literal has left it open where its header is.
    pub guesses_header: bool,
}

impl ExcelReadOptions {
    pub fn of(options: &Options, files: &Files<'_>) -> Result<Self, Condition> {
        // Names with a blank are not the user's.
        options
            .iter()
            .filter(|(name, _)| !name.contains(' '))
            .try_for_each(|(name, value)| check(name, value))?;
        for [one, other] in [["sheet", "sheetName"], ["range", "dataAddress"], ["header", "useHeader"]] {
            if options.contains_key(one) && options.contains_key(&other.to_lowercase()) {
                return Err(invalid(format!("{one} and {other} are the same option; give one of them")));
            }
        }
        let (sheet, range) = sheet_and_range(options)?;
        let header = flag(options, "header", flag(options, "useheader", true)?)?;
        let rows_after_header = match options.get("ignoreafterheader") {
            Some(text) => text.trim().parse().map_err(|_| {
                invalid(format!("ignoreAfterHeader is {text}, and has to be a number of rows"))
            })?,
            None => 0,
        };
        if rows_after_header > 0 && !header {
            return Err(invalid(
                "ignoreAfterHeader needs a header; without one, range says where the rows begin",
            ));
        }
        let enforces_schema =
            options.contains_key("enforceschema").then(|| flag(options, "enforceschema", true));
        let is_literal = options.contains_key(crate::literal::IS_LITERAL);
        let says_header =
            ["header", "useheader", "ignoreafterheader"].iter().any(|name| options.contains_key(*name));
        Ok(Self {
            is_literal,
            guesses_header: is_literal && !says_header,
            sheet,
            range,
            header,
            rows_after_header,
            keeps_empty_rows: flag(options, "keepundefinedrows", false)?,
            infers_types: flag(options, "inferschema", false)?,
            enforces_schema: enforces_schema.transpose()?,
            null: options.get("nullvalue").cloned(),
            empty_is_null: flag(options, "treatemptyvaluesasnulls", true)?,
            error_is_null: flag(options, "usenullforerrorcells", false)?,
            trims_start: flag(options, "ignoreleadingwhitespace", false)?,
            trims_end: flag(options, "ignoretrailingwhitespace", false)?,
            mode: Mode::of(options),
            corrupt: options::corrupt_column(options, files),
            patterns: patterns::given(options, files)?,
            case_sensitive: files.session.case_sensitive,
            ignored: options::ignored_files(options, files)?,
        })
    }

    /// Equal for the names that mean one column.
    pub fn key(&self, name: &str) -> String {
        if self.case_sensitive { name.to_owned() } else { name.to_lowercase() }
    }
}

fn check(name: &str, value: &str) -> Result<(), Condition> {
    let is_called = |known: &str| known.eq_ignore_ascii_case(name);
    if FOLLOWED.into_iter().chain(TUNING).any(is_called) {
        return Ok(());
    }
    // The value is not shown: it may be a password.
    let message = match UNSUPPORTED.into_iter().find(|(known, ..)| is_called(known)) {
        Some((_, Some(same), _)) if same.eq_ignore_ascii_case(value.trim()) => return Ok(()),
        Some((name, _, way_out)) => format!("the option {name} of excel is not supported; {way_out}"),
        None => match firesteel_common::nearest(name, FOLLOWED.into_iter()) {
            Some(near) => format!("excel has no option {name}; did you mean {near}?"),
            None => {
                format!("excel has no option {name}; it has sheet, range, header, inferSchema and others")
            }
        },
    };
    Err(Condition { message, ..Condition::unsupported(name) })
}

fn sheet_and_range(options: &Options) -> Result<(Option<String>, CellRange), Condition> {
    let sheet = either(options, &["sheet", "sheetname"]).map(str::to_owned);
    let Some(text) = either(options, &["range", "dataaddress"]) else {
        return Ok((sheet, CellRange::default()));
    };
    match address::parse(text) {
        Some((Some(_), _)) if sheet.is_some() => {
            Err(invalid(format!("{text} names a sheet, and so does the option sheet; give one of them")))
        }
        Some((named, range)) => Ok((named.or(sheet), range)),
        None => Err(invalid(format!(
            "{text} is no range of cells, and names of tables and ranges are not supported; write B3, B3:F20, B:F or 'My sheet'!B3"
        ))),
    }
}
