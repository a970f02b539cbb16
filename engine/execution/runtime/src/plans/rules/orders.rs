//! Sorts that DataFusion has left out for a reason that it has forgotten since.
//!
//! It drops a sort by a constant, and later moves the constant into a join, where it is no longer known for one. Its last rule would refuse
//! the plan. So it would where it has taken a merge of partitions from below a grouping, to sort them side by side.

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::execution_plan::replace_children_if_necessary;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::{
    ChildSatisfactionOptions, Distribution, ExecutionPlan, ExecutionPlanProperties, Partitioning,
};
use std::sync::Arc;

/// Brings the rows of a key together again, and sorts each input that is not known to be in the order that its operator needs.
#[derive(Debug)]
pub struct RestoreSorts;

impl PhysicalOptimizerRule for RestoreSorts {
    fn optimize(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        _config: &ConfigOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let plan = plan.transform_up(|node| {
            let mut inputs: Vec<_> = node.children().into_iter().cloned().collect();
            let mut changed = false;
            if let [input] = &mut inputs[..]
                && let Some(exchange) = missing_exchange(node.as_ref(), input)?
            {
                (*input, changed) = (exchange, true);
            }
            for (input, needed) in inputs.iter_mut().zip(node.required_input_ordering()) {
                let Some(needed) = needed.map(|needed| needed.into_single()) else { continue };
                if !input.equivalence_properties().ordering_satisfy_requirement(needed.clone())? {
                    *input = Arc::new(
                        SortExec::new(needed.into(), Arc::clone(input)).with_preserve_partitioning(true),
                    );
                    changed = true;
                }
            }
            Ok(Transformed::new_transformed(replace_children_if_necessary(node, inputs)?, changed))
        })?;
        Ok(plan.data)
    }

    fn name(&self) -> &str {
        "restore_sorts"
    }

    fn schema_check(&self) -> bool {
        true
    }
}

/// It keeps the number of partitions, on which the operators above may rely.
fn missing_exchange(
    node: &dyn ExecutionPlan,
    input: &Arc<dyn ExecutionPlan>,
) -> Result<Option<Arc<dyn ExecutionPlan>>> {
    let needed = node.input_distribution_requirements();
    let Some(Distribution::KeyPartitioned(keys)) = needed.per_child_distributions().next() else {
        return Ok(None);
    };
    let options = ChildSatisfactionOptions::new().with_allow_subset(true);
    if needed.child_satisfaction(0, input.as_ref(), options)?.is_satisfied() {
        return Ok(None);
    }

    let by_keys = Partitioning::Hash(keys.clone(), input.output_partitioning().partition_count());
    Ok(Some(Arc::new(RepartitionExec::try_new(Arc::clone(input), by_keys)?)))
}
