//! What a plan's encoding drops on the way to executors.
//!
//! DataFusion encodes its operators itself, and leaves out some of what they are told: which way a window function reads its rows, whether
//! it ignores NULLs. So an operator that does nothing stands above each operator that would lose
//! something, carries it ([`crate::codec`]), and on the executor puts it back into its input. Rules that run after this one see both.
//!
//! `engine/tests/engine/encoding.rs` looks for the next such loss.

mod codec;
mod folded;
mod known;
mod limits;
pub(crate) mod windows;

pub use folded::{FoldedExec, PackedExec, folded};
pub use known::{KnownExec, with_knowledge};
pub use limits::{LIMIT_MAX, limits_that_fit};
pub use windows::{FilterOfWindows, Reading};

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use firesteel_operators::{one_input, same_rows};
use std::fmt;
use std::sync::Arc;

/// Carries what its input, a window operator, would lose.
#[derive(Debug)]
pub struct CarrierExec {
    input: Arc<dyn ExecutionPlan>,
    /// Of each of its functions.
    readings: Vec<Reading>,
}

impl CarrierExec {
    /// What an executor makes of an input that has lost something on the way.
    fn restore(input: &Arc<dyn ExecutionPlan>, readings: Vec<Reading>) -> Result<Self> {
        Ok(Self { input: windows::with_readings(input, &readings)?, readings })
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self { input, readings: self.readings.clone() })
    }
}

impl DisplayAs for CarrierExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let readings: Vec<String> = self.readings.iter().map(Reading::to_string).collect();
        write!(f, "CarrierExec: rows=[{}]", readings.join(", "))
    }
}

impl ExecutionPlan for CarrierExec {
    one_input!("CarrierExec");
    same_rows!();

    fn properties(&self) -> &Arc<PlanProperties> {
        self.input.properties()
    }
}

/// Puts a [`CarrierExec`] above every operator that needs one; the last rule, after those that change operators.
#[derive(Debug)]
pub struct CarryDropped;

impl PhysicalOptimizerRule for CarryDropped {
    fn optimize(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        _config: &ConfigOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let plan = limits_that_fit(plan)?.transform_up(|node| match windows::readings(&node)? {
            Some(readings) => Ok(Transformed::yes(Arc::new(CarrierExec { input: node, readings }) as _)),
            None => Ok(Transformed::no(node)),
        })?;
        Ok(plan.data)
    }

    fn name(&self) -> &str {
        "carry_dropped"
    }

    fn schema_check(&self) -> bool {
        true
    }
}
