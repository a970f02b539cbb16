//! Finds the conditions of joins by which a scan could skip files. Pure.

use crate::cost::Costs;
use crate::expressions::{has_plain_equality, is_movable};
use crate::paths::{self, Path, Traced};
use datafusion::common::tree_node::TreeNode;
use datafusion::common::{Column, NullEquality};
use datafusion::datasource::source_as_provider;
use datafusion::error::Result;
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{BinaryExpr, Expr, ExprSchemable, Join, JoinType, LogicalPlan, Operator};
use firesteel_operators::{JoinHint, PrunableColumns, PrunableFiles, step_as};

/// A join needs only the rows of `scans` for which `value operator key` holds, with any key of its other side.
pub struct Comparison {
    pub scans: Vec<Traced>,
    pub operator: Operator,
    /// Each of these parts of the other side has all its keys. The first has the fewest others.
    pub sources: Vec<Traced>,
}

struct Search<'a> {
    root: &'a LogicalPlan,
    columns: &'a PrunableColumns,
    costs: Costs,
}

pub fn comparisons(root: &LogicalPlan, columns: &PrunableColumns, costs: Costs) -> Result<Vec<Comparison>> {
    let search = Search { root, columns, costs };
    let mut found = Vec::new();
    let mut open = vec![(root, Path::new())];
    while let Some((node, path)) = open.pop() {
        if let LogicalPlan::Join(join) = node {
            found.extend(search.of_join(join, &path)?);
        }
        let inputs = node.inputs().into_iter().enumerate();
        open.extend(inputs.map(|(number, input)| (input, [&path[..], &[number]].concat())));
    }
    Ok(found)
}

/// The conditions that compare a value of the left side with one of the right.
fn conditions(join: &Join) -> Vec<(&Expr, Operator, &Expr)> {
    let is_of = |expr: &Expr, own: &LogicalPlan, other: &LogicalPlan| {
        let is_own = |column| own.schema().has_column(column) && !other.schema().has_column(column);
        expr.column_refs().into_iter().all(is_own)
    };
    let compares_nulls = join.null_equality == NullEquality::NullEqualsNull;
    let keys = join.on.iter().filter(|_| !compares_nulls);
    let mut found = Vec::from_iter(keys.map(|(left, right)| (left, Operator::Eq, right)));

    for condition in join.filter.iter().flat_map(split_conjunction) {
        let Expr::BinaryExpr(BinaryExpr { left, op, right }) = condition else { continue };
        if !matches!(op, Operator::Eq | Operator::Lt | Operator::LtEq | Operator::Gt | Operator::GtEq) {
            continue;
        }
        if is_of(left, &join.left, &join.right) && is_of(right, &join.right, &join.left) {
            found.push((left, *op, right));
        } else if is_of(right, &join.left, &join.right) && is_of(left, &join.right, &join.left) {
            found.extend(op.swap().map(|op| (right.as_ref(), op, left.as_ref())));
        }
    }
    found
}

/// Whether rows of the left and of the right side matter only if they have a partner.
fn needs_partners(join: &Join) -> [bool; 2] {
    match join.join_type {
        _ if join.null_aware => [false, false],
        JoinType::Inner | JoinType::LeftSemi | JoinType::RightSemi => [true, true],
        JoinType::Left | JoinType::LeftAnti => [false, true],
        JoinType::Right | JoinType::RightAnti => [true, false],
        JoinType::Full | JoinType::LeftMark | JoinType::RightMark => [false, false],
    }
}

impl Search<'_> {
    fn of_join(&self, join: &Join, path: &[usize]) -> Result<Vec<Comparison>> {
        let mut found = Vec::new();
        for (left, operator, right) in conditions(join) {
            let key_type = left.get_type(join.left.schema()).ok().filter(has_plain_equality);
            let suits = key_type.is_some() && key_type == right.get_type(join.right.schema()).ok();
            if !suits || ![left, right].iter().all(|key| is_movable(key) && key.any_column_refs()) {
                continue;
            }

            let in_side =
                |side: usize| Traced { path: [path, &[side]].concat(), expr: [left, right][side].clone() };
            for (side, operator) in [Some(operator), operator.swap()].into_iter().enumerate() {
                let Some(operator) = operator.filter(|_| needs_partners(join)[side]) else { continue };
                let scans = self.prunable_scans(in_side(side))?;
                if !scans.is_empty() {
                    found.push(Comparison { scans, operator, sources: self.sources(in_side(1 - side))? });
                }
            }
        }
        Ok(found)
    }

    fn prunable_scans(&self, value: Traced) -> Result<Vec<Traced>> {
        let mut scans = Vec::new();
        let mut open = vec![value];
        while let Some(value) = open.pop() {
            let node = paths::node(self.root, &value.path)?;
            open.extend(value.below(node));
            if self.is_worth_pruning(node, &value.expr) {
                scans.push(value);
            }
        }
        Ok(scans)
    }

    fn is_worth_pruning(&self, node: &LogicalPlan, value: &Expr) -> bool {
        let LogicalPlan::TableScan(scan) = node else { return false };
        let Ok(table) = source_as_provider(&scan.source) else { return false };
        let is_prunable = |column: &Column| match (self.columns.0)(table.as_ref(), &column.name) {
            Some(PrunableFiles::Listed { count, bytes }) => self.costs.is_worth_a_run(count, bytes),
            Some(PrunableFiles::Unlisted) => true,
            None => false,
        };
        scan.fetch.is_none() && value.column_refs().into_iter().all(is_prunable)
    }

    /// The relations on a key's way up from its table. A join with a large table is left to the rule that orders joins.
    fn sources(&self, mut key: Traced) -> Result<Vec<Traced>> {
        let mut sources = Vec::new();
        let mut is_top = true;
        loop {
            let node = paths::node(self.root, &key.path)?;
            let is_hint = step_as::<JoinHint>(node).is_some();
            if is_top && !is_hint && !(has_join_of_relations_on_top(node) && self.has_prunable_table(node)?) {
                sources.push(key.clone());
            }
            is_top = is_hint || matches!(node, LogicalPlan::Join(_));

            match <[Traced; 1]>::try_from(key.below(node)) {
                Ok([below]) => key = below,
                // A whole large table has all keys, and would have to be listed for its estimate.
                Err(_) if self.is_whole_large_table(node, &key.expr) => return Ok(Vec::new()),
                Err(_) => return Ok(sources),
            }
        }
    }

    fn has_prunable_table(&self, plan: &LogicalPlan) -> Result<bool> {
        plan.exists(|node| {
            let LogicalPlan::TableScan(scan) = node else { return Ok(false) };
            let mut columns = scan.source.schema().fields().to_vec().into_iter();
            Ok(columns
                .any(|field| self.is_worth_pruning(node, &Column::new_unqualified(field.name()).into())))
        })
    }

    fn is_whole_large_table(&self, node: &LogicalPlan, key: &Expr) -> bool {
        matches!(node, LogicalPlan::TableScan(scan) if scan.filters.is_empty())
            && self.is_worth_pruning(node, key)
    }
}

/// A semi or anti join only filters one relation.
pub fn has_join_of_relations_on_top(mut plan: &LogicalPlan) -> bool {
    loop {
        plan = match plan {
            LogicalPlan::Projection(_) | LogicalPlan::Filter(_) | LogicalPlan::SubqueryAlias(_) => {
                plan.inputs()[0]
            }
            LogicalPlan::Join(join) if matches!(join.join_type, JoinType::LeftSemi | JoinType::LeftAnti) => {
                &join.left
            }
            other => return matches!(other, LogicalPlan::Join(_)),
        }
    }
}
