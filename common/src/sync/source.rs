//! Sources: what syncs read.

use super::{MessageFormat, Result, SourceType, SyncDefinition, TEXT_BYTES_MAX, check, check_name};
use crate::settings::CONNECTION;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const OPTIONS_BYTES_MAX: usize = 32 << 10;
const DATABASE_OPTIONS: [&str; 8] =
    ["user", "password", "publication", "sslmode", "sslrootcert", "sslcert", "sslkey", "connecttimeout"];

pub const REGISTRY_OPTIONS: [&str; 3] =
    ["schema.registry.url", "schema.registry.user", "schema.registry.password"];

/// The names in `TABLE 'a, public."b,c"'`.
pub fn listed_tables(list: &str) -> Vec<&str> {
    let mut is_quoted = false;
    let is_separator = |c| {
        is_quoted ^= c == '"';
        c == ',' && !is_quoted
    };
    list.split(is_separator).map(str::trim).collect()
}

/// Of the replication slot that a sync has in PostgreSQL, and of its own publication.
pub fn slot_name(sync_id: &str) -> String {
    format!("firesteel_{}", sync_id.replace('-', ""))
}

/// A topic or a table, and how to reach it.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SourceDefinition {
    pub name: String,
    #[serde(rename = "type")]
    pub source_type: SourceType,
    pub comment: String,
    pub servers: String,
    pub topic: String,
    pub database: String,
    pub table: String,
    /// As for `format("kafka")` or `format("jdbc")`. They may be secrets.
    pub options: BTreeMap<String, String>,
}

impl std::fmt::Debug for SourceDefinition {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SourceDefinition").field("name", &self.name).finish_non_exhaustive()
    }
}

impl SourceDefinition {
    pub fn validate(&self) -> Result<()> {
        check_name("source", &self.name, "_-")?;
        check(self.comment.len() <= TEXT_BYTES_MAX, || {
            format!("a comment has at most {TEXT_BYTES_MAX} bytes")
        })?;
        let is_server = |server: &str| crate::is_address(server.trim()) || crate::is_host(server.trim());
        check(self.servers.len() <= TEXT_BYTES_MAX && self.servers.split(',').all(is_server), || {
            "the servers are HOST:PORT, with commas between them".to_owned()
        })?;
        let bytes: usize = self.options.iter().map(|(name, value)| name.len() + value.len()).sum();
        check(bytes <= OPTIONS_BYTES_MAX, || {
            format!("a source's options have at most {OPTIONS_BYTES_MAX} bytes")
        })?;
        match self.source_type {
            SourceType::Kafka => self.validate_topic(),
            SourceType::Postgres => self.validate_table(),
        }
    }

    fn validate_topic(&self) -> Result<()> {
        check(self.database.is_empty() && self.table.is_empty(), || {
            "a source with a database and a table needs the type postgresql".to_owned()
        })?;
        let is_allowed = |b: u8| b.is_ascii_alphanumeric() || b"._-".contains(&b);
        check((1..=249).contains(&self.topic.len()) && self.topic.bytes().all(is_allowed), || {
            "a topic's name has 1 to 249 letters, digits, dots, dashes and underscores".to_owned()
        })?;
        let is_option = |name: &String| {
            (name.starts_with("kafka.") && name != "kafka.bootstrap.servers")
                || REGISTRY_OPTIONS.contains(&name.as_str())
        };
        check(self.options.keys().all(is_option), || {
            format!(
                "a source's options begin with kafka. and name no servers, or are {}",
                REGISTRY_OPTIONS.join(", ")
            )
        })
    }

    fn validate_table(&self) -> Result<()> {
        let has_names =
            [&self.database, &self.table].iter().all(|name| (1..=TEXT_BYTES_MAX).contains(&name.len()));
        check(has_names && self.topic.is_empty() && !self.servers.contains(','), || {
            "a source of the type postgresql has one server, a database and a table, and no topic".to_owned()
        })?;
        check(
            self.options.keys().all(|name| DATABASE_OPTIONS.contains(&name.to_lowercase().as_str())),
            || format!("the options of a source of the type postgresql are {}", DATABASE_OPTIONS.join(", ")),
        )
    }

