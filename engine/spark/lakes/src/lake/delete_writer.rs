//! Tasks write deletion vectors or position delete files, from the numbers of files and positions of rows.

use super::scan::row_mask;
use super::write::WrittenFiles;
use super::writer::EncodedWriter;
use arrow::array::AsArray;
use arrow::compute::SortOptions;
use arrow::datatypes::{DataType, Field, Int64Type, Schema};
use async_trait::async_trait;
use datafusion::common::{internal_datafusion_err, internal_err};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::LogicalPlan;
use firesteel_delta::deletion_vector::{FILE_VERSION, file_name};
use firesteel_lake::row_deletes::{DeleteEncoding, position_deletes, puffin};
use firesteel_lake::{DataFile, DeleteKind, FileIO, FileScanTask, Location, Transaction};
use firesteel_operators::{Arrangement, Spread};
use firesteel_sources::codec::to_json;
use firesteel_sources::files::deletion_vector::DeletionVector;
use firesteel_sources::write::{Attempt, CommitMessage, CommitProtocol, DataWriter, WritePlan};
use firesteel_spark_files::options::raised;
use firesteel_spark_tree::Condition;
use futures::TryStreamExt;
use roaring::RoaringTreemap;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use uuid::Uuid;

/// A file of vectors ends after so many bytes.
const VECTOR_FILE_BYTES: usize = 2 << 20;

#[derive(Debug, Serialize, Deserialize)]
pub struct DeleteWriter {
    format: String,
    directory: String,
    encoding: DeleteEncoding,
    /// By their numbers.
    files: BTreeMap<i64, TargetFile>,
}

#[derive(Debug, Serialize, Deserialize)]
struct TargetFile {
    path: String,
    stored_rows: u64,
    deleted: Option<DeletionVector>,
}

/// What a task has done for one data file.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct WrittenDeletes {
    pub number: usize,
    /// Those that were not deleted before.
    pub rows: u64,
    /// `None` if the data file has no rows left.
    pub file: Option<(DataFile, DeleteKind)>,
}

/// `input` has the number of a file among `files`, and the position of a row in it.
pub fn delete_write_plan<'f>(
    transaction: &Transaction,
    encoding: DeleteEncoding,
    files: impl Iterator<Item = (usize, &'f FileScanTask)>,
    input: LogicalPlan,
) -> Result<(LogicalPlan, Arc<WrittenFiles<WrittenDeletes>>), Condition> {
    let target = |(number, task): (usize, &FileScanTask)| {
        let deleted = row_mask(task)?.and_then(|mask| mask.deleted);
        Ok((
            number as i64,
            TargetFile {
                path: task.file.path.clone(),
                stored_rows: task.file.stored_rows().unwrap_or(0),
                deleted,
            },
        ))
    };
    let writer = DeleteWriter {
        format: transaction.base().format().name().to_owned(),
        directory: transaction.base().layout(transaction.definition())?.directory,
        encoding,
        files: files.map(target).collect::<Result<_, Condition>>()?,
    };

    let written = Arc::new(WrittenFiles::of(transaction)?);
    let plan = WritePlan {
        schema: Arc::new(Schema::new(
            ["file", "position"].map(|name| Field::new(name, DataType::Int64, true)).to_vec(),
        )),
        writer: Arc::new(writer),
        commit: CommitProtocol::Committer(Arc::clone(&written) as _),
        arrangement: Arrangement {
            spread: Spread::By(vec![0]),
            order: vec![(0, SortOptions::default())],
            file: None,
        },
    };
    Ok((plan.logical(input), written))
}

#[async_trait]
impl DataWriter for DeleteWriter {
    fn is_seen_before_commit(&self) -> bool {
        false
    }

    fn format(&self) -> &str {
        &self.format
    }

    /// So that the rows of one data file are never split among tasks.
    fn shows_partitions(&self) -> bool {
        true
    }

    fn encode(&self) -> Result<Vec<u8>> {
        to_json(&EncodedWriter::<(), _>::Deletes(self))
    }

