//! Syncs: tables that follow a Kafka topic or a PostgreSQL table. Masters keep their definitions, and a driver runs each.

mod alter;
mod mapping;
mod parse;
mod source;
mod statement;
mod task;

pub use alter::SyncChange;
pub use mapping::{ColumnMapping, ColumnType, JsonPath, add_columns};
pub use parse::{parse_columns, parse_interval_ms, parse_partition_keys, parse_script, parse_statement};
pub use source::{REGISTRY_OPTIONS, SourceChange, SourceDefinition, listed_tables, slot_name};
pub use statement::{EVERYBODY, SyncStatement, quoted_name, quoted_text};
pub use task::{DriverTask, SyncTask};

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The columns that each synced table has beside the fields of its messages.
pub const KEY_COLUMN: &str = "__key__";
pub const PARTITION_COLUMN: &str = "__partition__";
pub const OFFSET_COLUMN: &str = "__offset__";
pub const TIMESTAMP_COLUMN: &str = "__timestamp__";
pub const RESCUED_COLUMN: &str = "__rescued__";
/// At level 0: the whole message.
pub const VALUE_COLUMN: &str = "__value__";
/// For change data: the place of a row's last change in the database's log.
pub const POSITION_COLUMN: &str = "__position__";
/// The new values of a column, while it gets another type.
pub const RETYPED_COLUMN: &str = "__retyped__";
/// In change data: a large value that an update has not changed.
pub const UNAVAILABLE: &str = "__debezium_unavailable_value";

pub const LEVELS_MAX: u8 = 4;
pub const COLUMNS_MAX: usize = 1000;
const NAME_BYTES_MAX: usize = 100;
const TEXT_BYTES_MAX: usize = 1000;

/// The resource of an application whose script is a [`DriverTask`].
pub const SYNC_SCRIPT: &str = "(sync)";
/// Ends the message of a run after which the masters start no other.
pub const NOT_RETRYABLE: &str = "another run would fail alike; start it again when the cause is mended";

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidSync(pub String);

type Result<T> = std::result::Result<T, InvalidSync>;

fn check(holds: bool, message: impl FnOnce() -> String) -> Result<()> {
    if holds { Ok(()) } else { Err(InvalidSync(message())) }
}

fn check_name(what: &str, name: &str, signs: &str) -> Result<()> {
    let is_allowed = |c: char| c.is_alphanumeric() || signs.contains(c);
    check((1..=NAME_BYTES_MAX).contains(&name.len()) && name.chars().all(is_allowed), || {
        let name: String = name.chars().take(NAME_BYTES_MAX).collect();
        format!("{name:?} cannot name a {what}: use 1 to {NAME_BYTES_MAX} letters, digits and {signs}")
    })
}