    /// Fails for clauses that mean nothing for this source.
    pub fn check_sync(&self, sync: &SyncDefinition) -> Result<()> {
        if self.source_type == SourceType::Kafka {
            return check(sync.database().is_none(), || {
                "a topic is synced into one table; name it".to_owned()
            });
        }
        check(sync.database().is_some() || listed_tables(&self.table).len() == 1, || {
            format!("the source {} has several tables; sync them INTO DATABASE.*", self.name)
        })?;
        check(sync.format == MessageFormat::default() && sync.levels == 1, || {
            "a sync from PostgreSQL has the columns and the key of its table; leave out FORMAT, KEYS and LEVELS".to_owned()
        })?;
        check(["earliest", "latest"].contains(&sync.start_at.as_str()), || {
            "a sync from PostgreSQL starts at earliest, with a copy of the table, or at latest".to_owned()
        })
    }

    /// The tables that a sync of this source writes, as `database.table` or with a catalog before that.
    pub fn targets(&self, sync: &SyncDefinition) -> Vec<String> {
        let target = |listed: &str| {
            let name = match listed.strip_suffix('"') {
                Some(quoted) => quoted.rsplit('"').next(),
                None => listed.rsplit('.').next(),
            };
            let table = sync.for_table(name.unwrap_or_default()).table.to_lowercase();
            let table = table.trim_start_matches("spark_catalog.");
            if table.contains('.') { table.to_owned() } else { format!("default.{table}") }
        };
        listed_tables(&self.table).into_iter().map(target).collect()
    }

    /// Its topic, or its database and table.
    pub fn subject(&self) -> String {
        match self.source_type {
            SourceType::Kafka => self.topic.clone(),
            SourceType::Postgres => format!("{}/{}", self.database, self.table),
        }
    }

    /// Puts it into an application's settings, which keep secrets apart. Nothing else there can lead its login to other servers.
    pub fn add_to_conf(&self, conf: &mut BTreeMap<String, String>) {
        conf.retain(|key, _| !key.starts_with(CONNECTION));
        let own = match self.source_type {
            SourceType::Kafka => {
                vec![("kafka.bootstrap.servers", self.servers.as_str()), ("subscribe", &self.topic)]
            }
            SourceType::Postgres => {
                vec![("server", self.servers.trim()), ("database", &self.database), ("dbtable", &self.table)]
            }
        };
        let all = self.options.iter().map(|(name, value)| (name.as_str(), value.as_str())).chain(own);
        conf.extend(all.map(|(name, value)| (format!("{CONNECTION}source.{name}"), value.to_owned())));
    }

    /// The options that [`Self::add_to_conf`] has left.
    pub fn options_in(conf: &BTreeMap<String, String>) -> BTreeMap<String, String> {
        let name = |key: &str| Some(key.strip_prefix(CONNECTION)?.strip_prefix("source.")?.to_lowercase());
        conf.iter().filter_map(|(key, value)| Some((name(key)?, value.clone()))).collect()
    }
}

/// What can be changed of a source. What it reads cannot: syncs have offsets of that.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SourceChange {
    pub name: Option<String>,
    pub comment: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub servers: Option<String>,
    /// An empty value removes the option.
    pub options: BTreeMap<String, String>,
}

impl std::fmt::Debug for SourceChange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SourceChange").field("name", &self.name).finish_non_exhaustive()
    }
}

impl SourceChange {
    /// A stored secret is never sent to a new address: that would show it to whoever has changed the source.
    pub fn check_secrets(&self, source: &SourceDefinition) -> Result<()> {
        let is_changed =
            |name: &String| self.options.get(name).is_some_and(|new| *new != source.options[name]);
        let is_url = |name: &&String| name.to_lowercase().ends_with(".url");
        let moves = self.servers.as_ref().is_some_and(|servers| *servers != source.servers)
            || source.options.keys().filter(is_url).any(is_changed);

        let is_secret =
            |name: &&String| crate::redacted_value(name, &source.options[*name]) != source.options[*name];
        let mut secrets = source.options.keys().filter(|name| !is_url(name)).filter(is_secret);
        secrets.try_for_each(|name| {
            check(!moves || self.options.contains_key(name), || {
                format!("with a new address, give the option {name} again")
            })
        })
    }

    pub fn applied_to(self, mut source: SourceDefinition) -> SourceDefinition {
        source.options.extend(self.options);
        source.options.retain(|_, value| !value.is_empty());
        SourceDefinition {
            name: self.name.unwrap_or(source.name),
            comment: self.comment.unwrap_or(source.comment),
            servers: self.servers.unwrap_or(source.servers),
            ..source
        }
    }
}
