//! `format("memory")`: a temporary view of the rows so far, in the driver.

use super::super::{invalid, lock};
use super::{Sink, SinkRequest};
use crate::catalog::CachedRelation;
use crate::context::StatementContext;
use arrow::array::RecordBatch;
use firesteel_spark_plans::{Resolved, Rows, in_memory};
use firesteel_spark_tree::{Condition, DataType, Field, Node};
use firesteel_state::OutputMode;
use std::sync::{Arc, Mutex};

/// Each action reads the rows that it has then.
#[derive(Debug)]
pub struct MemoryTable {
    schema: Vec<Field>,
    batches: Mutex<Vec<RecordBatch>>,
}

impl MemoryTable {
    pub fn rows(&self) -> Result<Rows, Condition> {
        let batches = lock(&self.batches).clone();
        let Some(first) = batches.first() else {
            return crate::catalog::local(None, Some(&DataType::Struct(self.schema.clone())));
        };
        let all = arrow::compute::concat_batches(first.schema_ref(), &batches).map_err(|error| {
            invalid(
                "RESULT_TOO_LARGE",
                format!("the memory sink has too many rows ({error}); write them to files"),
            )
        })?;
        in_memory(all, &self.schema)
    }
}

pub struct MemorySink {
    table: Arc<MemoryTable>,
    mode: OutputMode,
}

impl MemorySink {
    pub fn open(cx: &StatementContext<'_>, request: SinkRequest) -> Result<Self, Condition> {
        request.options.finish(cx, "memory");
        let table = Arc::new(MemoryTable { schema: request.schema, batches: Mutex::default() });
        let id = uuid::Uuid::new_v4().to_string();
        cx.session.keep(&id, CachedRelation::Memory(Arc::clone(&table)));
        let view = cx.bind(Node::CachedRelation(id.clone()).into());
        cx.session.forget([id.as_str()]);
        cx.register_view(&request.query_name, view?, false, true)?;
        Ok(Self { table, mode: request.mode })
    }
}

impl Sink for MemorySink {
    fn description(&self) -> String {
        "MemorySink".to_owned()
    }

    fn add_batch(&mut self, cx: &StatementContext<'_>, _: u64, rows: Rows) -> Result<Option<u64>, Condition> {
        let rows = cx.all_rows(cx.query(Resolved::from(rows).plan()?))?;
        let (count, mut batches) = (rows.num_rows() as u64, lock(&self.table.batches));
        if self.mode == OutputMode::Complete {
            batches.clear();
        }
        batches.extend((count > 0).then_some(rows));
        Ok(Some(count))
    }
}
