//! A task writes a table's new files in place, under names of its own. Its commit message describes them.

use arrow::array::{ArrayRef, RecordBatch};
use arrow::compute::partition;
use arrow::datatypes::{DataType as Arrow, Field as ArrowField, Schema, SchemaRef, TimeUnit};
use async_trait::async_trait;
use datafusion::common::exec_datafusion_err;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::object_store::buffered::BufWriter;
use datafusion::parquet::arrow::PARQUET_FIELD_ID_META_KEY;
use firesteel_lake::definition::{id_of, nested_ids};
use firesteel_lake::statistics::{self, FooterIds};
use firesteel_lake::{DataFile, Datum, FileSpec, Location, PartitionField};
use firesteel_sources::codec::to_json;
use firesteel_sources::directory::{DiskStorage, Storage};
use firesteel_sources::files::hive;
use firesteel_sources::files::write_behind::WriteBehind;
use firesteel_sources::write::{Attempt, CommitMessage, DataWriter};
use firesteel_spark_files::instants::whole_millis;
use firesteel_spark_files::options::raised;
use firesteel_spark_files::write::parquet::{Layout, Writer};
use firesteel_spark_files::write::{Codec, OldValues, partition_text};
use firesteel_spark_functions::time::zone::Zone;
use firesteel_spark_functions::{arrow_type, spark_type};
use firesteel_spark_tree::{DataType, Field};
use futures::TryStreamExt;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

#[derive(Debug, Serialize, Deserialize)]
pub struct LakeWriter {
    pub format: String,
    /// That of the table's data files.
    pub directory: String,
    /// For the files of a change feed.
    pub subdirectory: Option<String>,
    pub encoder: FileEncoder,
    pub codec: Codec,
    pub parquet: Layout,
    pub statistics: FooterIds,
    /// Those that the files have, as the JSON of a struct, and their indexes in the rows.
    pub columns: String,
    pub stored: Vec<usize>,
    /// Each with the index of the column that has its values.
    pub partitioning: Vec<(PartitionField, usize)>,
    /// The column with the number of a row's file.
    pub file: Option<usize>,
    pub rows_max: u64,
}

/// A lake format's two writers on their way to tasks.
#[derive(Serialize, Deserialize)]
pub(super) enum EncodedWriter<R, D> {
    Rows(R),
    Deletes(D),
}

/// A [`firesteel_lake::FileEncoding`], with what the session and the options say of it.
#[derive(Debug, Serialize, Deserialize)]
pub enum FileEncoder {
    Plain(OldValues),
    Specified(FileSpec),
}

/// Equal for the rows that may share a file.
#[derive(Clone, PartialEq, Eq, Hash)]
struct FileKey {
    directory: String,
    partition: Vec<Datum>,
    /// That of the rows' file, or else of the task.
    number: usize,
}

struct OpenFile {
    key: FileKey,
    path: String,
    writer: Writer,
    rows: u64,
}

/// The files of one task, one after another.
struct TaskOutput<'a> {
    plan: &'a LakeWriter,
    store: Arc<WriteBehind>,
    task: usize,
    /// Of the write and this attempt: several attempts may write one partition.
    id: String,
    columns: Vec<Field>,
    /// Of specified files. Plain ones take theirs from the rows.
    schema: SchemaRef,
    /// One key may come twice: in plain files the empty string is NULL.
    counts: HashMap<FileKey, usize>,
    open: Option<OpenFile>,
    closed: Vec<DataFile>,
}

#[async_trait]
impl DataWriter for LakeWriter {
    fn is_seen_before_commit(&self) -> bool {
        false
    }

    fn format(&self) -> &str {
        &self.format
    }

    fn shows_partitions(&self) -> bool {
        false
    }

    fn encode(&self) -> Result<Vec<u8>> {
        to_json(&EncodedWriter::<_, ()>::Rows(self))
    }

    async fn write(
        &self,
        attempt: &Attempt,
        mut rows: SendableRecordBatchStream,
        context: &Arc<TaskContext>,
    ) -> Result<CommitMessage> {
        let DataType::Struct(columns) = DataType::from_json(&self.columns).map_err(raised)? else {
            return Err(exec_datafusion_err!("a row is a struct"));
        };
        let store =
            context.runtime_env().object_store(Location::parse(&self.directory).map_err(raised)?.store)?;
        let mut output = TaskOutput {
            plan: self,
            store: WriteBehind::new(store),
            task: attempt.partition,
            id: format!("{}-{:08x}", attempt.run.id, uuid::Uuid::new_v4().as_fields().0),
            schema: Arc::new(self.encoder.schema(&columns)),
            columns,
            counts: HashMap::new(),
            open: None,
            closed: Vec::new(),
        };

        while let Some(batch) = rows.try_next().await? {
            output.write(&batch).await?;
        }
        output.close().await?;

        output.store.finish().await?;
        let files = output.closed;
        sync(&files, &self.directory).await?;
        Ok(CommitMessage::new(files.iter().map(|file| file.rows).sum(), to_json(&files)?))
    }
}

