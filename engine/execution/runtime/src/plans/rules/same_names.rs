//! Filters that are pushed down only to columns that their names tell apart.
//!
//! DataFusion 55 looks for a pushed filter's columns by name in each operator's input. Of two columns with the same name, as in the rows
//! of a join, it takes the first one, and drops rows by the wrong column. 56 goes by position (apache/datafusion#25259): these rules go then.

use crate::plans::rules::Rule;
use datafusion::arrow::datatypes::DataType;
use datafusion::common::JoinType;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::filter_pushdown::{
    ChildFilterDescription, FilterDescription, FilterPushdownPhase,
};
use datafusion::physical_plan::joins::HashJoinExec;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use firesteel_operators::{one_input, same_rows};
use std::collections::{HashMap, HashSet};
use std::fmt;
use std::sync::Arc;

/// Wraps a rule that pushes filters down.
#[derive(Debug)]
pub struct ByUniqueNames(pub Rule);

impl PhysicalOptimizerRule for ByUniqueNames {
    fn optimize(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        config: &ConfigOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let guarded = plan.transform_up(|node| {
            let unique = unique_names(&node);
            match unique.len() == node.schema().fields().len() {
                true => Ok(Transformed::no(node)),
                false => Ok(Transformed::yes(Arc::new(NameGuard { input: node, unique }) as _)),
            }
        })?;
        let optimized = self.0.optimize(guarded.data, config)?;
        if !guarded.transformed {
            return Ok(optimized);
        }
        let plain = optimized.transform_up(|node| match node.downcast_ref::<NameGuard>() {
            Some(guard) => Ok(Transformed::yes(Arc::clone(&guard.input))),
            None => Ok(Transformed::no(node)),
        })?;
        Ok(plain.data)
    }

    fn name(&self) -> &str {
        self.0.name()
    }

    fn schema_check(&self) -> bool {
        self.0.schema_check()
    }
}

/// The positions of columns whose names no other column has. Lists are left out, too: the bounds that sorts and joins push down
/// compare them otherwise than the operators do.
fn unique_names(node: &Arc<dyn ExecutionPlan>) -> HashSet<usize> {
    let schema = node.schema();
    let mut times: HashMap<&str, usize> = HashMap::new();
    for field in schema.fields() {
        *times.entry(field.name()).or_default() += 1;
    }
    let is_unique = |column: &usize| times.get(schema.field(*column).name().as_str()) == Some(&1);
    (0..schema.fields().len())
        .filter(|column| is_unique(column) && !has_list(schema.field(*column).data_type()))
        .filter(|column| !is_mistaken_by_semi_join(node, schema.field(*column).name()))
        .collect()
}

/// A semi join hands a filter on one of its keys to the other side, too: to the column of the same name, whether or not that is what the
/// key is compared with.
fn is_mistaken_by_semi_join(node: &Arc<dyn ExecutionPlan>, name: &str) -> bool {
    let Some(join) = node.downcast_ref::<HashJoinExec>() else { return false };
    let is_it = |key: &Arc<dyn PhysicalExpr>| {
        key.downcast_ref::<Column>().is_some_and(|column| column.name() == name)
    };
    matches!(join.join_type(), JoinType::LeftSemi | JoinType::RightSemi)
        && join.children().iter().all(|side| side.schema().column_with_name(name).is_some())
        && join.on().iter().any(|(left, right)| is_it(left) != is_it(right))
}

fn has_list(data_type: &DataType) -> bool {
    match data_type {
        DataType::Struct(fields) => fields.iter().any(|field| has_list(field.data_type())),
        other => other.is_nested(),
    }
}

/// Stands above an operator while filters are pushed down, and lets none pass that names one of several.
#[derive(Debug)]
struct NameGuard {
    input: Arc<dyn ExecutionPlan>,
    unique: HashSet<usize>,
}

impl DisplayAs for NameGuard {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl NameGuard {
    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self { input, unique: self.unique.clone() })
    }
}

impl ExecutionPlan for NameGuard {
    one_input!("NameGuard");
    same_rows!();

    fn properties(&self) -> &Arc<PlanProperties> {
        self.input.properties()
    }

    fn gather_filters_for_pushdown(
        &self,
        _phase: FilterPushdownPhase,
        filters: Vec<Arc<dyn PhysicalExpr>>,
        _config: &ConfigOptions,
    ) -> Result<FilterDescription> {
        let unique = self.unique.clone();
        let passed = ChildFilterDescription::from_child_with_allowed_indices(&filters, unique, &self.input)?;
        Ok(FilterDescription::new().with_child(passed))
    }
}
