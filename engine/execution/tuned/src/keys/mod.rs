//! The hash table of groupings, window group limits and joins.

mod layout;
mod row_layout;
mod row_table;
mod table;

pub use layout::Layout;
pub use row_layout::RowLayout;
pub use row_table::RowTable;
pub use table::{GROUPS_MAX, MISSING, WordTable};

use arrow::array::ArrayRef;
use arrow::datatypes::SchemaRef;
use datafusion::error::Result;
use datafusion::logical_expr::EmitTo;
use datafusion::physical_plan::aggregates::group_values::{GroupValues, new_group_values};
use datafusion::physical_plan::aggregates::order::GroupOrdering;
use std::ops::Range;
use std::sync::Arc;

/// A column's keys are packed in parts, so that only the table has all of them.
pub const PACKED_ROWS: usize = 4096;

/// The first that suits the keys is the fastest.
enum Table {
    Words(Layout, WordTable),
    Rows(RowLayout, RowTable),
    /// For floats and lists.
    Library(Box<dyn GroupValues>),
}

impl Table {
    fn of_words(layout: Layout) -> Self {
        let table = WordTable::new(layout.width);
        Self::Words(layout, table)
    }

    /// With room for these columns.
    fn of_rows(schema: &SchemaRef, columns: &[ArrayRef]) -> Result<Self> {
        match RowLayout::new(schema.fields().iter().map(|field| field.data_type().clone())) {
            Some(layout) => Ok(Self::Rows(layout.widened(columns), RowTable::new())),
            None => Self::of_library(schema),
        }
    }

    fn of_library(schema: &SchemaRef) -> Result<Self> {
        new_group_values(Arc::clone(schema), &GroupOrdering::None).map(Self::Library)
    }
}

/// Numbers the distinct keys from 0.
pub struct GroupKeys {
    schema: SchemaRef,
    table: Table,
}

impl GroupKeys {
    pub fn new(schema: &SchemaRef) -> Result<Self> {
        let table = match Layout::new(schema.fields().iter().map(|field| field.data_type().clone())) {
            Some(layout) => Table::of_words(layout),
            None => Table::of_rows(schema, &[])?,
        };
        Ok(Self { schema: Arc::clone(schema), table })
    }

    /// An empty table to go on with, if this one has no room for these keys. To be asked before they are added.
    pub fn successor_for(&self, columns: &[ArrayRef]) -> Result<Option<Self>> {
        let table = match &self.table {
            Table::Library(_) => return Ok(None),
            _ if self.len() + columns[0].len() >= GROUPS_MAX => Table::of_library(&self.schema)?,
            Table::Words(layout, _) => match layout.widened(columns) {
                Some(same) if same == *layout => return Ok(None),
                Some(wider) => Table::of_words(wider),
                None => Table::of_rows(&self.schema, columns)?,
            },
            Table::Rows(layout, _) => match layout.widened(columns) {
                same if same == *layout => return Ok(None),
                wider => Table::Rows(wider, RowTable::new()),
            },
        };
        Ok(Some(Self { schema: Arc::clone(&self.schema), table }))
    }

    /// Whether they are in a table of ours, which can [join neighbours](Self::join_neighbours).
    pub fn are_packed(&self) -> bool {
        !matches!(self.table, Table::Library(_))
    }

    pub fn len(&self) -> usize {
        match &self.table {
            Table::Words(_, table) => table.len(),
            Table::Rows(_, table) => table.len(),
            Table::Library(values) => values.len(),
        }
    }

    pub fn size(&self) -> usize {
        match &self.table {
            Table::Words(_, table) => table.size(),
            Table::Rows(_, table) => table.size(),
            Table::Library(values) => values.size(),
        }
    }

    pub fn intern(&mut self, columns: &[ArrayRef], groups: &mut Vec<usize>) -> Result<()> {
        match &mut self.table {
            Table::Words(layout, table) => layout.pack(columns).map(|rows| table.intern(&rows, groups)),
            Table::Rows(layout, table) => layout.pack(columns).map(|rows| table.intern(&rows, groups)),
            Table::Library(values) => values.intern(columns, groups),
        }
    }

    /// A key may get several numbers. Not to be mixed with [`Self::intern`] before the keys are taken.
    pub fn join_neighbours(&mut self, columns: &[ArrayRef], groups: &mut Vec<usize>) -> Result<()> {
        match &mut self.table {
            Table::Words(layout, table) => {
                layout.pack(columns).map(|rows| table.join_neighbours(&rows, groups))
            }
            Table::Rows(layout, table) => {
                layout.pack(columns).map(|rows| table.join_neighbours(&rows, groups))
            }
            Table::Library(values) => values.intern(columns, groups),
        }
    }

    /// The keys of all groups, which are then forgotten, as the columns of batches.
    pub fn take(&mut self, batch_rows: usize) -> Result<Vec<Vec<ArrayRef>>> {
        let count = self.len();
        let batches = (0..count).step_by(batch_rows).map(|first| first..count.min(first + batch_rows));
        match &mut self.table {
            Table::Words(layout, table) => {
                let words = std::mem::replace(table, WordTable::new(layout.width)).into_keys();
                batches
                    .map(|rows| layout.unpack(&words[rows.start * layout.width..rows.end * layout.width]))
                    .collect()
            }
            Table::Rows(layout, table) => {
                let table = std::mem::replace(table, RowTable::new());
                batches
                    .map(|rows| layout.unpack(&Vec::from_iter(rows.map(|group| table.key(group)))))
                    .collect()
            }
            Table::Library(values) => {
                let columns = values.emit(EmitTo::All)?;
                self.table = Table::of_library(&self.schema)?;
                let batch = |rows: Range<usize>| {
                    columns.iter().map(|all| all.slice(rows.start, rows.len())).collect()
                };
                Ok(batches.map(batch).collect())
            }
        }
    }
}
