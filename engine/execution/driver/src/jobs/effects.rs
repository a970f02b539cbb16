//! What others may see of an attempt that does not count. That decides whether it may run twice without having failed.

use arrow::datatypes::DataType;
use datafusion::physical_plan::{ExecutionPlan, displayable};
use datafusion_distributed::NetworkBoundaryExt;
use firesteel_operators::USER_CODE;
use firesteel_sources::write::WriteExec;
use std::sync::Arc;

/// The function of `firesteel/rdd/jobs.py` that runs all steps of an RDD's stage, `foreach` among them.
const RDD_STAGE: &str = "rdd_stage";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effects {
    None,
    /// A user's function may write somewhere, too. No copy runs beside it, but it is interrupted for others who
    /// wait, as YARN would: a notebook with a long `applyInPandas` must not keep a cluster.
    Possible,
    /// They are what the task is for. It is neither copied nor interrupted.
    Intended,
}

/// Of the tasks of the stage whose top this is.
pub fn effects(part: &Arc<dyn ExecutionPlan>) -> Effects {
    let own = match part.downcast_ref::<WriteExec>() {
        Some(write) if write.is_seen_before_commit() => Effects::Intended,
        None if part.name() == USER_CODE => of_function(part.as_ref()),
        _ => Effects::None,
    };
    let inputs = part.children().into_iter().filter(|_| !part.is_network_boundary());
    inputs.map(effects).fold(own, Effects::max)
}

fn of_function(function: &dyn ExecutionPlan) -> Effects {
    // PySpark sends `foreachPartition` as a function without columns, and `foreach` as one whose result is an empty struct.
    let schema = function.schema();
    let is_foreach = schema.fields().last().is_none_or(|result| match result.data_type() {
        DataType::Struct(fields) => fields.is_empty(),
        _ => false,
    });
    let is_rdd =
        || displayable(function).one_line().to_string().starts_with(&format!("{USER_CODE}: {RDD_STAGE}("));

    if is_foreach || is_rdd() { Effects::Intended } else { Effects::Possible }
}
