//! Files in a directory. A batch is written to a hidden directory and moved into place; it counts once `_spark_metadata` lists it.

use super::file_log::{FileLog, uri};
use crate::FileConnector;
use firesteel_sources::files::lake::LakeTable;
use firesteel_sources::files::listing::is_hidden;
use firesteel_sources::warehouse::file_access::FileAccess;
use firesteel_spark_plans::Rows;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::connector::{
    Connector, Sink, SinkRequest, WriteMode, WriteRequest, as_relation,
};
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::errors::{invalid_stream, sink_is_gone};
use firesteel_spark_session::tables::stored;
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{Condition, Field, Options};
use firesteel_stream::Timeline;
use serde_json::json;

const LOG: &str = "_spark_metadata";
const STAGING: &str = "_firesteel_stream";
/// The log has it for HDFS's sake.
const BLOCK_BYTES: u64 = 32 << 20;

pub struct FileSink {
    directory: Directory,
    log: FileLog,
    format: String,
    partition_by: Vec<String>,
    options: Options,
}

impl FileSink {
    pub fn open(
        cx: &StatementContext<'_>,
        mut request: SinkRequest,
        timeline: &Timeline,
    ) -> Result<Self, Condition> {
        let retention_ms = request.options.milliseconds("retention")?;
        cx.check_files(Direction::Write, Some(&request.format), &request.options.0)?;
        if let Some(name) = &request.table {
            // Readers of files need the options that they were written with.
            let table = request.open_table(cx, name, request.path.as_deref(), request.options.0.clone())?;
            check_columns(&table.name, &table.schema, &request.schema, table.partition_by())?;
            if let Some(files) = table.files() {
                (request.path, request.partition_by) =
                    (Some(files.location.clone()), files.partition_by.clone());
                request.options.0 = files.options.clone().into_iter().chain(request.options.0).collect();
            }
        }
        let directory = Directory::open(cx, request.path.as_deref().unwrap_or_default())?;
        let log = FileLog::open(directory.below(LOG))?.with_retention(retention_ms);
        let address = directory.address();
        let location = &directory.location;
        if let Some(table) = cx.wait(LakeTable::at(location.store.as_ref(), &location.root))? {
            let message = format!(
                "{address} is a table of {}; write to it with format(\"{}\")",
                table.format,
                table.format_name()
            );
            return Err(invalid_stream("LAKE_INVALID_FORMAT", message));
        }
        // Spark would skip as many batches as the log has, and their rows would be lost.
        let logged = timeline.next_id() + u64::from(timeline.unfinished().is_some());
        if !(timeline.next_id()..=logged).contains(&log.next()) {
            let message = format!(
                "{address} has {} batches in {LOG}, and the checkpoint has {}; a file sink and its checkpoint begin together, so name a new directory for both",
                log.next(),
                timeline.next_id()
            );
            return Err(invalid_stream("STREAMING_SINK_CHECKPOINT_MISMATCH", message));
        }
        // Once there is a log, readers see no file that it does not list.
        if logged == 0 && !visible_files(&directory)?.is_empty() {
            let message = format!(
                "{address} has files that no stream has written, and {LOG} would hide them; name an empty directory, or use a Delta table"
            );
            return Err(invalid_stream("STREAMING_SINK_NOT_EMPTY", message));
        }
        directory
            .below(LOG)
            .with_disk(FileAccess::Write, |path| std::fs::create_dir_all(path))
            .transpose()
            .map_err(|error| directory.failed(error))?;
        directory.below(STAGING).delete_all();
        Ok(Self {
            directory,
            log,
            format: request.format,
            partition_by: request.partition_by,
            options: request.options.0,
        })
    }

    fn check_log(&self) -> Result<(), Condition> {
        if self.log.is_gone()? { Err(sink_is_gone(&self.description())) } else { Ok(()) }
    }
}

/// Some formats are read by position, so the columns have to be the table's, in its order.
fn check_columns(
    table: &str,
    wanted: &[Field],
    given: &[Field],
    partition_by: &[String],
) -> Result<(), Condition> {
    let shown = |fields: &[Field]| {
        let column =
            |field: &Field| format!("{} {}", field.name.to_lowercase(), field.data_type.simple_string());
        stored(fields, partition_by).iter().map(column).collect::<Vec<_>>().join(", ")
    };
    if shown(wanted) == shown(given) {
        return Ok(());
    }
    let message = format!(
        "`{table}` has the columns ({}), and the stream has ({}); select and cast them",
        shown(wanted),
        shown(given)
    );
    Err(invalid_stream("STREAMING_TABLE_SCHEMA_MISMATCH", message))
}

/// Each with the names of its path below the directory.
fn visible_files(
    directory: &Directory,
) -> Result<Vec<(datafusion::object_store::ObjectMeta, Vec<String>)>, Condition> {
    let with_names = |file: datafusion::object_store::ObjectMeta| {
        let names: Vec<String> = file
            .location
            .prefix_match(&directory.location.root)?
            .map(|name| name.as_ref().to_owned())
            .collect();
        // Without names, it is the object that marks the directory.
        (!names.is_empty() && !names.iter().any(|name| is_hidden(name))).then_some((file, names))
    };
    Ok(directory.files()?.into_iter().filter_map(with_names).collect())
}

impl Sink for FileSink {
    fn description(&self) -> String {
        format!("FileSink[{}]", self.directory.address())
    }

    fn add_batch(
        &mut self,
        cx: &StatementContext<'_>,
        id: u64,
        rows: Rows,
    ) -> Result<Option<u64>, Condition> {
        if id < self.log.next() {
            return Ok(None);
        }

        self.check_log()?;
        cx.note_files(&self.directory.address(), &self.format, &self.options)?;
        let staging = self.directory.below(STAGING).below(uuid::Uuid::new_v4());
        as_relation(cx, rows, |input| {
            let request = WriteRequest::saved(
                input,
                WriteMode::Append,
                self.partition_by.clone(),
                self.options.clone(),
            );
            FileConnector.save(cx, &self.format, Some(&staging.address()), request)
        })?;
        if staging.on_disk().is_some_and(|path| !path.is_dir()) {
            return Err(self.directory.failed("the driver does not see what the executors have written; use a shared mount or an object store"));
        }
        let (location, mut entries) = (&self.directory.location, Vec::new());
        for (file, names) in visible_files(&staging)? {
            let path =
                datafusion::object_store::path::Path::parse(format!("{}/{}", location.root, names.join("/")));
            let path = path.map_err(|error| self.directory.failed(error))?;
            self.directory.rename(&file.location, &path)?;
            entries.push(json!({
                "path": uri(location.url.as_str(), &path),
                "size": file.size,
                "isDir": false,
                "modificationTime": file.last_modified.timestamp_millis(),
                "blockReplication": 1,
                "blockSize": BLOCK_BYTES,
                "action": "add",
            }));
        }

        self.check_log()?;
        self.log.append(entries)?;
        self.directory.below(STAGING).delete_all();
        cx.changed(&self.directory.address()).map(|()| None)
    }
}
