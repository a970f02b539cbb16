//! Where the batches of a streaming query go.

use super::stream_options::StreamOptions;
use crate::StatementContext;
use crate::catalog::{CachedRelation, Table};
use crate::write_target::ClaimedLayout;
use firesteel_spark_plans::Rows;
use firesteel_spark_tree::{Condition, DataType, Field, Node, Options, Relation, TableDefinition};
use firesteel_state::OutputMode;
use std::sync::Arc;

pub trait Sink: Send {
    /// What a query's progress calls it.
    fn description(&self) -> String;

    /// Returns the number of rows, if it counts them. After a restart, the last batch may come again.
    fn add_batch(&mut self, cx: &StatementContext<'_>, id: u64, rows: Rows)
    -> Result<Option<u64>, Condition>;

    /// Of the last batch, if it gets all rows of the only source and counts them. Then no job has to.
    fn input_counts(&self) -> Option<InputCounts> {
        None
    }
}

#[derive(Clone, Copy, Default)]
pub struct InputCounts {
    pub rows: u64,
    pub bad_rows: u64,
    pub rescued_rows: u64,
}

#[derive(Clone, Copy)]
pub struct SinkSupport {
    pub output_modes: &'static [OutputMode],
    /// Whether it needs a path or a table. Otherwise it takes neither, and no `partitionBy`.
    pub writes_files: bool,
}

impl SinkSupport {
    pub const WITHOUT_FILES: Self = Self {
        output_modes: &[OutputMode::Append, OutputMode::Update, OutputMode::Complete],
        writes_files: false,
    };
}

/// What `writeStream` says of its sink.
pub struct SinkRequest {
    pub format: String,
    pub path: Option<String>,
    pub table: Option<Vec<String>>,
    pub partition_by: Vec<String>,
    pub options: StreamOptions,
    pub mode: OutputMode,
    pub schema: Vec<Field>,
}

impl SinkRequest {
    /// The table of this name. If it is not there, it is created with `options`.
    pub fn open_table(
        &self,
        cx: &StatementContext<'_>,
        name: &[String],
        location: Option<&str>,
        options: Options,
    ) -> Result<Arc<Table>, Condition> {
        if cx.find(name)?.is_none() {
            let columns = self.schema.iter().map(|field| Field { nullable: true, ..field.clone() });
            cx.create_table(TableDefinition {
                name: name.to_vec(),
                schema: Some(DataType::Struct(columns.collect())),
                format: Some(self.format.clone()),
                options,
                partition_by: self.partition_by.clone(),
                location: location.map(str::to_owned),
                if_not_exists: true,
                ..TableDefinition::default()
            })?;
        }

        let table = cx.table(name)?;
        let layout = ClaimedLayout {
            format: Some(&self.format),
            path: location,
            partition_by: &self.partition_by,
            buckets: None,
        };
        layout.check(cx, cx.open(&table).as_ref())?;
        Ok(table)
    }
}

/// Calls `with` with a relation that stands for the rows.
pub fn as_relation<T>(cx: &StatementContext<'_>, rows: Rows, with: impl FnOnce(Relation) -> T) -> T {
    let id = uuid::Uuid::new_v4().to_string();
    cx.session.keep(&id, CachedRelation::Checkpoint(Arc::new(rows)));
    let outcome = with(Node::CachedRelation(id.clone()).into());
    cx.session.forget([id.as_str()]);
    outcome
}
