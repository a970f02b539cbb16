//! `a IS NOT DISTINCT FROM b` between tables.
//!
//! DataFusion makes it a key of a join in which NULLs are equal, and that join then takes further keys from other joins and conditions, or
//! gives it to one in which NULLs are not equal. As two equalities of values that are never NULL it can go wherever joins are made anew.

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::expr::BinaryExpr;
use datafusion::logical_expr::utils::{conjunction, split_conjunction};
use datafusion::logical_expr::{Expr, ExprSchemable, Filter, Join, LogicalPlan, Operator, lit, when};
use datafusion::optimizer::AnalyzerRule;
use std::sync::Arc;

/// For conditions that all rows of a join have to meet.
#[derive(Debug)]
pub struct NullSafeKeys;

impl AnalyzerRule for NullSafeKeys {
    fn analyze(&self, plan: LogicalPlan, _config: &ConfigOptions) -> Result<LogicalPlan> {
        Ok(plan.transform_up_with_subqueries(with_keys)?.data)
    }

    fn name(&self) -> &str {
        "null_safe_keys"
    }
}

pub(super) fn with_keys(plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    match plan {
        LogicalPlan::Join(join) => {
            // Both sides of EXCEPT and the like may have columns of the same name.
            let mut schema = DFSchema::clone(join.left.schema());
            schema.merge(join.right.schema());
            let Some(filter) =
                join.filter.as_ref().map(|filter| as_equalities(filter, &schema)).transpose()?.flatten()
            else {
                return Ok(Transformed::no(LogicalPlan::Join(join)));
            };
            Ok(Transformed::yes(LogicalPlan::Join(Join { filter: Some(filter), ..join })))
        }
        // Where tables are listed with commas their conditions are here.
        LogicalPlan::Filter(filter)
            if filter.input.exists(|node| Ok(matches!(node, LogicalPlan::Join(_))))? =>
        {
            match as_equalities(&filter.predicate, filter.input.schema())? {
                Some(predicate) => Ok(Transformed::yes(LogicalPlan::Filter(Filter::try_new(
                    predicate,
                    Arc::clone(&filter.input),
                )?))),
                None => Ok(Transformed::no(LogicalPlan::Filter(filter))),
            }
        }
        plan => Ok(Transformed::no(plan)),
    }
}

/// `None` if nothing in the condition is to be replaced.
fn as_equalities(condition: &Expr, schema: &DFSchema) -> Result<Option<Expr>> {
    let parts = split_conjunction(condition);
    let replaced = parts.iter().map(|part| as_equality(part, schema)).collect::<Result<Vec<_>>>()?;
    if replaced.iter().all(Option::is_none) {
        return Ok(None);
    }
    Ok(conjunction(replaced.into_iter().zip(parts).map(|(new, old)| new.unwrap_or_else(|| old.clone()))))
}

fn as_equality(part: &Expr, schema: &DFSchema) -> Result<Option<Expr>> {
    let Expr::BinaryExpr(BinaryExpr { left, op: Operator::IsNotDistinctFrom, right }) = part else {
        return Ok(None);
    };
    let is_key = |side: &Expr| !side.column_refs().is_empty() && !side.is_volatile();
    let (left_type, right_type) = (left.get_type(schema)?, right.get_type(schema)?);
    if !is_key(left) || !is_key(right) || left_type != right_type {
        return Ok(None);
    }
    let Some(default) = ScalarValue::new_default(&left_type)
        .ok()
        .filter(|default| !left_type.is_nested() && !default.is_null())
    else {
        // Inside of a struct NULLs are equal.
        let wrapped = |side: &Expr| datafusion::functions::core::r#struct().call(vec![side.clone()]);
        return Ok(Some(wrapped(left).eq(wrapped(right))));
    };
    let value = |side: &Expr| when(side.clone().is_null(), lit(default.clone())).otherwise(side.clone());
    let same_values = value(left)?.eq(value(right)?);
    Ok(Some(same_values.and(is_null(left).eq(is_null(right)))))
}

/// Keys that differ only in a cast would be two columns of one name.
fn is_null(value: &Expr) -> Expr {
    match value {
        Expr::Cast(cast) => is_null(&cast.expr),
        value => value.clone().is_null(),
    }
}
