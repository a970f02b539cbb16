//! The script that the catalog browser runs, and what its results mean. Pure.

use super::rows::Row;
use firesteel_common::hadoop;
use firesteel_common::settings::{self, Property};
use firesteel_common::shell::CONSOLE_MARK;
use firesteel_common::submission::Submission;
use firesteel_common::{ApplicationKind, ApplicationSpec, OutputFormat};
use serde::Deserialize;
use std::collections::BTreeSet;
use url::form_urlencoded;

pub const RESOURCE: &str = "catalog.sql";
const SAMPLE_ROWS: usize = 20;
/// Of a lake table's versions, files and partitions.
pub const LISTED_ROWS: usize = 100;
/// The page says these elsewhere.
const HIDDEN_DETAILS: [&str; 5] =
    ["Catalog", "Database", "Table", "View Original Text", "View Query Output Columns"];

/// A database, or a table or view in it.
#[derive(Debug, Clone, Deserialize)]
#[serde(default)]
pub struct Target {
    pub database: String,
    pub table: Option<String>,
    /// Of a lake table, instead of its columns and sample rows.
    pub tab: Option<Tab>,
}

/// Each has a script of its own: the master does not know a table's format beforehand, and these statements fail for other tables.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Tab {
    History,
    Files,
    Partitions,
}

impl Tab {
    fn name(self) -> &'static str {
        match self {
            Self::History => "history",
            Self::Files => "files",
            Self::Partitions => "partitions",
        }
    }

    /// One row more than is shown tells whether there are others.
    fn statement(self, table: &str) -> String {
        let all = match self {
            Self::History => format!("DESCRIBE HISTORY {table}"),
            Self::Files => format!("SELECT * FROM {table}.files ORDER BY file_size_in_bytes DESC, file_path"),
            Self::Partitions => {
                format!("SELECT * FROM {table}.partitions ORDER BY total_data_file_size_in_bytes DESC")
            }
        };
        format!("{all} LIMIT {}", LISTED_ROWS + 1)
    }
}

impl Default for Target {
    fn default() -> Self {
        Self::of("default", None)
    }
}

impl Target {
    pub fn of(database: &str, table: Option<&str>) -> Self {
        Self { database: database.to_owned(), table: table.map(str::to_owned), tab: None }
    }

    pub fn url(&self, path: &str) -> String {
        let mut query = form_urlencoded::Serializer::new(String::new());
        query.append_pair("database", &self.database);
        query.extend_pairs(self.table.iter().map(|table| ("table", table)));
        query.extend_pairs(self.tab.map(|tab| ("tab", tab.name())));
        format!("{path}?{}", query.finish())
    }

    /// As Spark's SQL writes it.
    pub fn name(&self) -> String {
        let parts: Vec<_> =
            [&self.database].into_iter().chain(&self.table).map(|part| quoted(part)).collect();
        parts.join(".")
    }

    pub fn first_rows(&self, limit: usize) -> Option<String> {
        self.table.as_ref().map(|_| format!("SELECT * FROM {} LIMIT {limit}", self.name()))
    }

    /// In the order of [`Answers`]. What may fail for one table comes last, so that the lists are still shown.
    pub fn script(&self) -> String {
        let database = quoted(&self.database);
        let mut script = format!("SHOW DATABASES;\nSHOW TABLES IN {database};\nSHOW VIEWS IN {database};\n");
        if let Some(sample) = self.first_rows(SAMPLE_ROWS) {
            let name = self.name();
            let rest = self.tab.map_or(format!("{sample};\nSHOW TABLE STATS {name}"), |tab| {
                format!("DESCRIBE DETAIL {name};\n{}", tab.statement(&name))
            });
            script += &format!("DESCRIBE TABLE EXTENDED {name};\n{rest};\n");
        }
        script + CONSOLE_MARK
    }

    /// `console` is the user's last script from the console: its queue and its settings of stores and of a metastore count here, too.
    pub fn spec(&self, user: &str, console: Option<&ApplicationSpec>) -> Result<ApplicationSpec, String> {
        let name = self.application_name();
        let own = [
            (settings::DEPLOY_MODE.about.name, "cluster"),
            (settings::NAME.about.name, name.as_str()),
            (settings::EXECUTORS.about.name, "1"),
            ("spark.hadoop.user.name", user),
            // `${…}` in a name stays as it is.
            ("spark.sql.variable.substitute", "false"),
        ];
        let stores = console.iter().flat_map(|spec| &spec.conf).filter(|(key, _)| {
            key.starts_with(settings::STORE) || hadoop::has_effect(hadoop::bare_name(key))
        });
        let said = own.into_iter().chain(stores.map(|(key, value)| (key.as_str(), value.as_str())));
        let submission = Submission {
            kind: ApplicationKind::Sql,
            resource: RESOURCE.to_owned(),
            user: user.to_owned(),
            output: OutputFormat::Json,
            layers: vec![said.map(|(key, value)| Property::of(key, value)).collect()],
        };
        let spec = submission.resolve().map_err(|error| error.to_string())?.spec;
        Ok(ApplicationSpec { queue: console.map(|spec| spec.queue.clone()).unwrap_or_default(), ..spec })
    }

