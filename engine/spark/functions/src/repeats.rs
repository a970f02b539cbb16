//! Some functions are made of others that each get an argument: `nullif(a, b)` is `if(a = b, NULL, a)`. Called on their own results,
//! they would double the expression each time. So a large argument is evaluated once, and bound to a parameter.

use crate::{Typed, arrow_type};
use datafusion::common::DFSchema;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::logical_expr::Expr;
use firesteel_expressions::{bind, eager_parts, may_fail, parameter};
use firesteel_spark_tree::Condition;

/// Smaller arguments are repeated, so that the optimizer sees the whole expression.
const LARGE_ARGUMENT_NODES: usize = 64;

type Build<'a> = &'a dyn Fn(Vec<Typed>) -> Result<Typed, Condition>;

pub(crate) fn once_each(arguments: Vec<Typed>, build: Build<'_>) -> Result<Typed, Condition> {
    let Some(body) = body_with_repeats(&arguments, build) else { return build(arguments) };

    let bound = arguments.into_iter().filter(|argument| varies(&argument.expr));
    let (arguments, types) = bound.map(|argument| (argument.expr, arrow_type(&argument.data_type))).unzip();
    let expr =
        bind(body.expr, arguments, types).map_err(|error| Condition::unsupported(error.to_string()))?;
    Ok(Typed { expr, ..body })
}

/// The call with a parameter for each argument that varies, if it repeats a large one, and they can all be evaluated first.
fn body_with_repeats(arguments: &[Typed], build: Build<'_>) -> Option<Typed> {
    if !arguments.iter().any(|argument| is_large(&argument.expr) && varies(&argument.expr)) {
        return None;
    }

    let mut bound = Vec::new();
    let mut stand_ins = Vec::new();
    for Typed { expr, data_type, nullable } in arguments {
        let stand_in = if varies(expr) { parameter(bound.len()) } else { expr.clone() };
        bound.extend(varies(expr).then(|| (stand_in.clone(), expr)));
        stand_ins.push(Typed { expr: stand_in, data_type: data_type.clone(), nullable: *nullable });
    }
    let body = build(stand_ins).ok()?;

    let is_repeated = |parameter: &Expr| {
        parameter.try_as_col().is_some_and(|column| body.expr.column_refs_counts().get(column) > Some(&1))
    };
    if !bound.iter().any(|(parameter, argument)| is_large(argument) && is_repeated(parameter)) {
        return None;
    }

    let eager = eager_parts(&body.expr);
    let may_come_first = |(parameter, argument): &(Expr, &Expr)| {
        eager.contains(parameter) || !may_fail(argument, &DFSchema::empty())
    };
    // The resolver has to find these.
    let needs_an_operator =
        |part: &Expr| Ok(matches!(part, Expr::Placeholder(_) | Expr::Unnest(_) | Expr::Lambda(_)));

    let may_be_bound = bound.iter().all(may_come_first) && !body.expr.exists(needs_an_operator).ok()?;
    may_be_bound.then_some(body)
}

fn is_large(expr: &Expr) -> bool {
    let mut nodes = 0;
    let _never_fails = expr.apply(|_| {
        nodes += 1;
        Ok(if nodes < LARGE_ARGUMENT_NODES { TreeNodeRecursion::Continue } else { TreeNodeRecursion::Stop })
    });
    nodes >= LARGE_ARGUMENT_NODES
}

/// Whether it is no constant.
fn varies(expr: &Expr) -> bool {
    let is_constant = |part: &Expr| match part {
        Expr::ScalarFunction(_) => !part.is_volatile_node(),
        Expr::Literal(..) | Expr::Cast(_) | Expr::TryCast(_) | Expr::BinaryExpr(_) | Expr::Negative(_) => {
            true
        }
        _ => false,
    };
    expr.exists(|part| Ok(!is_constant(part))).unwrap_or(true)
}
