//! Finds filters for the first rows of each window partition, as in `dropDuplicates`, and puts a [`WindowGroupLimitExec`] on each side of
//! their shuffle.

use super::rules::unsure::UnsureExec;
use crate::codec::{Converter, DecodeContext, ProtoCodec, columns, indexes};
use arrow::compute::SortOptions;
use arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::Operator;
use datafusion::physical_expr::expressions::{BinaryExpr, Column, Literal};
use datafusion::physical_expr::window::StandardWindowExpr;
use datafusion::physical_expr::{PhysicalExprRef, ScalarFunctionExpr, split_conjunction};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::windows::{BoundedWindowAggExec, WindowUDFExpr};
use datafusion_distributed::NetworkShuffleExec;
use firesteel_proto::v1;
pub use firesteel_tuned::window::WindowGroupLimitExec;
use std::sync::Arc;

type Plan = Arc<dyn ExecutionPlan>;

/// Each group takes a word for each.
const LIMIT_MAX: i64 = 100;

pub fn with_group_limits(plan: Plan) -> Result<Plan> {
    plan.transform_up(|node| {
        let of_filter = |filter: &FilterExec| {
            split_conjunction(filter.predicate())
                .into_iter()
                .find_map(|part| of_condition(part, filter.input()))
        };
        match node.downcast_ref().and_then(of_filter) {
            Some(limit) => inserted(node, &limit),
            None => Ok(Transformed::no(node)),
        }
    })
    .data()
}

fn inserted(node: Plan, limit: &WindowGroupLimitExec) -> Result<Transformed<Plan>> {
    match Arc::ptr_eq(&node, &limit.input) {
        true => Ok(Transformed::yes(Arc::new(limit.clone()))),
        // Only behind the shuffle do all rows of a window partition meet.
        false if node.is::<SortExec>() && !Arc::ptr_eq(node.children()[0], &limit.input) => node
            .map_children(|input| {
                Ok(inserted(input, limit)?
                    .update_data(|input| Arc::new(WindowGroupLimitExec { input, ..limit.clone() }) as _))
            }),
        false => node.map_children(|input| inserted(input, limit)),
    }
}

fn integer(expr: &PhysicalExprRef) -> Option<i64> {
    match *expr.downcast_ref::<Literal>()?.value() {
        ScalarValue::Int32(value) => value.map(i64::from),
        ScalarValue::Int64(value) => value,
        ScalarValue::UInt64(value) => value?.try_into().ok(),
        _ => None,
    }
}

fn of_condition(condition: &PhysicalExprRef, input: &Plan) -> Option<WindowGroupLimitExec> {
    let comparison = condition.downcast_ref::<BinaryExpr>()?;
    let largest = match comparison.op() {
        Operator::Eq | Operator::LtEq => integer(comparison.right())?,
        Operator::Lt => integer(comparison.right())?.checked_sub(1)?,
        _ => return None,
    };
    of_bound(comparison.left(), largest, input)
}

/// Follows a value of the rows of `plan`, which is at most `largest`, down to its window function.
fn of_bound(value: &PhysicalExprRef, largest: i64, plan: &Plan) -> Option<WindowGroupLimitExec> {
    if let Some(call) = value.downcast_ref::<ScalarFunctionExpr>() {
        return match (call.name(), call.args(), call.return_type()) {
            ("cast_value", [inner, _], DataType::Int32 | DataType::Int64) => of_bound(inner, largest, plan),
            ("checked_subtract", [inner, less], _) => {
                of_bound(inner, largest.checked_add(integer(less)?)?, plan)
            }
            _ => None,
        };
    }
    let column = value.downcast_ref::<Column>()?.index();
    if let Some(projection) = plan.downcast_ref::<ProjectionExec>() {
        return of_bound(&projection.expr()[column].expr, largest, projection.input());
    }
    if plan.is::<UnsureExec>() {
        return of_bound(value, largest, plan.children()[0]);
    }
    let is_function = column + 1 == plan.schema().fields().len();
    of_window(
        plan.downcast_ref().filter(|_| is_function && (1..=LIMIT_MAX).contains(&largest))?,
        largest as usize,
    )
}

fn of_window(window: &BoundedWindowAggExec, limit: usize) -> Option<WindowGroupLimitExec> {
    // Another function beside it may read the later rows.
    let [call] = window.window_expr() else { return None };
    let function = call.as_any().downcast_ref::<StandardWindowExpr>()?.get_standard_func_expr();
    let name = function.as_any().downcast_ref::<WindowUDFExpr>()?.fun().name();
    let mut input = window.input().downcast_ref::<SortExec>().filter(|sort| sort.fetch().is_none())?.input();
    while input.is::<NetworkShuffleExec>() || input.is::<RepartitionExec>() {
        input = input.children().pop()?;
    }
    let (schema, first) = (input.schema(), call.order_by().first()?);
    let index = |key: &PhysicalExprRef| key.downcast_ref::<Column>().map(Column::index);
    let keys: Vec<usize> = call.partition_by().iter().map(index).collect::<Option<_>>()?;
    // Groups and windows may disagree on which floats are equal.
    let is_plain = |own: &DataType| !own.is_floating() && !own.is_nested();
    let fits = matches!(name, "row_number" | "rank")
        && !keys.is_empty()
        && keys.iter().all(|key| is_plain(schema.field(*key).data_type()));
    fits.then_some(WindowGroupLimitExec {
        input: Arc::clone(input),
        keys,
        order: (index(&first.expr)?, first.options),
        limit,
    })
}

impl ProtoCodec for WindowGroupLimitExec {
    type Message = v1::WindowGroupLimit;

    fn to_proto(&self, _: &Converter<'_>) -> Result<Self::Message> {
        let (order, SortOptions { descending, nulls_first }) = self.order;
        Ok(v1::WindowGroupLimit {
            keys: indexes(&self.keys),
            order: order as u32,
            descending,
            nulls_first,
            limit: self.limit as u32,
        })
    }

    fn from_proto(sent: Self::Message, at: &DecodeContext<'_>) -> Result<Arc<dyn ExecutionPlan>> {
        let order = (sent.order as usize, SortOptions::new(sent.descending, sent.nulls_first));
        Ok(Arc::new(Self { input: at.input()?, keys: columns(sent.keys), order, limit: sent.limit as usize }))
    }
}
