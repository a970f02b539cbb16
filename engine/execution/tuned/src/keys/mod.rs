//! The hash table of groupings, window group limits and joins.

mod layout;
mod table;

pub use layout::Layout;
pub use table::{GROUPS_MAX, MISSING, WordTable};

use arrow::array::ArrayRef;
use arrow::datatypes::{Schema, SchemaRef};
use datafusion::error::Result;
use datafusion::logical_expr::EmitTo;
use datafusion::physical_plan::aggregates::group_values::{GroupValues, new_group_values};
use datafusion::physical_plan::aggregates::order::GroupOrdering;
use std::sync::Arc;

pub fn layout_of(keys: &Schema) -> Option<Layout> {
    Layout::new(keys.fields().iter().map(|field| field.data_type().clone()))
}

enum Table {
    Words(Layout, WordTable),
    /// For keys that are no few words: long texts, floats, lists.
    Library(Box<dyn GroupValues>),
}

/// Numbers the distinct keys from 0.
pub struct GroupKeys {
    schema: SchemaRef,
    table: Table,
}

impl GroupKeys {
    pub fn new(schema: &SchemaRef) -> Result<Self> {
        Self::with(schema, layout_of(schema))
    }

    fn with(schema: &SchemaRef, layout: Option<Layout>) -> Result<Self> {
        let table = match layout {
            Some(layout @ Layout { width, .. }) => Table::Words(layout, WordTable::new(width)),
            None => Table::Library(new_group_values(Arc::clone(schema), &GroupOrdering::None)?),
        };
        Ok(Self { schema: Arc::clone(schema), table })
    }

    /// An empty table to go on with, if this one has no room for these keys. To be asked before they are added.
    pub fn successor_for(&self, columns: &[ArrayRef]) -> Result<Option<Self>> {
        let Table::Words(layout, table) = &self.table else { return Ok(None) };
        match layout.widened(columns).filter(|_| table.len() + columns[0].len() < GROUPS_MAX) {
            Some(same) if same == *layout => Ok(None),
            other => Self::with(&self.schema, other).map(Some),
        }
    }

    pub fn are_words(&self) -> bool {
        matches!(self.table, Table::Words(..))
    }

    pub fn len(&self) -> usize {
        match &self.table {
            Table::Words(_, table) => table.len(),
            Table::Library(values) => values.len(),
        }
    }

    pub fn size(&self) -> usize {
        match &self.table {
            Table::Words(_, table) => table.size(),
            Table::Library(values) => values.size(),
        }
    }

    pub fn intern(&mut self, columns: &[ArrayRef], groups: &mut Vec<usize>) -> Result<()> {
        match &mut self.table {
            Table::Words(layout, table) => layout.pack(columns).map(|rows| table.intern(&rows, groups)),
            Table::Library(values) => values.intern(columns, groups),
        }
    }

    /// A key may get several numbers. Not to be mixed with [`Self::intern`] before the keys are taken.
    pub fn join_neighbours(&mut self, columns: &[ArrayRef], groups: &mut Vec<usize>) -> Result<()> {
        match &mut self.table {
            Table::Words(layout, table) => {
                layout.pack(columns).map(|rows| table.join_neighbours(&rows, groups))
            }
            Table::Library(values) => values.intern(columns, groups),
        }
    }

    /// The keys of all groups, which are then forgotten, as the columns of batches.
    pub fn take(&mut self, batch_rows: usize) -> Result<Vec<Vec<ArrayRef>>> {
        match &mut self.table {
            Table::Words(layout, table) => {
                let words = std::mem::replace(table, WordTable::new(layout.width)).into_keys();
                words
                    .chunks(batch_rows.saturating_mul(layout.width))
                    .map(|rows| layout.unpack(rows))
                    .collect()
            }
            Table::Library(values) => {
                let (count, columns) = (values.len(), values.emit(EmitTo::All)?);
                *self = Self::with(&self.schema, None)?;
                let batch = |first| {
                    columns.iter().map(|all| all.slice(first, batch_rows.min(count - first))).collect()
                };
                Ok((0..count).step_by(batch_rows).map(batch).collect())
            }
        }
    }
}
