//! Writes a partition's rows into files that are called as Spark calls them.

use super::calendar::OldValues;
use super::file::{Encoding, OpenFile};
use super::values::text;
use crate::place::directory;
use crate::scan::Kind;
use crate::{Files, instants, options};
use arrow::array::ArrayRef;
use arrow::array::AsArray;
use arrow::compute::partition;
use arrow::datatypes::Int32Type;
use arrow::record_batch::RecordBatch;
use async_trait::async_trait;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::object_store::ObjectStore;
use datafusion::object_store::path::Path;
use firesteel_sources::codec::to_json;
use firesteel_sources::directory::IF_EMPTY;
use firesteel_sources::files::write_behind::WriteBehind;
use firesteel_sources::write::{Attempt, CommitMessage, DataWriter};
use firesteel_spark_functions::time::zone::Zone;
use firesteel_spark_tree::{Condition, Field, Options};
use futures::TryStreamExt;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

/// Travels with the plan.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct FileWriter {
    format: String,
    encoding: Encoding,
    /// How many columns go into files and the names of directories. Those behind them only arrange the rows.
    width: usize,
    partition_by: Vec<usize>,
    /// The column with the number of a row's file.
    file: Option<usize>,
    /// More rows begin another file; 0 is no limit.
    rows_max: u64,
    /// Goes into the names of the files: see [`firesteel_sources::replacement`].
    #[serde(default)]
    tag: Option<String>,
    /// Of timestamps in the names of directories.
    #[serde(default)]
    zone: String,
    #[serde(default)]
    old_values: OldValues,
    /// See [`super::FileWrite`] for these two.
    #[serde(default)]
    pub is_one_partition: bool,
    #[serde(default)]
    pub names_partitions: bool,
}

impl FileWriter {
    pub fn new(
        kind: Kind,
        options: &Options,
        files: &Files<'_>,
        columns: Vec<Field>,
        partition_by: Vec<usize>,
        file: Option<usize>,
    ) -> Result<Self, Condition> {
        let rows_max = options
            .get("maxrecordsperfile")
            .or_else(|| files.settings.get("spark.sql.files.maxRecordsPerFile"));
        let rows_max = rows_max.map_or(Ok(0), |rows| rows.trim().parse::<i64>());
        let rows_max = rows_max.map_err(|_| options::invalid("maxRecordsPerFile is no number"))?;
        let zone = options::time_zone(options, files.session);
        instants::zone(&zone).ok_or_else(|| options::invalid(format!("{zone} is no time zone")))?;
        Ok(Self {
            zone,
            old_values: OldValues::of(kind, files),
            is_one_partition: false,
            names_partitions: false,
            width: columns.len() + partition_by.len(),
            file,
            encoding: Encoding::of(kind, options, files, columns)?,
            partition_by,
            format: kind.registry_name().to_owned(),
            tag: options.get(firesteel_sources::replacement::FILE_TAG).cloned(),
            rows_max: u64::try_from(rows_max).unwrap_or(0),
        })
    }
}

#[async_trait]
impl DataWriter for FileWriter {
    fn is_seen_before_commit(&self) -> bool {
        false
    }

    fn format(&self) -> &str {
        &self.format
    }

    fn decodes_strings(&self) -> bool {
        matches!(self.format.as_str(), "csv" | "json" | "xml" | "hivetext")
    }

    fn shows_partitions(&self) -> bool {
        !self.partition_by.is_empty() || !matches!(self.format.as_str(), "parquet" | "orc")
    }

    fn encode(&self) -> Result<Vec<u8>> {
        to_json(self)
    }

    async fn write(
        &self,
        attempt: &Attempt,
        rows: SendableRecordBatchStream,
        context: &Arc<TaskContext>,
    ) -> Result<CommitMessage> {
        let (store, staging) = attempt.staging()?;
        let store = WriteBehind::new(context.runtime_env().object_store(store)?);
        let schema = rows.schema();
        let id = self.tag.iter().fold(attempt.run.id.as_str().to_owned(), |id, tag| format!("{id}-{tag}"));
        let to = |directory| Destination {
            store: Arc::clone(&store) as _,
            directory,
            id: &id,
            number: attempt.partition,
        };
        let message = self.write_to(to(staging.clone()), rows).await?;
        // A result without rows has a file, too: it says which columns there are.
        if attempt.partition == 0 && message.rows == 0 && self.partition_by.is_empty() {
            let mut output = Output::new(self, to(staging.join(IF_EMPTY)));
            output.file(&[], &RecordBatch::new_empty(schema).project(&self.stored_columns())?).await?;
            output.close().await?;
        }
        store.finish().await?;
        Ok(message)
    }
}

/// Where the files of one partition of the plan go.
struct Destination<'a> {
    store: Arc<dyn ObjectStore>,
    directory: Path,
    /// Of the write.
    id: &'a str,
    number: usize,
}

