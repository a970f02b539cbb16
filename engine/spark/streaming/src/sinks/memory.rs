//! `format("memory")`: a temporary view of the rows so far, in the driver.

use crate::batch::all_rows;
use firesteel_spark_plans::{Resolved, Rows};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::{CachedRelation, MemoryTable};
use firesteel_spark_session::connector::{Sink, SinkRequest};
use firesteel_spark_session::extensions::lock;
use firesteel_spark_tree::{Condition, Node};
use firesteel_state::OutputMode;
use std::sync::{Arc, Mutex};

pub struct MemorySink {
    table: Arc<MemoryTable>,
    mode: OutputMode,
}

impl MemorySink {
    pub fn open(cx: &StatementContext<'_>, name: &str, request: SinkRequest) -> Result<Self, Condition> {
        request.options.finish(cx, "memory");
        let table = Arc::new(MemoryTable { schema: request.schema, batches: Mutex::default() });
        let id = uuid::Uuid::new_v4().to_string();
        cx.session.keep(&id, CachedRelation::Memory(Arc::clone(&table)));
        let view = cx.bind(Node::CachedRelation(id.clone()).into());
        cx.session.forget([id.as_str()]);
        cx.register_view(name, view?, false, true)?;
        Ok(Self { table, mode: request.mode })
    }
}

impl Sink for MemorySink {
    fn description(&self) -> String {
        "MemorySink".to_owned()
    }

    fn add_batch(&mut self, cx: &StatementContext<'_>, _: u64, rows: Rows) -> Result<Option<u64>, Condition> {
        let rows = all_rows(cx, cx.query(Resolved::from(rows).plan()?))?;
        let (count, mut batches) = (rows.num_rows() as u64, lock(&self.table.batches));
        if self.mode == OutputMode::Complete {
            batches.clear();
        }
        batches.extend((count > 0).then_some(rows));
        Ok(Some(count))
    }
}
