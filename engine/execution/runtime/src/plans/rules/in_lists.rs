//! `a IN (CASE …, 2)`.
//!
//! DataFusion takes a list for constant if it gives scalars for a batch without rows, and a `CASE` may do that. So items that are computed
//! from columns become equalities.

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::expr::InList;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{Expr, LogicalPlan};
use datafusion::optimizer::AnalyzerRule;

/// Runs after type coercion, which has given the value and all items one type.
#[derive(Debug)]
pub struct ComputedInLists;

impl AnalyzerRule for ComputedInLists {
    fn analyze(&self, plan: LogicalPlan, _config: &ConfigOptions) -> Result<LogicalPlan> {
        let rewrite = |plan: LogicalPlan| {
            let names = NamePreserver::new(&plan);
            plan.map_expressions(|expr| {
                if !expr.exists(|expr| Ok(matches!(expr, Expr::InList(list) if has_computed(list))))? {
                    return Ok(Transformed::no(expr));
                }
                let name = names.save(&expr);
                Ok(expr.transform_up(|expr| Ok(as_equalities(expr)))?.update_data(|expr| name.restore(expr)))
            })
        };
        Ok(plan.transform_up_with_subqueries(rewrite)?.data)
    }

    fn name(&self) -> &str {
        "computed_in_lists"
    }
}

fn is_computed(item: &Expr) -> bool {
    !matches!(item, Expr::Column(_)) && (item.any_column_refs() || item.contains_outer())
}

/// A volatile value has to be evaluated once.
fn has_computed(list: &InList) -> bool {
    list.list.iter().any(is_computed) && !list.expr.is_volatile()
}

fn as_equalities(expr: Expr) -> Transformed<Expr> {
    let InList { expr: value, list, negated } = match expr {
        Expr::InList(list) if has_computed(&list) => list,
        expr => return Transformed::no(expr),
    };
    let (computed, plain): (Vec<_>, Vec<_>) = list.into_iter().partition(is_computed);
    let mut terms: Vec<Expr> = computed.into_iter().map(|item| Expr::clone(&value).eq(item)).collect();
    terms.extend((!plain.is_empty()).then(|| value.in_list(plain, false)));
    let any = any_of(terms);
    Transformed::yes(if negated { !any } else { any })
}

/// A balanced tree, of at least one term.
fn any_of(mut terms: Vec<Expr>) -> Expr {
    if terms.len() == 1 {
        return terms.remove(0);
    }
    let right = terms.split_off(terms.len() / 2);
    any_of(terms).or(any_of(right))
}
