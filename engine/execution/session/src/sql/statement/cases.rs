//! A `CASE` with many others in it becomes a call of `lazy_case`. DataFusion would take twice as long for each level to find its type.

use super::{binary, take, visit};
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::{
    BinaryOperator, Expr, FunctionArg, FunctionArgExpr, FunctionArguments, VisitorMut,
};
use datafusion::sql::sqlparser::dialect::GenericDialect;
use datafusion::sql::sqlparser::parser::Parser;
use std::ops::ControlFlow;

/// So many in each other stay as they are written, and with them the name of a column without an alias.
const NESTED_CASES_MAX: usize = 7;

pub fn call_deep_ones(statement: &mut Statement) {
    let _: ControlFlow<()> = visit(statement, &mut Cases { heights: Vec::new() });
}

struct Cases {
    /// For each `CASE` around the visitor, how many it has seen in each other inside that one.
    heights: Vec<usize>,
}

impl VisitorMut for Cases {
    type Break = ();

    fn pre_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<()> {
        self.heights.extend(matches!(expr, Expr::Case { .. }).then_some(0));
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<()> {
        if !matches!(expr, Expr::Case { .. }) {
            return ControlFlow::Continue(());
        }

        let height = 1 + self.heights.pop().unwrap_or(0);
        if let Some(outer) = self.heights.last_mut() {
            *outer = height.max(*outer);
        }
        if height > NESTED_CASES_MAX
            && let Some(call) = as_call(expr)
        {
            *expr = call;
        }
        ControlFlow::Continue(())
    }
}

fn as_call(case: &mut Expr) -> Option<Expr> {
    let mut call = Parser::new(&GenericDialect).try_with_sql("lazy_case()").ok()?.parse_expr().ok()?;
    let Expr::Function(function) = &mut call else { return None };
    let FunctionArguments::List(arguments) = &mut function.args else { return None };
    let Expr::Case { operand, conditions, else_result, .. } = case else { return None };

    let mut operands = Vec::new();
    for branch in conditions {
        operands.push(match operand {
            Some(value) => {
                binary(Expr::Nested(value.clone()), BinaryOperator::Eq, take(&mut branch.condition))
            }
            None => take(&mut branch.condition),
        });
        operands.push(take(&mut branch.result));
    }
    operands.extend(else_result.as_deref_mut().map(take));

    arguments.args.extend(operands.into_iter().map(FunctionArgExpr::Expr).map(FunctionArg::Unnamed));
    Some(call)
}
