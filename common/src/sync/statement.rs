//! The statements about sources and syncs, and their texts.

use super::{
    MessageFormat, PartitionKey, SourceChange, SourceDefinition, SyncChange, SyncDefinition, Transform,
};
use std::fmt;

/// The grantee that stands for every user. No user can have this name.
pub const EVERYBODY: &str = "*";

/// The masters run these themselves.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SyncStatement {
    CreateSource(SourceDefinition),
    AlterSource {
        name: String,
        change: SourceChange,
    },
    DropSource {
        name: String,
        if_exists: bool,
    },
    ShowSources,
    /// `GRANT USAGE` or `REVOKE USAGE`.
    ShareSource {
        name: String,
        user: String,
        is_granted: bool,
    },
    ShowGrants(String),
    SampleSource {
        name: String,
        levels: u8,
        format: MessageFormat,
    },
    CreateSync(Box<SyncDefinition>),
    AlterSync {
        name: String,
        change: SyncChange,
    },
    VerifySync(String),
    StartSync(String),
    StopSync(String),
    DropSync {
        name: String,
        if_exists: bool,
    },
    ShowSyncs,
    DescribeSync(String),
}

pub fn quoted_text(text: &str) -> String {
    format!("'{}'", text.replace('\\', "\\\\").replace('\'', "\\'"))
}

/// In backticks unless it is a plain word.
pub fn quoted_name(name: &str) -> String {
    let is_plain = !name.is_empty() && name.chars().all(|c| c.is_alphanumeric() || c == '_');
    if is_plain { name.to_owned() } else { format!("`{}`", name.replace('`', "``")) }
}

impl fmt::Display for PartitionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.transform {
            Transform::Identity => f.write_str(&quoted_name(&self.column)),
            transform => write!(f, "{}({})", transform.as_str(), quoted_name(&self.column)),
        }
    }
}

impl SyncDefinition {
    /// `5 minutes`
    pub fn every(&self) -> String {
        let units = [(3_600_000, "hour"), (60_000, "minute"), (1000, "second")];
        let unit = units.into_iter().find(|(ms, _)| self.every_ms.is_multiple_of(*ms));
        let (ms, unit) = unit.unwrap_or((1, "millisecond"));
        format!("{} {unit}{}", self.every_ms / ms, if self.every_ms == ms { "" } else { "s" })
    }
}

/// Its `CREATE SYNC`.
impl fmt::Display for SyncDefinition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let table: Vec<_> = self
            .table
            .split('.')
            .map(|part| if part == "*" { part.to_owned() } else { quoted_name(part) })
            .collect();
        let (name, source) = (quoted_name(&self.name), quoted_name(&self.source));
        let existing = if self.into_existing { "EXISTING " } else { "" };
        write!(f, "CREATE SYNC {name} FROM {source} INTO {existing}{}", table.join("."))?;
        let columns = self.columns.iter().map(|column| {
            let path = Vec::from_iter(column.paths().map(|path| quoted_text(&path.to_string()))).join(" OR ");
            format!("\n  {} {} PATH {path}", quoted_name(&column.name), column.data_type)
        });
        if !self.columns.is_empty() {
            write!(f, " ({}\n)", columns.collect::<Vec<_>>().join(","))?;
        }
        let except = self.except.iter().map(|path| quoted_text(&path.to_string())).collect();
        let keys = self.keys.iter().map(|key| quoted_name(key)).collect();
        let partitioned_by = self.partitioned_by.iter().map(ToString::to_string).collect();
        write!(f, "\nUSING {}", self.using.as_str())?;
        if self.format != MessageFormat::Json {
            write!(f, "\nFORMAT {}", self.format.as_str())?;
        }
        let lists: [(_, Vec<String>); 3] =
            [("KEYS", keys), ("EXCEPT", except), ("PARTITIONED BY", partitioned_by)];
        for (clause, items) in lists.into_iter().filter(|(_, items)| !items.is_empty()) {
            write!(f, "\n{clause} ({})", items.join(", "))?;
        }
        for (clause, text) in
            [("LOCATION", &self.location), ("START AT", &self.start_at), ("QUEUE", &self.queue)]
        {
            if !text.is_empty() {
                write!(f, "\n{clause} {}", quoted_text(text))?;
            }
        }
        write!(f, "\nLEVELS {} EVERY '{}' CORES {}", self.levels, self.every(), self.cores)?;
        // A driver of an earlier release has another default.
        f.write_str(if self.stops_on_loss { " ON LOSS STOP" } else { " ON LOSS CONTINUE" })
    }
}