impl TaskOutput<'_> {
    async fn write(&mut self, batch: &RecordBatch) -> Result<()> {
        let plan = self.plan;
        let mut data = batch.project(&plan.stored)?;
        let mut bytes_max = u64::MAX;
        match &plan.encoder {
            FileEncoder::Plain(old_values) => old_values.check(&data)?,
            FileEncoder::Specified(spec) => {
                data = stored_rows(&data, &self.schema)?;
                bytes_max = spec.target_bytes;
            }
        }

        let indexes = plan.partitioning.iter().map(|(_, index)| index).chain(&plan.file);
        let keys: Vec<ArrayRef> = indexes.map(|index| Arc::clone(batch.column(*index))).collect();
        let ranges = if keys.is_empty() {
            Vec::from_iter(Some(0..batch.num_rows()))
        } else {
            partition(&keys)?.ranges()
        };

        for mut range in ranges {
            while !range.is_empty() {
                let key = self.key(batch, range.start)?;
                let fits = |open: &mut OpenFile| {
                    open.key == key && open.rows < plan.rows_max && open.writer.bytes() < bytes_max
                };
                let mut open = match self.open.take_if(fits) {
                    Some(open) => open,
                    None => {
                        self.close().await?;
                        self.create(key, data.schema_ref())?
                    }
                };

                let count = range.len().min(usize::try_from(plan.rows_max - open.rows).unwrap_or(usize::MAX));
                open.writer.write(&data.slice(range.start, count)).await?;
                open.rows += count as u64;
                range.start += count;
                self.open = Some(open);
            }
        }
        Ok(())
    }

    fn key(&self, batch: &RecordBatch, row: usize) -> Result<FileKey> {
        let mut names = vec![self.plan.directory.trim_end_matches('/').to_owned()];
        names.extend(self.plan.subdirectory.clone());

        let mut partition = Vec::new();
        for (field, index) in &self.plan.partitioning {
            let (name, value) = self.plan.encoder.partition(field, batch.column(*index), row)?;
            names.push(name);
            partition.push(value);
        }

        let number = match self.plan.file.and_then(|index| Datum::of(batch.column(index), row)) {
            Some(Datum::Long(number)) => number as usize,
            _ => self.task,
        };
        Ok(FileKey { directory: names.join("/"), partition, number })
    }

    fn create(&mut self, key: FileKey, rows: &Schema) -> Result<OpenFile> {
        let LakeWriter { encoder, codec, parquet, .. } = self.plan;
        let name = match encoder {
            FileEncoder::Plain(_) => {
                let earlier = self.counts.entry(key.clone()).and_modify(|count| *count += 1).or_default();
                let dash = if key.partition.is_empty() { '-' } else { '.' };
                format!("part-{:05}-{}{dash}c{earlier:03}{}", key.number, self.id, codec.parquet_extension())
            }
            FileEncoder::Specified(spec) => {
                spec.style.file(&format!("{:05}-{}-{}", self.task, self.id, self.closed.len()))
            }
        };

        let path = format!("{}/{name}", key.directory);
        let location = Location::parse(&path).map_err(raised)?;
        let output = BufWriter::new(Arc::clone(&self.store) as _, location.path);

        let writer = match encoder {
            FileEncoder::Plain(_) => {
                Writer::new(output, rows, self.columns.clone(), codec.of_parquet(), parquet)?
            }
            FileEncoder::Specified(_) => {
                Writer::with_schema(output, Arc::clone(&self.schema), None, codec.of_parquet(), parquet)?
            }
        };
        Ok(OpenFile { key, path, writer, rows: 0 })
    }

    async fn close(&mut self) -> Result<()> {
        let Some(OpenFile { key, path, writer, rows }) = self.open.take() else { return Ok(()) };
        let (footer, size) = writer.close().await?;

        let statistics = statistics::of_footer(&footer, &self.plan.statistics);
        self.closed.push(DataFile {
            path,
            size,
            rows,
            partition: key.partition,
            statistics,
            ..DataFile::default()
        });
        Ok(())
    }
}

