//! CSV files stay whole below a limit. A piece finds out at its end that the next has begun within quotes, and a limit may stop it before.

use super::options::Format;
use super::scan::{TextReader, TextSource};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::datasource::source::DataSourceExec;
use datafusion::error::Result;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::aggregates::AggregateExec;
use datafusion::physical_plan::limit::GlobalLimitExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use std::sync::Arc;

/// Runs before any rule cuts files or moves limits.
#[derive(Debug)]
pub struct WholeBelowLimits;

impl PhysicalOptimizerRule for WholeBelowLimits {
    fn optimize(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        _config: &ConfigOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let below_limit =
            |node: Arc<dyn ExecutionPlan>| match node.is::<GlobalLimitExec>() && node.fetch().is_some() {
                true => Ok(Transformed { tnr: TreeNodeRecursion::Continue, ..node.transform_down(whole)? }),
                false => Ok(Transformed::no(node)),
            };
        Ok(plan.transform_up(below_limit)?.data)
    }

    fn name(&self) -> &str {
        "whole_below_limits"
    }

    fn schema_check(&self) -> bool {
        true
    }
}

fn whole(node: Arc<dyn ExecutionPlan>) -> Result<Transformed<Arc<dyn ExecutionPlan>>> {
    // These read all of their input first; DISTINCT does not.
    if node.is::<SortExec>()
        || node.downcast_ref::<AggregateExec>().is_some_and(|groups| !groups.aggr_expr().is_empty())
    {
        return Ok(Transformed::new(node, false, TreeNodeRecursion::Jump));
    }
    match node
        .downcast_ref::<DataSourceExec>()
        .and_then(DataSourceExec::downcast_to_file_source::<TextSource>)
    {
        Some((files, source)) if matches!(source.format().options.format, Format::Csv(_)) => {
            let mut files = files.clone();
            files.file_source =
                Arc::new(source.with_format(TextReader::new(source.format().options.clone())));
            Ok(Transformed::yes(DataSourceExec::from_data_source(files)))
        }
        _ => Ok(Transformed::no(node)),
    }
}
