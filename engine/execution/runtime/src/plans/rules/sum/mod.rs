//! `sum` of integers and decimals that is right or an error.
//!
//! DataFusion adds up in the type of the result, which wraps around. Here a total has room for all rows there are, and groups are added up in the
//! type of the result for as long as none can have left it: the bits of the largest value so far and the number of rows tell. The sums of
//! integers are DECIMAL(38, 0) between tasks, so that it does not depend on the order of rows whether a total fits.

mod groups;
mod totals;

use crate::plans::rules::arithmetic::{checked, sql_name};
use crate::plans::rules::frames::TwoStacks;
use datafusion::arrow::array::{Array, ArrayRef, ArrowPrimitiveType, AsArray};
use datafusion::arrow::datatypes::{DataType, Decimal128Type, FieldRef, Int64Type, UInt64Type};
use datafusion::arrow::error::ArrowError;
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::functions_aggregate::count::count;
use datafusion::functions_aggregate::sum::{Sum, sum_udaf};
use datafusion::logical_expr::expr::AggregateFunction;
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::utils::AggregateOrderSensitivity;
use datafusion::logical_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, Documentation, Expr, GroupsAccumulator, Operator,
    ReversedUDAF, SetMonotonicity, Signature, StatisticsArgs, cast,
};
use groups::GroupSums;
use std::sync::Arc;
use totals::{DistinctSum, TotalSum};

/// `sum`, in the place of DataFusion's.
pub fn checked_sum() -> AggregateUDF {
    AggregateUDF::from(CheckedSum(Sum::new()))
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct CheckedSum(Sum);

fn is_integer(kind: &DataType) -> bool {
    matches!(kind, DataType::Int64 | DataType::UInt64)
}

/// Whether rows that there may be can leave it. The sums of smaller decimals have ten digits more than these.
fn may_overflow(kind: &DataType) -> bool {
    is_integer(kind) || matches!(kind, DataType::Decimal128(38, _))
}

/// What sums are between tasks.
fn between_tasks(kind: &DataType) -> DataType {
    if is_integer(kind) { DataType::Decimal128(38, 0) } else { kind.clone() }
}

/// The same call, with a result of another type.
fn resulting_in<'a>(call: &AccumulatorArgs<'a>, kind: &DataType) -> AccumulatorArgs<'a> {
    let return_field = Arc::new(call.return_field.as_ref().clone().with_data_type(kind.clone()));
    AccumulatorArgs { return_field, ..*call }
}

impl AggregateUDFImpl for CheckedSum {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn signature(&self) -> &Signature {
        self.0.signature()
    }

    fn return_type(&self, arguments: &[DataType]) -> Result<DataType> {
        self.0.return_type(arguments)
    }

    fn accumulator(&self, call: AccumulatorArgs) -> Result<Box<dyn Accumulator>> {
        let kind = call.return_type().clone();
        match (may_overflow(&kind), call.is_distinct) {
            (true, true) => Ok(Box::new(DistinctSum::new(kind))),
            (true, false) => Ok(Box::new(TotalSum::new(kind))),
            _ => self.0.accumulator(call),
        }
    }

    fn create_sliding_accumulator(&self, call: AccumulatorArgs) -> Result<Box<dyn Accumulator>> {
        match may_overflow(call.return_type()) {
            true => self.accumulator(call),
            false if call.return_type().is_floating() && !call.is_distinct => {
                Ok(Box::new(TwoStacks::new(sum_udaf(), &call)?))
            }
            false => self.0.create_sliding_accumulator(call),
        }
    }

    fn state_fields(&self, call: StateFieldsArgs) -> Result<Vec<FieldRef>> {
        let kind = between_tasks(call.return_type());
        let return_field = Arc::new(call.return_field.as_ref().clone().with_data_type(kind));
        self.0.state_fields(StateFieldsArgs { return_field, ..call })
    }

    fn groups_accumulator_supported(&self, call: AccumulatorArgs) -> bool {
        self.0.groups_accumulator_supported(call)
    }

    fn create_groups_accumulator(&self, call: AccumulatorArgs) -> Result<Box<dyn GroupsAccumulator>> {
        match may_overflow(call.return_type()) {
            true => Ok(Box::new(GroupSums::new(&self.0, &call)?)),
            false => self.0.create_groups_accumulator(call),
        }
    }

    fn reverse_expr(&self) -> ReversedUDAF {
        self.0.reverse_expr()
    }

    fn order_sensitivity(&self) -> AggregateOrderSensitivity {
        self.0.order_sensitivity()
    }

    fn documentation(&self) -> Option<&Documentation> {
        self.0.documentation()
    }

    fn set_monotonicity(&self, kind: &DataType) -> SetMonotonicity {
        self.0.set_monotonicity(kind)
    }

    /// `sum(x + 1)` as `sum(x) + 1 * count(x)`, which may not fit either.
    fn simplify_expr_op_literal(
        &self,
        call: &AggregateFunction,
        argument: &Expr,
        operator: Operator,
        literal: &Expr,
        _argument_is_left: bool,
    ) -> Result<Option<Expr>> {
        let Expr::Literal(value, _) = literal else { return Ok(None) };
        if operator != Operator::Plus || !is_integer(&value.data_type()) {
            return Ok(None);
        }
        let mut sum = call.clone();
        sum.params.args = vec![argument.clone()];
        let rows = cast(count(argument.clone()), value.data_type());
        let added = checked(literal.clone(), Operator::Multiply, rows);
        Ok(Some(checked(Expr::AggregateFunction(sum), Operator::Plus, added)))
    }

    fn value_from_stats(&self, call: &StatisticsArgs) -> Option<ScalarValue> {
        match may_overflow(call.return_type) {
            // Statistics wrap around, too.
            true => None,
            false => self.0.value_from_stats(call),
        }
    }
}

/// A sum that is too large; `None` is one that cannot be shown either.
pub(crate) fn too_large(sum: Option<i128>, kind: &DataType) -> ArrowError {
    let (sum, wider) = match sum {
        Some(sum) if is_integer(kind) => (format!("the sum {sum}"), "DECIMAL(38, 0)"),
        _ => ("a sum".to_owned(), "DOUBLE"),
    };
    ArrowError::ArithmeticOverflow(format!(
        "{sum} does not fit into {}\nhint: sum(CAST(… AS {wider})) has room for it",
        sql_name(kind)
    ))
}

/// Calls `each` with each value that is not NULL, of integers, or of decimals without their point.
fn each_value(values: &ArrayRef, mut each: impl FnMut(i128)) -> Result<()> {
    fn of<T: ArrowPrimitiveType<Native: Into<i128>>>(values: &ArrayRef, each: &mut impl FnMut(i128)) {
        let values = values.as_primitive::<T>();
        match values.null_count() {
            0 => values.values().iter().for_each(|value| each((*value).into())),
            _ => values.iter().flatten().for_each(|value| each(value.into())),
        }
    }
    match values.data_type() {
        DataType::Int64 => of::<Int64Type>(values, &mut each),
        DataType::UInt64 => of::<UInt64Type>(values, &mut each),
        DataType::Decimal128(..) => of::<Decimal128Type>(values, &mut each),
        other => return internal_err!("a sum gets {other}"),
    }
    Ok(())
}
