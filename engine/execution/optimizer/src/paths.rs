//! Nodes of a plan by the way that leads to them, and values on their way up from a scan.

use crate::expressions::{has_plain_equality, is_movable, is_short, substituted};
use datafusion::common::internal_datafusion_err;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, JoinType, LogicalPlan};
use firesteel_operators::{JoinHint, step_as};

/// From the root down, the number of the input to take.
pub type Path = Vec<usize>;

/// An expression over the columns of the node at a path.
#[derive(Debug, Clone)]
pub struct Traced {
    pub path: Path,
    pub expr: Expr,
}

pub fn node<'a>(root: &'a LogicalPlan, path: &[usize]) -> Result<&'a LogicalPlan> {
    let found = path.iter().try_fold(root, |node, input| node.inputs().get(*input).copied());
    found.ok_or_else(|| internal_datafusion_err!("a plan has no node at {path:?}"))
}

/// The replacement has to have the same columns.
pub fn replace(
    root: LogicalPlan,
    path: &[usize],
    replacement: impl FnOnce(LogicalPlan) -> Result<LogicalPlan>,
) -> Result<LogicalPlan> {
    fn below(
        node: LogicalPlan,
        path: &[usize],
        replacement: &mut dyn FnMut(LogicalPlan) -> Result<LogicalPlan>,
    ) -> Result<LogicalPlan> {
        let Some((wanted, rest)) = path.split_first() else { return replacement(node) };
        let mut numbers = 0..;
        node.map_children(|input| match numbers.next() == Some(*wanted) {
            true => below(input, rest, replacement).map(Transformed::yes),
            false => Ok(Transformed::no(input)),
        })
        .data()
    }

    let mut replacement = Some(replacement);
    below(root, path, &mut |node| match replacement.take() {
        Some(replacement) => replacement(node),
        None => Ok(node),
    })
}

impl Traced {
    /// The same value in the inputs of `node`, which is at this path. A condition on it drops the same rows there as here, and it has no
    /// value here that it has not there.
    pub fn below(&self, node: &LogicalPlan) -> Vec<Self> {
        if !node.expressions().iter().all(is_movable) {
            return Vec::new();
        }
        let inputs = node.inputs();
        let column = |input: usize, at: usize| {
            let schema = inputs[input].schema();
            (at < schema.fields().len()).then(|| Expr::from(schema.qualified_field(at)))
        };
        let by_position = |input: usize| self.in_input(node, input, |at| column(input, at));

        let found = match node {
            LogicalPlan::Filter(_) | LogicalPlan::SubqueryAlias(_) => by_position(0),
            LogicalPlan::Sort(sort) if sort.fetch.is_none() => by_position(0),
            LogicalPlan::Extension(_) if step_as::<JoinHint>(node).is_some() => by_position(0),
            LogicalPlan::Union(_) => return (0..inputs.len()).filter_map(by_position).collect(),
            LogicalPlan::Projection(projection) => {
                self.in_input(node, 0, |at| Some(projection.expr.get(at)?.clone().unalias()))
            }
            LogicalPlan::Aggregate(aggregate)
                if !matches!(aggregate.group_expr[..], [Expr::GroupingSet(_)]) =>
            {
                self.in_input(node, 0, |at| {
                    let key = aggregate.group_expr.get(at)?;
                    has_plain_equality(node.schema().field(at).data_type()).then(|| key.clone().unalias())
                })
            }
            LogicalPlan::Join(join) => {
                let left_columns = join.left.schema().fields().len();
                let in_right = || self.in_input(node, 1, |at| column(1, at.checked_sub(left_columns)?));
                match join.join_type {
                    JoinType::Inner => by_position(0).or_else(in_right),
                    JoinType::Left | JoinType::LeftSemi | JoinType::LeftAnti | JoinType::LeftMark => {
                        by_position(0)
                    }
                    JoinType::Right => in_right(),
                    JoinType::RightSemi | JoinType::RightAnti | JoinType::RightMark => by_position(1),
                    JoinType::Full => None,
                }
            }
            _ => None,
        };
        Vec::from_iter(found)
    }

    /// `definition` gives the node's column at a position as an expression over that input.
    fn in_input(
        &self,
        node: &LogicalPlan,
        input: usize,
        definition: impl Fn(usize) -> Option<Expr>,
    ) -> Option<Self> {
        let expr = substituted(&self.expr, |column| {
            definition(node.schema().index_of_column(column)?)
                .ok_or_else(|| internal_datafusion_err!("{column} is not of this input"))
        });
        let expr = expr.ok().filter(|expr| expr.any_column_refs() && is_short(expr))?;
        Some(Self { path: [&self.path[..], &[input]].concat(), expr })
    }
}
