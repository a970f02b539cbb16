//! Casts that lose something, compared with a constant.
//!
//! DataFusion casts the constant instead, for all types of numbers and times: `CAST(price AS INT) = 19` becomes `price = 19.00`, and an instant
//! in New York is compared by its clock. It does so when it plans, and again when it looks at a file's statistics. So such a cast is a function,
//! which it does not see through.
//!
//! It also answers `min(CAST(text AS INT))` by casting the least text of a file's statistics (apache/datafusion#25227).

use datafusion::arrow::compute::CastOptions;
use datafusion::arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::config::ConfigOptions;
use datafusion::common::format::DEFAULT_FORMAT_OPTIONS;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{DFSchema, ScalarValue, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr::ScalarFunction;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::utils::merge_schema;
use datafusion::logical_expr::{
    Aggregate, Cast, ColumnarValue, Expr, ExprSchemable, LogicalPlan, ReturnFieldArgs, ScalarFunctionArgs,
    ScalarUDF, ScalarUDFImpl, Signature, TryCast, Volatility, lit,
};
use datafusion::optimizer::AnalyzerRule;
use std::sync::{Arc, LazyLock};

static FUNCTIONS: LazyLock<[Arc<ScalarUDF>; 2]> = LazyLock::new(|| {
    [false, true].map(|or_null| {
        let signature = Signature::any(2, Volatility::Immutable);
        Arc::new(ScalarUDF::from(LossyCast { or_null, signature }))
    })
});

/// What the plans of [`LossyCasts`] call.
pub fn functions() -> impl Iterator<Item = Arc<ScalarUDF>> {
    FUNCTIONS.iter().cloned()
}

#[derive(Debug)]
pub struct LossyCasts;

impl AnalyzerRule for LossyCasts {
    fn analyze(&self, plan: LogicalPlan, _config: &ConfigOptions) -> Result<LogicalPlan> {
        let mut has_bounds = false;
        plan.apply_with_subqueries(|node| {
            has_bounds |= matches!(node, LogicalPlan::Aggregate(total) if is_of_bounds(total));
            Ok(TreeNodeRecursion::Continue)
        })?;
        Ok(plan.transform_up_with_subqueries(|node| in_plan(node, has_bounds))?.data)
    }

    fn name(&self) -> &str {
        "lossy_casts"
    }
}

/// Whether statistics may answer it with a least or a greatest value.
fn is_of_bounds(aggregate: &Aggregate) -> bool {
    let is_bound = |part: &Expr| {
        Ok(matches!(part, Expr::AggregateFunction(call) if matches!(call.func.name(), "min" | "max")))
    };
    aggregate.group_expr.is_empty()
        && aggregate.aggr_expr.iter().any(|call| call.exists(is_bound).unwrap_or(true))
}

fn in_plan(plan: LogicalPlan, has_bounds: bool) -> Result<Transformed<LogicalPlan>> {
    let is_it = |part: &Expr| matches!(part, Expr::Cast(_) | Expr::TryCast(_));
    if !plan.expressions().iter().any(|expr| expr.exists(|part| Ok(is_it(part))).unwrap_or(false)) {
        return Ok(Transformed::no(plan));
    }
    let schema = merge_schema(&plan.inputs());
    let names = NamePreserver::new(&plan);
    let keeps_order = has_bounds && matches!(plan, LogicalPlan::Projection(_) | LogicalPlan::Aggregate(_));
    plan.map_expressions(|expr| {
        let name = names.save(&expr);
        let expr = expr.transform_up(|part| in_expression(part, &schema, keeps_order))?;
        Ok(expr.update_data(|expr| name.restore(expr)))
    })
}

/// With `keeps_order`, casts that change the order of values are hidden, too.
fn in_expression(part: Expr, schema: &DFSchema, keeps_order: bool) -> Result<Transformed<Expr>> {
    let (value, to, or_null) = match &part {
        Expr::Cast(Cast { expr, field }) => (expr, field.data_type(), false),
        Expr::TryCast(TryCast { expr, field }) => (expr, field.data_type(), true),
        _ => return Ok(Transformed::no(part)),
    };
    if matches!(value.as_ref(), Expr::Literal(..))
        || !value
            .get_type(schema)
            .is_ok_and(|from| loses(&from, to) || keeps_order && is_text(&from) != is_text(to))
    {
        return Ok(Transformed::no(part));
    }
    let function = Arc::clone(&FUNCTIONS[usize::from(or_null)]);
    let arguments = vec![Expr::clone(value), lit(ScalarValue::try_from(to)?)];
    Ok(Transformed::yes(Expr::ScalarFunction(ScalarFunction::new_udf(function, arguments))))
}

fn is_text(data_type: &DataType) -> bool {
    match data_type {
        DataType::Dictionary(_, values) => is_text(values),
        other => other.is_string(),
    }
}

/// Whether two values may become one, another by the clock, or none.
fn loses(from: &DataType, to: &DataType) -> bool {
    let is_utc = |zone: &str| matches!(zone, "UTC" | "+00:00");
    match (from, to) {
        (DataType::Timestamp(_, None), DataType::Timestamp(_, Some(zone)))
        | (DataType::Timestamp(_, Some(zone)), DataType::Timestamp(_, None)) => !is_utc(zone),
        (DataType::Timestamp(..), DataType::Time32(_) | DataType::Time64(_)) => true,
        (DataType::Timestamp(..), other) | (other, DataType::Timestamp(..)) => other.is_integer(),
        (from, to) if from.is_signed_integer() && to.is_unsigned_integer() => true,
        (from, to) => match (digits(from), digits(to)) {
            (Some(from), Some(to)) => to.0 < from.0 || to.1 < from.1,
            _ => false,
        },
    }
}

/// How many digits a number may have before and after the point; `None` for what DataFusion does not look through.
fn digits(kind: &DataType) -> Option<(i16, i16)> {
    use DataType::{Decimal32, Decimal64, Decimal128};
    Some(match kind {
        DataType::Int8 | DataType::UInt8 => (3, 0),
        DataType::Int16 | DataType::UInt16 => (5, 0),
        DataType::Int32 | DataType::UInt32 => (10, 0),
        DataType::Int64 => (19, 0),
        DataType::UInt64 => (20, 0),
        Decimal32(precision, scale) | Decimal64(precision, scale) | Decimal128(precision, scale) => {
            (i16::from(*precision) - i16::from(*scale), i16::from(*scale))
        }
        _ => return None,
    })
}

/// `cast_value(value, NULL)`: the value in the type of the NULL.
#[derive(Debug, PartialEq, Eq, Hash)]
struct LossyCast {
    /// As TRY_CAST.
    or_null: bool,
    signature: Signature,
}

impl ScalarUDFImpl for LossyCast {
    fn name(&self) -> &str {
        if self.or_null { "try_cast_value" } else { "cast_value" }
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, arguments: &[DataType]) -> Result<DataType> {
        match arguments {
            [_, to] => Ok(to.clone()),
            _ => plan_err!("{} takes a value and a NULL of the type that is wanted", self.name()),
        }
    }

    fn return_field_from_args(&self, call: ReturnFieldArgs) -> Result<FieldRef> {
        let types: Vec<DataType> = call.arg_fields.iter().map(|field| field.data_type().clone()).collect();
        let nullable = self.or_null || call.arg_fields.first().is_some_and(|field| field.is_nullable());
        Ok(Arc::new(Field::new(self.name(), self.return_type(&types)?, nullable)))
    }

    fn invoke_with_args(&self, call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let options = CastOptions { safe: self.or_null, format_options: DEFAULT_FORMAT_OPTIONS };
        match call.args.first() {
            Some(value) => value.cast_to(call.return_field.data_type(), Some(&options)),
            None => plan_err!("{} has a value", self.name()),
        }
    }
}
