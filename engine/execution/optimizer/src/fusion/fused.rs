//! One grouping for a family of copies, and how each finds its own rows in it. Pure.
//!
//! It reads the rows that any copy wants. A copy's condition on the keys is asked of the groups. Any other turns the arguments of the
//! copy's aggregates into NULL for the rows that fail it.

use super::flat::{FlatGrouping, table_name};
use crate::expressions::{Input, has_plain_equality};
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, internal_err};
use datafusion::datasource::provider_as_source;
use datafusion::error::Result;
use datafusion::functions_aggregate::expr_fn::count;
use datafusion::logical_expr::utils::{conjunction, disjunction};
use datafusion::logical_expr::{Aggregate, Expr, ExprSchemable, LogicalPlan, LogicalPlanBuilder, lit};
use firesteel_expressions::only_where;
use std::sync::Arc;

/// These pass over a row whose argument is NULL.
const IGNORING_NULLS: [&str; 5] = ["avg", "count", "max", "min", "sum"];

pub struct FusedGrouping {
    /// Not optimized yet.
    pub plan: LogicalPlan,
    members: Vec<Member>,
}

/// Over the columns of the fused grouping.
struct Member {
    conditions: Vec<Expr>,
    columns: Vec<Expr>,
}

fn key_column(number: usize) -> Column {
    Column::new_unqualified(format!("key_{}", number + 1))
}

fn call_column(number: usize) -> Column {
    Column::new_unqualified(format!("aggregate_{}", number + 1))
}

impl FusedGrouping {
    /// `None` if a copy could fail for the rows of another, or has an aggregate that cannot be kept from them.
    pub fn of(family: &[FlatGrouping]) -> Result<Option<Self>> {
        let Some(first) = family.first() else { return Ok(None) };
        let product = product_of(first)?;
        let schema = Arc::clone(product.schema());
        let input = Input { schema: &schema, values: &[] };
        let mut conditions = family.iter().flat_map(|copy| &copy.conditions).chain(&first.join_keys);
        let has_plain_keys =
            first.keys.iter().all(|key| key.get_type(&schema).is_ok_and(|kind| has_plain_equality(&kind)));
        if conditions.any(|condition| input.may_fail(condition)) || !has_plain_keys {
            return Ok(None);
        }

        let is_common = |condition: &Expr| family.iter().all(|copy| copy.conditions.contains(condition));
        let own_conditions = |copy: &FlatGrouping| {
            Vec::from_iter(copy.conditions.iter().filter(|condition| !is_common(condition)).cloned())
        };
        let mut own = family.iter().flat_map(own_conditions);
        let have_whole_groups = own.all(|condition| over_keys(&condition, &first.keys).is_some());

        let mut calls = Calls::default();
        let mut members = Vec::new();
        for copy in family {
            let own = own_conditions(copy);
            let mask = conjunction(own.clone());
            let mut columns = Vec::from_iter((0..first.keys.len()).map(|key| Expr::from(key_column(key))));
            for call in &copy.calls {
                // Otherwise it might overflow for a group that no copy has asked it of.
                let is_of_all_rows = have_whole_groups && family.iter().all(|copy| copy.calls.contains(call));
                let Some(call) = masked(call, mask.as_ref().filter(|_| !is_of_all_rows)) else {
                    return Ok(None);
                };
                columns.push(calls.column_of(call));
            }

            let of_keys = own.iter().map(|condition| over_keys(condition, &first.keys)).collect();
            let conditions = match (of_keys, mask) {
                (Some(conditions), _) => conditions,
                // A total has its row in any case.
                (None, Some(mask)) if !first.keys.is_empty() => {
                    vec![calls.column_of(count(only_where(mask, lit(1i64)))).gt(lit(0i64))]
                }
                (None, _) => Vec::new(),
            };
            members.push(Member { conditions, columns });
        }

        let of_any: Option<Vec<_>> = family.iter().map(|copy| conjunction(own_conditions(copy))).collect();
        let common = first.conditions.iter().filter(|condition| is_common(condition));
        let wanted = first.join_keys.iter().chain(common).cloned().chain(of_any.and_then(either));
        let rows = match conjunction(wanted) {
            Some(wanted) => LogicalPlanBuilder::from(product).filter(wanted)?.build()?,
            None => product,
        };
        Ok(Some(Self { plan: grouped(rows, &first.keys, calls.0)?, members }))
    }

