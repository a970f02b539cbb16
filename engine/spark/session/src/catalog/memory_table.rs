//! The rows of a memory sink, as its temporary view reads them.

use crate::errors::invalid_stream;
use crate::extensions::lock;
use arrow::array::RecordBatch;
use firesteel_spark_plans::{Rows, in_memory};
use firesteel_spark_tree::{Condition, DataType, Field};
use std::sync::Mutex;

/// Each action reads the rows that it has then.
#[derive(Debug)]
pub struct MemoryTable {
    pub schema: Vec<Field>,
    pub batches: Mutex<Vec<RecordBatch>>,
}

impl MemoryTable {
    pub fn rows(&self) -> Result<Rows, Condition> {
        let batches = lock(&self.batches).clone();
        let Some(first) = batches.first() else {
            return crate::catalog::local(None, Some(&DataType::Struct(self.schema.clone())));
        };
        let all = arrow::compute::concat_batches(first.schema_ref(), &batches).map_err(|error| {
            invalid_stream(
                "RESULT_TOO_LARGE",
                format!("the memory sink has too many rows ({error}); write them to files"),
            )
        })?;
        in_memory(all, &self.schema)
    }
}
