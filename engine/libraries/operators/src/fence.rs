//! A step that optimizers do not look through.
//!
//! They merge projections, so that 500 small steps become one expression of 500 levels. That takes them time in the cube of its depth.

use crate::{PlansItself, one_input, same_rows};
use datafusion::error::Result;
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use std::collections::HashSet;
use std::fmt;
use std::sync::Arc;

/// Keeps the expressions of the `computed` columns below, and those that use them above.
pub fn fence(input: LogicalPlan, computed: HashSet<String>) -> Result<LogicalPlan> {
    Fence { computed, read: Vec::new() }.above(input)
}

/// Has these columns computed for all rows, whatever is needed above.
pub fn fence_all(input: LogicalPlan, columns: Vec<String>) -> Result<LogicalPlan> {
    Fence { computed: columns.iter().cloned().collect(), read: columns }.above(input)
}

#[derive(Debug)]
struct Fence {
    computed: HashSet<String>,
    read: Vec<String>,
}

impl PlansItself for Fence {
    fn name(&self) -> &str {
        "Fence"
    }

    fn reads(&self) -> Vec<String> {
        self.read.clone()
    }

    fn lets_filter_pass(&self, column: &str) -> bool {
        !self.computed.contains(column)
    }

    fn is_narrow(&self) -> bool {
        true
    }

    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(FenceExec { input }))
    }
}

#[derive(Debug)]
pub(crate) struct FenceExec {
    pub input: Arc<dyn ExecutionPlan>,
}

impl FenceExec {
    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self { input })
    }
}

impl DisplayAs for FenceExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FenceExec")
    }
}

impl ExecutionPlan for FenceExec {
    one_input!("FenceExec", false);
    same_rows!();

    fn properties(&self) -> &Arc<PlanProperties> {
        self.input.properties()
    }
}
