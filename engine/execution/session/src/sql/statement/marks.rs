//! Operators in a syntax tree for what SQL has no words for, and what they are planned as.

use super::binary;
use datafusion::common::DFSchema;
use datafusion::error::Result;
use datafusion::functions::expr_fn::coalesce;
use datafusion::logical_expr::Expr;
use datafusion::logical_expr::planner::{ExprPlanner, PlannerResult, RawBinaryExpr};
use datafusion::sql::sqlparser::ast::{BinaryOperator, Expr as SqlExpr, Value};

/// `expression … 'text'`: a name that tells it from others. The text stands for a subquery, of which DataFusion's names say nothing.
const NAMED: &str = "is named after itself";
/// `expression … 'name'`: an alias, or another one if a table has a column of this name.
const FREE_ALIAS: &str = "as, if free,";
/// `column … expression`: the expression if there is no such column.
const OR_ELSE: &str = "or else";
/// The same if no table of this subquery has the column.
const HERE_OR_ELSE: &str = "here, or else";
/// `column … column`: that of both which is not NULL, where there are both.
const EITHER: &str = "or, if null,";

fn marked(left: SqlExpr, mark: &str, right: SqlExpr) -> SqlExpr {
    binary(left, BinaryOperator::Custom(mark.to_owned()), right)
}

fn text(text: String) -> SqlExpr {
    SqlExpr::value(Value::SingleQuotedString(text))
}

pub fn named(expr: SqlExpr, subquery: Option<String>) -> SqlExpr {
    marked(expr, NAMED, text(subquery.unwrap_or_default()))
}

pub fn with_free_alias(expr: SqlExpr, alias: String) -> SqlExpr {
    marked(expr, FREE_ALIAS, text(alias))
}

pub fn or_else(column: SqlExpr, other: SqlExpr) -> SqlExpr {
    marked(column, OR_ELSE, other)
}

pub fn here_or_else(column: SqlExpr, other: SqlExpr) -> SqlExpr {
    marked(column, HERE_OR_ELSE, other)
}

pub fn either(left: SqlExpr, right: SqlExpr) -> SqlExpr {
    marked(left, EITHER, right)
}

/// An expression without the mark that [`named`] put around it.
pub fn without_name(expr: SqlExpr) -> SqlExpr {
    match expr {
        SqlExpr::BinaryOp { left, op: BinaryOperator::Custom(mark), .. } if mark == NAMED => *left,
        expr => expr,
    }
}

/// Plans the marks.
#[derive(Debug)]
pub struct Marks;

impl ExprPlanner for Marks {
    fn plan_binary_op(&self, expr: RawBinaryExpr, schema: &DFSchema) -> Result<PlannerResult<RawBinaryExpr>> {
        let BinaryOperator::Custom(mark) = &expr.op else { return Ok(PlannerResult::Original(expr)) };
        let text = match &expr.right {
            Expr::Literal(value, _) => value.try_as_str().flatten().unwrap_or_default(),
            _ => "",
        };
        let is_there = |expr: &Expr| !matches!(expr, Expr::Column(column) if !schema.has_column(column));
        let is_outside = |expr: &Expr| matches!(expr, Expr::OuterReferenceColumn(..));
        Ok(PlannerResult::Planned(match mark.as_str() {
            NAMED => match name(&expr.left, text) {
                Some(name) => expr.left.alias(name),
                None => expr.left,
            },
            FREE_ALIAS if schema.has_column_with_unqualified_name(text) => expr.left.alias(another(text, 1)),
            FREE_ALIAS => expr.left.alias(text),
            OR_ELSE if is_there(&expr.left) => expr.left,
            HERE_OR_ELSE if is_there(&expr.left) && !is_outside(&expr.left) => expr.left,
            EITHER if !is_there(&expr.right) => expr.left,
            EITHER if is_there(&expr.left) => coalesce(vec![expr.left, expr.right]),
            OR_ELSE | HERE_OR_ELSE | EITHER => expr.right,
            _ => return Ok(PlannerResult::Original(expr)),
        }))
    }
}

/// What a column is called that has as many of its name before it.
pub fn another(name: &str, before: usize) -> String {
    format!("{name}_{before}")
}

/// A name with what DataFusion's leaves out; `None` if it leaves out nothing.
fn name(expr: &Expr, subquery: &str) -> Option<String> {
    Some(match expr {
        Expr::Column(_) | Expr::OuterReferenceColumn(..) | Expr::Literal(..) | Expr::Alias(_) => return None,
        Expr::InSubquery(condition) => {
            let not = if condition.negated { "NOT " } else { "" };
            format!("{} {not}IN ({subquery})", condition.expr.schema_name())
        }
        Expr::Exists(_) | Expr::SetComparison(_) => format!("{} ({subquery})", expr.schema_name()),
        Expr::ScalarSubquery(_) => format!("({subquery})"),
        Expr::Cast(cast) => format!("CAST({} AS {})", cast.expr.schema_name(), cast.field.data_type()),
        Expr::TryCast(cast) => format!("TRY_CAST({} AS {})", cast.expr.schema_name(), cast.field.data_type()),
        expr => format!("({})", expr.schema_name()),
    })
}