impl FileWriter {
    fn stored_columns(&self) -> Vec<usize> {
        (0..self.width).filter(|at| !self.partition_by.contains(at)).collect()
    }

    async fn write_to(
        &self,
        to: Destination<'_>,
        mut rows: SendableRecordBatchStream,
    ) -> Result<CommitMessage> {
        let mut partitions = BTreeSet::new();
        let (schema, kept, mut output) = (rows.schema(), self.stored_columns(), Output::new(self, to));
        let (mut count, zone) = (0, instants::zone(&self.zone).unwrap_or(Zone::UTC));
        while let Some(batch) = rows.try_next().await? {
            count += batch.num_rows() as u64;
            let keys: Vec<ArrayRef> =
                self.partition_by.iter().chain(&self.file).map(|at| Arc::clone(batch.column(*at))).collect();
            let data = batch.project(&kept)?;
            self.old_values.check(&data)?;
            if keys.is_empty() {
                output.write(&[], &data).await?;
                continue;
            }
            for range in partition(&keys)?.ranges() {
                if let Some(numbers) =
                    self.file.and_then(|at| batch.column(at).as_primitive_opt::<Int32Type>())
                {
                    output.turn_to(numbers.value(range.start) as usize).await?;
                }
                let mut directories = Vec::with_capacity(keys.len());
                for (at, key) in self.partition_by.iter().zip(&keys).filter(|_| !self.is_one_partition) {
                    directories
                        .push(directory(schema.field(*at).name(), text(key, range.start, &zone)?.as_deref()));
                }
                partitions.extend(self.names_partitions.then(|| directories.join("/")));
                output.write(&directories, &data.slice(range.start, range.len())).await?;
            }
        }
        output.close().await?;
        Ok(CommitMessage::new(count, Vec::from_iter(partitions).join("\n").into_bytes()))
    }
}

/// The files of one partition of the plan, one after another.
struct Output<'w, 'a> {
    writer: &'w FileWriter,
    to: Destination<'a>,
    /// How many files each directory has under this number. One may come twice: NULL and the empty string share theirs.
    files: HashMap<Vec<String>, usize>,
    open: Option<Open>,
}

struct Open {
    directories: Vec<String>,
    file: OpenFile,
    rows: u64,
}

impl<'w, 'a> Output<'w, 'a> {
    fn new(writer: &'w FileWriter, to: Destination<'a>) -> Self {
        Self { writer, to, files: HashMap::new(), open: None }
    }

    async fn turn_to(&mut self, number: usize) -> Result<()> {
        if number != self.to.number {
            self.close().await?;
            self.to.number = number;
            self.files.clear();
        }
        Ok(())
    }

    async fn write(&mut self, directories: &[String], rows: &RecordBatch) -> Result<()> {
        let mut rows = rows.clone();
        while rows.num_rows() > 0 {
            let limit = self.writer.rows_max;
            let open = self.file(directories, &rows).await?;
            let room =
                if limit == 0 { rows.num_rows() } else { rows.num_rows().min((limit - open.rows) as usize) };
            open.file.write(&rows.slice(0, room)).await?;
            open.rows += room as u64;
            rows = rows.slice(room, rows.num_rows() - room);
        }
        Ok(())
    }

    /// The one that is open, if it is in these directories and has room.
    async fn file(&mut self, directories: &[String], rows: &RecordBatch) -> Result<&mut Open> {
        let limit = self.writer.rows_max;
        let fits = |open: &Open| open.directories == directories && (limit == 0 || open.rows < limit);
        let file = match self.open.take_if(|open| fits(open)) {
            Some(open) => open,
            None => {
                self.close().await?;
                let path = self.next_path(directories)?;
                let file = self.writer.encoding.open(&self.to.store, &path, rows).await?;
                Open { directories: directories.to_vec(), file, rows: 0 }
            }
        };
        Ok(self.open.insert(file))
    }

    fn next_path(&mut self, directories: &[String]) -> Result<Path> {
        let earlier = *self.files.entry(directories.to_vec()).and_modify(|files| *files += 1).or_default();
        let dash = if directories.is_empty() { '-' } else { '.' };
        let name = format!(
            "part-{:05}-{}{dash}c{:03}{}",
            self.to.number,
            self.to.id,
            earlier,
            self.writer.encoding.extension()
        );
        let names = directories.iter().map(String::as_str).chain([name.as_str()]);
        let path = names.fold(self.to.directory.as_ref().to_owned(), |path, name| format!("{path}/{name}"));
        Path::parse(path).map_err(|error| datafusion::error::DataFusionError::External(Box::new(error)))
    }

    async fn close(&mut self) -> Result<()> {
        let Some(open) = self.open.take() else { return Ok(()) };
        open.file.close().await
    }
}
