//! An external table in the warehouse has only the partitions that were registered, as in a metastore.
//!
//! One that release 0.5 or an earlier one has stored has no list, and shows all its directories. It gets
//! the list of these with its first statement on partitions.

use super::Table;
use super::partitions::DECLARED;
use crate::context::StatementContext;
use firesteel_sources::catalog::PARTITION_LIST;
use firesteel_sources::partitions::partition_values;
use firesteel_spark_tree::Condition;
use std::collections::{BTreeMap, BTreeSet};

/// What release 0.5 has noted of dropped partitions: [`PartitionFiles`] as JSON. Any other file brings
/// such a partition back.
const DROPPED: &str = "firesteel.table.droppedPartitions";

/// By directory, such as `year=2024/month=1`, the hashes of the names of its files.
pub(super) type PartitionFiles = BTreeMap<String, BTreeSet<u64>>;

/// FNV-1a. It is stored, so it must not change.
pub(super) fn name_hash(name: &str) -> u64 {
    name.bytes()
        .fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3))
}

impl StatementContext<'_> {
    /// The partitions of a table without a list that have files.
    pub(super) fn live_partitions(&self, table: &Table) -> Result<BTreeSet<String>, Condition> {
        let dropped: PartitionFiles =
            table.property(DROPPED).and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default();
        let mut present = self.partition_files(table)?;
        present.retain(|partition, files| dropped.get(partition).is_none_or(|old| !files.is_subset(old)));
        Ok(present.into_keys().collect())
    }

    /// The directories that a scan of a warehouse's table is limited to, one a line. `None` stands for all.
    pub fn scanned_partitions(&self, table: &Table) -> Result<Option<String>, Condition> {
        match table.property(PARTITION_LIST) {
            Some(list) if self.takes_partition_list(table)? => {
                let own = &self.session.shared.own_partitions;
                Ok(table.metadata().map(|entry| own.among(entry, list.lines()).join("\n")))
            }
            None if table.property(DROPPED).is_some() => {
                Ok(Some(Vec::from_iter(self.live_partitions(table)?).join("\n")))
            }
            _ => Ok(None),
        }
    }

    /// False for a stream's sink, whose log says which files count.
    pub fn takes_partition_list(&self, table: &Table) -> Result<bool, Condition> {
        let is_plain = table.files().is_some_and(|files| {
            !files.is_managed
                && !files.partition_by.is_empty()
                && firesteel_spark_files::is_built_in(&files.format)
        });
        let is_tracked = table.is_hive_serde()
            || self.functions.conf.flag("spark.sql.hive.manageFilesourcePartitions", true);
        Ok(is_plain
            && is_tracked
            && !table.is_in_metastore()
            && !self.has_directory(&format!("{}/_spark_metadata", table.location()))?)
    }

    /// The table with a list of the partitions that it shows, if it takes one and has none yet.
    pub fn with_partition_list(&self, table: &Table) -> Result<Table, Condition> {
        if table.property(PARTITION_LIST).is_some() || !self.takes_partition_list(table)? {
            return Ok(table.clone());
        }
        self.check_no_transaction("ALTER")?;

        let mut shown = self.partitions(table)?;
        shown.retain(|directory| partition_values(directory).len() == table.partition_by().len());
        let list = Vec::from_iter(shown).join("\n");

        let name = table.stored_name()?;
        self.update(&name, |old| {
            let mut new = old.clone();
            new.properties.retain(|key, _| ![DECLARED, DROPPED].contains(&key.as_str()));
            new.properties.entry(PARTITION_LIST.to_owned()).or_insert_with(|| list.clone());
            Ok(new)
        })?;
        self.load(&name)?.ok_or_else(|| super::no_table(std::slice::from_ref(&table.name)))
    }
}
