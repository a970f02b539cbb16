//! Sums, differences and products of integers that leave their type are errors, not other numbers.
//!
//! DataFusion's operators wrap around. They could be told to fail, but neither does its planner say so nor does the encoding by which a plan
//! travels. So integers are added by functions, which executors know by name ([`functions`]). What cannot leave its type, such as a
//! SMALLINT and a literal in a BIGINT, stays as it is, for DataFusion to see through.

use datafusion::arrow::array::{ArrayRef, Datum};
use datafusion::arrow::compute::kernels::numeric::{add, mul, sub};
use datafusion::arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::arrow::error::ArrowError;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchema, ScalarValue, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr::ScalarFunction;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::utils::merge_schema;
use datafusion::logical_expr::{
    BinaryExpr, Cast, ColumnarValue, Expr, ExprSchemable, LogicalPlan, Operator, ReturnFieldArgs,
    ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};
use datafusion::optimizer::AnalyzerRule;
use datafusion::physical_expr_common::datum::apply;
use std::sync::{Arc, LazyLock};

static FUNCTIONS: LazyLock<[Arc<ScalarUDF>; 3]> = LazyLock::new(|| {
    [Operator::Plus, Operator::Minus, Operator::Multiply].map(|operator| {
        let signature = Signature::any(2, Volatility::Immutable);
        Arc::new(ScalarUDF::from(CheckedArithmetic { operator, signature }))
    })
});

/// What the plans of [`NoWrapAround`] call.
pub fn functions() -> impl Iterator<Item = Arc<ScalarUDF>> {
    FUNCTIONS.iter().cloned()
}

/// `left operator right` that fails where the result does not fit.
pub fn checked(left: Expr, operator: Operator, right: Expr) -> Expr {
    let function = match operator {
        Operator::Plus => &FUNCTIONS[0],
        Operator::Minus => &FUNCTIONS[1],
        Operator::Multiply => &FUNCTIONS[2],
        _ => return Expr::BinaryExpr(BinaryExpr::new(Box::new(left), operator, Box::new(right))),
    };
    Expr::ScalarFunction(ScalarFunction::new_udf(Arc::clone(function), vec![left, right]))
}

#[derive(Debug)]
pub struct NoWrapAround;

impl AnalyzerRule for NoWrapAround {
    fn analyze(&self, plan: LogicalPlan, _config: &ConfigOptions) -> Result<LogicalPlan> {
        Ok(plan.transform_up_with_subqueries(in_plan)?.data)
    }

    fn name(&self) -> &str {
        "no_wrap_around"
    }
}

fn in_plan(plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    let is_it = |part: &Expr| matches!(part, Expr::BinaryExpr(binary) if is_arithmetic(binary.op));
    let has_arithmetic = |expr: &Expr| expr.exists(|part| Ok(is_it(part)));
    if !plan.expressions().iter().any(|expr| has_arithmetic(expr).unwrap_or(false)) {
        return Ok(Transformed::no(plan));
    }
    let mut schema = merge_schema(&plan.inputs());
    if let LogicalPlan::TableScan(scan) = &plan {
        schema.merge(&DFSchema::try_from_qualified_schema(scan.table_name.clone(), &scan.source.schema())?);
    }
    let names = NamePreserver::new(&plan);
    plan.map_expressions(|expr| {
        let name = names.save(&expr);
        let expr = expr.transform_up(|part| in_expression(part, &schema))?;
        Ok(expr.update_data(|expr| name.restore(expr)))
    })
}

fn is_arithmetic(operator: Operator) -> bool {
    matches!(operator, Operator::Plus | Operator::Minus | Operator::Multiply)
}

fn in_expression(expr: Expr, schema: &DFSchema) -> Result<Transformed<Expr>> {
    let Expr::BinaryExpr(BinaryExpr { left, op, .. }) = &expr else { return Ok(Transformed::no(expr)) };
    // The days between two dates are an integer, too.
    let adds_integers = left.get_type(schema).is_ok_and(|kind| kind.is_integer());
    let is_integer = expr.get_type(schema).is_ok_and(|kind| kind.is_integer());
    if !is_arithmetic(*op) || !adds_integers || !is_integer || values(&expr, schema).is_some() {
        return Ok(Transformed::no(expr));
    }
    let Expr::BinaryExpr(BinaryExpr { left, op, right }) = expr else { return Ok(Transformed::no(expr)) };
    Ok(Transformed::yes(checked(*left, op, *right)))
}

/// The smallest and the largest value.
type Range = (i128, i128);

