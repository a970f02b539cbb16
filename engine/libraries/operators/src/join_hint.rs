//! A step that does nothing but tell the next join above it to build its table from this side.

use crate::{PlansItself, step_as};
use datafusion::error::Result;
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::ExecutionPlan;
use std::sync::Arc;

/// The greater one wins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum JoinHint {
    Shuffle,
    Broadcast,
}

impl JoinHint {
    /// Of a join's input.
    pub fn of(side: &LogicalPlan) -> Option<Self> {
        match step_as(side) {
            Some(hint) => Some(*hint),
            None if let [input] = side.inputs()[..] => Self::of(input),
            None => None,
        }
    }
}

impl PlansItself for JoinHint {
    fn name(&self) -> &str {
        "JoinHint"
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