    async fn write(
        &self,
        attempt: &Attempt,
        mut rows: SendableRecordBatchStream,
        context: &Arc<TaskContext>,
    ) -> Result<CommitMessage> {
        let mut output = TaskOutput {
            plan: self,
            io: FileIO(context.runtime_env()),
            run_id: &attempt.run.id,
            vectors: None,
            written: Vec::new(),
        };
        let mut open = None::<(i64, RoaringTreemap)>;

        while let Some(batch) = rows.try_next().await? {
            let [files, positions] = [0, 1].map(|column| batch.column(column).as_primitive::<Int64Type>());
            for row in files.iter().zip(positions) {
                let (Some(file), Some(position)) = row else {
                    return internal_err!("a deleted row has no position");
                };
                if let Some((number, deleted)) = open.take_if(|(number, _)| *number != file) {
                    output.write(number, deleted).await?;
                }
                open.get_or_insert_with(|| (file, RoaringTreemap::new())).1.insert(position.cast_unsigned());
            }
        }
        if let Some((number, deleted)) = open {
            output.write(number, deleted).await?;
        }
        output.end_vector_file().await?;

        Ok(CommitMessage::new(output.written.iter().map(|file| file.rows).sum(), to_json(&output.written)?))
    }
}

struct TaskOutput<'a> {
    plan: &'a DeleteWriter,
    io: FileIO,
    run_id: &'a str,
    /// The address and the content of a file that is being filled.
    vectors: Option<(String, Vec<u8>)>,
    written: Vec<WrittenDeletes>,
}

impl TaskOutput<'_> {
    async fn write(&mut self, number: i64, mut deleted: RoaringTreemap) -> Result<()> {
        let target = self.plan.files.get(&number).filter(|target| deleted.max() < Some(target.stored_rows));
        let target = target.ok_or_else(|| {
            internal_datafusion_err!("a deleted row is in no file, by the table's metadata")
        })?;

        let mut rows = deleted.len();
        if let Some(earlier) = &target.deleted {
            let store = self.io.0.object_store(Location::parse(&target.path).map_err(raised)?.store)?;
            let earlier = earlier.load(store.as_ref()).await?;
            deleted |= &earlier;
            rows = deleted.len() - earlier.len();
        }

        let file = match self.plan.encoding {
            _ if deleted.len() == target.stored_rows => None,
            DeleteEncoding::DeletionVectors => Some(self.write_vector(deleted).await?),
            DeleteEncoding::PositionDeletes | DeleteEncoding::Puffin => {
                Some(self.write_own_file(target, deleted).await?)
            }
        };
        self.written.push(WrittenDeletes { number: number as usize, rows, file });
        Ok(())
    }

    async fn write_own_file(
        &self,
        target: &TargetFile,
        deleted: RoaringTreemap,
    ) -> Result<(DataFile, DeleteKind)> {
        let rows = deleted.len();
        let ((content, kind), ending) = match self.plan.encoding {
            DeleteEncoding::Puffin => {
                (puffin(&target.path, rows, &DeletionVector::encode(deleted)?), "puffin")
            }
            _ => ((position_deletes(&target.path, deleted.iter())?, DeleteKind::Positions), "parquet"),
        };
        let path =
            format!("{}/{}-{}-deletes.{ending}", self.plan.directory, self.run_id, Uuid::new_v4().simple());
        let file = DataFile { path, size: content.len() as u64, rows, ..DataFile::default() };

        self.io.create(&file.path, content).await.map_err(raised)?;
        Ok((file, kind))
    }

    async fn write_vector(&mut self, deleted: RoaringTreemap) -> Result<(DataFile, DeleteKind)> {
        let new_file =
            || (format!("{}/{}", self.plan.directory, file_name(Uuid::new_v4())), vec![FILE_VERSION]);
        let (path, content) = self.vectors.get_or_insert_with(new_file);
        let file = DataFile { path: path.clone(), rows: deleted.len(), ..DataFile::default() };

        let vector = DeletionVector::encode(deleted)?;
        let kind = DeleteKind::Vector { offset: content.len() as u64, size: vector.len() as u64 };
        content.extend(vector);
        if content.len() >= VECTOR_FILE_BYTES {
            self.end_vector_file().await?;
        }
        Ok((file, kind))
    }

    async fn end_vector_file(&mut self) -> Result<()> {
        let Some((path, content)) = self.vectors.take() else { return Ok(()) };
        self.io.create(&path, content).await.map_err(raised)
    }
}
