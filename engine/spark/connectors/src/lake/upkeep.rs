//! What a writer that runs for a long time does for its table, in any format.

use super::write::begin_lake;
use super::{lake_table, open_by_path};
use crate::row_level::{Compaction, CompactionStrategy, RowLevelWrite, Target, compact};
use firesteel_delta::Delta;
use firesteel_lake::Definition;
use firesteel_spark_lakes::lake::OpenTable;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::Table;
use firesteel_spark_tree::Condition;
use std::sync::Arc;

/// The writer waits for a compaction, and one task writes each of its files.
const FILE_BYTES_MAX: u64 = 128 << 20;

/// One version of a table. Each step takes a new one.
pub struct Upkeep<'a> {
    cx: StatementContext<'a>,
    table: Arc<Table>,
    open: OpenTable,
}

impl<'a> Upkeep<'a> {
    /// `None` if there is no such table.
    pub fn of(cx: StatementContext<'a>, name: &[String]) -> Result<Option<Self>, Condition> {
        let Some(table) = cx.find(name)? else { return Ok(None) };
        let open =
            lake_table(&cx, &table)?.map_or_else(|| open_by_path(&cx, &Delta, table.location()), Ok)?;
        Ok(Some(Self { cx, table, open }))
    }

    pub fn property(&self, key: &str) -> Option<&str> {
        self.open.table.definition().property(key)
    }

    pub fn compact(self) -> Result<(), Condition> {
        let write = begin_lake(&self.cx, self.open, "OPTIMIZE")?;
        let how = Compaction {
            target_bytes: Some(write.target_file_bytes(&self.cx)?.min(FILE_BYTES_MAX)),
            least_files: 2,
            strategy: CompactionStrategy::SizeTiered,
            ..Compaction::default()
        };
        compact(&self.cx, Target::new(&self.table, write), &how).map(drop)
    }

    /// In the format's own properties, which other engines follow, too.
    pub fn set_retention(self, retention_ms: i64) -> Result<(), Condition> {
        let mut definition = Definition::clone(self.open.table.definition());
        definition.properties.extend(self.open.format.retention_properties(retention_ms));
        for (key, value) in self.open.format.retention_defaults() {
            definition.properties.entry(key).or_insert(value);
        }
        if definition == **self.open.table.definition() {
            return Ok(());
        }

        let mut write = begin_lake(&self.cx, self.open, "SET TBLPROPERTIES")?;
        write.transaction.set_definition(definition)?;
        write.commit_now(&self.cx)
    }

    pub fn expire(self) -> Result<(), Condition> {
        self.cx.wait(self.open.table.expire())?
    }
}