impl FileEncoder {
    fn schema(&self, columns: &[Field]) -> Schema {
        let Self::Specified(spec) = self else { return Schema::empty() };
        let stored = |column: &Field| match (stored_field(column), arrow_type(&column.data_type)) {
            (field, Arrow::Timestamp(_, zone))
                if id_of(column).is_some_and(|id| spec.millisecond_ids.contains(&id)) =>
            {
                field.with_data_type(Arrow::Timestamp(TimeUnit::Millisecond, zone))
            }
            (field, _) => field,
        };
        Schema::new(Vec::from_iter(columns.iter().map(stored)))
    }

    /// The name of a row's directory for this field, and its value as the metadata gets it.
    fn partition(&self, field: &PartitionField, values: &ArrayRef, row: usize) -> Result<(String, Datum)> {
        let data_type = spark_type(values.data_type()).map_err(raised)?;
        match self {
            Self::Plain(_) => {
                let text = partition_text(values, row, &Zone::UTC)?;
                let text = text.filter(|text| !text.is_empty() && text != hive::NULL_NAME);
                let name = hive::directory(&field.name, text.as_deref());

                let value = match text {
                    // Without a zone, readers would take the time to be in their session's.
                    Some(text) if data_type == DataType::Timestamp => {
                        Datum::Text(text.replace(' ', "T") + "Z")
                    }
                    text => text.map_or(Datum::Null, Datum::Text),
                };
                Ok((name, value))
            }
            Self::Specified(spec) => Datum::of(values, row)
                .and_then(|value| Some((spec.style.directory(field, &value, &data_type)?, value)))
                .ok_or_else(|| exec_datafusion_err!("`{}` cannot name a directory", field.name)),
        }
    }
}

/// A field as the file has it: with its ids, and required where the table says so.
fn stored_field(field: &Field) -> ArrowField {
    fn part(
        name: &str,
        data_type: &DataType,
        nullable: bool,
        ids: &mut dyn Iterator<Item = i32>,
    ) -> ArrowField {
        let id = ids.next().map(|id| (PARQUET_FIELD_ID_META_KEY.to_owned(), id.to_string()));
        let stored = match data_type {
            DataType::Struct(fields) => Arrow::Struct(fields.iter().map(stored_field).collect()),
            DataType::Array { element, contains_null } => {
                Arrow::List(Arc::new(part("element", element, *contains_null, ids)))
            }
            DataType::Map { key, value, value_contains_null } => {
                let entry = Arrow::Struct(
                    vec![part("key", key, false, ids), part("value", value, *value_contains_null, ids)]
                        .into(),
                );
                Arrow::Map(Arc::new(ArrowField::new("key_value", entry, false)), false)
            }
            plain => arrow_type(plain),
        };
        ArrowField::new(name, stored, nullable).with_metadata(id.into_iter().collect())
    }
    part(
        &field.name,
        &field.data_type,
        field.nullable,
        &mut id_of(field).into_iter().chain(nested_ids(field)),
    )
}

/// The table's columns of these rows.
fn stored_rows(batch: &RecordBatch, schema: &Schema) -> Result<RecordBatch> {
    let stored = |(column, field): (&ArrayRef, &Arc<ArrowField>)| match field.data_type() {
        Arrow::Timestamp(TimeUnit::Millisecond, _) => Ok((field.name().clone(), whole_millis(column, true)?)),
        _ => Ok((field.name().clone(), Arc::clone(column))),
    };
    Ok(RecordBatch::try_from_iter(
        batch.columns().iter().zip(schema.fields()).map(stored).collect::<Result<Vec<_>>>()?,
    )?)
}

/// Makes files on a disk, and the directories above them, survive a loss of power.
async fn sync(files: &[DataFile], directory: &str) -> Result<()> {
    let root = Location::parse(directory).map_err(raised)?;
    let top = std::path::Path::new(root.path.as_ref()).parent().unwrap_or("".as_ref());
    let mut paths = BTreeSet::new();
    for file in files.iter().filter(|_| root.is_local()) {
        let path = String::from(Location::parse(&file.path).map_err(raised)?.path);
        paths.extend(
            std::path::Path::new(&path)
                .ancestors()
                .take_while(|above| *above != top)
                .map(|above| above.display().to_string()),
        );
    }
    DiskStorage.sync(paths.into_iter().collect()).await.map_err(|error| exec_datafusion_err!("{error}"))
}
