//! The options of a read or a write, checked. Spark's keep their names and meanings.

use crate::error::{Result, UNSUPPORTED, invalid, unsupported};
use crate::read::ReadOptions;
use crate::session::SessionOptions;
use crate::write::WriteOptions;
use crate::{Dialect, Endpoint, TableName};
use firesteel_common::key_table::{KeyClass, KeyTable};
use firesteel_common::settings::{CONNECTION, WORKING_DIRECTORY};
use firesteel_sources::SourceError;
use firesteel_types::options::{USE_DRIVER, needs_jdbc_driver};
use std::collections::BTreeMap;
use std::sync::LazyLock;

pub(crate) const CATALOG: &str = "spark.sql.catalog.";

pub static KEYS: LazyLock<KeyTable> = LazyLock::new(|| KeyTable::parse(include_str!("keys.txt")));

type Settings = BTreeMap<String, String>;

/// Options and driver properties that nothing has read yet, by their names in lower case.
#[derive(Default)]
pub(crate) struct Properties {
    values: BTreeMap<String, String>,
    asked: Vec<String>,
}

impl Properties {
    /// The options, over those of the connection that they name.
    pub fn of(options: &Settings, settings: &Settings) -> Result<Self> {
        let mut properties = match options.get("connection") {
            // Its password would go to whichever server a table's description names.
            Some(_) if options.contains_key("url") => {
                return Err(invalid("give either connection or url, not both"));
            }
            Some(name) => connection(settings, name).ok_or_else(|| {
                invalid(format!(
                    "there is no connection {name}; set {CONNECTION}{name}.url, .user and .password"
                ))
            })?,
            None => Self::default(),
        };
        options.iter().for_each(|(name, value)| properties.insert(name, value));
        properties.take("connection");
        Ok(properties)
    }

    pub fn unread_values(&self) -> &Settings {
        &self.values
    }

    pub fn insert(&mut self, name: &str, value: &str) {
        self.values.insert(name.to_lowercase(), value.to_owned());
    }

    pub fn take(&mut self, name: &str) -> Option<String> {
        self.asked.push(name.to_owned());
        self.values.remove(&name.to_lowercase())
    }

    pub fn flag(&mut self, name: &str) -> Result<Option<bool>> {
        let parse = |value: String| {
            let wrong = |_| invalid(format!("{name} is {value:?}, and has to be true or false"));
            value.trim().to_lowercase().parse().map_err(wrong)
        };
        self.take(name).map(parse).transpose()
    }

    pub fn number(&mut self, name: &str) -> Result<Option<u64>> {
        let parse = |value: String| {
            value
                .trim()
                .parse()
                .map_err(|_| invalid(format!("{name} is {value:?}, and has to be a whole number from 0 up")))
        };
        self.take(name).map(parse).transpose()
    }

    /// Names with commas between them. One that has a comma stands in backticks.
    pub fn names(&mut self, name: &str) -> Vec<String> {
        let (text, mut is_quoted) = (self.take(name).unwrap_or_default(), false);
        let names = text.split(|letter| {
            is_quoted ^= letter == '`';
            letter == ',' && !is_quoted
        });
        names.map(|name| name.trim().trim_matches('`').to_owned()).filter(|name| !name.is_empty()).collect()
    }

    /// A misspelt `keys` or `sslmode` must not pass; what no JDBC driver knows gets a notice.
    fn unread(self, dialect: Dialect) -> Result<Vec<String>> {
        let mut unknown = Vec::new();
        for (name, value) in &self.values {
            match KEYS.find(dialect.name(), name).filter(|rule| rule.class != KeyClass::Followed) {
                Some(rule) if let Some(message) = rule.refusal(&format!("the jdbc option {name}"), value) => {
                    return Err(SourceError::new(UNSUPPORTED, message));
                }
                Some(_) => {}
                None => unknown.push(name),
            }
        }

        let notice = |name: &String| {
            let lower: Vec<String> = self.asked.iter().map(|known| known.to_lowercase()).collect();
            let is_near =
                |known: &String| name.len() > 2 && firesteel_common::edit_distance(name, known) <= 1;
            match lower.iter().position(is_near) {
                Some(at) => {
                    Err(invalid(format!("jdbc has no option {name}; did you mean {}?", self.asked[at])))
                }
                None => Ok(format!("the jdbc option {name} is not supported and is ignored")),
            }
        };
        unknown.into_iter().map(notice).collect()
    }
}

/// What is read or written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Relation {
    Table(TableName),
    /// Whatever else may follow `FROM`, such as `(SELECT …) alias`, in the database's own SQL.
    Subquery(String),
}

