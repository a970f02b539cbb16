//! Forms that run in both dialects and give other results. Somebody who has chosen no dialect may be expecting Spark's.

use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::logical_expr::utils::merge_schema;
use datafusion::logical_expr::{BinaryExpr, DdlStatement, Expr, ExprSchemable, LogicalPlan, Operator};
use datafusion::prelude::SessionContext;
use firesteel_runtime::notices;
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Difference {
    IntegerDivision,
    DatePattern,
    FirstMatchOnly,
    ConcatOfNull,
    Logarithm,
    SubstringFromTheEnd,
    ArrayIndex,
    DayOfWeek,
    Backslash,
    NullOrder,
    ViewNotStored,
}

impl Difference {
    fn text(self) -> &'static str {
        match self {
            Self::IntegerDivision => "dividing integers drops the fraction: 7 / 2 is 3, and 3.5 in Spark",
            Self::DatePattern => {
                "a date's format is written like '%Y-%m', and Spark's 'yyyy-MM' stays as it is"
            }
            Self::FirstMatchOnly => {
                "regexp_replace without the flag 'g' replaces the first match, and in Spark all"
            }
            Self::ConcatOfNull => "concat skips NULL, and in Spark gives NULL",
            Self::Logarithm => "log(x) has the base 10, and in Spark the base e",
            Self::SubstringFromTheEnd => {
                "a substring's position below 1 lies before the text; Spark counts -1 from the end, and 0 as 1"
            }
            Self::ArrayIndex => "an array's first element is a[1], and in Spark a[0]",
            Self::DayOfWeek => "Sunday's dow is 0, and in Spark 1",
            Self::Backslash => "a backslash in a string is a character, and in Spark an escape",
            Self::NullOrder => {
                "NULL sorts as the largest value, and in Spark as the smallest, so LIMIT may keep other rows"
            }
            Self::ViewNotStored => "CREATE VIEW lasts until the application ends, and Spark stores the view",
        }
    }
}

/// Marks a session for which nobody has chosen a dialect.
struct DialectUnchosen;

pub fn tell_from_now_on(session: &SessionContext) {
    session.state_ref().write().config_mut().set_extension(Arc::new(DialectUnchosen));
}

pub(super) fn tell(session: &SessionContext, plan: &LogicalPlan, text: &str) {
    if session.state_ref().read().config().get_extension::<DialectUnchosen>().is_none() {
        return;
    }
    for difference in differences(plan, text) {
        let way_out = "--dialect spark runs Spark's SQL, and --dialect firesteel ends this notice";
        notices::say(&session.state(), &format!("this is not Spark's SQL: {}. {way_out}", difference.text()));
    }
}

/// `text` is the statement's: a plan does not say whether the order of NULL was written.
pub fn differences(plan: &LogicalPlan, text: &str) -> BTreeSet<Difference> {
    let orders_null = text.split_whitespace().any(|word| word.eq_ignore_ascii_case("nulls"));
    let mut found = BTreeSet::new();
    let visited = plan.apply_with_subqueries(|node| {
        found.extend(of_node(node).filter(|found| *found != Difference::NullOrder || !orders_null));

        let inputs = merge_schema(&node.inputs());
        node.apply_expressions(|root| {
            root.apply(|expression| {
                found.extend(of_expression(expression, &inputs));
                Ok(TreeNodeRecursion::Continue)
            })
        })
    });
    visited.map(|_| found).unwrap_or_default()
}

fn of_node(node: &LogicalPlan) -> Option<Difference> {
    match node {
        LogicalPlan::Ddl(DdlStatement::CreateView(view)) if !view.temporary => {
            Some(Difference::ViewNotStored)
        }
        LogicalPlan::Limit(limit) => {
            let mut input = limit.input.as_ref();
            while let LogicalPlan::Projection(projection) = input {
                input = &projection.input;
            }

            let LogicalPlan::Sort(sort) = input else { return None };
            let may_be_null =
                sort.expr.iter().any(|key| key.expr.nullable(sort.input.schema()).unwrap_or(false));
            may_be_null.then_some(Difference::NullOrder)
        }
        _ => None,
    }
}

fn of_expression(expression: &Expr, inputs: &DFSchema) -> Option<Difference> {
    let is_integer = |operand: &Expr| operand.get_type(inputs).is_ok_and(|kind| kind.is_integer());
    let may_be_null = |operand: &Expr| operand.nullable(inputs).unwrap_or(false);
    let function = match expression {
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::Divide, right }) => {
            return (is_integer(right) && is_integer(left)).then_some(Difference::IntegerDivision);
        }
        Expr::Literal(..) => return string(expression)?.contains('\\').then_some(Difference::Backslash),
        Expr::ScalarFunction(function) => function,
        _ => return None,
    };

    match (function.name(), function.args.as_slice()) {
        ("to_char", [_, format]) if !string(format)?.contains('%') => Some(Difference::DatePattern),
        ("regexp_replace", [_, _, _]) => Some(Difference::FirstMatchOnly),
        ("concat", parts) if parts.iter().any(may_be_null) => Some(Difference::ConcatOfNull),
        ("log", [_]) => Some(Difference::Logarithm),
        ("substr", [_, Expr::Literal(ScalarValue::Int64(Some(position)), _), length @ ..]) => {
            (*position < 0 || *position == 0 && !length.is_empty()).then_some(Difference::SubstringFromTheEnd)
        }
        ("array_element", _) => Some(Difference::ArrayIndex),
        ("date_part", [part, _]) if string(part)?.eq_ignore_ascii_case("dow") => Some(Difference::DayOfWeek),
        _ => None,
    }
}

fn string(expression: &Expr) -> Option<&str> {
    expression.as_literal()?.try_as_str()?
}
