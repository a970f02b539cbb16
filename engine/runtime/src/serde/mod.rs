//! What a plan's encoding drops on the way to executors.
//!
//! DataFusion encodes its operators itself, and leaves out some of what they are told: which way a window function reads its rows, whether
//! it passes by NULLs, how dates are written to files. So an operator that does nothing stands above each operator that would lose
//! something, carries it ([`crate::codec`]), and on the executor puts it back into its input. Rules that run after this one see both.
//!
//! `engine/tests/engine/encoding.rs` looks for the next such loss.

mod codec;
mod folded;
mod known;
mod limits;
mod sinks;
mod windows;

pub use folded::{FoldedExec, PackedExec, folded};
pub use known::{KnownExec, with_knowledge};
pub use limits::{LIMIT_MAX, limits_that_fit};
pub use sinks::FileOptions;
pub use windows::{FilterOfWindows, Reading};

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use firesteel_operators::{one_input, same_rows};
use std::fmt;
use std::sync::Arc;

/// What one operator would lose.
#[derive(Debug, Clone, PartialEq)]
pub enum Dropped {
    /// By a window operator: of each of its functions.
    Readings(Vec<Reading>),
    /// By an operator that writes files.
    FileOptions(FileOptions),
}

impl Dropped {
    fn by(plan: &Arc<dyn ExecutionPlan>) -> Result<Option<Self>> {
        if let Some(readings) = windows::readings(plan)? {
            return Ok(Some(Self::Readings(readings)));
        }
        Ok(sinks::options(plan).map(Self::FileOptions))
    }

    fn put_back(&self, plan: &Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        match self {
            Self::Readings(readings) => windows::with_readings(plan, readings),
            Self::FileOptions(options) => sinks::with_options(plan, options),
        }
    }
}

/// Carries what its input would lose.
#[derive(Debug)]
pub struct CarrierExec {
    input: Arc<dyn ExecutionPlan>,
    dropped: Dropped,
}

impl CarrierExec {
    pub fn dropped(&self) -> &Dropped {
        &self.dropped
    }

    /// What an executor makes of an input that has lost something on the way.
    pub fn restore(input: &Arc<dyn ExecutionPlan>, dropped: Dropped) -> Result<Self> {
        Ok(Self { input: dropped.put_back(input)?, dropped })
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self { input, dropped: self.dropped.clone() })
    }
}

impl DisplayAs for CarrierExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.dropped {
            Dropped::Readings(readings) => {
                let readings: Vec<String> = readings.iter().map(Reading::to_string).collect();
                write!(f, "CarrierExec: rows=[{}]", readings.join(", "))
            }
            Dropped::FileOptions(_) => write!(f, "CarrierExec: options of files"),
        }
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
        let plan = limits_that_fit(plan)?.transform_up(|node| match Dropped::by(&node)? {
            Some(dropped) => Ok(Transformed::yes(Arc::new(CarrierExec { input: node, dropped }) as _)),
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