    /// The rows of the copy with this number, from a plan that has the rows and the names of the fused grouping.
    pub fn rows_of(&self, member: usize, fused: LogicalPlan) -> Result<LogicalPlan> {
        let Some(Member { conditions, columns }) = self.members.get(member) else {
            return internal_err!("a fused grouping has no member {member}");
        };
        let mut rows = LogicalPlanBuilder::from(fused);
        if let Some(condition) = conjunction(conditions.iter().cloned()) {
            rows = rows.filter(condition)?;
        }
        let columns =
            columns.iter().enumerate().map(|(at, column)| column.clone().alias(format!("column_{at}")));
        rows.project(columns)?.build()
    }
}

/// The aggregates of the fused grouping, each once.
#[derive(Default)]
struct Calls(Vec<Expr>);

impl Calls {
    fn column_of(&mut self, call: Expr) -> Expr {
        let known = self.0.iter().position(|known| *known == call);
        let number = known.unwrap_or(self.0.len());
        self.0.extend(known.is_none().then_some(call));
        call_column(number).into()
    }
}

fn product_of(copy: &FlatGrouping) -> Result<LogicalPlan> {
    let mut product: Option<LogicalPlanBuilder> = None;
    for (number, table) in copy.tables.iter().enumerate() {
        let scan = LogicalPlanBuilder::scan(table_name(number), provider_as_source(Arc::clone(table)), None)?;
        product = Some(match product {
            Some(others) => others.cross_join(scan.build()?)?,
            None => scan,
        });
    }
    product.map_or_else(|| internal_err!("a grouping has no table"), LogicalPlanBuilder::build)
}

fn grouped(rows: LogicalPlan, keys: &[Expr], calls: Vec<Expr>) -> Result<LogicalPlan> {
    let calls = calls.into_iter().enumerate().map(|(at, call)| call.alias(call_column(at).name));
    let keys = keys.iter().enumerate().map(|(at, key)| key.clone().alias(key_column(at).name));
    Ok(LogicalPlan::Aggregate(Aggregate::try_new(Arc::new(rows), keys.collect(), calls.collect())?))
}

/// Each of the conditions once.
fn either(conditions: Vec<Expr>) -> Option<Expr> {
    let is_first = |at: &usize| !conditions[..*at].contains(&conditions[*at]);
    disjunction((0..conditions.len()).filter(is_first).map(|at| conditions[at].clone()))
}

/// The condition over the columns of the fused grouping, if it reads nothing but keys.
fn over_keys(condition: &Expr, keys: &[Expr]) -> Option<Expr> {
    let mut reads_others = !condition.any_column_refs();
    let replaced = condition.clone().transform_down(|part| {
        if let Some(key) = keys.iter().position(|key| *key == part) {
            return Ok(Transformed::new(key_column(key).into(), true, TreeNodeRecursion::Jump));
        }
        reads_others |= part.try_as_col().is_some();
        Ok(Transformed::no(part))
    });
    replaced.data().ok().filter(|_| !reads_others)
}

/// The aggregate of the rows that pass the mask.
fn masked(call: &Expr, mask: Option<&Expr>) -> Option<Expr> {
    let Expr::AggregateFunction(call) = call else { return None };
    let mut call = call.clone();
    if let Some(mask) = mask {
        let is_plain = call.params.filter.is_none() && call.params.order_by.is_empty();
        let [argument] = &mut call.params.args[..] else { return None };
        if !is_plain || !IGNORING_NULLS.contains(&call.func.name()) {
            return None;
        }
        *argument = only_where(mask.clone(), std::mem::take(argument));
    }
    Some(Expr::AggregateFunction(call))
}