    pub fn is_read_by(&self, spec: &ApplicationSpec) -> bool {
        spec.resource == RESOURCE && spec.name == self.application_name()
    }

    fn application_name(&self) -> String {
        let tab = self.tab.map(|tab| format!(" {}", tab.name())).unwrap_or_default();
        format!("catalog {}{tab}", self.name())
    }
}

fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// The results of [`Target::script`], as far as it has come.
pub struct Answers<'a>(&'a [Vec<Row>]);

pub struct Column<'a> {
    pub name: &'a str,
    pub data_type: &'a str,
    pub comment: &'a str,
    pub is_partition: bool,
}

#[derive(Default)]
pub struct Description<'a> {
    pub columns: Vec<Column<'a>>,
    /// Kind, format, location and so on, under Spark's names.
    pub details: Vec<(&'a str, &'a str)>,
}

impl<'a> Answers<'a> {
    const DATABASES: usize = 0;
    const TABLES: usize = 1;
    const VIEWS: usize = 2;
    const DESCRIPTION: usize = 3;
    pub const SAMPLE: usize = 4;
    pub const STATS: usize = 5;
    /// These two take their place in the script of a [`Tab`].
    pub const DETAIL: usize = 4;
    pub const LISTED: usize = 5;

    pub fn new(results: &'a [Vec<Row>]) -> Self {
        Self(results)
    }

    pub fn databases(&self) -> Vec<&'a str> {
        self.0.get(Self::DATABASES).into_iter().flatten().map(|row| text(row, 0)).collect()
    }

    /// Each name, and whether it is a view's.
    pub fn tables(&self) -> Option<Vec<(&'a str, bool)>> {
        let names = |result: usize| self.0.get(result).map(|rows| rows.iter().map(|row| text(row, 1)));
        let views: BTreeSet<_> = names(Self::VIEWS)?.collect();
        Some(names(Self::TABLES)?.map(|name| (name, views.contains(name))).collect())
    }

    /// Whether the lists are there, and `target` is not in them.
    pub fn lacks(&self, target: &Target) -> bool {
        let is = |listed: &str, name: &str| listed.to_lowercase() == name.to_lowercase();
        match (&target.table, self.tables()) {
            (Some(table), Some(tables)) => !tables.iter().any(|(name, _)| is(name, table)),
            _ => !self.0.is_empty() && !self.databases().iter().any(|name| is(name, &target.database)),
        }
    }

    /// `DESCRIBE` lists the columns, and then sections under headings. A column always has a type, and a heading has none.
    pub fn description(&self) -> Option<Description<'a>> {
        let (mut description, mut section) = (Description::default(), None);
        for row in self.0.get(Self::DESCRIPTION)? {
            match (section, text(row, 0), text(row, 1)) {
                (_, heading, "") if heading.starts_with('#') => section = Some(heading),
                (_, _, "") => {}
                (None, name, data_type) => {
                    description.columns.push(Column {
                        name,
                        data_type,
                        comment: text(row, 2),
                        is_partition: false,
                    });
                }
                (Some("# Partition Information"), name, _) => {
                    let partitions = description.columns.iter_mut().filter(|column| column.name == name);
                    partitions.for_each(|column| column.is_partition = true);
                }
                (Some("# Clustering Information" | "# Column Default Values"), ..) => {}
                (Some(_), "Last Access" | "Created By" | "Partition Provider", _) => {}
                (Some(_), name, _) if HIDDEN_DETAILS.contains(&name) => {}
                (Some(_), name, value) => description.details.push((name, value)),
            }
        }
        Some(description)
    }

    pub fn rows(&self, result: usize) -> Option<&'a [Row]> {
        self.0.get(result).map(Vec::as_slice)
    }
}

fn text(row: &Row, column: usize) -> &str {
    row.get(column).and_then(Option::as_deref).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_stays_one_name() {
        let target = Target::of("a.b", Some("t`; DROP TABLE u; --"));
        assert_eq!(target.first_rows(1).unwrap(), "SELECT * FROM `a.b`.`t``; DROP TABLE u; --` LIMIT 1");
        assert_eq!(Target::of("a&b", Some("#")).url("/x"), "/x?database=a%26b&table=%23");
    }

    #[test]
    fn a_column_may_look_like_a_heading() {
        let described = [
            ["# of items", "int", "how many"],
            ["day", "date", ""],
            ["# Partition Information", "", ""],
            ["# col_name", "data_type", "comment"],
            ["day", "date", ""],
            ["", "", ""],
            ["# Detailed Table Information", "", ""],
            ["Table", "sales", ""],
            ["Provider", "parquet", ""],
        ];
        let rows = described.iter().map(|row| row.map(|text| Some(text.to_owned())).to_vec()).collect();
        let results = [Vec::new(), Vec::new(), Vec::new(), rows];
        let Description { columns, details } = Answers::new(&results).description().unwrap();
        let columns: Vec<_> = columns.iter().map(|column| (column.name, column.is_partition)).collect();
        assert_eq!(columns, [("# of items", false), ("day", true)]);
        assert_eq!(details, [("Provider", "parquet")]);
    }
}
