//! A write through a driver. The application's driver spools the rows, and sends them in one transaction.
//!
//! Where `CREATE` and `DROP` commit at once, a new table is filled under another name and then renamed.

use super::bridge::Connection;
use super::options::DriverOptions;
use super::rows::{self, Accessor};
use super::vendors::{Described, Vendor};
use crate::error::{
    CONNECTION_LOST, OUTCOME_UNKNOWN, Result, TABLE_EXISTS, invalid, no_column, other, unsupported,
};
use crate::names::position;
use crate::write::Mode;
use arrow::array::RecordBatch;
use firesteel_sources::SourceError;
use firesteel_types::Field;
use std::fs::File;
use std::io::{Read, Seek, Write};

/// A part with more is cut in two, since the JVM holds all of it.
const PART_BYTES_MAX: usize = 8 << 20;

enum Target {
    Missing,
    Replaced,
    /// With its columns.
    Kept {
        columns: Vec<Described>,
        deletes_rows: bool,
    },
}

pub struct DriverWrite {
    options: DriverOptions,
    fields: Vec<Field>,
    accessors: Vec<Accessor>,
    target: Target,
    spool: File,
    part_lengths: Vec<usize>,
}

impl DriverWrite {
    /// `None` if there is nothing to do. `fields` are those of the rows.
    pub async fn plan(options: DriverOptions, fields: Vec<Field>, mode: &Mode) -> Result<Option<Self>> {
        if options.from.starts_with('(') {
            return Err(invalid("a query cannot be written; name a table in the option dbtable"));
        }
        let accessor =
            |field: &Field| options.vendor.accessor(&field.data_type).ok_or_else(|| unwritable(field));
        let accessors = fields.iter().map(accessor).collect::<Result<_>>()?;

        let mut connection = Connection::open(&options.database, None).await?;
        // No SQLSTATE tells a missing table for all drivers. If it is there after all, CREATE fails.
        let existing = match columns_of(&mut connection, &options.from).await {
            Err(error) if error.is_retryable => return Err(error),
            existing => existing.ok(),
        };
        let target = match (existing, mode) {
            (_, Mode::Change(_)) => {
                return Err(unsupported(
                    format!("changing rows in {}", options.scheme()),
                    "overwrite the table",
                ));
            }
            (None, _) => Target::Missing,
            (Some(_), Mode::Ignore) => return Ok(None),
            (Some(_), Mode::ErrorIfExists) => {
                let message =
                    format!("the table {} exists; choose the mode append or overwrite", options.from);
                return Err(SourceError::new(TABLE_EXISTS, message));
            }
            (Some(_), Mode::Overwrite) if !options.write.truncate => Target::Replaced,
            (Some(columns), mode) => Target::Kept { columns, deletes_rows: matches!(mode, Mode::Overwrite) },
        };

        let spool = tempfile::tempfile().map_err(other)?;
        let write = Self { options, fields, accessors, target, spool, part_lengths: Vec::new() };
        // A mistake shows before the query runs.
        match &write.target {
            Target::Kept { columns, .. } => drop(write.insert(&connection, "", columns)?),
            _ => drop(write.create(&connection, "")?),
        }
        Ok(Some(write))
    }

    pub fn push(&mut self, batch: &RecordBatch) -> Result<()> {
        let bytes = rows::encode(batch.columns(), &self.accessors)?;
        let half = batch.num_rows() / 2;
        if bytes.len() > PART_BYTES_MAX && half > 0 {
            self.push(&batch.slice(0, half))?;
            return self.push(&batch.slice(half, batch.num_rows() - half));
        }
        self.part_lengths.push(bytes.len());
        self.spool
            .write_all(&bytes)
            .map_err(|error| other(format!("cannot spool the rows on the driver's disk: {error}")))
    }

