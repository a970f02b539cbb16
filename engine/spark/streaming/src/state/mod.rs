//! The state of a query's operators: where each batch runs, and what the checkpoint keeps of it.

mod compaction;
mod exec;
mod files;
mod in_driver;
mod jobs;
mod operator;
mod placement;
mod recovery;

pub use exec::{StateCodec, state_tasks};
pub use operator::{OperatorMetrics, OperatorState};
pub use recovery::OperatorSchema;

use crate::batch::failed;
use crate::checkpoint::Checkpoint;
use firesteel_spark_plans::Clock;
use firesteel_spark_session::StatementContext;
use firesteel_spark_tree::Condition;
use firesteel_state::{Manifest, StoreManifest, has_expired};

pub struct State {
    pub operators: Vec<OperatorState>,
}

impl State {
    /// Whether a later watermark may change it.
    pub fn evicts(&self) -> bool {
        self.operators.iter().any(|operator| operator.clock == Clock::EventTime)
    }

    /// Whether a timer of processing time has expired.
    pub fn is_due(&mut self, now_ms: i64) -> Result<bool, Condition> {
        let now = now_ms.saturating_mul(1000);
        for operator in self.operators.iter_mut().filter(|operator| operator.clock == Clock::ProcessingTime) {
            for store in &mut operator.stores {
                if has_expired(store, now, &operator.files).map_err(failed)? {
                    return Ok(true);
                }
                store.mark_expired(now);
            }
        }
        Ok(false)
    }

    /// After the sink has the batch. Returns the manifest for its commit, unless the query has no state.
    pub fn finish_batch(
        &mut self,
        cx: &StatementContext<'_>,
        batch: u64,
        is_endless: bool,
    ) -> Result<Option<String>, Condition> {
        if self.operators.is_empty() {
            return Ok(None);
        }
        for operator in &mut self.operators {
            operator.finish_batch(cx)?;
            operator.compact(cx, is_endless)?;
        }

        let compactions = self.operators.iter().flat_map(|operator| operator.compactions.values());
        let manifest = Manifest {
            operators: self.operators.iter().map(|operator| operator.stores.clone()).collect(),
            first_open_batch: compactions.map(|compaction| compaction.batch).min().unwrap_or(batch + 1),
        };
        manifest.text().map(Some).map_err(failed)
    }

    /// After a commit: now and then, deletes the files that no retained batch needs.
    pub fn collect_garbage(&self, checkpoint: &Checkpoint, batch: u64) {
        let is_due = !self.operators.is_empty() && batch.is_multiple_of(checkpoint.retained.div_ceil(10));
        let Some(oldest) = (batch + 1).checked_sub(checkpoint.retained).filter(|_| is_due) else { return };
        // What stays only takes room until the next time.
        let Ok(Some(manifest)) = checkpoint.manifest(oldest) else { return };

        for (operator, stores) in self.operators.iter().zip(&manifest.operators) {
            operator.files.delete_unused(stores, manifest.first_open_batch);
        }
        recovery::format_1(checkpoint).delete_all();
    }

    pub fn stores(&self) -> impl Iterator<Item = &StoreManifest> {
        self.operators.iter().flat_map(|operator| &operator.stores)
    }
}
