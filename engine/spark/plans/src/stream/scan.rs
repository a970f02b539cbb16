//! Marks the place in a plan where a source's rows can be counted.

use crate::Rows;
use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlan;
use firesteel_operators::PlansItself;
use std::sync::{Arc, Weak};

/// Weak, because a DataFrame may outlive the batch that has asked for the metrics.
pub type MetricsId = Weak<String>;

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

    fn lets_filter_pass(&self, _column: &str) -> bool {
        true
    }

    fn is_narrow(&self) -> bool {
        true
    }

    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(input)
    }
}
