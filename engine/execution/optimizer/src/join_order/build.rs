//! The plan for a tree of joins.

use super::graph::{Graph, Role};
use super::region::Region;
use super::search::Tree;
use datafusion::common::{Column, NullEquality};
use datafusion::error::Result;
use datafusion::logical_expr::utils::conjunction;
use datafusion::logical_expr::{Expr, Filter, Join, JoinConstraint, JoinType, LogicalPlan, Projection};
use firesteel_expressions::LazyKind;
use std::sync::Arc;

/// `outputs`: columns of the region, and what they are called above it.
pub fn plan(
    region: &Region,
    graph: &Graph,
    tree: &Tree,
    outputs: Vec<(usize, Column)>,
) -> Result<LogicalPlan> {
    let builder = Builder { region, graph };
    let output = |(at, name): (usize, Column)| match region.columns[at].column == name {
        true => builder.column(at),
        false => builder.column(at).alias_qualified(name.relation, name.name),
    };
    projected(builder.joined(tree)?, outputs.into_iter().map(output).collect())
}

struct Builder<'a> {
    region: &'a Region,
    graph: &'a Graph,
}

impl Builder<'_> {
    fn column(&self, at: usize) -> Expr {
        self.region.columns[at].column.clone().into()
    }

    /// With the columns that joins above it read.
    fn input(&self, tree: &Tree) -> Result<LogicalPlan> {
        match tree.inputs {
            Some(_) => projected(
                self.joined(tree)?,
                self.graph.carried(tree.set).map(|at| self.column(at)).collect(),
            ),
            None => self.joined(tree),
        }
    }

    fn joined(&self, tree: &Tree) -> Result<LogicalPlan> {
        let relation = |tree: &Tree| &self.region.relations[tree.set.trailing_zeros() as usize];
        let Some([left, right]) = &tree.inputs else { return Ok(relation(tree).plan.clone()) };
        let equal = self.graph.equal_columns(left.set, right.set);
        let mut on: Vec<_> = equal.map(|(a, b)| (self.column(a), self.column(b))).collect();
        let (mut safe, mut failing) = (Vec::new(), Vec::new());
        for (at, role) in self.graph.conditions(left.set, right.set) {
            let condition = &self.region.conditions[at];
            match (role, condition.key.clone()) {
                (Role::Key { is_turned }, Some([(a, _), (b, _)])) => {
                    on.push(if is_turned { (b, a) } else { (a, b) })
                }
                _ if condition.may_fail => failing.push(condition.expr.clone()),
                _ => safe.push(condition.expr.clone()),
            }
        }
        let (join_type, on, filter, null_equality) =
            match relation(right).attached.as_ref().filter(|_| right.inputs.is_none()) {
                Some(join) => (join.join_type, join.on.clone(), join.filter.clone(), join.null_equality),
                None => (JoinType::Inner, on, conjunction(safe.drain(..)), NullEquality::NullEqualsNothing),
            };
        let (left_keys, right_keys) = on.into_iter().unzip();
        let (left, left_keys) =
            with_keys(self.input(left)?, left_keys, &format!("left key of {}", tree.set))?;
        let (right, right_keys) =
            with_keys(self.input(right)?, right_keys, &format!("right key of {}", tree.set))?;
        let on = left_keys.into_iter().zip(right_keys).collect();
        let join =
            Join::try_new(left, right, on, filter, join_type, JoinConstraint::On, null_equality, false)?;
        let join = LogicalPlan::Join(join);
        match in_turn(conjunction(safe).into_iter().chain(failing).collect()) {
            Some(condition) => Ok(LogicalPlan::Filter(Filter::try_new(condition, Arc::new(join))?)),
            None => Ok(join),
        }
    }
}

fn projected(plan: LogicalPlan, exprs: Vec<Expr>) -> Result<LogicalPlan> {
    if exprs.iter().map(Expr::try_as_col).eq(plan.schema().columns().iter().map(Some)) {
        return Ok(plan);
    }
    Ok(LogicalPlan::Projection(Projection::try_new(exprs, Arc::new(plan))?))
}

/// Makes columns of the keys that are computed. DataFusion would, too, and give two casts of one column the same name.
fn with_keys(plan: LogicalPlan, mut keys: Vec<Expr>, name: &str) -> Result<(Arc<LogicalPlan>, Vec<Expr>)> {
    let mut exprs: Vec<Expr> = plan.schema().columns().into_iter().map(Expr::from).collect();
    for key in keys.iter_mut().filter(|key| key.try_as_col().is_none()) {
        let mut name = name.to_owned();
        while exprs.iter().any(|expr| expr.qualified_name().1 == name) {
            name.push('\'');
        }
        exprs.push(std::mem::replace(key, Column::new_unqualified(&name).into()).alias(name));
    }
    Ok((Arc::new(projected(plan, exprs)?), keys))
}

/// All of the conditions, each evaluated for the rows that those before it have let pass.
fn in_turn(mut conditions: Vec<Expr>) -> Option<Expr> {
    if conditions.len() < 2 { conditions.pop() } else { Some(LazyKind::AllTrue.call(conditions)) }
}
