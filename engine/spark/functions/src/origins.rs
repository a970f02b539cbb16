//! The line of the script that has built a call, on its way into the error of a row that fails there.
//!
//! While a plan is resolved and optimized it is a part of the function that no comparison sees: `a / b` of two lines stays one expression.
//! Executors find functions by name, so in the end it moves behind the call's settings.

use crate::udf::Udf;
use datafusion::common::ScalarValue;
use datafusion::logical_expr::{Expr, ScalarUDF};
use firesteel_expressions::LastRewrite;
use std::sync::Arc;

/// Between the settings and the origin.
pub(crate) const SEPARATOR: char = '\u{1f}';
/// One of Spark's functions may become several of ours, within casts.
const LEVELS: usize = 4;

pub const SEND_ORIGINS: LastRewrite =
    LastRewrite { applies: |expr| origin_of(expr).is_some(), rewrite: with_origin_as_argument };

fn origin_of(expr: &Expr) -> Option<&Arc<str>> {
    let Expr::ScalarFunction(call) = expr else { return None };
    call.func.inner().downcast_ref::<Udf>()?.origin.as_ref()
}

/// For the calls at the top of `expr` that may fail, and have none yet.
pub fn set_origin(expr: &mut Expr, origin: &Arc<str>) {
    set_below(expr, origin, LEVELS);
}

fn set_below(expr: &mut Expr, origin: &Arc<str>, levels: usize) {
    if levels == 0 || origin_of(expr).is_some() {
        return;
    }
    match expr {
        Expr::ScalarFunction(call) => {
            if let Some(own) = call.func.inner().downcast_ref::<Udf>() {
                call.func = Arc::new(ScalarUDF::from(own.with_origin(Some(Arc::clone(origin)))));
            }
            call.args.iter_mut().for_each(|argument| set_below(argument, origin, levels - 1));
        }
        Expr::Cast(cast) => set_below(&mut cast.expr, origin, levels - 1),
        _ => {}
    }
}

fn with_origin_as_argument(mut expr: Expr) -> Expr {
    if let Some(origin) = origin_of(&expr).cloned()
        && let Expr::ScalarFunction(call) = &mut expr
        && let Some(Expr::Literal(ScalarValue::Utf8(Some(settings)), _)) = call.args.get_mut(1)
        && !settings.contains(SEPARATOR)
    {
        *settings += &format!("{SEPARATOR}{origin}");
    }
    expr
}
