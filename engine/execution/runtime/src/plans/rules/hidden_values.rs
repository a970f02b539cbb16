//! A struct, list or map that is NULL may still hold values in Arrow, and DataFusion's `r.field`, `m[key]`, `unnest` and `array_append`
//! show them (apache/datafusion#25122). `CASE` and `nullif` make such NULLs, so their results are cleared.

use datafusion::arrow::array::UInt64Array;
use datafusion::arrow::compute::take;
use datafusion::arrow::datatypes::{DataType, FieldRef};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::utils::take_function_args;
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::utils::merge_schema;
use datafusion::logical_expr::{
    ColumnarValue, Expr, ExprSchemable, LogicalPlan, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF,
    ScalarUDFImpl, Signature, Volatility,
};
use datafusion::optimizer::AnalyzerRule;
use std::sync::Arc;

pub fn function() -> Arc<ScalarUDF> {
    Arc::new(ClearNulls(Signature::any(1, Volatility::Immutable)).into())
}

#[derive(Debug)]
pub struct HiddenValues;

impl AnalyzerRule for HiddenValues {
    fn analyze(&self, plan: LogicalPlan, _config: &ConfigOptions) -> Result<LogicalPlan> {
        Ok(plan.transform_up_with_subqueries(in_node)?.data)
    }

    fn name(&self) -> &str {
        "hidden_values"
    }
}

fn makes_nulls(expr: &Expr) -> bool {
    matches!(expr, Expr::Case(_)) || matches!(expr, Expr::ScalarFunction(call) if call.name() == "nullif")
}

fn in_node(node: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    if !node.expressions().iter().any(|expr| expr.exists(|part| Ok(makes_nulls(part))).unwrap_or(false)) {
        return Ok(Transformed::no(node));
    }

    let schema = merge_schema(&node.inputs());
    let names = NamePreserver::new(&node);
    node.map_expressions(|expr| {
        let name = names.save(&expr);
        let expr = expr.transform_up(|part| {
            let is_at_risk = makes_nulls(&part) && part.get_type(&schema).is_ok_and(|own| own.is_nested());
            Ok(if is_at_risk { Transformed::yes(function().call(vec![part])) } else { Transformed::no(part) })
        })?;
        Ok(expr.update_data(|expr| name.restore(expr)))
    })
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct ClearNulls(Signature);

impl ScalarUDFImpl for ClearNulls {
    fn name(&self) -> &str {
        "clear_nulls"
    }

    fn signature(&self) -> &Signature {
        &self.0
    }

    fn return_type(&self, arguments: &[DataType]) -> Result<DataType> {
        take_function_args(self.name(), arguments).map(|[value]| value.clone())
    }

    fn return_field_from_args(&self, call: ReturnFieldArgs) -> Result<FieldRef> {
        take_function_args(self.name(), call.arg_fields).map(|[field]| Arc::clone(field))
    }

    fn invoke_with_args(&self, call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        match take_function_args(self.name(), call.args)? {
            // A NULL index takes nothing along.
            [ColumnarValue::Array(values)] if values.null_count() > 0 => {
                let indices = UInt64Array::new((0..values.len() as u64).collect(), values.nulls().cloned());
                Ok(ColumnarValue::Array(take(&values, &indices, None)?))
            }
            [values] => Ok(values),
        }
    }
}
