//! `DROP PARTITION` of an external table in the warehouse, which keeps the files and has no list of partitions.
//!
//! The table's entry remembers the files that the partition had. It is hidden until it has any other file. So a write brings it
//! back with its old rows, as in Spark, and no writer has to change the entry.

use super::Table;
use crate::context::StatementContext;
use firesteel_spark_tree::Condition;
use std::collections::{BTreeMap, BTreeSet};

/// A hidden property, with [`PartitionFiles`] as JSON.
const DROPPED: &str = "firesteel.table.droppedPartitions";

/// By directory, such as `year=2024/month=1`, the hashes of the names of its files.
pub(super) type PartitionFiles = BTreeMap<String, BTreeSet<u64>>;

/// FNV-1a. It is stored, so it must not change.
pub(super) fn name_hash(name: &str) -> u64 {
    name.bytes()
        .fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3))
}

fn parse(property: Option<&String>) -> PartitionFiles {
    property.and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
}

fn dropped_files(table: &Table) -> PartitionFiles {
    parse(table.metadata().and_then(|metadata| metadata.properties.get(DROPPED)))
}

impl StatementContext<'_> {
    /// The partitions that have files and are not dropped.
    pub(super) fn live_partitions(&self, table: &Table) -> Result<BTreeSet<String>, Condition> {
        let dropped = dropped_files(table);
        let mut present = self.partition_files(table)?;
        present.retain(|partition, files| dropped.get(partition).is_none_or(|old| !files.is_subset(old)));
        Ok(present.into_keys().collect())
    }

    /// What a scan reads in the place of the table's directory. `None` unless partitions have been dropped.
    pub fn live_directories(&self, table: &Table) -> Result<Option<Vec<String>>, Condition> {
        if dropped_files(table).is_empty() {
            return Ok(None);
        }
        let root = table.location().trim_end_matches('/');
        Ok(Some(self.live_partitions(table)?.iter().map(|partition| format!("{root}/{partition}")).collect()))
    }

    pub(super) fn hide_partitions(
        &self,
        table: &Table,
        partitions: &BTreeSet<String>,
    ) -> Result<(), Condition> {
        let present = self.partition_files(table)?;
        self.change_dropped(table, |dropped| {
            dropped.retain(|partition, _| present.contains_key(partition));
            let hidden = present.iter().filter(|(partition, _)| partitions.contains(*partition));
            dropped.extend(hidden.map(|(partition, files)| (partition.clone(), files.clone())));
        })
    }

    pub(super) fn reveal_partitions(
        &self,
        table: &Table,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Result<(), Condition> {
        if !dropped_files(table).keys().any(|partition| is_wanted(partition)) {
            return Ok(());
        }
        self.change_dropped(table, |dropped| dropped.retain(|partition, _| !is_wanted(partition)))
    }

    fn change_dropped(&self, table: &Table, change: impl Fn(&mut PartitionFiles)) -> Result<(), Condition> {
        let name: Vec<String> = table.database.iter().chain([&table.name]).cloned().collect();
        self.update(&self.qualify(&name)?, |old| {
            let mut new = old.clone();
            let mut dropped = parse(new.properties.remove(DROPPED).as_ref());
            change(&mut dropped);
            if !dropped.is_empty() {
                new.properties.insert(DROPPED.to_owned(), serde_json::json!(dropped).to_string());
            }
            Ok(new)
        })?;
        self.changed(table.location())
    }
}
