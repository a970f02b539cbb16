//! `JoinOrder` and `SemiJoinPlacement`: each region of joins in the order that is estimated to be cheapest.

mod build;
mod graph;
mod region;
mod search;

use crate::cost::Costs;
use crate::estimate::Estimate;
use crate::expressions::is_movable;
use datafusion::common::tree_node::{Transformed, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, Projection};
use graph::Graph;
use region::Region;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Relations of a region, a bit for each.
type Set = u64;

fn is_within(part: Set, whole: Set) -> bool {
    part & !whole == 0
}

pub struct JoinOrder {
    costs: Costs,
    moves_semi_joins: bool,
    pub has_moved_semi_join: bool,
}

impl JoinOrder {
    pub fn new(costs: Costs, moves_semi_joins: bool) -> Self {
        Self { costs, moves_semi_joins, has_moved_semi_join: false }
    }

    pub fn rewrite(&mut self, plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
        plan.transform_down_with_subqueries(|node| {
            let ordered = match &node {
                LogicalPlan::Projection(projection) => self.below(projection)?,
                LogicalPlan::Join(_) => self.ordered(&node, &(0..node.schema().fields().len()).collect())?,
                _ => None,
            };
            Ok(match ordered {
                Some(ordered) => Transformed::new(ordered, true, TreeNodeRecursion::Jump),
                None => Transformed::no(node),
            })
        })
    }

    /// Joins below a projection carry only the columns that it reads.
    fn below(&mut self, projection: &Projection) -> Result<Option<LogicalPlan>> {
        if !region::begins_at(&projection.input, self.moves_semi_joins)
            || !projection.expr.iter().all(is_movable)
        {
            return Ok(None);
        }
        let read = projection.expr.iter().flat_map(Expr::column_refs);
        let read =
            read.map(|column| projection.input.schema().index_of_column(column)).collect::<Result<_>>()?;
        let Some(input) = self.ordered(&projection.input, &read)? else { return Ok(None) };
        let mut projection = projection.clone();
        projection.input = Arc::new(input);
        Ok(Some(LogicalPlan::Projection(projection)))
    }

    /// The region that begins at `top`, with its columns at these positions. `None` if it stays as it is.
    fn ordered(&mut self, top: &LogicalPlan, wanted: &BTreeSet<usize>) -> Result<Option<LogicalPlan>> {
        let (mut region, columns) = Region::at(top, self.moves_semi_joins)?;
        if region.relations.len() < 3 {
            return Ok(None);
        }
        let estimates = region.relations.iter().map(|relation| Estimate::of(&relation.plan, self.costs));
        let Some(estimates) = estimates.collect::<Option<Vec<_>>>() else { return Ok(None) };
        let outputs: Vec<_> =
            wanted.iter().map(|at| (columns[*at], top.schema().qualified_field(*at).into())).collect();
        let graph = Graph::new(&region, &estimates, outputs.iter().map(|(column, _)| *column))?;
        let Some(tree) = search::cheapest(&graph, self.costs) else { return Ok(None) };
        self.has_moved_semi_join |= tree.moves_semi_join(&region);
        for relation in &mut region.relations {
            relation.plan = self.rewrite(std::mem::take(&mut relation.plan))?.data;
        }
        build::plan(&region, &graph, &tree, outputs).map(Some)
    }
}
