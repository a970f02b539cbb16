//! Rows that wait on the driver's disk, for a write that can have no staging table.
//!
//! Only one connection can insert them atomically, and that is the driver's: a task might run twice.

use super::JdbcWrite;
use super::counter::Numbering;
use crate::client::{Connection, InsertTemplate};
use crate::error::{Result, other};
use crate::table_info::TableInfo;
use crate::{TableName, column};
use arrow::array::{AsArray, RecordBatch};
use arrow::compute::{CastOptions, cast_with_options};
use arrow::datatypes::{SchemaRef, TimestampMicrosecondType};
use arrow::ipc::reader::StreamReader;
use arrow::ipc::writer::StreamWriter;
use arrow::temporal_conversions::MICROSECONDS_IN_DAY;
use firesteel_sources::SourceError;
use firesteel_sources::files::checksums::{ChecksumWriter, Checksums};
use firesteel_sources::write::CommitProgress;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Seek;

pub struct Spool {
    /// The file has no name, so nobody else reads it, and it ends with the process.
    writer: StreamWriter<ChecksumWriter<File>>,
    checksums: Checksums,
    schema: SchemaRef,
    pub(super) rows: u64,
    pub(super) columns_with_nulls: BTreeSet<String>,
    /// Those with a timestamp that is on 1970-01-01 in no time zone.
    pub(super) columns_with_dates: BTreeSet<String>,
    /// For each timestamp column, the largest power of ten that divides all its microseconds.
    pub(super) time_steps: BTreeMap<String, i64>,
}

fn failed(error: impl std::fmt::Display) -> SourceError {
    let directory = std::env::temp_dir();
    other(format!(
        "the driver cannot keep the rows in {}: {error}; TMPDIR names another place",
        directory.display()
    ))
}

impl Spool {
    pub fn new(write: &JdbcWrite) -> Result<Self> {
        let schema = column::schema(write.fields.iter().map(|field| (field.name.as_str(), &field.data_type)));
        let checksums = Checksums::default();
        let file = checksums.writer(tempfile::tempfile().map_err(failed)?);
        Ok(Self {
            writer: StreamWriter::try_new(file, &schema).map_err(failed)?,
            checksums,
            schema,
            rows: 0,
            columns_with_nulls: BTreeSet::new(),
            columns_with_dates: BTreeSet::new(),
            time_steps: BTreeMap::new(),
        })
    }

    pub fn push(&mut self, batch: &RecordBatch) -> Result<()> {
        let strict = CastOptions { safe: false, ..CastOptions::default() };
        let mut columns = Vec::new();
        for (values, field) in batch.columns().iter().zip(self.schema.fields()) {
            if values.logical_null_count() > 0 {
                self.columns_with_nulls.insert(field.name().clone());
            }
            if let Some(times) = values.as_primitive_opt::<TimestampMicrosecondType>() {
                if times
                    .iter()
                    .flatten()
                    .any(|time| !(-MICROSECONDS_IN_DAY..2 * MICROSECONDS_IN_DAY).contains(&time))
                {
                    self.columns_with_dates.insert(field.name().clone());
                }

                let step = self.time_steps.entry(field.name().clone()).or_insert(1_000_000);
                for time in times.iter().flatten() {
                    while time % *step != 0 {
                        *step /= 10;
                    }
                }
            }
            columns.push(
                cast_with_options(values, field.data_type(), &strict)
                    .and_then(firesteel_sources::invalid_utf8::replaced)
                    .map_err(other)?,
            );
        }

        self.rows += batch.num_rows() as u64;
        self.writer.write(&RecordBatch::try_new(self.schema.clone(), columns).map_err(other)?).map_err(failed)
    }

    /// Within the transaction that publishes the write.
    pub(super) async fn insert(
        &self,
        client: &mut Connection,
        template: &InsertTemplate,
        numbering: Option<Numbering>,
        progress: &CommitProgress,
    ) -> Result<()> {
        let mut file = &self.writer.get_ref().file;
        file.rewind().map_err(failed)?;

        let mut sent = 0;
        for batch in StreamReader::try_new(self.checksums.reader(file), None).map_err(failed)? {
            let mut batch = batch.map_err(failed)?;
            if let Some(numbering) = numbering {
                batch = numbering.numbered(&batch, sent)?;
            }
            progress.report("publishing", Some(sent as f64 / self.rows.max(1) as f64));
            client.insert(template, &batch).await?;
            sent += batch.num_rows() as u64;
        }

        if sent != self.rows {
            return Err(failed(format!("only {sent} of {} are left", self.rows)));
        }
        Ok(())
    }
}

impl JdbcWrite {
    pub(super) fn insert_template(&self, target: &TableName, info: &TableInfo) -> Result<InsertTemplate> {
        let dialect = self.endpoint.dialect;
        let mut columns = Vec::new();
        let mut casts = Vec::new();
        for field in &self.fields {
            let column = info.column(&field.name, &self.table)?;
            let own_type = dialect.column_type(&field.name, &field.data_type.clone().without_lengths())?;
            casts.push(
                column
                    .cast_of(field)
                    .into_iter()
                    .fold(format!("::{own_type}"), |own, to| format!("{own}::{to}")),
            );
            columns.push(&column.name);
        }
        columns.extend(self.numbered_column(info).map(|counter| &counter.name));

        Ok(InsertTemplate {
            table: target.sql(dialect),
            columns: dialect.quote_all(columns),
            overriding: self.overriding(),
            casts,
        })
    }
}