#[derive(Debug, Clone)]
pub struct JdbcOptions {
    pub endpoint: Endpoint,
    pub relation: Relation,
    /// The most connections that read or load at once.
    pub(crate) num_partitions: Option<u64>,
    pub(crate) read: ReadOptions,
    pub(crate) write: WriteOptions,
    /// About options that are ignored.
    pub notices: Vec<String>,
}

/// The settings below a named connection's name, or below a catalog's.
pub(crate) fn connection(settings: &Settings, name: &str) -> Option<Properties> {
    [CONNECTION, CATALOG].into_iter().find_map(|prefix| {
        let (prefix, mut found) = (format!("{prefix}{name}.").to_lowercase(), Properties::default());
        for (key, value) in settings {
            key.to_lowercase().strip_prefix(&prefix).into_iter().for_each(|key| found.insert(key, value));
        }
        found.values.contains_key("url").then_some(found)
    })
}

impl JdbcOptions {
    /// `options` have their names in lower case. Reaches no database.
    pub fn parse(options: &Settings, settings: &Settings) -> Result<Self> {
        let mut properties = Properties::of(options, settings)?;
        properties.take(USE_DRIVER);
        let url =
            properties.take("url").ok_or_else(|| invalid("jdbc needs the option url, or connection"))?;
        let absolute = |path: &str| match settings.get(WORKING_DIRECTORY.about.name) {
            Some(directory) if !path.starts_with('/') => format!("{directory}/{path}"),
            _ => path.to_owned(),
        };
        let mut endpoint = Endpoint::parse(&url, &mut properties, &absolute)?;
        if let Some(zone) = crate::time::zone_of_drivers(settings) {
            endpoint.time_zone = zone;
        }
        endpoint.session =
            SessionOptions::parse(&url, endpoint.dialect, &mut endpoint.time_zone, &mut properties)?;

        let relation = match (properties.take("dbtable"), properties.take("query")) {
            (Some(table), None) if table.trim_start().starts_with('(') => Relation::Subquery(table),
            (Some(table), None) => match TableName::parse(&table, endpoint.dialect) {
                Err(_) if !table.trim().is_empty() && !table.contains(';') => {
                    Relation::Subquery(table + "\n")
                }
                name => Relation::Table(name?),
            },
            (None, Some(query)) => {
                Relation::Subquery(format!("({}\n) firesteel_query", query.trim().trim_end_matches(';')))
            }
            (None, None) => return Err(invalid("jdbc needs the option dbtable, or query")),
            (Some(_), Some(_)) => return Err(invalid("give either dbtable or query, not both")),
        };
        if ["keytab", "principal"].map(|name| properties.take(name)).iter().any(Option::is_some) {
            return Err(unsupported("Kerberos", "log in with a password or a client certificate"));
        }
        let num_partitions = properties.number("numPartitions")?;
        if num_partitions == Some(0) {
            return Err(invalid("numPartitions has to be at least 1"));
        }
        let read = ReadOptions::parse(&mut properties, num_partitions, settings)?;
        if let Some(statement) = &read.session_init {
            endpoint.check_stays_read_only(statement)?;
            endpoint.make_session_read_only();
        }
        let write = WriteOptions::parse(&mut properties)?;
        let notices = properties.unread(endpoint.dialect)?;
        Ok(Self { endpoint, relation, num_partitions, read, write, notices })
    }

    pub fn table(&self) -> Result<&TableName> {
        match &self.relation {
            Relation::Table(name) => Ok(name),
            Relation::Subquery(_) => Err(invalid(
                "a query cannot be written; name a table in the option dbtable, in double quotes if need be",
            )),
        }
    }

    /// For people, and the same for all reads and writes of one table: a session's caches know the table by it.
    pub fn address(&self) -> String {
        self.endpoint.address(self.table().map_or("(query)", |table| &table.name))
    }
}

/// The options without the password, be it one of them or in the URL.
pub fn without_password(options: &Settings) -> Settings {
    let mut options = options.clone();
    options.remove("password");
    if needs_jdbc_driver(&options) {
        options.retain(|name, _| !firesteel_common::names_a_secret(name));
    }
    if let Some(url) = options.get_mut("url") {
        let (place, parameters) = url.split_once('?').unwrap_or((url, ""));
        let kept: Vec<&str> = parameters
            .split('&')
            .filter(|pair| !pair.is_empty() && !firesteel_common::gives_access(pair))
            .collect();
        let place = firesteel_common::redacted(place).replace(":***@", "@");
        *url = if kept.is_empty() { place } else { format!("{place}?{}", kept.join("&")) };
    }
    options
}
