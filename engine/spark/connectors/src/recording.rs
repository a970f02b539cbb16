//! In a shadow run, the rows for a database or a topic become Parquet files in the shadow's directory or store.

use crate::files::write::{Destination, write_files};
use firesteel_shadow::{Output, Shadow};
use firesteel_spark_plans::Resolved;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::connector::{WriteMode, WriteRequest};
use firesteel_spark_tree::{Condition, Node, Options};

/// What the runs of this shadow have recorded for a location.
pub fn recorded(shadow: &Shadow, location: &str) -> Option<Output> {
    shadow.outputs().into_iter().find(|output| output.location == location)
}

/// `output.is_append` is of this write.
pub fn record(
    cx: &StatementContext<'_>,
    shadow: &Shadow,
    input: &Resolved,
    output: Output,
) -> Result<(), Condition> {
    let mode = if output.is_append { WriteMode::Append } else { WriteMode::Overwrite };
    let earlier = recorded(shadow, &output.location);
    // After an overwrite, the recording is the whole table.
    let is_append = output.is_append && earlier.as_ref().is_none_or(|earlier| earlier.is_append);
    let new_directory = || format!("{}/{}", shadow.recordings(), uuid::Uuid::new_v4());
    let directory = earlier.and_then(|earlier| earlier.recording).unwrap_or_else(new_directory);

    let path = cx.data_path(&if directory.starts_with('/') {
        format!("file:{directory}")
    } else {
        directory.clone()
    })?;
    cx.note_output(|| Output { is_append, recording: Some(directory), ..output })?;
    let request = WriteRequest::saved(Node::OneRow.into(), mode, Vec::new(), Options::new());
    write_files(cx, input, "parquet", Destination::directory(&path), &request)
}
