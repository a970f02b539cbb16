//! Whether an expression may fail for some row, so that it must not be evaluated for rows which the query keeps from it.

use crate::lazy::LazyKind;
use datafusion::arrow::datatypes::{DataType, FieldRef};
use datafusion::common::tree_node::TreeNode;
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::expr::ScalarFunction;
use datafusion::logical_expr::{
    BinaryExpr, Cast, ColumnarValue, Expr, ExprSchemable, Operator, ReturnFieldArgs, ScalarFunctionArgs,
    ScalarUDF, ScalarUDFImpl, Signature,
};

/// DataFusion's functions that have an answer for all arguments.
const INFALLIBLE: [&str; 22] = [
    "btrim",
    "character_length",
    "coalesce",
    "concat",
    "concat_ws",
    "contains",
    "date_part",
    "ends_with",
    "clear_nulls",
    "get_field",
    "greatest",
    "isnan",
    "least",
    "left",
    "lower",
    "ltrim",
    "nullif",
    "nvl",
    "right",
    "rtrim",
    "starts_with",
    "upper",
];

/// Where `schema` lacks a column, a cast of it counts as safe, and a division as one of integers.
pub fn may_fail(expr: &Expr, schema: &DFSchema) -> bool {
    expr.exists(|part| Ok(operation_may_fail(part, schema))).unwrap_or(true)
}

/// The same of the operation alone, without its operands. Sums and products of integers are functions where they are checked.
pub fn operation_may_fail(expr: &Expr, schema: &DFSchema) -> bool {
    match expr {
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::Divide | Operator::Modulo, right }) => {
            let is_zero = |value: &ScalarValue| {
                ScalarValue::new_zero(&value.data_type()).is_ok_and(|zero| zero == *value)
            };
            right.as_literal().is_none_or(is_zero)
                && !left.get_type(schema).is_ok_and(|kind| kind.is_floating())
        }
        Expr::Cast(Cast { expr, field }) => {
            expr.get_type(schema).is_ok_and(|from| cast_may_fail(&from, field.data_type()))
                && expr.as_literal().is_none_or(|value| value.cast_to(field.data_type()).is_err())
        }
        Expr::ScalarFunction(call) => !is_infallible(call),
        Expr::HigherOrderFunction(_) => true,
        _ => false,
    }
}

fn is_infallible(call: &ScalarFunction) -> bool {
    let is_not_negative = |argument: &Expr| {
        matches!(argument.as_literal(), Some(ScalarValue::Int64(Some(0..)) | ScalarValue::Int32(Some(0..))))
    };

    match call.name() {
        "substr" => call.args.iter().skip(1).all(is_not_negative),
        name => {
            INFALLIBLE.contains(&name)
                || call.func.inner().is::<Infallible>()
                || LazyKind::of_function(&call.func).is_some()
        }
    }
}

fn cast_may_fail(from: &DataType, to: &DataType) -> bool {
    let width = |kind: &DataType| kind.primitive_width().unwrap_or(0);
    match (from, to) {
        (from, to) if from.is_string() => !to.is_string() && !to.is_binary() && !to.is_nested(),
        (from, to) if from.is_integer() && to.is_integer() => {
            width(to) < width(from) || (from.is_signed_integer() && !to.is_signed_integer())
        }
        (from, to) => from.is_floating() && to.is_integer(),
    }
}

/// A function that declares that it has an answer for all arguments. Of its other properties, only strictness is passed on.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct Infallible(pub ScalarUDF);

impl ScalarUDFImpl for Infallible {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn signature(&self) -> &Signature {
        self.0.signature()
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        self.0.return_type(types)
    }

    fn return_field_from_args(&self, call: ReturnFieldArgs) -> Result<FieldRef> {
        self.0.return_field_from_args(call)
    }

    fn is_strict(&self) -> bool {
        self.0.is_strict()
    }

    fn invoke_with_args(&self, call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        self.0.invoke_with_args(call)
    }
}
