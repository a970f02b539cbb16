//! Tasks write a table's new files in place, under names of their own. Their commit messages describe these files.

use super::functions::partition_value;
use arrow::array::{ArrayRef, RecordBatch};
use arrow::compute::{SortOptions, partition};
use arrow::datatypes::{DataType as Arrow, Field as ArrowField, Schema, SchemaRef, TimeUnit};
use async_trait::async_trait;
use datafusion::common::exec_datafusion_err;
use datafusion::error::Result;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::{Expr, LogicalPlan, Projection};
use datafusion::object_store::buffered::BufWriter;
use datafusion::parquet::arrow::PARQUET_FIELD_ID_META_KEY;
use firesteel_lake::definition::{id_of, nested_ids};
use firesteel_lake::{
    DataFile, Datum, FileIO, FileLayout, Location, PartitionField, Transaction, Transform, statistics,
};
use firesteel_operators::{Arrangement, Spread};
use firesteel_sources::codec::{from_json, to_json};
use firesteel_sources::directory::{DiskStorage, Storage};
use firesteel_sources::write::{
    Attempt, CommitMessage, CommitProtocol, Committer, DataWriter, WritePlan, WriteRun,
};
use firesteel_spark_files::Files;
use firesteel_spark_files::instants::whole_millis;
use firesteel_spark_files::options::{self, either, raised};
use firesteel_spark_files::scan::{Kind, arrow, failed};
use firesteel_spark_files::write::parquet::{Layout, Writer};
use firesteel_spark_files::write::{Codec, with_names};
use firesteel_spark_functions::{arrow_type, spark_type};
use firesteel_spark_tree::{Condition, DataType, Field, Options};
use futures::TryStreamExt;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct LakeWriter {
    format: String,
    layout: FileLayout,
    codec: Codec,
    parquet: Layout,
    /// The table's, with their ids, as the JSON of a struct.
    columns: String,
    /// Each with the index of the column that has its values.
    partitioning: Vec<(PartitionField, usize)>,
    /// The column with the number of a row's file.
    file: Option<usize>,
    rows_max: u64,
}

/// The file that a task is writing.
struct OpenFile {
    /// Its partition values, and its number if rows have one.
    key: Vec<Datum>,
    path: String,
    writer: Writer,
    rows: u64,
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

impl LakeWriter {
    fn schema(&self) -> Result<SchemaRef> {
        let DataType::Struct(columns) = DataType::from_json(&self.columns).map_err(raised)? else {
            return Err(exec_datafusion_err!("a row is a struct"));
        };
        let stored = |column: &Field| match (stored_field(column), arrow_type(&column.data_type)) {
            (field, Arrow::Timestamp(_, zone))
                if id_of(column).is_some_and(|id| self.layout.millisecond_ids.contains(&id)) =>
            {
                field.with_data_type(Arrow::Timestamp(TimeUnit::Millisecond, zone))
            }
            (field, _) => field,
        };
        Ok(Arc::new(Schema::new(columns.iter().map(stored).collect::<Vec<_>>())))
    }

    fn open(
        &self,
        key: Vec<Datum>,
        name: &str,
        rows: &Schema,
        schema: &SchemaRef,
        runtime: &RuntimeEnv,
    ) -> Result<OpenFile> {
        let mut path = self.layout.directory.clone();
        for ((field, at), value) in self.partitioning.iter().zip(&key) {
            let directory = self.layout.style.directory(
                field,
                value,
                &spark_type(rows.field(*at).data_type()).map_err(raised)?,
            );
            path = format!(
                "{path}/{}",
                directory.ok_or_else(|| exec_datafusion_err!("`{}` cannot name a directory", field.name))?
            );
        }
        path = format!("{path}/{}", self.layout.style.file(name));
        let location = Location::parse(&path).map_err(raised)?;
        let output = BufWriter::new(runtime.object_store(&location.store)?, location.path);
        let writer =
            Writer::with_schema(output, Arc::clone(schema), None, self.codec.of_parquet(), &self.parquet)?;
        Ok(OpenFile { key, path, writer, rows: 0 })
    }

    async fn close(&self, OpenFile { mut key, path, writer, rows }: OpenFile) -> Result<DataFile> {
        let (footer, size) = writer.close().await?;
        key.truncate(self.partitioning.len());
        Ok(DataFile {
            path,
            size,
            rows,
            partition: key,
            statistics: statistics::of_footer(&footer),
            ..DataFile::default()
        })
    }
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

#[async_trait]
impl DataWriter for LakeWriter {
    fn format(&self) -> &str {
        &self.format
    }

