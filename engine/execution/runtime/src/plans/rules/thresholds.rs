//! Sends the threshold of `ORDER BY … LIMIT` to the scan where row numbers break the sort's ties.
//!
//! DataFusion's dynamic filter names every key of the sort, so it stops at the operator that makes the numbers. The scan
//! gets a copy in which each row has the best possible number: it drops the rows beyond the threshold, and keeps the ties.

use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion};
use datafusion::config::ConfigOptions;
use datafusion::datasource::source::DataSourceExec;
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::{Column, lit};
use datafusion::physical_expr_common::physical_expr::is_volatile;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::execution_plan::replace_children_if_necessary;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use firesteel_operators::NumberRowsExec;
use std::sync::Arc;

type Plan = Arc<dyn ExecutionPlan>;

#[derive(Debug)]
pub struct ThresholdsPastNumbers;

impl PhysicalOptimizerRule for ThresholdsPastNumbers {
    fn optimize(&self, plan: Plan, config: &ConfigOptions) -> Result<Plan> {
        if !config.optimizer.enable_topk_dynamic_filter_pushdown {
            return Ok(plan);
        }
        plan.transform_up(|node| {
            let Some(sort) = node.downcast_ref::<SortExec>() else { return Ok(Transformed::no(node)) };
            let Some(threshold) = Threshold::of(sort) else { return Ok(Transformed::no(node)) };
            match threshold.send(sort.input(), config)? {
                Some(input) => replace_children_if_necessary(node, vec![input]).map(Transformed::yes),
                None => Ok(Transformed::no(node)),
            }
        })
        .data()
    }

    fn name(&self) -> &str {
        "ThresholdsPastNumbers"
    }

    fn schema_check(&self) -> bool {
        true
    }
}

/// A sort's filter on its way down.
struct Threshold {
    filter: Arc<dyn PhysicalExpr>,
    /// The places of the sort's keys among the columns. The last is the number, until that has been passed.
    keys: Vec<usize>,
    has_number: bool,
    best_number: i64,
}

impl Threshold {
    /// Only plain columns qualify: a computed key might fail for rows that a filter in between drops.
    fn of(sort: &SortExec) -> Option<Self> {
        let filter = sort.dynamic_expressions_produced().pop()?;
        let keys = filter.children().into_iter().map(column_index).collect::<Option<Vec<_>>>()?;
        let schema = sort.input().schema();
        // Sorts do not order the NULLs inside a value as comparisons do.
        let is_flat = keys.iter().all(|key| !schema.field(*key).data_type().is_nested());

        let best_number = if sort.expr()[keys.len() - 1].options.descending { i64::MAX } else { i64::MIN };
        (is_flat && keys.len() > 1).then_some(Self { filter, keys, has_number: true, best_number })
    }

    /// The plan whose scan has the filter, if that can get there.
    fn send(mut self, plan: &Plan, config: &ConfigOptions) -> Result<Option<Plan>> {
        if plan.fetch().is_some() || draws_random_values(plan)? {
            return Ok(None);
        }
        if let Some(scan) = plan.downcast_ref::<DataSourceExec>() {
            return if self.has_number { Ok(None) } else { self.give_to(scan, config) };
        }

        let [input] = plan.children()[..] else { return Ok(None) };
        if let Some(numbers) = plan.downcast_ref::<NumberRowsExec>() {
            let number = input.schema().fields().len();
            if !self.has_number || numbers.is_exact() || self.keys.pop() != Some(number) {
                return Ok(None);
            }
            self.has_number = false;
        }
        let Some(keys) = self.keys.iter().map(|key| source_of(plan, *key)).collect() else { return Ok(None) };

        let below = Self { keys, ..self }.send(input, config)?;
        below.map(|input| replace_children_if_necessary(Arc::clone(plan), vec![input])).transpose()
    }

    fn give_to(self, scan: &DataSourceExec, config: &ConfigOptions) -> Result<Option<Plan>> {
        let schema = scan.schema();
        let column = |key: &usize| Arc::new(Column::new(schema.field(*key).name(), *key)) as _;
        let keys = self.keys.iter().map(column).chain([lit(self.best_number)]).collect();

        let filter = self.filter.with_new_children(keys)?;
        let source = scan.data_source().try_pushdown_filters(vec![filter], config)?.updated_node;
        Ok(source.map(|source| Arc::new(scan.clone().with_data_source(source)) as _))
    }
}

/// The input's column that an operator hands on in this place. None for operators that have to see all rows.
fn source_of(plan: &Plan, column: usize) -> Option<usize> {
    if let Some(projection) = plan.downcast_ref::<ProjectionExec>() {
        column_index(&projection.expr()[column].expr)
    } else if let Some(filter) = plan.downcast_ref::<FilterExec>() {
        Some(filter.projection().as_ref().map_or(column, |kept| kept[column]))
    } else {
        (plan.is::<NumberRowsExec>() && column + 1 < plan.schema().fields().len()).then_some(column)
    }
}

fn column_index(expr: &Arc<dyn PhysicalExpr>) -> Option<usize> {
    expr.downcast_ref::<Column>().map(Column::index)
}

/// Then a row's value depends on the rows before it.
fn draws_random_values(plan: &Plan) -> Result<bool> {
    let mut found = false;
    plan.apply_expressions(&mut |expr| {
        found |= is_volatile(expr);
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(found)
}