    /// Returns notices.
    pub async fn publish(mut self) -> Result<Vec<String>> {
        let mut connection = Connection::open(&self.options.database, None).await?;
        let table = self.options.from.clone();
        let wants_atomic = self.options.write.is_atomic;
        let is_atomic = wants_atomic && connection.has_transactions;
        let is_new = !matches!(self.target, Target::Kept { .. });
        if is_atomic && is_new && !connection.has_transactional_ddl {
            self.publish_by_renaming(&mut connection).await?;
            return Ok(Vec::from_iter(self.add_comment(&mut connection).await));
        }

        let vendor = self.options.vendor;
        let empties = matches!(self.target, Target::Kept { deletes_rows: true, .. });
        let truncates_first =
            empties && !vendor.has_transactional_truncate() && self.delete_differs(&mut connection).await?;
        if truncates_first {
            self.truncate(&mut connection).await?;
        }

        if is_atomic {
            connection.texts(&["begin"]).await?;
        }
        match &self.target {
            Target::Missing => connection.execute(&[&self.create(&connection, &table)?]).await?,
            Target::Replaced => {
                connection
                    .execute(&[&format!("DROP TABLE {table}"), &self.create(&connection, &table)?])
                    .await?
            }
            Target::Kept { .. } if !empties || truncates_first => {}
            Target::Kept { .. } if vendor.has_transactional_truncate() => {
                self.truncate(&mut connection).await?
            }
            Target::Kept { .. } => connection.execute(&[&format!("DELETE FROM {table}")]).await?,
        }
        self.load(&mut connection, &table).await.map_err(|mut error| {
            if truncates_first {
                error.message = format!("{table} has been truncated, and stays empty: {}", error.message);
            }
            error
        })?;
        if is_atomic {
            commit(&mut connection).await?;
        }
        let no_transactions = format!(
            "{} has no transactions, so a write that fails may leave some rows",
            self.options.scheme()
        );
        let mut notices = Vec::from_iter((wants_atomic && !is_atomic).then_some(no_transactions));
        if is_new {
            notices.extend(self.add_comment(&mut connection).await);
        }
        Ok(notices)
    }

    /// Whether `DELETE`, which can be rolled back, would do more than Spark's `TRUNCATE` does.
    async fn delete_differs(&self, connection: &mut Connection) -> Result<bool> {
        let vendor = self.options.vendor;
        // A database that we do not know may have no triggers at all.
        let if_unknown = (vendor != Vendor::Other).to_string();
        let parts = name_parts(&self.options.from);

        let mut request = vec!["delete differs", vendor.delete_triggers(), &if_unknown];
        request.extend(parts.iter().map(String::as_str));
        Ok(connection.texts(&request).await? != ["false"])
    }

    async fn truncate(&self, connection: &mut Connection) -> Result<()> {
        let table = &self.options.from;
        connection.execute(&[&self.options.vendor.truncate_table(table)]).await.map_err(|mut error| {
            error.message = format!(
                "{table} cannot be truncated, as when other tables refer to it; append to it, or drop their \
                 foreign keys first: {}",
                error.message
            );
            error
        })
    }

    /// As in Spark, a database without comments costs only the notice that this returns.
    async fn add_comment(&self, connection: &mut Connection) -> Option<String> {
        let comment = self.options.write.comment.as_ref().filter(|comment| !comment.is_empty())?;
        let text = comment.replace('\'', "''");
        // Some databases take a backslash for an escape, by which the text could end its quotes.
        let text = if self.options.vendor == Vendor::Other { text.replace('\\', "/") } else { text };
        let statement = format!("COMMENT ON TABLE {} IS '{text}'", self.options.from);
        let error = connection.execute(&[&statement]).await.err()?;
        Some(format!("the table is written, but without its tableComment: {}", error.message))
    }

    async fn publish_by_renaming(&mut self, connection: &mut Connection) -> Result<()> {
        let table = self.options.from.clone();
        let (schema, name) = table.split_at(name_start(&table));
        let unique = &uuid::Uuid::new_v4().simple().to_string()[..12];
        let (new, old) = (format!("firesteel_new_{unique}"), format!("firesteel_old_{unique}"));
        let vendor = self.options.vendor;

        let staging = format!("{schema}{new}");
        connection.execute(&[&self.create(connection, &staging)?]).await?;
        // Both fail without harm once the new table has its name.
        let restore = vendor.rename_table(schema, &old, name);
        connection.texts(&["at end", &restore, &format!("DROP TABLE {staging}")]).await?;
        connection.texts(&["begin"]).await?;
        self.load(connection, &staging).await?;
        commit(connection).await?;

        let publish = vendor.rename_table(schema, &new, name);
        if matches!(self.target, Target::Missing) {
            return connection.execute(&[&publish]).await;
        }
        connection.execute(&[&vendor.rename_table(schema, name, &old), &publish]).await?;
        // A foreign key or a view has followed the old table to its new name. Spark's DROP fails for those, too.
        match connection.execute(&[&format!("DROP TABLE {schema}{old}")]).await {
            Err(mut error) if !error.is_retryable => {
                connection.execute(&[&vendor.rename_table(schema, name, &new), &restore]).await?;
                error.message =
                    format!("{table} cannot be replaced: {}; truncate=true keeps the table", error.message);
                Err(error)
            }
            dropped => dropped,
        }
    }