    fn encode(&self) -> Result<Vec<u8>> {
        to_json(self)
    }

    async fn write(
        &self,
        attempt: &Attempt,
        mut rows: SendableRecordBatchStream,
        context: &Arc<TaskContext>,
    ) -> Result<CommitMessage> {
        // Several attempts may write one partition.
        let prefix =
            format!("{:05}-{}-{:08x}", attempt.partition, attempt.run.id, uuid::Uuid::new_v4().as_fields().0);
        let (schema, runtime, mut files, mut current) =
            (self.schema()?, context.runtime_env(), Vec::new(), None::<OpenFile>);
        while let Some(batch) = rows.try_next().await? {
            let indexes = self.partitioning.iter().map(|(_, at)| at).chain(&self.file);
            let keys: Vec<ArrayRef> = indexes.map(|at| Arc::clone(batch.column(*at))).collect();
            let data = stored_rows(&batch, &schema)?;
            let ranges = if keys.is_empty() {
                Vec::from_iter(Some(0..batch.num_rows()))
            } else {
                partition(&keys)?.ranges()
            };
            for mut range in ranges {
                while !range.is_empty() {
                    let key: Option<Vec<Datum>> =
                        keys.iter().map(|values| Datum::of(values, range.start)).collect();
                    let key = key.ok_or_else(|| {
                        exec_datafusion_err!("a table cannot be partitioned by a value of this type")
                    })?;
                    let is_done = |open: &mut OpenFile| {
                        open.key != key
                            || open.rows >= self.rows_max
                            || open.writer.bytes() >= self.layout.target_bytes
                    };
                    if let Some(done) = current.take_if(is_done) {
                        files.push(self.close(done).await?);
                    }
                    let mut open = match current.take() {
                        Some(open) => open,
                        None => self.open(
                            key,
                            &format!("{prefix}-{}", files.len()),
                            &batch.schema(),
                            &schema,
                            &runtime,
                        )?,
                    };
                    let count =
                        range.len().min(usize::try_from(self.rows_max - open.rows).unwrap_or(usize::MAX));
                    open.writer.write(&data.slice(range.start, count)).await?;
                    (open.rows, range.start) = (open.rows + count as u64, range.start + count);
                    current = Some(open);
                }
            }
        }
        if let Some(last) = current {
            files.push(self.close(last).await?);
        }
        sync(&files, &self.layout.directory).await?;
        Ok(CommitMessage::new(files.iter().map(|file| file.rows).sum(), to_json(&files)?))
    }
}

/// Keeps the files of a write for its transaction.
#[derive(Debug)]
pub struct WrittenFiles {
    io: FileIO,
    directory: String,
    files: Mutex<Vec<DataFile>>,
}

impl WrittenFiles {
    pub(super) fn of(transaction: &Transaction) -> Result<Self, Condition> {
        let directory = transaction.base().layout(transaction.definition())?.directory;
        Ok(Self { io: transaction.base().io().clone(), directory, files: Mutex::default() })
    }