fn range_of(kind: &DataType) -> Option<Range> {
    Some(match kind {
        DataType::Int8 => (i8::MIN.into(), i8::MAX.into()),
        DataType::Int16 => (i16::MIN.into(), i16::MAX.into()),
        DataType::Int32 => (i32::MIN.into(), i32::MAX.into()),
        DataType::Int64 => (i64::MIN.into(), i64::MAX.into()),
        DataType::UInt8 => (0, u8::MAX.into()),
        DataType::UInt16 => (0, u16::MAX.into()),
        DataType::UInt32 => (0, u32::MAX.into()),
        DataType::UInt64 => (0, u64::MAX.into()),
        _ => return None,
    })
}

/// Between which values an integer surely is; `None` if it is none, or may leave its type.
fn values(expr: &Expr, schema: &DFSchema) -> Option<Range> {
    let all = range_of(&expr.get_type(schema).ok()?)?;
    let (smallest, largest) = match expr {
        Expr::Literal(value, _) => {
            let value = match value.cast_to(&DataType::Decimal128(38, 0)).ok()? {
                ScalarValue::Decimal128(Some(value), ..) => value,
                _ => 0,
            };
            (value, value)
        }
        Expr::Cast(Cast { expr, .. }) => values(expr, schema).unwrap_or(all),
        Expr::BinaryExpr(BinaryExpr { left, op, right }) if is_arithmetic(*op) => {
            let (left, right) = (values(left, schema)?, values(right, schema)?);
            match op {
                Operator::Plus => (left.0.saturating_add(right.0), left.1.saturating_add(right.1)),
                Operator::Minus => (left.0.saturating_sub(right.1), left.1.saturating_sub(right.0)),
                _ => {
                    let times = |left: i128| [left.saturating_mul(right.0), left.saturating_mul(right.1)];
                    let corners = [times(left.0), times(left.1)].concat();
                    (corners.iter().copied().min()?, corners.into_iter().max()?)
                }
            }
        }
        _ => all,
    };
    (smallest >= all.0 && largest <= all.1).then_some((smallest, largest))
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct CheckedArithmetic {
    operator: Operator,
    signature: Signature,
}

impl ScalarUDFImpl for CheckedArithmetic {
    fn name(&self) -> &str {
        match self.operator {
            Operator::Plus => "checked_add",
            Operator::Minus => "checked_subtract",
            _ => "checked_multiply",
        }
    }

    /// A column is called as if the operator were still there.
    fn schema_name(&self, arguments: &[Expr]) -> Result<String> {
        match arguments {
            [left, right] => Ok(format!("{} {} {}", left.schema_name(), self.operator, right.schema_name())),
            _ => plan_err!("{} has two arguments", self.name()),
        }
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, arguments: &[DataType]) -> Result<DataType> {
        match arguments {
            [left, right] if left == right && range_of(left).is_some() => Ok(left.clone()),
            _ => plan_err!("{} takes two integers of one type, not {arguments:?}", self.name()),
        }
    }

    fn return_field_from_args(&self, call: ReturnFieldArgs) -> Result<FieldRef> {
        let types: Vec<DataType> = call.arg_fields.iter().map(|field| field.data_type().clone()).collect();
        let nullable = call.arg_fields.iter().any(|field| field.is_nullable());
        Ok(Arc::new(Field::new(self.name(), self.return_type(&types)?, nullable)))
    }

    fn is_strict(&self) -> bool {
        true
    }

    fn invoke_with_args(&self, call: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let [left, right] = call.args.as_slice() else {
            return plan_err!("{} has two arguments", self.name());
        };
        let compute = |left: &dyn Datum, right: &dyn Datum| -> Result<ArrayRef, ArrowError> {
            match self.operator {
                Operator::Plus => add(left, right),
                Operator::Minus => sub(left, right),
                _ => mul(left, right),
            }
        };
        apply(left, right, |left, right| {
            compute(left, right).map_err(|e| overflow(e, left.get().0.data_type()))
        })
    }
}

fn overflow(error: ArrowError, kind: &DataType) -> ArrowError {
    let ArrowError::ArithmeticOverflow(text) = error else { return error };
    let what = text.strip_prefix("Overflow happened on: ").unwrap_or(&text);
    ArrowError::ArithmeticOverflow(format!(
        "{what} does not fit into {}\nhint: CAST(… AS DECIMAL(38, 0)) of one side has room for larger numbers",
        sql_name(kind)
    ))
}

/// What a type of integers is called in SQL.
pub fn sql_name(kind: &DataType) -> String {
    match kind {
        DataType::Int8 => "TINYINT".to_owned(),
        DataType::Int16 => "SMALLINT".to_owned(),
        DataType::Int32 => "INT".to_owned(),
        DataType::Int64 => "BIGINT".to_owned(),
        DataType::UInt8 => "TINYINT UNSIGNED".to_owned(),
        DataType::UInt16 => "SMALLINT UNSIGNED".to_owned(),
        DataType::UInt32 => "INT UNSIGNED".to_owned(),
        DataType::UInt64 => "BIGINT UNSIGNED".to_owned(),
        other => other.to_string(),
    }
}
