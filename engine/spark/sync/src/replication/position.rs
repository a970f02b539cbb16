//! The offset of a sync from PostgreSQL.

use firesteel_common::sync::ColumnMapping;
use firesteel_jdbc::replication::{CommitMark, Identity};
use firesteel_spark_session::connector::part_of;
use firesteel_spark_tree::Condition;
use firesteel_stream::Offset;
use serde::{Deserialize, Serialize};

#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Position {
    pub version: u32,
    pub lsn: u64,
    /// That of the batch's events.
    pub directory: String,
    pub last_commit: Option<CommitMark>,
    /// As of the sync's task.
    #[serde(default)]
    pub copies: u32,
    /// The sync's column list.
    pub declared: Option<Vec<ColumnMapping>>,
    /// Where release 0.3 has its only table.
    #[serde(flatten)]
    pub first: TablePosition,
    #[serde(default)]
    pub others: Vec<TablePosition>,
}

#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TablePosition {
    /// How many there have been.
    pub events: u64,
    /// Of the table's columns.
    pub fingerprint: String,
    /// Release 0.3 has written neither of these.
    pub identity: Option<Identity>,
    /// Another when the lake table was made again or restored.
    pub instance: Option<String>,
}

impl Position {
    pub fn of(offset: &Offset) -> Result<Option<Self>, Condition> {
        part_of(offset, |json| Self::deserialize(json).ok())
    }

    pub fn tables(&self) -> impl Iterator<Item = &TablePosition> {
        [&self.first].into_iter().chain(&self.others)
    }

    pub fn identity(&self, index: usize) -> Option<&Identity> {
        self.tables().nth(index)?.identity.as_ref()
    }

    pub fn events_of(&self, index: usize) -> u64 {
        self.tables().nth(index).map_or(0, |table| table.events)
    }

    pub fn events(&self) -> u64 {
        self.tables().map(|table| table.events).sum()
    }
}
