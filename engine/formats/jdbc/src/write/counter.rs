//! MySQL's `AUTO_INCREMENT` after an overwrite that Spark would begin with `TRUNCATE`, which counts from 1 again.
//!
//! That statement commits by itself. To stay atomic, the write deletes the old rows, numbers the new ones itself, and
//! sets the counter back after its commit.

use super::{JdbcWrite, Mode};
use crate::client::Connection;
use crate::error::{Result, other};
use crate::names::position;
use crate::table_info::{StoredColumn, TableInfo};
use arrow::array::{ArrayRef, Int64Array, RecordBatch};
use std::sync::Arc;

/// The variable with the number of the last row.
const LAST_NUMBER: &str = "@firesteel_number";
/// New readers of the table wait behind an `ALTER TABLE` that waits.
const LOCK_SECONDS: u32 = 1;

/// The numbers that the server would give to the rows of an empty table.
#[derive(Clone, Copy)]
pub struct Numbering {
    first: i64,
    step: i64,
}

impl Numbering {
    /// Prepares the connection for [`Self::next_number`].
    pub async fn begin(client: &mut Connection) -> Result<Self> {
        let first = client.number("SELECT @@auto_increment_offset").await?;
        let step = client.number("SELECT @@auto_increment_increment").await?;
        client.execute(&format!("SET {LAST_NUMBER} = {}", first - step)).await?;
        Ok(Self { first, step })
    }

    /// An expression with another value for each row.
    pub fn next_number() -> String {
        format!("({LAST_NUMBER} := {LAST_NUMBER} + CAST(@@auto_increment_increment AS SIGNED))")
    }

    /// The batch with its rows' numbers as its last column.
    pub fn numbered(self, batch: &RecordBatch, earlier_rows: u64) -> Result<RecordBatch> {
        let indexes = (earlier_rows.cast_signed()..).take(batch.num_rows());
        let numbers = Int64Array::from_iter_values(indexes.map(|index| self.first + index * self.step));
        let names = batch.schema_ref().fields().iter().map(|field| field.name().as_str());
        let columns = names.zip(batch.columns().iter().cloned());
        RecordBatch::try_from_iter(columns.chain([(LAST_NUMBER, Arc::new(numbers) as ArrayRef)]))
            .map_err(other)
    }
}

impl JdbcWrite {
    /// The column that counts from its beginning again.
    pub(super) fn restarted_counter<'a>(&self, info: &'a TableInfo) -> Option<&'a StoredColumn> {
        let truncates =
            matches!(self.mode, Mode::Overwrite) && self.options.truncate && !self.options.is_delete;
        info.columns.iter().find(|column| truncates && column.is_counter)
    }

    /// That column, unless the rows have it.
    pub(super) fn numbered_column<'a>(&self, info: &'a TableInfo) -> Option<&'a StoredColumn> {
        let names = || self.fields.iter().map(|field| field.name.as_str());
        self.restarted_counter(info).filter(|column| position(names(), &column.name).is_none())
    }

    /// Lets later rows go on behind the greatest number. The write has been committed, so a failure is only a notice.
    pub(super) async fn set_counter_back(&self, client: &mut Connection) -> Option<String> {
        let alter = format!("ALTER TABLE {} AUTO_INCREMENT = 1", self.table.sql(client.dialect()));
        let statements = [format!("SET SESSION lock_wait_timeout = {LOCK_SECONDS}"), alter.clone()];
        let error = client.execute_all(&statements).await.err()?;
        Some(format!(
            "{} is overwritten, but later rows go on with its old numbers until somebody runs {alter}. {}",
            self.table, error.message
        ))
    }
}