    pub fn take(&self) -> Vec<DataFile> {
        std::mem::take(&mut self.files.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

#[async_trait]
impl Committer for WrittenFiles {
    async fn begin(&self, _: &WriteRun, _: &RuntimeEnv) -> Result<()> {
        Ok(())
    }

    async fn commit(&self, _: &WriteRun, messages: &[CommitMessage], _: &RuntimeEnv) -> Result<()> {
        let files = messages
            .iter()
            .map(|message| from_json::<Vec<DataFile>>(&message.payload))
            .collect::<Result<Vec<_>>>()?;
        *self.files.lock().unwrap_or_else(PoisonError::into_inner) = files.concat();
        Ok(())
    }

    async fn abort(&self, run: &WriteRun, _: &RuntimeEnv) {
        let (Ok(root), Ok(files)) = (Location::parse(&self.directory), self.io.list(&self.directory).await)
        else {
            return;
        };
        let own = files
            .into_iter()
            .filter(|file| file.location.filename().is_some_and(|name| name.contains(&run.id)));
        self.io
            .discard(
                own.map(|file| Location { store: root.store.clone(), path: file.location }.address())
                    .collect(),
            )
            .await;
    }
}

/// A write of rows that have the table's columns. `partition_columns` has an index for each partition field.
pub(super) fn plan(
    files: &Files<'_>,
    transaction: &Transaction,
    options: &Options,
    (partition_columns, mut arrangement): (Vec<usize>, Arrangement),
    committer: Arc<dyn Committer>,
) -> Result<WritePlan, Condition> {
    let (table, definition) = (transaction.base(), transaction.definition());
    let mut layout = table.layout(definition)?;
    let number = |name: &str, text: Option<&String>| {
        text.map(|text| {
            text.trim().parse::<u64>().map_err(|_| options::invalid(format!("{name} is no number")))
        })
        .transpose()
    };
    layout.target_bytes = number("target-file-size-bytes", options.get("target-file-size-bytes"))?
        .unwrap_or(layout.target_bytes);
    let rows_max = number(
        "maxRecordsPerFile",
        options.get("maxrecordsperfile").or(files.settings.get("spark.sql.files.maxRecordsPerFile")),
    )?;
    let compression =
        either(options, &["compression", "compression-codec"]).unwrap_or(&layout.compression).to_owned();
    let mut tuning = options.clone();
    for (option, property) in [
        ("parquet.block.size", "write.parquet.row-group-size-bytes"),
        ("parquet.page.size", "write.parquet.page-size-bytes"),
    ] {
        tuning.extend(
            definition
                .property(property)
                .filter(|_| !options.contains_key(option))
                .map(|bytes| (option.to_owned(), bytes.to_owned())),
        );
    }
    let shuffles =
        options.get("distribution-mode").map_or(layout.shuffles, |mode| !mode.eq_ignore_ascii_case("none"));
    if shuffles
        && !partition_columns.is_empty()
        && arrangement.spread == Spread::Any
        && arrangement.file.is_none()
    {
        arrangement.spread = Spread::By(partition_columns.clone());
    }
    // The rows of one file follow each other, so that one is open at a time.
    let by_file = arrangement.file.iter().chain(&partition_columns).map(|at| (*at, SortOptions::default()));
    arrangement.order.splice(..0, by_file.collect::<Vec<_>>());
    let writer = LakeWriter {
        format: table.format().to_owned(),
        layout,
        codec: Codec::of(Kind::Parquet, &[("compression".to_owned(), compression)].into(), files)?,
        parquet: Layout::of(&tuning, files)?.with_standard_types(),
        columns: DataType::Struct(definition.columns.clone()).json(),
        partitioning: definition.partitioning.iter().cloned().zip(partition_columns).collect(),
        file: arrangement.file,
        rows_max: rows_max.filter(|rows| *rows > 0).unwrap_or(u64::MAX),
    };
    Ok(WritePlan {
        schema: arrow(&definition.columns),
        writer: Arc::new(writer),
        commit: CommitProtocol::Committer(committer),
        arrangement,
    })
}

/// The plan that writes files for a transaction, and where they are once it has run. `input` has the table's columns, and behind
/// them those that arrange the rows.
pub fn lake_write_plan(
    files: &Files<'_>,
    transaction: &Transaction,
    options: &Options,
    mut input: LogicalPlan,
    arrangement: Arrangement,
) -> Result<(LogicalPlan, Arc<WrittenFiles>), Condition> {
    let (definition, written) = (transaction.definition(), Arc::new(WrittenFiles::of(transaction)?));
    let mut columns: Vec<Expr> = input.schema().columns().into_iter().map(Expr::Column).collect();
    let mut partition_columns = Vec::new();
    for (number, field) in definition.partitioning.iter().enumerate() {
        let source = definition
            .find(field.source_id)
            .filter(|(_, source)| field.transform.result_type(&source.data_type).is_some());
        let source = source.and_then(|(path, _)| {
            Some((definition.columns.iter().position(|column| column.name == path[0])?, path))
        });
        let value = match (source, &field.transform) {
            (Some((at, path)), Transform::Identity) if path.len() == 1 => {
                partition_columns.push(at);
                continue;
            }
            (_, Transform::Void) => {
                datafusion::logical_expr::lit(datafusion::common::ScalarValue::Int32(None))
            }
            (Some((at, path)), transform) => partition_value(columns[at].clone(), transform, &path[1..]),
            (None, transform) => {
                return Err(Condition::unsupported(format!(
                    "writing the partition field {}, which is a {transform},",
                    field.name
                )));
            }
        };
        partition_columns.push(columns.len());
        columns.push(value.alias(format!("partition value {number}")));
    }
    if columns.len() > input.schema().fields().len() {
        input = LogicalPlan::Projection(Projection::try_new(columns, Arc::new(input)).map_err(failed)?);
    }
    let plan =
        plan(files, transaction, options, (partition_columns, arrangement), Arc::clone(&written) as _)?;
    Ok((with_names(plan, input, true)?, written))
}
