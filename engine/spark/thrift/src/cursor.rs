//! A result's rows, in the pages that the client asks for.

use crate::columns;
use crate::wire::{Writer, kind};
use arrow::array::RecordBatch;
use firesteel_spark_connect::client::{RemoteError, RemoteSession, Rows};
use firesteel_spark_functions::time::zone::Zone;
use firesteel_spark_tree::{DataType, Field};
use std::collections::VecDeque;

/// So much is read before a statement counts as finished, so that most failures come where Spark's do: before any row.
const READ_AHEAD_BYTES: usize = 4 << 20;
/// A page with fewer rows than were asked for ends after about this much.
const PAGE_BYTES_MAX: usize = 8 << 20;
/// A result up to this size can be read again from its first row.
const KEPT_BYTES_MAX: usize = 256 << 10;

pub struct Cursor {
    fields: Vec<Field>,
    /// Spark numbers the columns of queries from 0, and those of metadata from 1.
    first_position: i32,
    zone: Zone,
    /// None of them is empty.
    ready: VecDeque<RecordBatch>,
    rest: Option<Rows>,
    kept: Option<VecDeque<RecordBatch>>,
    rows_given: i64,
}

impl Cursor {
    pub async fn of_statement(session: RemoteSession, text: String) -> Result<Self, RemoteError> {
        let rows = session.sql(&text).await?;
        let fields: Vec<Field> = rows.fields.iter().cloned().map(Field::with_lengths_in_type).collect();
        let has_instants =
            fields.iter().any(|field| field.data_type.contains(&|part| *part == DataType::Timestamp));
        let zone =
            if has_instants { session.get("spark.sql.session.timeZone").await? } else { "UTC".to_owned() };

        let mut cursor = Self::new(fields, 0, &zone, Some(rows))?;
        while cursor.ready_bytes() < READ_AHEAD_BYTES && cursor.read_batch().await? {}
        if cursor.rest.is_none() && cursor.ready_bytes() <= KEPT_BYTES_MAX {
            cursor.kept = Some(cursor.ready.clone());
        }
        Ok(cursor)
    }

    pub fn of_metadata(fields: Vec<Field>, batch: RecordBatch) -> Result<Self, RemoteError> {
        let ready = VecDeque::from_iter((batch.num_rows() > 0).then_some(batch));
        Ok(Self { kept: Some(ready.clone()), ready, ..Self::new(fields, 1, "UTC", None)? })
    }

    fn new(
        fields: Vec<Field>,
        first_position: i32,
        zone: &str,
        rest: Option<Rows>,
    ) -> Result<Self, RemoteError> {
        let zone = Zone::parse(zone)?;
        Ok(Self { fields, first_position, zone, ready: VecDeque::new(), rest, kept: None, rows_given: 0 })
    }

    fn ready_bytes(&self) -> usize {
        self.ready.iter().map(bytes_of).sum()
    }

    /// `false` at the end.
    async fn read_batch(&mut self) -> Result<bool, RemoteError> {
        while let Some(rest) = &mut self.rest {
            match rest.next().await? {
                Some(batch) if batch.num_rows() == 0 => {}
                Some(batch) => {
                    self.ready.push_back(batch);
                    return Ok(true);
                }
                None => self.rest = None,
            }
        }
        Ok(false)
    }

    pub fn is_drained(&self) -> bool {
        self.ready.is_empty() && self.rest.is_none()
    }

    pub fn rewind(&mut self) -> Result<(), RemoteError> {
        if self.rows_given > 0 {
            let refusal = || RemoteError::new("HY106", "a large result is read once; run the query again");
            self.ready = self.kept.clone().ok_or_else(refusal)?;
            self.rows_given = 0;
        }
        Ok(())
    }

    /// The fields of a `TTableSchema`.
    pub fn schema(&self) -> Writer {
        let of_command = [Field::new("Result", DataType::String, true)];
        let fields = if self.fields.is_empty() { &of_command[..] } else { &self.fields };
        let mut schema = Writer::default();
        schema.list(1, kind::STRUCT, fields.len());
        for (position, field) in (self.first_position..).zip(fields) {
            schema.struct_item(|description| columns::describe(field, position, description));
        }
        schema
    }

    /// The fields of a `TRowSet`. An empty one is the end.
    pub async fn page(&mut self, rows_max: usize) -> Result<Writer, RemoteError> {
        let mut parts = Vec::new();
        let mut rows = 0;
        let mut bytes = 0;
        while rows < rows_max
            && bytes < PAGE_BYTES_MAX
            && (!self.ready.is_empty() || self.read_batch().await?)
        {
            let Some(batch) = self.ready.pop_front() else { break };
            let count = batch.num_rows().min(rows_max - rows);
            if count < batch.num_rows() {
                self.ready.push_front(batch.slice(count, batch.num_rows() - count));
            }
            let part = batch.slice(0, count);
            rows += count;
            bytes += bytes_of(&part);
            parts.push(part);
        }

        let mut page = Writer::default();
        page.i64(1, self.rows_given);
        page.list(2, kind::STRUCT, 0);
        page.list(3, kind::STRUCT, self.fields.len());
        for (index, field) in self.fields.iter().enumerate() {
            let arrays: Vec<_> = parts.iter().map(|part| part.column(index)).collect();
            columns::encode(&arrays, &field.data_type, &self.zone, &mut page)?;
        }
        self.rows_given += rows as i64;
        Ok(page)
    }
}

/// All arrays of a decoded batch lie in one buffer, which Arrow would count for each of them.
fn bytes_of(batch: &RecordBatch) -> usize {
    batch
        .columns()
        .iter()
        .map(|column| column.to_data().get_slice_memory_size().unwrap_or(0).max(column.len()))
        .sum()
}