/// An enum whose variants are single words, in statements and in JSON.
macro_rules! words {
    ($(#[$about:meta])* $name:ident { $($(#[$own:meta])* $variant:ident $word:literal),* }) => {
        $(#[$about])*
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
        pub enum $name { $($(#[$own])* #[serde(rename = $word)] $variant),* }

        impl $name {
            pub const ALL: &[Self] = &[$(Self::$variant),*];

            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $word),* }
            }
        }

        impl std::str::FromStr for $name {
            type Err = InvalidSync;

            fn from_str(word: &str) -> Result<Self> {
                let found = Self::ALL.iter().find(|one| one.as_str().eq_ignore_ascii_case(word));
                found.copied().ok_or_else(|| InvalidSync(format!("{word:?} is none of {}", [$($word),*].join(", "))))
            }
        }
    };
}

words!(SourceType { #[default] Kafka "kafka", Postgres "postgresql" });
words!(TableFormat { #[default] Iceberg "iceberg", Paimon "paimon", Delta "delta" });
words!(MessageFormat { #[default] Json "json", Debezium "debezium" });
words!(Transform { #[default] Identity "identity", Hour "hour", Day "day", Month "month" });

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PartitionKey {
    pub column: String,
    #[serde(default)]
    pub transform: Transform,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SyncDefinition {
    pub name: String,
    pub source: String,
    /// With dots between catalog, database and table. `DATABASE.*` has a table for each of the source's.
    pub table: String,
    pub into_existing: bool,
    pub using: TableFormat,
    /// Empty: where the catalog puts it.
    pub location: String,
    /// `earliest`, `latest`, or a time.
    pub start_at: String,
    pub format: MessageFormat,
    /// Of change data.
    pub keys: Vec<String>,
    /// Keys down to this depth become columns.
    pub levels: u8,
    pub columns: Vec<ColumnMapping>,
    /// Fields that are kept nowhere.
    pub except: Vec<JsonPath>,
    pub partitioned_by: Vec<PartitionKey>,
    pub every_ms: u64,
    pub queue: String,
    pub cores: u32,
    /// Whether messages that have expired unread fail it.
    pub stops_on_loss: bool,
}

impl Default for SyncDefinition {
    fn default() -> Self {
        Self {
            name: String::new(),
            source: String::new(),
            table: String::new(),
            into_existing: false,
            using: TableFormat::default(),
            location: String::new(),
            start_at: "earliest".to_owned(),
            format: MessageFormat::default(),
            keys: Vec::new(),
            levels: 1,
            columns: Vec::new(),
            except: Vec::new(),
            partitioned_by: Vec::new(),
            every_ms: 5 * 60_000,
            queue: String::new(),
            cores: 1,
            stops_on_loss: true,
        }
    }
}

impl SyncDefinition {
    /// Of `INTO DATABASE.*`.
    pub fn database(&self) -> Option<&str> {
        self.table.strip_suffix(".*")
    }

    /// What it does for one of its source's tables.
    pub fn for_table(&self, name: &str) -> Self {
        let Some(database) = self.database() else { return self.clone() };
        let table = name.to_lowercase().replace(|c: char| !c.is_alphanumeric(), "_");
        let except =
            self.except.iter().filter(|path| path.0[0] == name).map(|path| JsonPath(path.0[1..].to_vec()));
        Self { table: format!("{database}.{table}"), except: except.collect(), ..self.clone() }
    }

    pub fn validate(&self) -> Result<()> {
        check_name("sync", &self.name, "_-")?;
        check(self.table.split('.').count() <= 3, || "a table's name has at most three parts".to_owned())?;
        self.database()
            .unwrap_or(&self.table)
            .split('.')
            .try_for_each(|part| check_name("table or a database", part, "_"))?;
        let is_plain = !self.location.split('/').any(|part| part == "." || part == "..");
        check(
            self.location.is_empty() || (crate::warehouse::is_location(&self.location) && is_plain),
            || {
                "a location is an absolute path without dots, or an object store's URL without a login"
                    .to_owned()
            },
        )?;
        check(["earliest", "latest"].contains(&self.start_at.as_str()) || is_time(&self.start_at), || {
            "a sync starts at earliest, at latest, or at a time such as '2026-12-01 08:00'".to_owned()
        })?;
        check(self.levels <= LEVELS_MAX, || format!("the levels are 0 to {LEVELS_MAX}"))?;
        check((1..=86_400_000).contains(&self.every_ms), || "a sync commits at least once a day".to_owned())?;
        check((1..=1000).contains(&self.cores), || "a sync has 1 to 1000 cores".to_owned())?;
        let is_change_data = self.format == MessageFormat::Debezium;
        check(is_change_data != self.keys.is_empty(), || {
            "FORMAT debezium and KEYS (…) go together".to_owned()
        })?;
        check(!is_change_data || self.levels > 0, || "change data needs level 1 at least".to_owned())?;
        if self.database().is_some() { self.validate_for_database() } else { self.validate_columns() }
    }

    fn validate_for_database(&self) -> Result<()> {
        check(self.columns.is_empty() && self.partitioned_by.is_empty() && self.location.is_empty(), || {
            "a sync of several tables takes no column list, PARTITIONED BY or LOCATION".to_owned()
        })?;
        check(self.except.len() <= COLUMNS_MAX && self.except.iter().all(|path| path.0.len() == 2), || {
            "a sync of several tables leaves columns out as EXCEPT (table.column, …)".to_owned()
        })
    }

    /// Whether a declared column has this field, or `EXCEPT` names it in any case.
    pub fn decides_on(&self, path: &JsonPath) -> bool {
        let lower = |path: &JsonPath| Vec::from_iter(path.0.iter().map(|key| key.to_lowercase()));
        self.columns.iter().flat_map(ColumnMapping::paths).any(|own| path.0.starts_with(&own.0))
            || self.except.iter().any(|own| lower(path).starts_with(&lower(own)))
    }

    /// The columns that it begins with: its own, those of a sample's fields, and those that its keys name.
    pub fn mapping(&self, sampled: impl IntoIterator<Item = (JsonPath, ColumnType)>) -> Vec<ColumnMapping> {
        let mut columns = self.columns.clone();
        add_columns(&mut columns, sampled.into_iter().filter(|(path, _)| !self.decides_on(path)));
        let partitions =
            self.partitioned_by.iter().map(|key| (&key.column, key.transform != Transform::Identity));
        let named = partitions.chain(self.keys.iter().map(|key| (key, false)));
        for (name, is_time) in named.filter(|(name, _)| !mapping::is_reserved(name)) {
            let data_type = if is_time { ColumnType::Timestamp } else { ColumnType::String };
            match columns.iter_mut().find(|column| column.name.eq_ignore_ascii_case(name)) {
                Some(column) if is_time && !column.data_type.is_time() => column.data_type = data_type,
                Some(_) => {}
                None => {
                    columns.push(ColumnMapping::new(name.clone(), data_type, JsonPath(vec![name.clone()])))
                }
            }
        }
        columns
    }

    fn validate_columns(&self) -> Result<()> {
        let lengths = [self.columns.len(), self.except.len(), self.keys.len(), self.partitioned_by.len()];
        check(lengths.iter().all(|count| *count <= COLUMNS_MAX), || {
            format!("a sync has at most {COLUMNS_MAX} columns")
        })?;
        let (mut names, mut paths) = (BTreeSet::new(), BTreeSet::new());
        for column @ ColumnMapping { name, .. } in &self.columns {
            check_name("column", name, "_")?;
            check(!mapping::is_reserved(name), || {
                format!("{name} is a name of the sync's own; choose another")
            })?;
            check(names.insert(name.to_lowercase()), || format!("two columns are named {name}"))?;
            for path in column.paths() {
                check(paths.insert(path), || format!("two columns have the path {path}"))?;
            }
        }
        // At level 0 or below a column of JSON text, the field would be stored all the same.
        for path in &self.except {
            let is_inside = |own: &&&JsonPath| path.0.starts_with(&own.0) || own.0.starts_with(&path.0);
            check(path.0.len() <= self.levels.into() && !paths.iter().any(|own| is_inside(&own)), || {
                format!("{path} cannot be left out: a column has it; raise the level, or remove that column")
            })?;
        }
        let mut seen = BTreeSet::new();
        for PartitionKey { column, transform } in &self.partitioned_by {
            check_name("column", column, "_")?;
            check(seen.insert(column.to_lowercase()), || {
                format!("{column} is twice among the partition keys")
            })?;
            let is_own = [TIMESTAMP_COLUMN, PARTITION_COLUMN].contains(&column.as_str());
            check(is_own || !mapping::is_reserved(column), || format!("{column} cannot be a partition key"))?;
            let declared = self.columns.iter().find(|own| own.name.eq_ignore_ascii_case(column));
            let is_time = column != PARTITION_COLUMN && declared.is_none_or(|own| own.data_type.is_time());
            check(*transform == Transform::Identity || is_time, || {
                format!(
                    "{}({column}) needs a TIMESTAMP or a DATE; change the column's type",
                    transform.as_str()
                )
            })?;
        }
        self.keys.iter().try_for_each(|key| check_name("column", key, "_"))
    }
}

/// The driver's cast has the last word.
fn is_time(text: &str) -> bool {
    let shape = text.bytes().map(|b| if b.is_ascii_digit() { b'0' } else { b });
    text.len() <= NAME_BYTES_MAX && shape.take(10).eq(*b"0000-00-00")
}

/// Whether one location is the other, or lies in it.
pub fn locations_overlap(one: &str, other: &str) -> bool {
    fn segments(location: &str) -> impl Iterator<Item = &str> {
        let (scheme, rest) = location.split_once("://").unwrap_or(("file", location));
        let scheme = if scheme == "s3a" { "s3" } else { scheme };
        [scheme].into_iter().chain(rest.split('/').filter(|segment| !segment.is_empty()))
    }
    segments(one).zip(segments(other)).all(|(one, other)| one == other)
}

#[cfg(test)]
mod tests;
