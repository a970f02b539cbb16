//! What a writer that runs for a long time does for its table, in any format.

use super::write::begin_lake;
use super::{lake_table, open_by_path};
use crate::row_level::new_rows::above;
use crate::row_level::trees;
use crate::row_level::{Compaction, CompactionStrategy, RowLevelWrite, Target, compact};
use firesteel_common::sync::RETYPED_COLUMN;
use firesteel_delta::Delta;
use firesteel_lake::definition::{id_of, index_of, without_ids};
use firesteel_lake::error::invalid;
use firesteel_lake::{Definition, Overwrite};
use firesteel_spark_lakes::lake::OpenTable;
use firesteel_spark_plans::Resolved;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::{Locals, Table};
use firesteel_spark_tree::{Condition, Expression, Field, Options};
use std::sync::Arc;

/// The writer waits for a compaction, and one task writes each of its files.
const FILE_BYTES_MAX: u64 = 128 << 20;

/// One version of a table. Each step takes a new one.
pub struct Upkeep<'a> {
    name: Vec<String>,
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
        Ok(Some(Self { name: name.to_vec(), cx, table, open }))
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

    pub fn is_partitioned_by(&self, column: &str) -> bool {
        let definition = self.open.table.definition();
        let id = index_of(&definition.columns, column).and_then(|at| id_of(&definition.columns[at]));
        definition.partitioning.iter().any(|field| Some(field.source_id) == id)
    }

    /// Gives a column another type by rewriting all rows. These have the table's columns, and [`RETYPED_COLUMN`] last.
    pub fn retype(self, column: &str, rows: Resolved) -> Result<(), Condition> {
        let definition = Arc::clone(self.open.table.definition());
        let mut columns = definition.columns.clone();
        // An earlier attempt may have left it.
        columns.retain(|own| own.name != RETYPED_COLUMN);
        let (Some(at), Some(Field { data_type, .. })) = (index_of(&columns, column), rows.fields().pop())
        else {
            return Err(invalid(format!("the table has no column {column}")));
        };

        if self.open.format.rules().has_plain_files {
            let value = |own: &Field| {
                let from = if own.name == columns[at].name { RETYPED_COLUMN } else { &own.name };
                trees::named(Expression::column(from), &own.name)
            };
            let rows =
                above(&self.cx, rows, |input| trees::project(input, columns.iter().map(value).collect()))?;
            columns[at].data_type = data_type;
            return self.overwrite(columns, &rows);
        }

        // Paimon commits a schema before its snapshot. So a new column is filled, and then takes the old one's place.
        let new = Field { name: RETYPED_COLUMN.to_owned(), data_type, nullable: true, ..columns[at].clone() };
        columns.extend(without_ids(&[new]));
        self.overwrite(columns, &rows)?;

        let filled = Self::of(self.cx.renewed(Locals::default()), &self.name)?;
        filled.ok_or_else(|| invalid("the table is gone"))?.swap_in(column)
    }

    fn overwrite(&self, columns: Vec<Field>, rows: &Resolved) -> Result<(), Condition> {
        let definition = self.open.format.with_columns(self.open.table.definition(), columns, &[])?;
        let mut write = begin_lake(&self.cx, self.open.clone(), "WRITE")?;
        write.overwrite(&self.cx, Overwrite::All)?;
        write.transaction.set_definition(definition)?;
        write.insert(&self.cx, rows, &Options::new(), None, Vec::new())
    }

    fn swap_in(self, column: &str) -> Result<(), Condition> {
        let mut definition = Definition::clone(self.open.table.definition());
        let columns = &mut definition.columns;
        let (Some(new), Some(at)) =
            (columns.pop_if(|last| last.name == RETYPED_COLUMN), index_of(columns, column))
        else {
            return Err(invalid("somebody else has changed the table's columns meanwhile"));
        };
        columns[at] = Field { name: columns[at].name.clone(), ..new };

        let mut write = begin_lake(&self.cx, self.open, "ALTER")?;
        write.transaction.set_definition(definition)?;
        write.commit_now(&self.cx)
    }

    pub fn expire(self) -> Result<(), Condition> {
        self.cx.wait(self.open.table.expire())?
    }
}
