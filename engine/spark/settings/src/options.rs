//! The table of readers' and writers' options.

use crate::{Class, any_of, cells, suggestion};
use firesteel_spark_tree::{Condition, Options};
use std::sync::LazyLock;

/// The formats that the table covers. Others check their options themselves.
pub const FORMATS: [&str; 12] = [
    "csv",
    "json",
    "xml",
    "hivetext",
    "text",
    "parquet",
    "orc",
    "avro",
    "binaryfile",
    "delta",
    "iceberg",
    "paimon",
];

static TABLE: LazyLock<Vec<FormatOption>> =
    LazyLock::new(|| include_str!("../data/options.tsv").lines().filter_map(FormatOption::parse).collect());

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    Read,
    Write,
}

impl Direction {
    pub fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
        }
    }
}

#[derive(Debug)]
pub struct FormatOption {
    /// With blanks between them, or `all`.
    pub formats: &'static str,
    /// `read`, `write` or `read write`.
    pub directions: &'static str,
    /// One that ends with `*` stands for all names that begin so. The first row that fits counts.
    pub name: &'static str,
    pub class: Class,
    pub supported_values: Vec<&'static str>,
    pub note: &'static str,
}

impl FormatOption {
    fn parse(line: &'static str) -> Option<Self> {
        let [formats, directions, name, class, supported, note] = cells(line);
        let supported_values = supported.split_terminator('|').collect();
        Some(Self { formats, directions, name, class: Class::parse(class)?, supported_values, note })
    }

    pub fn all() -> &'static [Self] {
        &TABLE
    }

    pub fn is_listed(format: &str, name: &str) -> bool {
        rows_of(format).any(|row| row.is_called(name))
    }

    /// Whether the option is refused whatever its value is.
    pub fn is_always_refused(format: &str, direction: Direction, name: &str) -> bool {
        let row =
            rows_of(format).find(|row| row.is_called(name) && row.directions.contains(direction.name()));
        row.is_some_and(|row| row.class == Class::Unsupported && row.supported_values.is_empty())
    }

    fn is_called(&self, name: &str) -> bool {
        match self.name.strip_suffix('*') {
            Some(prefix) => name.to_lowercase().starts_with(&prefix.to_lowercase()),
            None => self.name.eq_ignore_ascii_case(name),
        }
    }

    fn check(&self, name: &str, value: &str, format: &str) -> Result<(), Condition> {
        let is_supported = |supported: &&str| supported.eq_ignore_ascii_case(value.trim());
        if self.class != Class::Unsupported || self.supported_values.iter().any(is_supported) {
            return Ok(());
        }
        // The value is not shown: it may be a key.
        let name = if self.name.ends_with('*') { name } else { self.name };
        let way_out = match any_of(&self.supported_values).as_str() {
            "" => "leave it out".to_owned(),
            values => format!("it can only be {values}"),
        };
        let message = format!("the option {name} of {format} is not supported ({}); {way_out}", self.note);
        Err(Condition { message, ..Condition::unsupported(name) })
    }
}

/// Fails for an unsupported value, and returns a warning for each unknown name. An option for the other direction is known: a table has
/// one set of options for both.
pub fn check_options(
    format: &str,
    direction: Direction,
    options: &Options,
) -> Result<Vec<String>, Condition> {
    let rows = || rows_of(format);
    let mut warnings = Vec::new();
    for (name, value) in options.iter().filter(|_| FORMATS.contains(&format)) {
        if firesteel_common::hadoop::has_effect(name) {
            let message = format!(
                "{name} is not supported as an option of one read or write; set spark.hadoop.{name} in the session's builder"
            );
            return Err(Condition { message, ..Condition::unsupported(name) });
        }

        let mut alike = rows().filter(|row| row.is_called(name)).peekable();
        if alike.peek().is_none() {
            let near = suggestion("", name, rows().map(|row| row.name));
            warnings.push(format!("{format} has no option {name}, so it is ignored{near}"));
        }
        if let Some(row) = alike.find(|row| row.directions.contains(direction.name())) {
            row.check(name, value, format)?;
        }
    }
    Ok(warnings)
}

fn rows_of(format: &str) -> impl Iterator<Item = &'static FormatOption> {
    TABLE.iter().filter(move |row| row.formats.split(' ').any(|one| one == format || one == "all"))
}

/// Fails for an unknown option that seems meant to narrow an overwrite. Without it, all rows would go.
pub fn check_overwrite_options(format: &str, options: &Options) -> Result<(), Condition> {
    const NARROWING: [&str; 6] =
        ["replaceWhere", "replaceOn", "replaceUsing", "partitionOverwriteMode", "overwrite-mode", "branch"];

    for (name, value) in options {
        if FormatOption::is_listed(format, name) || value.eq_ignore_ascii_case("static") {
            continue;
        }

        let last_part = name.rsplit('.').next().unwrap_or(name);
        if firesteel_common::nearest(last_part, NARROWING.iter()).is_some() {
            let near = suggestion("", last_part, rows_of(format).map(|row| row.name));
            let message =
                format!("{format} has no option {name}, and would overwrite rows without regard to it{near}");
            return Err(Condition { message, ..Condition::unsupported(name) });
        }
    }
    Ok(())
}
