//! Steps at both ends of a micro-batch's plan.

use crate::Rows;
use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlan;
use firesteel_operators::{PlansItself, fence_all};
use std::sync::{Arc, Weak};

/// Weak, because a DataFrame may outlive the batch that has asked for the metrics.
pub type MetricsId = Weak<String>;

/// Marks where a source's rows can be counted.
#[derive(Debug)]
pub struct MicroBatchScan {
    pub metrics: MetricsId,
}

impl MicroBatchScan {
    pub fn mark(self, rows: Rows) -> Result<Rows> {
        Ok(Rows { plan: self.above(rows.plan)?, ..rows })
    }
}

impl PlansItself for MicroBatchScan {
    fn name(&self) -> &str {
        "MicroBatchScan"
    }

    fn lets_limit_pass(&self) -> bool {
        false
    }

    fn is_narrow(&self) -> bool {
        true
    }

    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(input)
    }
}

impl Rows {
    /// Spark gives `foreachBatch` an RDD, so a record is corrupt or not whichever columns an action reads.
    pub fn without_pruning(self) -> Result<Self> {
        let columns = self.scope.columns.iter().map(|column| column.id.clone()).collect();
        Ok(Self { plan: fence_all(self.plan, columns)?, ..self })
    }
}
