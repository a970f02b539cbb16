//! DataFusion's top-k cannot spill, and each of its rows may keep a whole batch alive. Large rows are sorted instead.

use super::WordSortExec;
use crate::batch_sizes::execute_sized;
use crate::bounded::{Execution, Plan, Runner};
use crate::fallback::{self, Batches};
use datafusion::error::Result;
use firesteel_operators::batches::{BATCH_BYTES, fixed_row_bytes, may_have_large_rows};
use std::sync::Arc;

/// It compacts its rows once it holds so many batches in vain.
const BATCHES_MAX: usize = 20;
const KEPT_BYTES_MAX: usize = 2 * BATCH_BYTES;

pub struct TopK {
    fetch: usize,
    sort: Plan,
}

impl TopK {
    pub fn of(planned: &Plan) -> Option<Self> {
        let fetch = planned.fetch().filter(|rows| *rows > BATCHES_MAX)?;
        let sort = Arc::new(WordSortExec::with_any_fetch(planned.downcast_ref()?)?);
        let schema = planned.schema();
        (may_have_large_rows(&schema) || fetch.saturating_mul(fixed_row_bytes(&schema)) > BATCH_BYTES)
            .then_some(Self { fetch, sort })
    }
}

impl Runner for TopK {
    fn execute(&self, run: Execution) -> Result<Batches> {
        let input = run.input()?;
        let sort = Arc::clone(&self.sort);
        let fetch = self.fetch;

        Ok(fallback::deferred(async move {
            let (row_bytes, input) = fallback::peek_row_bytes(input).await?;
            let operator =
                if fetch.saturating_mul(row_bytes) > KEPT_BYTES_MAX { &sort } else { &run.planned };
            execute_sized(&fallback::over(operator, run.partition, input)?, row_bytes, &run)
        }))
    }
}