    async fn load(&mut self, connection: &mut Connection, table: &str) -> Result<()> {
        let columns = columns_of(connection, table).await?;
        let (statement, null_types) = self.insert(connection, table, &columns)?;
        let batch_rows = self.options.batch_rows.min(i32::MAX.unsigned_abs().into()).to_string();
        connection
            .texts(&["prepare", &statement, &Accessor::list(&self.accessors), &null_types, &batch_rows])
            .await?;

        self.spool.rewind().map_err(other)?;
        for length in &self.part_lengths {
            let mut part = vec![0; *length];
            self.spool.read_exact(&mut part).map_err(other)?;
            connection.send(&[b"insert", &part]).await?;
            connection.receive().await?;
        }
        Ok(())
    }

    /// The statement, and the JDBC types of its parameters.
    fn insert(
        &self,
        connection: &Connection,
        table: &str,
        columns: &[Described],
    ) -> Result<(String, String)> {
        let names: Vec<&str> = columns.iter().map(|column| column.name.as_str()).collect();
        let column = |field: &Field| {
            let at = position(names.iter().copied(), &field.name);
            at.map(|at| &columns[at]).ok_or_else(|| no_column(&field.name, &self.options.from, &names))
        };
        let written = self.fields.iter().map(column).collect::<Result<Vec<_>>>()?;
        let list = Vec::from_iter(written.iter().map(|column| connection.quoted(&column.name))).join(", ");
        let statement =
            format!("INSERT INTO {table} ({list}) VALUES ({})", vec!["?"; written.len()].join(", "));
        Ok((statement, Vec::from_iter(written.iter().map(|column| column.jdbc_type.to_string())).join(" ")))
    }

    fn create(&self, connection: &Connection, table: &str) -> Result<String> {
        let write = &self.options.write;
        let names: Vec<&str> = self.fields.iter().map(|field| field.name.as_str()).collect();
        if let Some(unknown) =
            write.column_types.iter().find(|given| position(names.iter().copied(), &given.name).is_none())
        {
            return Err(no_column(&unknown.name, "the DataFrame", &names));
        }
        let definition = |field: &Field| {
            let given = write.column_types.iter().find(|given| given.name.eq_ignore_ascii_case(&field.name));
            let column_type = self.options.vendor.column_type(&given.unwrap_or(field).data_type);
            let not_null = if field.nullable { "" } else { " NOT NULL" };
            Ok(format!(
                "{} {}{not_null}",
                connection.quoted(&field.name),
                column_type.ok_or_else(|| unwritable(field))?
            ))
        };
        let definitions = self.fields.iter().map(definition).collect::<Result<Vec<_>>>()?;
        Ok(format!("CREATE TABLE {table} ({}) {}", definitions.join(", "), write.create_options))
    }
}

async fn columns_of(connection: &mut Connection, table: &str) -> Result<Vec<Described>> {
    connection.describe(&format!("SELECT * FROM {table} WHERE 1=0")).await
}

async fn commit(connection: &mut Connection) -> Result<()> {
    connection.texts(&["commit"]).await.map(drop).map_err(|error| {
        match error.is_retryable || error.sqlstate == CONNECTION_LOST {
            true => SourceError::new(
                OUTCOME_UNKNOWN,
                format!("the write may or may not be committed; look at the table: {}", error.message),
            ),
            false => error,
        }
    })
}

fn unwritable(field: &Field) -> SourceError {
    unsupported(
        format!("writing {} of the column {} through a JDBC driver", field.data_type.sql(), field.name),
        "convert it with to_json",
    )
}

/// The parts of a table's name, as `Bridge.java` takes them: a quoted one keeps only a quote in front.
fn name_parts(table: &str) -> Vec<String> {
    let (schema, name) = table.split_at(name_start(table));
    let mut parts = schema.strip_suffix('.').map(name_parts).unwrap_or_default();

    let name = name.trim();
    let quoted = name.strip_prefix(['"', '`', '[']).and_then(|rest| rest.strip_suffix(['"', '`', ']']));
    parts.push(quoted.map_or_else(|| name.to_owned(), |inner| format!("\"{}", inner.replace("\"\"", "\""))));
    parts
}

/// Where a table's own name begins, behind its schema.
fn name_start(table: &str) -> usize {
    let mut is_quoted = false;
    let dots = table.char_indices().filter(|(_, letter)| {
        is_quoted ^= matches!(letter, '"' | '`' | '[' | ']');
        *letter == '.' && !is_quoted
    });
    dots.last().map_or(0, |(at, _)| at + 1)
}
